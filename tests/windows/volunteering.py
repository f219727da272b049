"""Runs a project's tasks for Windows volunteers. The client is simulated; the programs it starts are real."""

from __future__ import annotations

import html
import re
from collections.abc import Callable

from pymw_packager.client_folder import Job
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_worker.stay import messages

from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.windows.volunteer import Windows

_REFERENCE = re.compile(r"<file_name>(.*?)</file_name>\s*<open_name>(.*?)</open_name>")


def work_on_all(project: Project, client: FakeVolunteer, computer: Callable[[str], Windows]) -> int:
    """Run all tasks for a client, and report them; return their number.

    computer: makes one with the app version of a plan class.
    """
    reply = client.ask()
    workunits = {Reply(text).value("name"): text for text in reply.blocks("workunit")}
    results = {Reply(text).value("name"): text for text in reply.blocks("result")}
    for name, text in results.items():
        windows = computer(Reply(text).value("plan_class"))
        workunit = workunits[client.tasks[name].workunit]
        downloads = {
            logical_name: Layout(project.folder).download(file).read_bytes()
            for file, logical_name in _REFERENCE.findall(workunit)
        }
        outputs = [logical_name for _, logical_name in _REFERENCE.findall(text)]
        job = Job(downloads, outputs, html.unescape(Reply(workunit).value("command_line")))
        assert windows.play_job("run", job) == {"exit": 0}, windows.stderr()
        # Spares are optional: a worker writes them only for a guest whose result it could not deliver.
        required = [windows.project / output for output in outputs if output not in messages.SPARES]
        client.finish(name, *(path.read_bytes() for path in required))
    client.ask(0)
    return len(results)
