"""Workers that stay in a real client obey its volunteer's settings, and leave other projects their share."""

# ruff: noqa: PTH109, PTH110, PTH123  tasks travel as their source

import http.client
import itertools
import pickle
import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from pymw_server.embedded.project import Success
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker import names
from pymw_worker.formats import outcome as outcomes

from tests.embedded import work
from tests.embedded.conftest import Lab, opened
from tests.embedded.control import saved_state
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for
from tests.worker.job import alive

pytestmark = pytest.mark.slow

SECONDS = 240.0  # for a step, on a busy machine
_numbers = itertools.count()


def wait_as_guest(saves=False):
    """Return at once in a client's slot; in a stay, note the process and wait to be released.

    It returns how often it has started, as far as its checkpoint says.
    """
    import os
    import time

    from pymw_worker import checkpoint

    starts = checkpoint.load(0) + 1
    if "pymw_stay" in os.getcwd():
        if saves:
            checkpoint.save(starts)
        with open("../pid.new", "w") as file:
            file.write(str(os.getpid()))
        os.replace("../pid.new", "../pid")  # noqa: PTH105
        while not os.path.exists("../enough"):
            time.sleep(0.1)
    return starts


def sleep(seconds):
    import time

    time.sleep(seconds)


def submit(lab: Lab, function: Callable[..., object], *args: object, **about: object) -> str:
    """Submit a short job, and return its name."""
    name = f"job_{next(_numbers)}"
    lab.project.submit([work.workunit(lab.project, name, function, *args, rsc_fpops_est=3e9, **about)])
    return name


def unfinished(lab: Lab) -> int:
    counts = lab.project.counts()
    return counts.workunits - counts.succeeded


def results(lab: Lab, condition: str) -> list[tuple[str, str]]:
    """The workunit and the stderr of these results."""
    query = "SELECT workunit.name, stderr FROM result JOIN workunit ON workunit.id = result.workunit WHERE "
    with lab.project._reading() as db:
        return [(name, stderr) for name, stderr in db.execute(query + condition)]


def delivered_by_stays(lab: Lab) -> set[str]:
    return {name for name, _ in results(lab, "result.id = canonical AND stay != ''")}


def tell(client: Volunteer, *request: object) -> None:
    assert client.answer(*map(str, request)) is not None, request


def prefer(client: Volunteer, **preferences: int) -> None:
    """Change computing preferences, as the BOINC Manager does."""
    path = client.folder / "global_prefs_override.xml"
    text = path.read_text()
    for tag, value in preferences.items():
        text = re.sub(f"<{tag}>[^<]*</{tag}>", "", text)
        text = text.replace("</global_preferences>", f"<{tag}>{value}</{tag}></global_preferences>")
    path.write_text(text)
    tell(client, "--read_global_prefs_override")


def set_proxies(client: Volunteer, http_port: int = 0, socks_port: int = 0) -> None:
    http_host, socks_host = ("127.0.0.1" if port else "" for port in (http_port, socks_port))
    tell(client, "--set_proxy_settings", http_host, http_port, "", "", socks_host, socks_port, "", "", "")


def deadlines(client: Volunteer) -> list[float]:
    state = saved_state(client)
    return [float(deadline) for deadline in re.findall("<report_deadline>([0-9.]+)<", state)]


