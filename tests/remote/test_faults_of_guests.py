"""The faults of a running task cost a guest no more than the job's own task (tests/worker has that one).

The worker and the project are real, and the client is a fake.
"""

import io
import os
import resource
import shutil
import signal
import sys
import time
from pathlib import Path

import psutil
import pymw
import pytest
from pymw import errors
from pymw_worker import checkpoint

from tests.embedded import books
from tests.master.interfaces.tasks import SOON, is_alive
from tests.support.soak import more, only_soaking, rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow
fault = pytest.mark.fault
VARIATION = only_soaking("make test-all has another case of its kind")


@pytest.fixture
def as_guest(site):
    """A master whose next task is a guest."""
    with pymw.Master("boinc", site.url) as master:
        site.begin_stays()
        yield master
        master.cancel()


def count(folder, saves):
    """Count until the file `enough` exists; return the steps at which the task began."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    state = checkpoint.load({"step": 0, "starts": []})
    state["starts"].append(state["step"])
    with (folder / "steps").open("a") as steps:
        while not (folder / "enough").exists():
            state["step"] += 1
            if saves:
                checkpoint.save(state)
            print(os.getpid(), file=steps, flush=True)
            time.sleep(0.02)
    return state["starts"]


class Counter:
    """A guest that counts, and has begun."""

    def __init__(self, site, master, folder: Path, saves: bool) -> None:
        self._folder = folder
        (folder / "steps").touch()
        self.future = master.submit(count, folder, saves)
        wait_for(lambda: len(self.steps()) > 5, "the task to count", SOON)
        self.pid = self.steps()[0]
        assert [line.is_guest for line in books.lines(site.project) if not line.outcome] == [True]

    def steps(self) -> list[int]:
        """Return the process id of each step so far."""
        return [int(line) for line in (self._folder / "steps").read_text().split("\n")[:-1]]

    def is_stopped(self) -> bool:
        return psutil.Process(self.pid).status() == psutil.STATUS_STOPPED

    def finish(self) -> list[int]:
        (self._folder / "enough").touch()
        return self.future.result(SOON)


@fault("suspended and resumed", "suspended and resumed each second for 60 s")
def test_a_guest_pauses_with_its_carrier(site, as_guest, tmp_path):
    (client,), counter = site.clients, Counter(site, as_guest, tmp_path, saves=False)
    for _ in range(rounds(2, 60)):
        client.tell("<suspend/>")
        wait_for(counter.is_stopped)
        client.tell("<resume/>")
        wait_for(lambda: not counter.is_stopped())
    assert counter.finish() == [0]
    assert set(counter.steps()) == {counter.pid}


def quit_running(client, counter):
    client.tell("<quit/>")


def quit_suspended(client, counter):
    client.tell("<suspend/>")
    wait_for(counter.is_stopped)
    client.tell("<quit/>")


def kill_worker(client, counter):
    client.signal_worker(signal.SIGKILL)


def terminate_worker(client, counter):
    client.signal_worker(signal.SIGTERM)


def kill_task(client, counter):
    os.kill(counter.pid, signal.SIGKILL)


@pytest.mark.parametrize(
    "interrupt",
    [
        pytest.param(quit_running, marks=fault("quit, and resumed from a checkpoint", "ignores SIGTERM")),
        pytest.param(quit_suspended, marks=[fault("quit while the task is suspended"), VARIATION]),
        pytest.param(kill_worker, marks=fault("kill -9 of the worker")),
        pytest.param(terminate_worker, marks=[fault("SIGTERM to the worker"), VARIATION]),
        pytest.param(kill_task, marks=fault("kill -9 of the task")),
    ],
)
def test_a_guest_continues_from_its_checkpoint(site, as_guest, tmp_path, interrupt):
    counter = Counter(site, as_guest, tmp_path, saves=True)
    interrupt(site.clients[0], counter)
    wait_for(lambda: counter.steps()[-1] != counter.pid, "the task to continue", SOON)
    wait_for(lambda: not is_alive(counter.pid))
    first, second = counter.finish()
    assert first == 0 and second - counter.steps().count(counter.pid) in (0, 1)
    assert [host.errors for host in site.project.hosts()] == [0]


@fault("quit without a checkpoint", "quit while the task runs")
@pytest.mark.parametrize("interrupt", [quit_running, *more(kill_worker, terminate_worker, kill_task)])
def test_a_guest_without_a_checkpoint_begins_again(site, as_guest, tmp_path, interrupt):
    counter = Counter(site, as_guest, tmp_path, saves=False)
    interrupt(site.clients[0], counter)
    wait_for(lambda: counter.steps()[-1] != counter.pid, "the task to begin again", SOON)
    wait_for(lambda: not is_alive(counter.pid))
    assert counter.finish() == [0]
    assert [host.errors for host in site.project.hosts()] == [0]


@fault("aborted")
def test_a_guest_ends_with_a_carrier_that_the_volunteer_aborts(site, as_guest, tmp_path):
    counter = Counter(site, as_guest, tmp_path, saves=True)
    site.clients[0].abort()
    wait_for(lambda: not is_alive(counter.pid))
    wait_for(lambda: all(line.outcome for line in books.lines(site.project) if line.is_guest), "its end")
    assert [host.errors for host in site.project.hosts()] == [0]


def replace_streams():
    sys.stdout = sys.stderr = sys.__stdout__ = sys.__stderr__ = io.StringIO()


def change_folder():
    os.chdir("/")


def delete_folder():
    shutil.rmtree(Path.cwd())


def close_files():
    os.closerange(0, 4096)


def print_much():
    for _ in range(100):
        print("x" * 1_000_000)


def leave_grandchild():
    reading, writing = os.pipe()
    if os.fork() == 0:
        os.setsid()
        if os.fork() == 0:
            os.write(writing, b"%d" % os.getpid())
            time.sleep(600)
        os._exit(0)
    return int(os.read(reading, 20))


def take_all_memory():
    resource.setrlimit(resource.RLIMIT_AS, (1 << 30, 1 << 30))
    return bytearray(1 << 31)


def look_around():
    print("next")
    return Path.cwd().name


def check_next_guest(master):
    future = master.submit(look_around)
    assert (future.result(SOON), future.stdout) == ("pymw_task", "next\n")


@pytest.mark.parametrize(
    "task",
    [
        pytest.param(replace_streams, marks=[fault("replaces sys.stdout"), VARIATION]),
        pytest.param(change_folder, marks=[fault("changes its folder"), VARIATION]),
        pytest.param(delete_folder, marks=fault("deletes its own folder")),
        pytest.param(close_files, marks=fault("closes all file descriptors")),
        pytest.param(print_much, marks=[fault("prints 100 MB"), VARIATION]),
        pytest.param(leave_grandchild, marks=fault("leaves grandchildren that outlive it")),
    ],
)
def test_an_unruly_guest_returns_and_leaves_nothing(as_guest, task):
    if grandchild := as_guest.submit(task).result(SOON):
        wait_for(lambda: not is_alive(grandchild))
    check_next_guest(as_guest)


@pytest.mark.parametrize(
    ("call", "kind", "words"),
    [
        pytest.param((os._exit, 0), errors.WorkerDied, "no outcome", marks=fault("exits 0 without a result")),
        pytest.param(
            (os._exit, 3),
            errors.WorkerDied,
            "status 3",
            marks=[fault("exits with another status"), VARIATION],
        ),
        pytest.param((os.abort,), errors.WorkerDied, "SIGABRT", marks=[fault("dies of a signal"), VARIATION]),
        pytest.param((take_all_memory,), errors.OutOfMemory, "memory", marks=fault("is killed for memory")),
        pytest.param(
            (eval, "(n for n in [1])"),
            errors.ValueLost,
            "generator",
            marks=[fault("returns what cannot be pickled"), VARIATION],
        ),
        pytest.param(
            (os.urandom, 200_000), errors.ValueLost, "max_result", marks=fault("returns more than is allowed")
        ),
    ],
)
def test_a_guest_that_fails_says_why(as_guest, call, kind, words):
    error = as_guest.options(max_result="100kB").submit(*call).exception(SOON)
    assert isinstance(error, kind) and words in str(error)
    check_next_guest(as_guest)
