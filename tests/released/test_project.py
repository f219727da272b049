"""An upgrade in the middle of a study loses nothing.

project_1.11.0.tar.xz has a project, and the run of `python study.py lab run 5`, as 1.11.0 has left them after
Ctrl-C. A client had computed the two calls that are in `printed`, and the other three are queued. Its app
version is from `pymw-package --platform x86_64-pc-linux-gnu --interpreter none --key lab/keys/task.pub`.
"""

import json
import platform
import re
import shutil
import sqlite3
import subprocess
import sys
import tarfile
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from pymw_packager import names, releases, task_keys
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_server.embedded.upgrade import upgrade
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.releases import as_before_2
from tests.embedded.server import Server, reserved_port
from tests.support.archives import extract
from tests.support.waiting import wait_for

HERE = Path(__file__).parent
LINUX = "x86_64-pc-linux-gnu"


@pytest.fixture
def layout(tmp_path):
    with tarfile.open(HERE / "project_1.11.0.tar.xz") as archive:
        extract(archive, tmp_path)
    shutil.copy(HERE / "project_study.py", tmp_path / "study.py")
    return Layout(tmp_path / "lab")


def rows(layout, query):
    with closing(sqlite3.connect(layout.database)) as db:
        return db.execute(query).fetchall()


@pytest.mark.moderate
def test_the_upgraded_database_is_like_a_new_one(layout, tmp_path):
    upgrade(layout)
    database.create(tmp_path / "new.sqlite")
    structure = "SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name"
    with closing(sqlite3.connect(tmp_path / "new.sqlite")) as new:
        assert rows(layout, structure) == new.execute(structure).fetchall()
    assert rows(layout, "SELECT release FROM workunit") == [(str(releases.UNNAMED),)] * 3


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored app version is for x86_64")
@pytest.mark.python311(reason="the stored functions are compiled for it")
def test_a_project_is_upgraded_while_a_client_computes(layout, tmp_path, boinc_client, packages):
    queued = rows(layout, "SELECT name FROM workunit ORDER BY id")
    said = tmp_path / "said"
    hold = tmp_path / "volunteer" / "hold"  # four folders above the task's, which is inside its slot
    hold.parent.mkdir()
    hold.touch()
    with ExitStack() as stack:
        port = stack.enter_context(reserved_port())
        settings = re.sub(r"127\.0\.0\.1:\d+", f"127.0.0.1:{port}", layout.settings.read_text("utf-8"))
        # The client gets one job at a time, so that the others stay queued.
        layout.settings.write_text(settings.replace("max_in_progress = 100", "max_in_progress = 1"), "utf-8")
        server = Server(layout.folder, port)
        stack.callback(server.kill)
        server.start()
        url = f"http://127.0.0.1:{port}/pymw/"
        client = Volunteer(tmp_path / "volunteer" / "client", url, layout.read_key("volunteer_key"))
        stack.callback(client.stop, 10)
        client.start()
        wait_for(lambda: "EXECUTING" in client.tasks(), "the third call", 240, client.log)
        server.stop()
        as_before_2(layout.folder)  # the server of 1.11.0 is not here, but this is what it would leave
        server.start()

        command = [sys.executable, "study.py", "lab", "run", "7"]
        program = subprocess.Popen(
            command, cwd=tmp_path, stdout=subprocess.PIPE, stderr=stack.enter_context(said.open("w"))
        )
        stack.enter_context(program)
        stack.callback(program.kill)
        wait_for(lambda: "`pymw-package " in said.read_text(), "the reason", 240, said.read_text)
        assert rows(layout, "SELECT name FROM workunit ORDER BY id") == queued

        trust = (task_keys.read_public(layout.task_key.with_suffix(".pub")),)
        with Project.open(layout.folder) as project:
            project.add_version(packages.get(LINUX, "none", trust=trust))
        wait_for(
            lambda: len(rows(layout, "SELECT 1 FROM workunit")) == 5, "the new jobs", 240, said.read_text
        )
        assert rows(layout, "SELECT name FROM workunit WHERE error_mask = 0 ORDER BY id")[:3] == queued
        assert rows(layout, "SELECT canonical FROM workunit ORDER BY id")[0] == (None,), "it still runs"
        assert "Computation for task" not in client.log()
        hold.unlink()
        printed = program.communicate(timeout=240)[0].decode().splitlines()

    assert printed[:2] == (tmp_path / "printed").read_text().splitlines(), said.read_text()
    values = list(map(json.loads, printed))
    assert [cube for cube, _, _ in values] == [number**3 for number in range(7)], said.read_text()
    workers = [names.release_of([worker]) for _, _, worker in values]
    assert workers[2] == releases.UNNAMED, "the task that was running counts"
    assert workers[4:] == [releases.CURRENT] * 3, "the last queued job runs on the new worker, too"
    assert rows(layout, "SELECT sum(bad), sum(good) FROM hourly") == [(0, 7)]
