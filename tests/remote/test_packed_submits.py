"""With keep_process=True, short submits share jobs on real workers, and each future keeps what is its own."""

import decimal
import os
import random
import sys
import time
from contextlib import closing
from functools import partial

import psutil
import pymw
import pymw_worker
import pytest
from pymw.interfaces.packing.job import PackedJob
from pymw.pymw import PyMW_Master

from tests.roads import roads
from tests.roads.labs import WIDE, Labs
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SECONDS = 180
FUNCTIONS = """
def divide(number, out="", err=""):
    print(out, end="")
    os.write(2, err.encode())
    return str(decimal.Decimal(FACTOR) / number) if number else 1 // number

def act(number, how="", path=""):
    if how == "hang":
        os.symlink(str(os.getpid()), path)
        time.sleep(600)
    if how == "once":
        os.mkdir(f"{path}/{number}")
        while number == 1 and not os.path.exists(os.environ["PYMW_SLOT"] + "/pymw_split"):
            time.sleep(0.05)
    if how == "mkdir":
        os.mkdir("work")
    if how == "flood":
        print(str(number % 10) * 700_000)
    if how == "report":
        sys.modules["pymw_worker"].report(number)
    if how == "crash":
        os._exit(3)
    return number

def reporting(number):
    pymw_worker.report(number)
"""


@pytest.fixture
def script():
    """The variables of a program, whose functions travel without this module."""
    variables = {module.__name__: module for module in (decimal, os, sys, time, pymw_worker)}
    variables.update(__name__="__main__", FACTOR=1)
    exec(FUNCTIONS, variables)
    return variables


@pytest.fixture(scope="module")
def labs(tmp_path_factory, packages):
    with closing(Labs(tmp_path_factory.mktemp("labs"), packages)) as labs:
        yield labs


@pytest.fixture
def keeping(labs):
    site = labs.get(roads.WITH_STAYS[0], (WIDE,))
    return {"interface": "boinc", "project": site.project.folder, "keep_process": True}


@pytest.fixture
def packed(monkeypatch):
    """The futures of each job with several calls."""
    jobs, complete = [], PackedJob.complete
    monkeypatch.setattr(
        PackedJob, "complete", lambda job: jobs.append([*job.tasks.values()]) or complete(job)
    )
    return jobs


def submit_together(master, function, calls):
    """Let the function prove short, and then let all calls wait at once, as behind busy computers."""
    wait_for(lambda: "guest" in finished(master.submit(function, 1)).log, "a job in a stay", seconds=SECONDS)
    with master._dispatcher._lock:
        return [master.submit(function, *call) for call in calls]


def has_ended(pid):
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def finished(future):
    future.exception(SECONDS)
    return future


@pytest.mark.parametrize("seed", [1])
def test_each_future_has_what_the_plain_call_gives(keeping, packed, script, seed):
    chance, divide = random.Random(seed), script["divide"]
    texts = ["", "", "{}\n", "no line break {}", "\n\nä {}\r\n", "pymw 0123456789abcdef ends call {}\n"]
    expected, called_back = {}, []
    with pymw.Master(**keeping) as master, decimal.localcontext() as context:
        for script["FACTOR"], context.prec in chance.sample([(1, 5), (2, 5), (2, 9)], 3):
            for index in range(60):
                number = chance.randrange(9)
                out, err = (chance.choice(texts).format(index) for _ in range(2))
                future = master.submit(divide, number, out, err=err)
                future.add_done_callback(called_back.append)
                expected[future] = divide(number) if number else ZeroDivisionError, out, err
        for future, plain in expected.items():
            error = future.exception(SECONDS)
            assert (type(error) if error else future.result(), future.stdout, future.stderr) == plain
    assert sorted(map(id, called_back)) == sorted(map(id, expected))
    assert sum(map(len, packed)) > len(expected) / 3


def test_submits_of_different_partials_keep_their_own_functions(keeping, packed, script):
    with pymw.Master(**keeping) as master:
        functions = [partial(script["divide"], out=f"partial {index}") for index in range(8)]
        submit_together(master, functions[0], [])
        with master._dispatcher._lock:
            futures = [master.submit(function, 1) for function in functions * 4]
        assert [finished(future).stdout for future in futures] == [f"partial {n % 8}" for n in range(32)]
    assert packed


def test_failures_beyond_the_room_of_one_log_keep_their_tracebacks(keeping, packed):
    def fail(number):
        raise ValueError(str(number) * 100_000 if number > 1 else "")

    with pymw.Master(**keeping) as master:
        futures = submit_together(master, fail, [(number,) for number in range(10, 30)])
        assert all(", in fail\n" in finished(future).traceback for future in futures)
    assert packed


