"""Real clients on computers with a full disk, a poor file system, a virus scanner, or a careful volunteer."""

import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pymw
import pytest
from pymw.cli import main as commands
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.conftest import Lab, opened
from tests.embedded.control import kept_from_work
from tests.reach import roots
from tests.reach.tasks import where
from tests.support.chroot import can_be_root
from tests.support.packages import Packages
from tests.support.require import require
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.worker.restricted import APP_CONFIG, ENOSYS, FILTER, WITH_ONLY_SECCOMP

pytestmark = pytest.mark.slow

PLATFORM = "x86_64-pc-linux-gnu"
SECONDS = 300
WITHOUT_PYTHON = 'for python in /usr/bin/python[0-9]* /usr/local/bin/python*; do [ ! -f "$python" ] || '
WITHOUT_PYTHON += 'mount --bind /dev/null "$python"; done'
EPERM = 0x50001
FLOCK, SYMLINK, SYMLINKAT = 73, 88, 266


def filtered(*filters: str) -> list[str]:
    """Return the prefix that runs a command under filters of system calls."""
    return [sys.executable, "-c", "".join(filters) + "import os, sys; os.execvp(sys.argv[1], sys.argv[1:])"]


def with_mounts(*commands: str) -> list[str]:
    """Return the prefix that runs a client in its own mounts, with no other place for a runtime."""
    require(can_be_root(), "root, or a sudo that asks for no password, and private mounts")
    variables = ["PATH=/usr/bin:/bin", "HOME=/proc/nothing", "TMPDIR=/proc/nothing"]
    script = "\n".join([*commands, 'exec "$@"'])
    return [
        "setpriv",
        "--pdeathsig",
        "KILL",
        "env",
        "-i",
        *variables,
        "unshare",
        "--mount",
        "sh",
        "-ec",
        script,
        "sh",
    ]


def project_folder(client: Volunteer) -> Path:
    (folder,) = client.folder.glob("projects/127*")
    return folder


@pytest.fixture
def with_python(boinc_client: None, packages: Packages, tmp_path: Path) -> Iterator[Lab]:
    """A lab whose app version brings its own Python."""
    with opened(tmp_path, packages, version=packages.get(PLATFORM)) as lab, lab.explaining():
        yield lab


@pytest.mark.fault("the disk is full while the runtime is unpacked", "a file system without links or locks")
def test_a_task_leaves_a_full_disk_for_a_file_system_without_links_or_locks(
    with_python: Lab, packages: Packages
) -> None:
    lab = with_python
    room = 5_000_000 + sum(path.stat().st_size for path in packages.get(PLATFORM).iterdir())
    small_disk = f"mkdir -p projects; mount -t tmpfs -o size={room} none projects"
    lacks = [FILTER % (call, call, EPERM) for call in (SYMLINK, SYMLINKAT)] + [
        FILTER % (FLOCK, FLOCK, ENOSYS)
    ]
    with pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        future = master.submit(where)
        lab.add_client(prefix=with_mounts(WITHOUT_PYTHON, small_disk))
        wait_for(lambda: "postponed on computer 1" in master.why(), "the reason", SECONDS, master.why)
        assert "MB free" in master.why()
        poor = lab.add_client(prefix=[*filtered(*lacks), *with_mounts(WITHOUT_PYTHON)])
        assert future.result(SECONDS)[0].startswith(str(project_folder(poor) / "pymw_runtime_"))


@pytest.mark.fault("a virus scanner removes a file of the app version")
@pytest.mark.parametrize(
    ("suite", "file"), [("", "pymw_1.*"), *more(("", "*.zip"), ("trixie", "pymw_1.*"), ("sid", "pymw_1.*"))]
)
def test_a_removed_file_comes_back_and_no_task_is_lost(lab: Lab, suite: str, file: str) -> None:
    with ExitStack() as stack:
        stack.enter_context(lab.explaining())
        if suite:
            root = roots.debian(suite, "amd64", "boinc-client", "python3")
            folder = stack.enter_context(root.folder()) / "client"
            client = lab.add_client(folder=folder, prefix=root.prefix(folder))
            stack.callback(client.stop, 10)  # before its folder goes
        else:
            client = lab.add_client()
        master = stack.enter_context(pymw.Master(BOINCInterface(lab.project.folder), portable=True))
        assert master.submit(where).result(SECONDS)
        with kept_from_work(client):  # or its worker would stay for the program's next call
            wait_for(lambda: "name:" not in client.tasks(), "the client to be idle", SECONDS)
        (removed,) = project_folder(client).glob(file)
        removed.unlink()
        futures = [master.submit(where) for _ in range(3)]
        assert all(future.result(SECONDS) for future in futures)
        assert removed.exists()
        assert "make your virus scanner leave" in client.log()


