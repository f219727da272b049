"""A client at its factory settings keeps working for its other projects, and never backs off from ours."""

import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pymw
import pytest
from pymw import errors
from pymw.boinc.protocol.jobs import Workunit
from pymw_packager.client_process import ClientProcess, dies_with_us
from pymw_server.embedded.scheduling import pauses

from tests.embedded import tasks, work
from tests.embedded.conftest import Lab
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

SHARED = "<resource_share_fraction>0.500000</resource_share_fraction>\n"


class OtherProject(BaseHTTPRequestHandler):
    """A project without work."""

    pause = ""

    def do_GET(self) -> None:
        self._send(f"<scheduler>http://{self.headers['Host']}/cgi</scheduler>\n")

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self._send(f"<scheduler_reply>\n<project_name>Other</project_name>\n{self.pause}</scheduler_reply>\n")

    def _send(self, text: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_: object) -> None:
        pass


class EagerProject(OtherProject):
    """A project that uses every turn that ours leaves."""

    pause = "<next_rpc_delay>1</next_rpc_delay>\n"


@contextmanager
def volunteer(
    lab: Lab, folder: Path, kind: type[OtherProject] = OtherProject, share: int = 100
) -> Iterator[ClientProcess]:
    """A client with BOINC's own delays, which is attached to the lab, and to another project with a share."""
    folder.mkdir()
    (folder / "gui_rpc_auth.cfg").write_text("password")
    # Otherwise the other tests would suspend it.
    preferences = "<suspend_cpu_usage>0</suspend_cpu_usage><run_if_user_active>1</run_if_user_active>"
    (folder / "global_prefs_override.xml").write_text(
        f"<global_preferences>{preferences}</global_preferences>"
    )
    options = "<dont_contact_ref_site>1</dont_contact_ref_site><no_priority_change>1</no_priority_change>"
    options += "<ncpus>2</ncpus>"
    (folder / "cc_config.xml").write_text(f"<cc_config><options>{options}</options></cc_config>")
    # A task that lacks a module is tried in each Python of PATH, and the client takes ten seconds for each.
    path = os.pathsep.join([str(Path(sys.executable).resolve().parent), os.defpath])
    client = ClientProcess(folder, prefix=(*dies_with_us(), "env", f"PATH={path}"))
    with HTTPServer(("127.0.0.1", 0), kind) as other:
        threading.Thread(target=other.serve_forever, daemon=True).start()
        # A client serves its projects in the order of their names: ours is first, the worst for others.
        urls = {"Lab": lab.project.settings.url, "Other": f"http://127.0.0.1:{other.server_port}/other/"}
        for title, url in urls.items():
            name = url.removeprefix("http://").rstrip("/").replace(":", "_").replace("/", "_")
            (folder / f"account_{name}.xml").write_text(
                f"<account><master_url>{url}</master_url><project_name>{title}</project_name>"
                f"<authenticator>{lab.project.volunteer_key()}</authenticator>\n<project_preferences>\n"
                f"<resource_share>{share if title == 'Other' else 100}</resource_share>\n"
                "</project_preferences>\n</account>\n"
            )
        try:
            client.start()
            yield client
        finally:
            client.stop(10)
            other.shutdown()


def test_only_a_client_with_other_projects_gets_long_pauses(
    new_client: Callable[..., FakeVolunteer], submit: Callable[..., Workunit]
) -> None:
    submit()
    alone, shared = new_client().ask(0), new_client().ask(0, extra=SHARED)
    assert (alone.value("next_rpc_delay"), alone.value("request_delay")) == ("5", "")
    assert (shared.value("next_rpc_delay"), shared.value("request_delay")) == ("75", "30")


def test_pauses_grow_while_the_project_is_idle_and_never_look_like_silence() -> None:
    assert [pauses.pause(2, True, idle).maximum for idle in (0, 100, 1e6)] == [75, 125, 300]
    assert [pauses.pause(2, False, idle).maximum for idle in (0, 100, 1e6)] == [2, 2, 15]
    for setting in (2, 5, 100, 1000):
        assert setting <= pauses.pause(setting, True, 1e6).maximum < pauses.silence(setting)


def imports(number: int) -> int:
    return len(__import__("no_such_module").__name__) + number


def test_a_missing_module_is_reported_without_a_back_off(lab: Lab, tmp_path: Path) -> None:
    with pymw.Master("boinc", lab.project.folder) as master:
        future = master.submit(imports, 1)
        wait_for(lambda: lab.project.counts().results_unsent, "the job", 120, lab.tell)
        with volunteer(lab, tmp_path / "client") as client:
            error = future.exception(400)
            log = client.log()
    assert isinstance(error, errors.ModuleMissing) and "no_such_module" in str(error)
    assert "[Lab] Finished upload" in log, "the client does not take it for an error"
    assert "[Other] Scheduler request completed" in log
    assert [host.errors for host in lab.project.hosts()] == [0]


class TestForMinutes:
    pytestmark = only_soaking("a client's own clock")

    def test_a_map_fails_soon_and_the_corrected_one_shares_jobs(self, lab: Lab, tmp_path: Path) -> None:
        with (
            pymw.Master("boinc", lab.project.folder) as master,
            volunteer(lab, tmp_path / "client") as client,
        ):
            with pytest.raises(errors.ModuleMissing, match="no_such_module"):
                list(master.map(imports, range(20)))
            began, failed = time.monotonic(), lab.project.counts().workunits
            assert list(master.map(abs, range(24))) == list(range(24))
            assert time.monotonic() - began < 3 * pauses.SHARED, client.log()
            assert lab.project.counts().workunits - failed < 24
            print(client.log())

    def test_a_backup_project_is_asked_beside_an_idle_processor(self, lab: Lab, tmp_path: Path) -> None:
        lab.project.submit([work.workunit(lab.project, "long", tasks.rest, 3600, rsc_fpops_est=1e13)])
        with volunteer(lab, tmp_path / "client", share=0) as client:

            def is_asked() -> bool:
                return "[Other] Requesting new tasks" in client.log().partition("Starting task long_0")[2]

            wait_for(is_asked, "a request to the backup project", pauses.LONGEST, client.log)
            print(client.log())

    def test_an_idle_project_takes_less_than_a_tenth_of_the_turns(self, lab: Lab, tmp_path: Path) -> None:
        with volunteer(lab, tmp_path / "client", EagerProject) as client:
            time.sleep(300)
            log = client.log()
        ours, theirs = (log.count(f"[{name}] Scheduler request completed") for name in ("Lab", "Other"))
        print(f"requests: {ours} to us, {theirs} to the other project")
        assert 0 < 9 * (ours - 1) <= theirs, "the first request is one that any project gets"
