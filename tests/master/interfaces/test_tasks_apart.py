"""Tasks of the multicore interface do not disturb each other, though they share processes."""

import decimal
import os
import signal
import socket
import sys
import time
import warnings
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import pymw
import pytest
from pymw import errors
from pymw.interfaces.multicore import MulticoreInterface

from tests.master.interfaces.tasks import SOON
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def narrow():
    with pymw.Master(MulticoreInterface(1)) as master:
        master.submit(abs, 1).result(SOON)
        yield master


def change_folder():
    os.chdir("/")


def change_mask():
    os.umask(0o77)


def change_variables():
    os.environ["PYMW_TEST"] = "changed"
    os.environ.pop("PATH")


def change_path():
    sys.path.insert(0, "/nowhere")
    sys.path = [*sys.path, "/nowhere/else"]


def change_recursion():
    sys.setrecursionlimit(100)


def change_socket_timeout():
    socket.setdefaulttimeout(0.001)


def change_precision():
    decimal.getcontext().prec = 3


def change_filters():
    warnings.simplefilter("error")


def change_signals():
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    signal.alarm(1)


def change_streams():
    sys.stdout.close()
    sys.stderr = None


def change_trace():
    def trace(*_):
        raise ValueError("traced")

    sys.setprofile(lambda *_: None)
    sys.settrace(trace)


def look():
    """Return the part of it that a task sees."""
    mask = os.umask(0)
    os.umask(mask)
    print("seen")
    return (
        Path.cwd(),
        mask,
        dict(os.environ),
        list(sys.path),
        sys.getrecursionlimit(),
        socket.getdefaulttimeout(),
        decimal.getcontext().prec,
        [str(one) for one in warnings.filters],
        signal.getsignal(signal.SIGTERM),
        signal.getitimer(signal.ITIMER_REAL),
        sys.gettrace(),
        sys.getprofile(),
    )


CHANGES = [value for name, value in list(globals().items()) if name.startswith("change")]


@pytest.mark.parametrize("change", CHANGES)
def test_what_a_task_changes_is_restored(narrow, change):
    before, pid = narrow.submit(look).result(SOON), narrow.submit(os.getpid).result(SOON)
    first = narrow.submit(change)
    futures = [narrow.submit(look) for _ in range(3)]
    assert first.result(SOON) is None
    for future in futures:
        assert future.result(SOON) == before
        assert future.stdout == "seen\n"
    assert narrow.submit(os.getpid).result(SOON) == pid


def test_processes_of_other_libraries_executors_are_restored():
    with ProcessPoolExecutor(1) as executor, pymw.Master(executor) as master:
        before = master.submit(look).result(SOON)
        for change in CHANGES:
            assert master.submit(change).result(SOON) is None
            assert master.submit(look).result(SOON) == before
        executor.submit(change_folder).result(SOON)  # not ours to put back
        assert master.submit(look).result(SOON)[0] == Path("/")


def test_a_fresh_task_has_a_new_process(narrow):
    shared = narrow.submit(os.getpid).result(SOON)
    fresh = narrow.options(fresh=True)
    futures = [fresh.submit(os.getpid) for _ in range(3)] + [narrow.submit(os.getpid) for _ in range(3)]
    pids = [future.result(SOON) for future in futures]
    assert len({shared, *pids}) == 5 and len(set(pids[3:])) == 1


def test_the_unpacked_files_of_a_process_end_with_it(tmp_path):
    (tmp_path / "table.txt").write_text("1")
    interface = MulticoreInterface(1)
    with pymw.Master(interface, fresh=True, files=[tmp_path / "table.txt"]) as master:
        assert list(master.map(os.path.getsize, ["table.txt"] * 3)) == [1, 1, 1]
        scratch = interface._pool.scratch.path
        wait_for(lambda: not any("table.txt" in names for *_, names in os.walk(scratch)), "their removal")


def forks(value, end):
    child = os.fork()
    if child == 0:
        print("said by the child")
        if end == "exit":
            sys.exit(3)
        if end == "raise":
            raise ValueError("of the child")
        return "the child's"
    print("said by the task")
    return value, os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


