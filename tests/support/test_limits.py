"""Only the test that hangs or takes all memory ends, and is named, however pytest was started."""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from tests.support import guard
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parent.parent.parent
TESTS = """
import threading, time, os
import pytest

@pytest.fixture
def master():
    lock = threading.Lock()
    yield lock
    lock.acquire()

def test_before(): pass

@pytest.mark.timeout(1)
def test_that_sleeps(): time.sleep(100)

def test_between(): pass

@pytest.mark.timeout(1)
def test_whose_teardown_hangs(master): master.acquire(); time.sleep(100)

def test_that_eats():
    if os.fork() == 0:
        eaten = [b"x" * 10_000_000 for _ in range(40)]
        time.sleep(100)
    time.sleep(100)

def test_after(): pass
"""


@pytest.fixture
def hanging(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    """Tests with about a tenth of the usual limits."""
    # In the grace, a busy pytest must format and send a failure; after two seconds the guard can be first.
    pytester.makeconftest(
        "import tests.support.limits as limits\n"
        "limits.GRACE, limits.MEMORY = 6, 300_000_000\n"
        'pytest_plugins = ["tests.support.limits"]\n'
    )
    pytester.makeini("[pytest]\ntimeout = 100\n")  # for tests without their own limit
    pytester.makepyfile(TESTS)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    return pytester


def test_a_test_that_hangs_or_eats_ends_by_name_and_the_others_continue(hanging: pytest.Pytester) -> None:
    done = hanging.runpytest_subprocess("-n2", "--dist=loadfile", timeout=300)
    done.assert_outcomes(
        passed=3, failed=4
    )  # a test that fails and ends its process in its teardown counts twice
    done.stdout.fnmatch_lines(
        ["*test_whose_teardown_hangs*did not end*", "*test_that_eats*took 0.* GB of memory"]
    )


def test_programs_that_tests_start_ignore_no_signals_that_pytest_was_started_with() -> None:
    program = """
import signal, subprocess, sys, tests.conftest
code = "import signal, sys; sys.exit(signal.getsignal(signal.SIGINT) is signal.default_int_handler)"
print(subprocess.run([sys.executable, "-c", code]).returncode)
"""
    command = ["sh", "-c", "trap '' INT CHLD; exec \"$@\"", "sh", sys.executable, "-c", program]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=60, check=False)
    assert (done.stdout, done.stderr) == ("1\n", "")


def test_nothing_stays_of_tests_that_are_killed(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makeconftest('pytest_plugins = ["tests.support.limits"]')
    pytester.makepyfile("""
        import fcntl, pathlib, subprocess, termios, time
        from tests.support.guard import EVERY
        from tests.support.limits import Limits
        from tests.support.waiting import wait_for
        def test_it(pytestconfig):
            child = subprocess.Popen(["sleep", "1000"])
            plugins = pytestconfig.pluginmanager.get_plugins()
            (guard,) = [each._guard for each in plugins if isinstance(each, Limits)]
            time.sleep(EVERY)  # from now on, it has seen the child before it reads a second message
            for _ in range(2):
                guard.allow(0)
                wait_for(lambda: not any(fcntl.ioctl(guard._process.stdin, termios.FIONREAD, bytes(4))))
            pathlib.Path("new").write_text(str(child.pid))
            pathlib.Path("new").rename("pid")
            child.wait()
    """)
    with pytester.popen([sys.executable, "-m", "pytest"]) as tests:
        wait_for((pytester.path / "pid").exists, "the test to start its child", 120)
        tests.kill()
    pid = int((pytester.path / "pid").read_text())
    wait_for(lambda: not psutil.pid_exists(pid))


def test_nothing_stays_of_tests_that_are_killed_while_the_guard_looks(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    looks = []

    def look(process, strangers, descendants_of=guard.descendants_of):
        if looks:
            process.kill()
            wait_for(lambda: process.status() == psutil.STATUS_ZOMBIE)
        looks.append(descendants_of(process, strangers))
        return looks[-1]

    monkeypatch.setattr(guard, "descendants_of", look)
    monkeypatch.setattr(guard, "select", SimpleNamespace(select=lambda *_: ([], [], [])))
    with subprocess.Popen(["sh", "-c", "sleep 100 & echo $!; wait"], stdout=subprocess.PIPE) as tests:
        child = int(tests.stdout.readline())
        guard.watch(psutil.Process(tests.pid), "")
    wait_for(lambda: not psutil.pid_exists(child))