class Guest:
    """A job that runs in a stay of the lab's client, until it is released. Creating it waits for that."""

    def __init__(self, lab: Lab, *args: object, **about: object) -> None:
        self._lab, self._submit = lab, lambda: submit(lab, wait_as_guest, *args, **about)
        self._folder, self._pid = wait_for(self._look, "a guest", SECONDS, lab.tell)
        ((self.name, _),) = results(lab, "result.state = 4 AND stay != ''")
        # It stays open, because the client empties the slot as soon as the stay has ended.
        self._stderr = (self._folder.parents[1] / "stderr.txt").open()
        self._said = ""
        self._settings = (self._folder.parents[1] / "init_data.xml").read_bytes()

    def _look(self) -> tuple[Path, int] | None:
        if not unfinished(self._lab):
            self._submit()
        for path in self._lab.clients[0].folder.glob("slots/*/pymw_stay/job/pid"):
            with suppress(FileNotFoundError):
                if alive(pid := int(path.read_text())):
                    return path.parent, pid
        return None

    def is_alive(self) -> bool:
        return alive(self._pid)

    def computes(self) -> bool:
        """Whether its process exists and is not stopped."""
        with suppress(OSError):
            return Path(f"/proc/{self._pid}/stat").read_text().rpartition(") ")[2][0] not in "TZX"
        return False

    def await_restart(self) -> None:
        """Wait until it runs in another process."""
        earlier = self._pid
        wait_for(lambda: not alive(earlier), "the guest to end", SECONDS, self._lab.tell)
        _, self._pid = wait_for(self._look, "the guest to resume", SECONDS, self._lab.tell)

    def release(self) -> None:
        (self._folder / "enough").touch()

    def release_after_new_settings(self) -> None:
        """Release it when the client has written changed settings into the slot."""
        path = self._folder.parents[1] / "init_data.xml"
        wait_for(lambda: path.read_bytes() != self._settings, "the new settings", SECONDS)
        self.release()

    def value(self) -> int:
        """Wait for its value, and check that this is its first and only result."""
        outcome = work.outcome(self._lab.project, self.name, SECONDS, self._lab.tell).outcome
        assert isinstance(outcome, Success) and self.name in delivered_by_stays(self._lab)
        assert len(results(self._lab, f"workunit.name = '{self.name}'")) == 1
        return pickle.loads(outcomes.read(outcome.files[names.RESULT].read_bytes()).value_bytes)

    def finish(self) -> int:
        self.release()
        return self.value()

    def end_of_stay(self) -> str:
        """Wait until its stay has ended, and return the worker's reason."""

        def reason() -> re.Match[str] | None:
            self._said += self._stderr.read()
            return re.search(r"has stayed for \d+ more: (.*)\n", self._said)

        found = wait_for(reason, "the stay to end", SECONDS, self._lab.tell)
        assert not self.is_alive()
        return found[1]

    def close(self) -> None:
        self._stderr.close()


@pytest.fixture(scope="module")
def lab(boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with opened(tmp_path_factory.mktemp("settings"), packages) as created:
        created.add_client()
        yield created


@pytest.fixture
def client(lab: Lab) -> Iterator[Volunteer]:
    """The lab's client. A test's changes of its settings are undone."""
    (client,) = lab.clients
    yield client
    prefer(client, cpu_usage_limit=100, max_bytes_sec_up=0)
    tell(client, "--set_run_mode", "auto")
    tell(client, "--set_network_mode", "auto")
    tell(client, "--project", client.url, "allowmorework")
    client.update()


@pytest.fixture
def guest(lab: Lab, client: Volunteer) -> Iterator[Guest]:
    with closing(Guest(lab)) as running:
        yield running


@contextmanager
def http_proxy(port: int) -> Iterator[tuple[int, list[str]]]:
    """Yield the port of a proxy that leads only to this port of the loopback, and the URLs that it gets."""
    urls: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def forward(self) -> None:
            urls.append(self.path)
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            headers = {"Content-Type": self.headers.get("Content-Type", "text/plain")}
            with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=SECONDS)) as server:
                server.request(self.command, urlsplit(self.path).path, body, headers)
                reply = server.getresponse()
                data = reply.read()
            with suppress(ConnectionError):
                self.send_response_only(reply.status)
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

        do_GET = do_POST = forward

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as proxy:
        threading.Thread(target=proxy.serve_forever).start()
        try:
            yield proxy.server_port, urls
        finally:
            proxy.shutdown()


def test_a_guest_that_has_saved_outlasts_a_suspension_and_continues_after_restarts(
    lab: Lab, client: Volunteer
) -> None:
    with closing(Guest(lab, True, delay_bound=3600)) as guest:
        wait_for(
            lambda: min(deadlines(client)) > time.time() + 36_000, "a distant deadline", SECONDS, lab.tell
        )
        tell(client, "--set_run_mode", "never")
        wait_for(lambda: not guest.computes(), "the guest to stop", SECONDS, lab.tell)
        tell(client, "--set_run_mode", "auto")
        wait_for(guest.computes, "the same process to continue", SECONDS, lab.tell)
        lab.server.kill()
        client.stop()
        lab.server.start()
        client.start()
        guest.await_restart()
        assert guest.finish() == 2


def save_and_sleep():
    import time

    from pymw_worker import checkpoint

    checkpoint.save(1)
    time.sleep(1.5)


def test_short_calls_that_save_are_guests_of_one_stay(lab: Lab, client: Volunteer, guest: Guest) -> None:
    calls = [submit(lab, save_and_sleep) for _ in range(4)]
    guest.finish()
    wait_for(lambda: not unfinished(lab), "the values", SECONDS, lab.tell)
    # The stay may reach its usual end meanwhile.
    assert len(delivered_by_stays(lab) & set(calls)) >= 3
    assert not list(client.folder.glob("slots/*/boinc_task_state.xml")), "the client has heard of one"


