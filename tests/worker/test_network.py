"""A task has no network on a volunteer's computer with Linux, unless it was submitted with network=True."""

from __future__ import annotations

import os
import platform
import socket
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_packager import worker_archive
from pymw_worker.posix import landlock
from pymw_worker.task_process import confinement

from tests.worker.job import RETURN, Job, Jobs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.forks_too,
    pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock"),
]

CONNECT = """
import socket
def task(family, kind, address):
    connection = socket.socket(family, kind)
    connection.connect(address)
    connection.send("hello".encode("ascii"))
"""
TCP, UDP = (socket.AF_INET, socket.SOCK_STREAM), (socket.AF_INET, socket.SOCK_DGRAM)
LOCAL = (socket.AF_UNIX, socket.SOCK_STREAM)


class Neighbour:
    """A program of the volunteer's that listens, on the loopback only."""

    def __init__(self, family: int, kind: int, address: object) -> None:
        self.socket = socket.socket(family, kind)
        self.socket.bind(address)  # type: ignore[arg-type]
        if kind == socket.SOCK_STREAM:
            self.socket.listen()
        self.address = self.socket.getsockname()

    def heard(self) -> bool:
        """Return whether a connection or any data has arrived."""
        self.socket.setblocking(False)
        try:
            if self.socket.type == socket.SOCK_STREAM:
                self.socket.accept()[0].close()
            else:
                self.socket.recv(10)
        except BlockingIOError:
            return False
        return True


@pytest.fixture
def neighbours(tmp_path: Path) -> Iterator[dict[str, Neighbour]]:
    listening = {
        "tcp": Neighbour(*TCP, ("127.0.0.1", 0)),
        "udp": Neighbour(*UDP, ("127.0.0.1", 0)),
        "abstract": Neighbour(*LOCAL, b"\0pymw-test-" + str(threading.get_native_id()).encode()),
        "path": Neighbour(*LOCAL, str(tmp_path / "socket")),
        "datagrams": Neighbour(socket.AF_UNIX, socket.SOCK_DGRAM, str(tmp_path / "log")),
    }
    yield listening
    for neighbour in listening.values():
        neighbour.socket.close()


def ask(jobs: Jobs, neighbour: Neighbour, network: bool = False, archive: Path | None = None) -> Job:
    """Let a task send something to a neighbour."""
    listener = neighbour.socket
    job: Job = jobs(CONNECT, int(listener.family), int(listener.type), neighbour.address, network=network)
    job.worker = archive or job.worker
    job.run()
    return job


@pytest.mark.fault("connects to others without network=True")
@pytest.mark.parametrize("kind", ["tcp", "udp", "abstract", "datagrams"])
def test_a_task_reaches_no_other_socket(jobs: Jobs, neighbours: dict[str, Neighbour], kind: str) -> None:
    found = ask(jobs, neighbours[kind]).outcome()
    assert found.status == "exception"
    assert not neighbours[kind].heard()


@pytest.mark.only_if(landlock.version() < 9, reason="newer kernels forbid them")
def test_older_kernels_let_it_reach_sockets_in_the_file_system(
    jobs: Jobs, neighbours: dict[str, Neighbour]
) -> None:
    """docs/owners/security.md states this limit. If the test fails, a new kernel has lifted it."""
    assert ask(jobs, neighbours["path"]).outcome().status == "value"


def test_the_error_names_the_option(jobs: Jobs, neighbours: dict[str, Neighbour]) -> None:
    job = ask(jobs, neighbours["tcp"])
    assert "network=True" in job.outcome().message
    assert "network=True" in job.log().traceback
    wrapped = """
import socket
def task():
    try:
        raise socket.gaierror(-3, "Temporary failure in name resolution")
    except socket.gaierror:
        raise RuntimeError("no weather")
"""
    job = jobs(wrapped)
    job.run()
    assert job.outcome().message == "no weather"
    assert "network=True" in job.log().traceback


LIKE_THE_HUB = """
def download():
    offline = ConnectionError("offline mode is enabled: please unset `HF_HUB_OFFLINE`")
    raise FileNotFoundError("Please check your connection") from offline
"""


def test_the_error_of_a_library_that_was_told_to_stay_offline_names_the_option(jobs: Jobs) -> None:
    job = jobs(LIKE_THE_HUB + "def task():\n    download()\n")
    job.run()
    assert "network=True" in job.log().traceback


def test_a_failed_loading_names_the_option_and_not_the_connection(jobs: Jobs) -> None:
    job = jobs(LIKE_THE_HUB + "MODEL = download()\ndef task():\n    pass\n")
    job.run()
    assert "network=True" in job.outcome().message and "connection" not in job.outcome().message
    assert "check your connection" in job.log().traceback