@pytest.mark.parametrize(("end", "status"), [("exit", 3), ("raise", 1), ("return", 0)])
def test_only_the_process_that_got_the_call_answers(narrow, end, status):
    futures = [narrow.submit(forks, number, end) for number in range(10)]
    assert [future.result(SOON) for future in futures] == [(number, status) for number in range(10)]
    assert futures[0].stdout == "said by the task\n"


def test_hashes_and_sets_are_alike_in_all_workers():
    with pymw.Master(MulticoreInterface(3)) as master:
        fresh = master.options(fresh=True)
        found = [fresh.submit(lambda: (hash("spam"), list({"a", "b", "c", "d", "e"}))) for _ in range(4)]
        assert len({str(future.result(SOON)) for future in found}) == 1


@pytest.mark.parametrize("last", [256, 1 << 16])
def test_a_task_that_closes_all_descriptors_fails_no_other(narrow, last):
    def close():
        used = max(int(path.name) for path in Path("/proc/self/fd").iterdir())  # here they have other numbers
        os.closerange(3, max(last, used + 1))
        print("my last words", file=sys.stderr)

    before = [narrow.submit(abs, number) for number in range(50)]
    bad = narrow.submit(close)
    after = [narrow.submit(abs, number) for number in range(50)]
    error = bad.exception(SOON)
    assert isinstance(error, errors.WorkerDied)
    assert "closed the file descriptors" in bad.stderr and "my last words" in bad.stderr
    assert [future.result(SOON) for future in before + after] == [*range(50)] * 2


def test_the_pool_writes_nothing_to_a_task_s_files(narrow, tmp_path):
    def close():
        os.closerange(3, 256)
        for _ in range(20):
            os.open(tmp_path / "mine", os.O_RDWR | os.O_CREAT)
        print("not for the file")

    narrow.submit(close).exception(SOON)
    assert [narrow.submit(abs, number).result(SOON) for number in range(50)] == list(range(50))
    assert (tmp_path / "mine").read_bytes() == b""


def test_what_has_ended_before_a_death_is_not_run_again(narrow, tmp_path):
    def note(number):
        with (tmp_path / "log").open("a") as log:
            log.write(f"{number}\n")
        if number % 7 == 6:
            os._exit(1)
        return number

    for _ in range(3):
        narrow.submit(abs, 1).result(SOON)
    futures = [narrow.submit(note, number) for number in range(60)]
    for number, future in enumerate(futures):
        assert future.exception(SOON) is None or number % 7 == 6
    assert sorted(map(int, (tmp_path / "log").read_text().split())) == list(range(60))


def test_values_before_a_long_task_do_not_wait_for_it(narrow, tmp_path):
    def hold(number):
        while number == 20 and not (tmp_path / "go").exists():
            sum(range(1_000_000))  # with the interpreter's lock
        return number

    for _ in range(50):
        narrow.submit(hold, 1).result(SOON)
    futures = [narrow.submit(hold, number) for number in range(21)]
    assert [future.result(SOON) for future in futures[:20]] == list(range(20))
    assert not futures[20].done()
    (tmp_path / "go").touch()
    assert futures[20].result(SOON) == 20


def test_the_pool_runs_no_thread_beside_a_task(narrow):
    def threads():
        import threading

        return threading.active_count()

    assert narrow.submit(threads).result(SOON) == 1


def test_a_time_limit_holds_within_a_batch(narrow):
    def nap(seconds):
        time.sleep(seconds)
        return seconds

    limited = narrow.options(timeout=1)
    for _ in range(50):
        limited.submit(nap, 0).result(SOON)
    futures = [limited.submit(nap, 0 if number != 25 else 600) for number in range(50)]
    assert isinstance(futures[25].exception(SOON), errors.TimeLimitExceeded)
    assert [future.result(SOON) for future in futures if future is not futures[25]] == [0] * 49


def test_a_fresh_task_after_a_pause():
    with pymw.Master(MulticoreInterface(1)) as master:
        first = master.submit(os.getpid).result(SOON)
        time.sleep(1)  # so that nothing is due any more
        assert master.options(fresh=True).submit(os.getpid).result(SOON) != first


def test_what_multiprocessing_s_managers_hold_can_be_an_argument(narrow):
    import multiprocessing

    with multiprocessing.Manager() as manager, pymw.Master(MulticoreInterface(1)) as master:
        shared = manager.list()
        master.submit(lambda shared: shared.append(5), shared).result(SOON)
        assert list(shared) == [5]
