"""Ordinary programs run on odd volunteers' computers; what one refuses is never the program's exception."""

from __future__ import annotations

import os
import stat
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_worker.posix import landlock, namespaces
from pymw_worker.system import durable

from tests.worker.job import BOOT, Job, Jobs
from tests.worker.restricted import FILTER, MOUNTS, UNSHARE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock"),
]

# The checkout may be in /tmp, so its files stay.
READ_ONLY_TMP = MOUNTS % ["--rbind /tmp /tmp", "-o remount,bind,ro /tmp"]


def value(job: Job, before: str = "") -> object:
    job.start(boot=f"{before}\n{BOOT}")
    assert job.wait() == 0, job.stderr()
    return job.value()


@pytest.fixture
def data_folder() -> Iterator[Path]:
    """A client's folder with a long and odd name. Like real ones, it is not in /tmp."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        yield Path(folder, "BOINC Daten: ü" + "x" * 60)


ORDINARY = """
import ctypes, getpass, grp, mimetypes, multiprocessing, os, pwd, subprocess, tempfile
def task():
    mimetypes.init()
    os.rename(tempfile.mkstemp()[1], "kept")
    pwd.getpwuid(os.getuid()), grp.getgrgid(os.getgid())
    with multiprocessing.Manager() as manager:
        manager.list([1])
    subprocess.check_call("git init -q . && touch $TMPDIR/x && echo a > /dev/stderr", shell=True)
    return getpass.getuser(), bool(ctypes.CDLL(None).tmpfile())
"""


@pytest.mark.parametrize("may_mount", [True, False])
def test_ordinary_programs_run_where_tmp_is_read_only(data_folder: Path, may_mount: bool) -> None:
    before = READ_ONLY_TMP
    if not may_mount:
        before += FILTER % (UNSHARE, UNSHARE, 0x50001)  # EPERM
    job = Job(data_folder, ORDINARY)
    try:
        has_tmp = may_mount and namespaces.TMP in namespaces.replaceable([sys.prefix, __file__])
        assert value(job, before) == ("boinc", has_tmp)
    finally:
        job.close()


def test_a_task_starts_threads_under_an_old_docker(jobs: Jobs) -> None:
    source = "import threading\ndef task():\n    threading.Thread().start()\n    return 1\n"
    assert value(jobs(source), FILTER % (435, 435, 0x50001)) == 1  # clone3: EPERM


def test_a_task_runs_without_landlock_where_its_calls_are_deadly(jobs: Jobs) -> None:
    job = jobs("def task():\n    return 1\n")
    assert value(job, FILTER % (444, 446, 0x80000000)) == 1
    assert job.log().facts["sandbox"] == "view, seccomp, no network"


@pytest.mark.forks_too
def test_a_task_gets_only_the_variables_that_it_needs(jobs: Jobs, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("SSLKEYLOGFILE", "AWS_SECRET_ACCESS_KEY", "https_proxy", "PATHS"):
        monkeypatch.setenv(name, "/var/log/secret")
    source = "import os, ssl\ndef task():\n    ssl.create_default_context()\n    return dict(os.environ)\n"
    job = jobs(source)
    assert job.run() == 0
    assert "/var/log/secret" not in job.value().values() and job.value()["PATH"].endswith(os.environ["PATH"])


LOADER = """
import os, re, subprocess
def task():
    program = re.sub(rb"/ld-linux", b"/ld-other", open("/bin/true", "rb").read())
    with open("solver", "wb") as file:
        file.write(program)
    os.chmod("solver", 0o755)
    subprocess.call("./solver")
"""
HANDLED = "def task():\n    try:\n        %s\n    except Exception as error:\n        %s\n"


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (LOADER, "needs another C library"),
        ("def task():\n    open('/etc/hostname')\n", "outside of their folder: "),
        ('def task():\n    raise RuntimeError("can\'t start new thread")\n', "this computer refused"),
        ("import pwd\ndef task():\n    pwd.getpwuid(987654)\n", "this computer refused"),
        (HANDLED % ("open('/etc/hostname')", "raise ValueError('no settings')"), "outside of their folder: "),
    ],
    ids=["loader", "sandbox", "threads", "user", "reworded"],
)
def test_what_a_computer_refuses_goes_to_another_one(jobs: Jobs, source: str, reason: str) -> None:
    job = jobs(source)
    assert job.run("--retry") == 206
    assert reason in job.outcome().message and job.outcome().type == ""


@pytest.mark.parametrize("call", ["open('true')", "__import__('subprocess').call('no-such-program')"])
def test_what_is_missing_everywhere_is_the_program_s_exception(jobs: Jobs, call: str) -> None:
    job = jobs(f"def task():\n    {call}\n")
    assert job.run() == 0 and job.outcome().type == "FileNotFoundError"


def test_a_missing_package_is_found_behind_a_library_s_own_error(jobs: Jobs) -> None:
    job = jobs(HANDLED % ("import no_such_module", "raise ImportError('install it') from error"))
    assert job.run() == 206 and "no_such_module" in job.outcome().message


@pytest.mark.parametrize("fallback", ["int('x')", "__import__('fractions').Fraction('x')"])
def test_an_error_in_a_fallback_is_the_program_s_exception(jobs: Jobs, fallback: str) -> None:
    job = jobs(HANDLED % ("import no_such_module", fallback))
    assert job.run() == 0 and job.outcome().type == "ValueError"


def test_a_slot_that_runs_no_programs_is_the_computer_s_fault(jobs: Jobs) -> None:
    job = jobs(
        "import shutil, subprocess\ndef task():\n    subprocess.call(shutil.copy('/bin/true', './a'))\n"
    )
    before = MOUNTS % ["--bind . .", "-o remount,bind,noexec ../0"] + "import os\nos.chdir('../0')\n"
    job.start("--retry", boot=before + BOOT)
    assert job.wait() == 206 and "runs no programs" in job.outcome().message


KEYS = """
import os
def task():
    found = []
    for name in ("openssl.cnf", "link", "key", "private/key", "certs/a", "certs/key"):
        try:
            found.append(open("/etc/ssl/" + name).read().strip())
        except PermissionError:
            pass
    return found, sorted(os.listdir("/etc/ssl/certs"))
"""


def test_a_task_reads_no_key_among_the_settings(jobs: Jobs) -> None:
    fill = (
        "cd /etc/ssl; umask 22; mkdir certs; mkdir -m 710 private; ln -s key link;"
        "for name in openssl.cnf key private/key certs/a certs/key; do echo $name > $name; done;"
        "chmod 640 key certs/key"
    )
    before = MOUNTS % ["-t tmpfs none /etc/ssl"] + f"subprocess.check_call({fill!r}, shell=True)"
    assert value(jobs(KEYS), before) == (["openssl.cnf", "certs/a"], ["a", "key"])


def test_the_client_can_remove_all_that_a_task_leaves(jobs: Jobs) -> None:
    job = jobs(
        "import os\ndef task():\n    os.makedirs('a/b/c')\n    os.chmod('a/b', 0)\n    os.chmod('a', 0o500)\n"
    )
    assert job.run() == 0
    assert {path.stat().st_mode & stat.S_IRWXU for path in job.slot.rglob("[abc]")} == {stat.S_IRWXU}


def test_a_mac_empties_its_drive_s_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    commands = list[int]()
    monkeypatch.setattr(sys, "platform", "darwin")
    monkeypatch.setattr(durable, "_syncs", [True])
    monkeypatch.setattr("fcntl.F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr("fcntl.fcntl", lambda _, command: commands.append(command))
    durable.write_bytes(str(tmp_path / "checkpoint"), b"state")
    assert commands == [51]