def test_a_stay_survives_throttling(client: Volunteer, guest: Guest) -> None:
    prefer(client, cpu_usage_limit=50)
    for _ in range(3):
        wait_for(lambda: not guest.computes(), "the guest to pause", SECONDS)
        wait_for(lambda: guest.computes() or not guest.is_alive(), "the guest to continue", SECONDS)
    guest.finish()


def test_without_a_network_a_guest_goes_on_and_the_client_delivers_its_value(
    client: Volunteer, guest: Guest
) -> None:
    tell(client, "--set_run_mode", "never")
    tell(client, "--set_network_mode", "never")
    wait_for(lambda: not guest.computes(), "the guest to stop", SECONDS)
    tell(client, "--set_run_mode", "auto")
    wait_for(guest.computes, "the guest to continue", SECONDS)
    guest.release()
    assert guest.end_of_stay() == "the network is suspended"
    tell(client, "--set_network_mode", "auto")
    assert guest.value() == 1


def test_after_no_new_tasks_a_stay_finishes_its_guest_and_takes_no_other(
    lab: Lab, client: Volunteer, guest: Guest
) -> None:
    tell(client, "--project", client.url, "nomorework")
    # A client tells its tasks nothing, and its project only in its next request.
    requests = client.log().count("Scheduler request completed")
    client.update()
    wait_for(lambda: client.log().count("Scheduler request completed") > requests + 1, "requests", SECONDS)
    waiting = submit(lab, wait_as_guest)
    guest.finish()
    assert guest.end_of_stay() in ("it takes no more", "the project has ended the stay")
    assert not results(lab, f"workunit.name = '{waiting}' AND result.sent")


def test_a_stay_uses_an_http_proxy_and_ends_behind_another(lab: Lab, client: Volunteer, guest: Guest) -> None:
    with http_proxy(lab.server.port) as (port, urls):
        try:
            set_proxies(client, http_port=port)
            guest.release_after_new_settings()
            assert guest.end_of_stay() == "the client's proxy has changed"
            with closing(Guest(lab)) as second:
                assert client.url + "stay" in urls
                set_proxies(client, socks_port=port)
                second.release_after_new_settings()
                assert second.end_of_stay() == "the client uses a proxy that is not for HTTP"
        finally:
            set_proxies(client)
            client.stop()  # until then it keeps its last proxy
            client.start()


def test_no_job_stays_if_transfers_are_limited(lab: Lab, client: Volunteer, guest: Guest) -> None:
    prefer(client, max_bytes_sec_up=1_000_000)
    guest.release_after_new_settings()
    assert guest.end_of_stay() == "the volunteer has limited transfers"
    assert guest.value() == 1
    name = submit(lab, wait_as_guest)
    assert isinstance(work.outcome(lab.project, name, SECONDS, lab.tell).outcome, Success)
    with lab.project._reading() as db:
        assert (
            db.execute("SELECT stay_problem FROM host").fetchone()[0] == "the volunteer has limited transfers"
        )


def seconds_of_jobs(client: Volunteer, lab: Lab) -> list[float]:
    """For how long each finished job of a project has had a processor, by the client's own record."""
    logs = client.folder.glob(f"job_log_127.0.0.1_{lab.server.port}_*")
    return [float(seconds) for log in logs for seconds in re.findall(r" et ([0-9.]+) ", log.read_text())]


@pytest.mark.timeout(2400)
@pytest.mark.parametrize("length", [pytest.param(60, marks=only_soaking("a client evens shares out slowly"))])
def test_a_second_project_keeps_its_share(
    boinc_client: None, packages: Packages, tmp_path: Path, length: int
) -> None:
    """Both have more work than the client can do. The owner's limit lets several stays fit into the test."""
    with (
        opened(tmp_path / "staying", packages, stay_seconds=length) as staying,
        opened(tmp_path / "other", packages, stay_seconds=0) as other,  # it stands for a stock project
    ):
        client = staying.add_client()
        tell(client, "--project_attach", other.project.settings.url, other.project.volunteer_key())

        def has_had_enough_stays() -> bool:
            # The client charges the last seconds of each job twice, so it is fair only to jobs of one length.
            for project, seconds in ((staying, 2), (other, length + 4)):
                if unfinished(project) < 6:
                    submit(project, sleep, seconds)
            return len(seconds_of_jobs(client, staying)) > 4

        # Up to the start of the last stay: until then the client has had the time to make up for the others.
        wait_for(has_had_enough_stays, "five stays", 2000, staying.tell)
        own, others = sum(seconds_of_jobs(client, staying)[:-1]), sum(seconds_of_jobs(client, other))
        assert delivered_by_stays(staying)
    assert others / (own + others) > 0.9 * 0.5
