"""The sandbox checks itself: the log says what was really stopped, and a volunteer can demand all of it."""

import os
import platform
from pathlib import Path

import pytest
from pymw_worker.formats import outcome
from pymw_worker.posix import landlock

from tests.support.require import require
from tests.support.soak import more
from tests.worker.job import BOOT, Job, Jobs
from tests.worker.restricted import APP_CONFIG, ENOSYS, FILTER, SUCCESS, WITH_ONLY_SECCOMP, WITHOUT_NAMESPACES

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock"),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="the numbers are those of 64-bit Intel"),
]

WITHOUT_ANY = WITH_ONLY_SECCOMP + FILTER % (157, 157, ENOSYS)  # prctl
PRETENDING = FILTER % (446, 446, SUCCESS)  # landlock_restrict_self does nothing, and says that it has worked


# What a task can really do, which the log must agree with.
TRY = """
import os, socket
def task(path):
    open("../ran", "w").close()
    stopped = []
    attempts = {"reading": lambda: open(path), "writing": lambda: open(path, "a"), "network": socket.socket}
    for name, attempt in attempts.items():
        try:
            attempt().close()
        except OSError:
            stopped.append(name)
    assert "PYMW_DECOYS" not in os.environ
    return ", ".join(stopped) or "nothing"
"""


@pytest.fixture
def diary(tmp_path: Path) -> str:
    (tmp_path / "diary").write_text("private")
    return str(tmp_path / "diary")


def run(job: Job, before: str = "", *options: str) -> int:
    job.start(*options, boot=f"{before}\n{BOOT}")
    return job.wait()


@pytest.mark.fault("a system that has no sandbox")
@pytest.mark.parametrize(
    ("before", "stopped"),
    [
        ("", "reading, writing, network"),
        (WITH_ONLY_SECCOMP, "network"),
        (WITHOUT_ANY, "nothing"),
        (PRETENDING + WITHOUT_NAMESPACES, "network"),
    ],
    ids=["landlock", "seccomp", "none", "pretending"],
)
def test_the_log_and_stderr_say_what_the_task_itself_finds(
    jobs: Jobs, diary: str, before: str, stopped: str
) -> None:
    job = jobs(TRY, diary)
    assert run(job, before) == 0, job.stderr()
    assert job.value() == job.log().facts["sandbox-stopped"] == stopped
    assert f"pymw sandbox stopped: {stopped}\n" in job.stderr()


@pytest.mark.forks_too
def test_a_volunteer_s_demand_lets_confined_tasks_run(jobs: Jobs, diary: str) -> None:
    job = jobs(TRY, diary)
    (job.project / "app_config.xml").write_text(APP_CONFIG)
    assert job.run("--full-sandbox") == 0, job.stderr()
    assert job.value() == "reading, writing, network"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", None])
def test_with_the_demand_other_tasks_are_given_back_unstarted(
    jobs: Jobs, diary: str, encoding: str | None
) -> None:
    """The client passes the option only to the app version of one plan class, so the file counts, too."""
    job = jobs(TRY, diary)
    if encoding:
        (job.project / "app_config.xml").write_text(APP_CONFIG, encoding)
    assert run(job, PRETENDING, *([] if encoding else ["--full-sandbox"])) == 206
    assert job.outcome().status == outcome.UNLOADABLE and not (job.slot / "ran").exists()
    assert "demands a full sandbox" in job.stderr() and "could read files and change files\n" in job.stderr()


def test_a_demand_in_a_comment_is_none(jobs: Jobs, diary: str) -> None:
    job = jobs(TRY, diary)
    (job.project / "app_config.xml").write_text(f"<app_config><!--\n{APP_CONFIG}--></app_config>")
    assert run(job, WITH_ONLY_SECCOMP) == 0, job.stderr()


def test_without_a_decoy_nothing_is_claimed_about_files(jobs: Jobs, diary: str) -> None:
    job = jobs(TRY, diary)
    (job.project / "pymw_decoy").mkdir()
    assert job.run() == 0, job.stderr()
    assert job.log().facts["sandbox-stopped"] == "network"


# Tries the variables of the test's own process, itself and in a program that it starts.
AS_ROOT = """
import subprocess, sys
ATTEMPT = '''
try:
    can_read = bool(open("/proc/%d/environ").close() or True)
except PermissionError:
    can_read = False
held = [int(line.split()[1], 16) for line in open("/proc/self/status") if line.startswith("CapPrm")]
'''
def task(pid):
    own = {}
    exec(ATTEMPT % pid, own)
    started = subprocess.check_output([sys.executable, "-c", ATTEMPT % pid + "print((can_read, held))"])
    assert eval(started) == (own["can_read"], own["held"])
    return own["can_read"], own["held"][0]
"""


@pytest.mark.forks_too
def test_a_task_of_root_has_no_capabilities(jobs: Jobs) -> None:
    require(os.geteuid() == 0, "root")
    job = jobs(AS_ROOT, os.getpid())
    assert job.run() == 0, job.stderr()
    assert job.value() == (False, 0)
    assert job.log().facts["sandbox-stopped"] == "reading, writing, network"


GIVE_AWAY = """
import os
def task():
    open("own", "w").close()
    try:
        os.chown("own", 54321, 54321)
    except PermissionError:
        return "refused"
"""
# CLONE_NEWNS, and MS_PRIVATE | MS_REC so that only this process loses /proc.
WITHOUT_PROC = """
import ctypes
libc = ctypes.CDLL(None)
assert libc.unshare(0x20000) == 0 and libc.mount(None, b"/", None, 0x44000, None) == 0
assert libc.mount(b"none", b"/proc", b"tmpfs", 0, None) == 0
"""


@pytest.mark.usefixtures("small_disk")  # which requires the right to mount
def test_root_gives_up_its_capabilities_where_proc_does_not_show_them(jobs: Jobs) -> None:
    job = jobs(GIVE_AWAY)
    assert run(job, WITHOUT_PROC) == 0, job.stderr()
    assert job.value() == "refused"


def test_reading_is_not_stopped_where_root_cannot_give_up_its_capabilities(jobs: Jobs) -> None:
    require(os.geteuid() == 0, "root")
    job = jobs(AS_ROOT, os.getpid())
    assert run(job, FILTER % (126, 126, SUCCESS)) == 0, job.stderr()  # capset only pretends
    assert job.log().facts["sandbox-stopped"] == "writing, network"


@pytest.mark.parametrize("place", ["above", *more("slot")])
def test_root_s_task_runs_in_another_user_s_directory_and_the_log_admits_it(jobs: Jobs, place: str) -> None:
    require(os.geteuid() == 0, "root")
    job = jobs(AS_ROOT, os.getpid())
    folder = job.slot if place == "slot" else job.slot.parent.parent
    os.chown(folder, 54321, 54321)
    folder.chmod(0o755 if place == "slot" else 0o700)
    assert job.run() == 0, job.stderr()
    assert job.value() == (False, 2), "only CAP_DAC_OVERRIDE"
    assert job.log().facts["sandbox-stopped"] == "writing, network"


def test_without_a_client_nothing_is_checked(jobs: Jobs, diary: str) -> None:
    job = jobs(TRY, diary, client=False)
    assert job.run() == 0
    assert "sandbox-stopped" not in job.log().facts