def write_files(how):  # type: ignore[no-untyped-def]
    """Fill the disk, or save and remove a small file for some seconds, or crash."""
    import itertools
    import os
    import pathlib
    import time

    if how == "crash":
        os.abort()
    for number in itertools.count() if how == "hoard" else [0] * 50:
        pathlib.Path(f"part{number}").write_bytes(bytes(10_000_000))
        time.sleep(0.0 if how == "hoard" else 0.1)
    return how


def test_a_task_that_fills_the_disk_or_crashes_fails_soon_and_alone(lab: Lab) -> None:
    small_disk = "mkdir -p slots; mount -t tmpfs -o size=500m none slots"
    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        lab.add_client(2, prefix=with_mounts(small_disk))
        limited = master.options(disk=50e6, outputs=False)
        neighbour = limited.submit(write_files, "modest")
        wait_for(neighbour.running, "the neighbour to start", SECONDS, master.why)
        with pytest.raises(pymw.TaskError, match="wrote more than its limit of 50 MB"):
            limited.submit(write_files, "hoard").result(SECONDS)
        assert neighbour.result(SECONDS) == "modest"
        assert lab.project.settings.retry_patience > SECONDS
        with pytest.raises(pymw.WorkerDied, match="SIGABRT"):
            limited.submit(write_files, "crash").result(SECONDS)


def keep_shared_memory():  # type: ignore[no-untyped-def]
    """Leave a directory with a file in /dev/shm, and return its path."""
    import pathlib
    import tempfile

    folder = tempfile.mkdtemp(dir="/dev/shm")
    pathlib.Path(folder, "data").write_bytes(bytes(1000000))
    return folder


def test_a_volunteer_who_demands_a_full_sandbox_gives_other_tasks_back(
    lab: Lab, capsys: pytest.CaptureFixture[str]
) -> None:
    def attach(name: str, prefix: list[str]) -> Volunteer:
        client = Volunteer(
            lab.folder / name, lab.project.settings.url, lab.project.volunteer_key(), 1, prefix
        )
        (account,) = client.folder.glob("account_*.xml")
        folder = client.folder / "projects" / account.stem.removeprefix("account_")
        folder.mkdir(parents=True)
        (folder / "app_config.xml").write_text(APP_CONFIG)
        lab.clients.append(client)
        client.start()
        return client

    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        confined = attach("confined", [])
        wait_for(lab.project.hosts, "the first computer", SECONDS)
        confined.answer("--project", confined.url, "nomorework")
        attach("open", ["setpriv", "--pdeathsig", "KILL", *filtered(WITH_ONLY_SECCOMP)])
        future = master.submit(keep_shared_memory)
        wait_for(lambda: "demands a full sandbox" in master.why(), "the reason", SECONDS, master.why)
        confined.answer("--project", confined.url, "allowmorework")
        assert not Path(future.result(SECONDS)).exists()
        assert future.log["sandbox-stopped"] == "reading, writing, network"
    wait_for(lambda: all(host.sandbox for host in lab.project.hosts()), "both reports", SECONDS, lab.tell)
    assert "Found app_config.xml" in confined.log() and " in app_config.xml" not in confined.log()
    assert commands.main(["doctor", str(lab.project.folder)]) == 1
    said = capsys.readouterr().out
    assert "ok       on computer 1, the sandbox stops tasks from reading and changing files" in said
    assert "missing  on computer 2, the sandbox stops network: tasks can read files and change files" in said