def test_no_other_error_names_it(jobs: Jobs) -> None:
    like_h5py = "def task():\n    raise OSError(13, \"Unable to open file (name = 'a.h5', errno = 13)\")\n"
    for source in ("def task():\n    open('/etc/passwd')\n", "def task():\n    {}['x']\n", like_h5py):
        job = jobs(source)
        job.run()
        assert "network" not in job.outcome().message + job.log().traceback


@pytest.fixture(scope="module")
def generous(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The worker archive of an app version that `pymw-package --network` has built."""
    name, data = worker_archive.build("{}.{}".format(*sys.version_info), network=True)
    path = tmp_path_factory.mktemp("network") / name
    path.write_bytes(data)
    return path


@pytest.mark.parametrize("kind", ["tcp", "udp"])
def test_with_network_true_it_has_the_network(
    jobs: Jobs, neighbours: dict[str, Neighbour], generous: Path, kind: str
) -> None:
    job = ask(jobs, neighbours[kind], network=True, archive=generous)
    assert job.outcome().status == "value", job.outcome().message
    assert neighbours[kind].heard()
    assert job.log().facts["sandbox"].endswith(", seccomp, network")
    assert ask(jobs, neighbours[kind], archive=generous).outcome().status == "exception"


def test_the_model_hubs_library_is_told_when_there_is_no_network(jobs: Jobs, generous: Path) -> None:
    source = "import os\nAT_IMPORT = os.getenv('HF_HUB_OFFLINE')\ndef task():\n    return AT_IMPORT\n"
    confined, online, unconfined = jobs(source), jobs(source, network=True), jobs(source, client=False)
    online.worker = generous
    for job in (confined, online, unconfined):
        assert job.run() == 0, job.stderr()
    assert (confined.value(), online.value(), unconfined.value()) == ("1", None, None)


def test_libraries_are_told_not_to_report_to_their_makers(jobs: Jobs, generous: Path) -> None:
    variables = ["DO_NOT_TRACK", "HF_HUB_DISABLE_TELEMETRY", "ORT_DISABLE_TELEMETRY"]
    job = jobs(f"import os\ndef task():\n    return list(map(os.getenv, {variables}))\n", network=True)
    job.worker = generous
    assert job.run() == 0, job.stderr()
    assert job.value() == ["1", "1", "1"]


def test_a_value_of_hf_hub_offline_which_the_process_has_already_stays(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("HF_HUB_OFFLINE", "0")
    monkeypatch.setattr(confinement, "_offline", [])
    confinement.note_offline()
    assert os.environ["HF_HUB_OFFLINE"] == "0"


def test_an_app_version_without_network_refuses_such_a_task(
    jobs: Jobs, neighbours: dict[str, Neighbour]
) -> None:
    job = ask(jobs, neighbours["tcp"], network=True)
    assert job.outcome().status == "unloadable"
    assert "build a new version of it with --network" in job.outcome().message
    assert "build a new version of it with --network" in job.stderr()


def test_without_a_client_it_has_the_network(jobs: Jobs, neighbours: dict[str, Neighbour]) -> None:
    job = jobs(CONNECT, *map(int, TCP), neighbours["tcp"].address, client=False)
    assert job.run() == 0
    assert job.value() is None


# A Python of a computer whose kernel refuses to restrict a process, in part or at all.
OLD_KERNEL = """#!{python}
import ctypes, os, struct, sys
load, equal, end = 0x20, 0x15, 0x06
allow, unknown = 0x7FFF0000, 0x00050000 | 38
rules = [(load, 0, 0, 0)]
for number in {refused}:
    rules += [(equal, 0, 1, number), (end, 0, 0, unknown)]
rules.append((end, 0, 0, allow))
code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *rule) for rule in rules))
libc = ctypes.CDLL(None)
libc.prctl(38, 1, 0, 0, 0)
assert libc.prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0) == 0
os.execv({python!r}, [{python!r}] + sys.argv[1:])
"""
LANDLOCK, PRCTL, UNSHARE = 444, 157, 272


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the numbers are those of 64-bit Intel")
@pytest.mark.fault("a system that has no sandbox")
@pytest.mark.parametrize(
    ("refused", "protection"),
    [([LANDLOCK, UNSHARE], "seccomp, no network"), ([LANDLOCK, UNSHARE, PRCTL], "none")],
)
def test_where_the_system_offers_less_the_task_runs_and_the_log_says_so(
    jobs: Jobs, tmp_path: Path, refused: list[int], protection: str
) -> None:
    python = tmp_path / "python"
    python.write_text(OLD_KERNEL.format(python=sys.executable, refused=refused))
    python.chmod(0o755)
    job = jobs(RETURN, 1, python=str(python))
    assert job.run() == 0, job.stderr()
    assert job.value() == (1,)
    assert job.log().facts["sandbox"] == protection