@pytest.mark.parametrize("way", ["Executor", "Pool", "submit_task"])
def test_other_ways_to_submit_share_jobs(keeping, packed, script, way):
    act, numbers = script["act"], list(range(60))
    if way == "Executor":
        with pymw.Executor(**keeping) as pool:
            values = [each.result(SECONDS) for each in [pool.submit(act, n) for n in numbers]]
    elif way == "Pool":
        with pymw.Pool(**keeping) as pool:
            values = [each.get(SECONDS) for each in [pool.apply_async(act, (n,)) for n in numbers]]
    else:
        with PyMW_Master(**keeping) as pool:
            values = [pool.get_result(each)[1] for each in [pool.submit_task(act, (n,)) for n in numbers]]
    assert values == numbers and packed


@pytest.mark.parametrize(("kind", "is_cancelled"), [(pymw.Master, True), (pymw.Executor, False)])
def test_cancel_says_whether_a_call_runs_and_its_companions_run_once(
    keeping, packed, script, tmp_path, kind, is_cancelled
):
    with kind(**keeping) as master:
        calls = [(number, "once", str(tmp_path)) for number in range(40)]
        futures = submit_together(master, script["act"], calls)
        assert futures[0].result(SECONDS) == 0
        assert futures[:4] == packed[0][:4]
        unwanted = futures.pop(2)
        assert unwanted.cancel() == is_cancelled
        assert [future.result(SECONDS) for future in futures] == [0, 1, *range(3, 40)]
    assert unwanted.cancelled() == is_cancelled != (tmp_path / "2").exists()
    assert is_cancelled or unwanted.result() == 2


def test_a_cancelled_call_stops_and_its_companions_end(keeping, packed, script, tmp_path):
    sign = tmp_path / "process"
    with pymw.Master(**keeping) as master:
        calls = [(number, "hang" * (number == 2), str(sign)) for number in range(40)]
        futures = submit_together(master, script["act"], calls)
        assert futures[1].result(SECONDS) == 1, "it comes in a part"
        assert futures[1:4] == packed[0][1:4]
        wait_for(sign.is_symlink, "the call to begin")
        assert futures.pop(2).cancel()
        assert [future.result(SECONDS) for future in futures] == [0, 1, *range(3, 40)]
        wait_for(lambda: has_ended(int(sign.readlink().name)), "the call to stop")


@pytest.mark.parametrize("how", ["mkdir", "flood", "report"])
def test_calls_that_turn_out_unfit_to_share_a_job_lose_nothing(keeping, packed, script, how):
    with pymw.Master(**keeping) as master:
        futures = submit_together(master, script["act"], [(number, how) for number in range(4)])
        for number, future in enumerate(futures):
            assert future.result(SECONDS) == number
            assert future.reports == [number] * (how == "report")
            assert (
                future.stdout.count(str(number)) == len(future.stdout.strip()) == 700_000 * (how == "flood")
            )
    assert packed


def test_a_crash_fails_only_its_own_call(keeping, packed, script):
    with pymw.Master(**keeping, max_error_results=0) as master:
        futures = submit_together(master, script["act"], [(n, "crash" * (n == 1)) for n in range(6)])
        assert isinstance(futures.pop(1).exception(SECONDS), pymw.TaskError)
        assert [future.result(SECONDS) for future in futures] == [0, 2, 3, 4, 5] and packed


@pytest.mark.parametrize(
    "options", [{"keep_process": None}, {"network": True}, {"files": True}, {"live_output": True}], ids=str
)
def test_options_keep_calls_alone(keeping, packed, options):
    with pymw.Master(**keeping | options) as master:
        futures = submit_together(master, abs, [(-1,)] * 3)
    assert [future.result() for future in futures] == [1] * 3 and not packed


def test_long_calls_and_those_that_report_stay_alone(keeping, packed, script):
    with pymw.Master(**keeping) as master:
        submit_together(master, time.sleep, [(0,)] * 3)
        futures = submit_together(master, script["reporting"], [(7,)] * 3)
    assert [future.reports for future in futures] == [[7]] * 3 and not packed


def test_calls_stay_alone_where_workers_cannot_stay(labs, packed):
    site = labs.get(roads.WITHOUT_STAYS[0], (WIDE,))
    with pymw.Master("boinc", site.url, keep_process=True) as master:
        finished(master.submit(abs, -1))
        with master._dispatcher._lock:
            futures = [master.submit(abs, -1) for _ in range(3)]
    assert [future.result() for future in futures] == [1] * 3 and not packed
