"""The joblib backend: what uses joblib runs on pymw.Executor."""

import os
import random
import subprocess
import sys
import time
from concurrent.futures import Future, ThreadPoolExecutor

import joblib
import numpy as np
import pymw
import pytest
from joblib.externals.loky.process_executor import TerminatedWorkerError
from pymw.executor import joblib_backend
from pymw.maps.map_piece import MapPiece

from tests.master.interfaces.tasks import die

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def backend():
    with joblib.parallel_config("pymw", n_jobs=2):
        yield


def test_scikit_learn_finds_the_same_with_and_without_the_backend():
    # Slow to import, which all processes of a test run would do.
    from sklearn.datasets import make_classification
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import GridSearchCV, cross_val_score

    data, classes = make_classification(300, random_state=1)
    search = GridSearchCV(LogisticRegression(), {"tol": [0.001, 0.1, 10]}, cv=3)
    scores = cross_val_score(LogisticRegression(), data, classes, cv=4)
    found = search.fit(data, classes).cv_results_["mean_test_score"]
    with joblib.parallel_config("sequential"):
        assert np.array_equal(scores, cross_val_score(LogisticRegression(), data, classes, cv=4))
        assert np.array_equal(found, search.fit(data, classes).cv_results_["mean_test_score"])


@pytest.mark.filterwarnings("ignore:.* uses a random generator")
@pytest.mark.parametrize("is_in_run", [False, True])
def test_only_a_library_may_pass_one_generator_to_all_its_calls(tmp_path, is_in_run):
    from sklearn.decomposition import LatentDirichletAllocation
    from sklearn.utils import resample

    model = LatentDirichletAllocation(2, max_iter=1, random_state=0, n_jobs=2)
    shared = np.random.RandomState(0)
    options = {"run": tmp_path / "run"} if is_in_run else {}
    with joblib.parallel_config("pymw", n_jobs=2, **options):
        assert model.fit(np.ones((6, 3))).components_.shape == (2, 3)
        with pytest.raises(pymw.DoubtError, match="a random generator"):
            joblib.Parallel()(joblib.delayed(resample)([1, 2, 3], random_state=shared) for _ in range(3))


def test_calls_run_in_processes_that_the_next_call_uses_again():
    pids = [set(joblib.Parallel()(joblib.delayed(os.getpid)() for _ in range(20))) for _ in range(2)]
    assert os.getpid() not in pids[0] | pids[1]
    assert len(pids[0] | pids[1]) <= 2


@pytest.mark.parametrize("options", [{}, {"keep_process": False}, {"fresh": True}])
def test_the_volunteers_worker_keeps_its_processes_as_loky_does(options):
    with joblib.parallel_config("pymw", n_jobs=2, interface="generic", **options):
        pids = set(joblib.Parallel(batch_size=1)(joblib.delayed(os.getpid)() for _ in range(3)))
    assert len(pids) == 3 if options else len(pids) <= 2


def test_a_time_limit_and_a_death_are_exceptions():
    with joblib.parallel_config("pymw", n_jobs=2, timeout=1), pytest.raises(pymw.TimeLimitExceeded):
        joblib.Parallel()(joblib.delayed(time.sleep)(seconds) for seconds in (0, 600))
    with pytest.raises(pymw.WorkerDied):
        joblib.Parallel()(joblib.delayed(die)("exit") for _ in range(2))
    assert joblib.Parallel()(joblib.delayed(abs)(number) for number in (-1, -2)) == [1, 2]


def test_a_death_raises_what_programs_for_joblib_catch():
    with pytest.raises(TerminatedWorkerError):
        joblib.Parallel()(joblib.delayed(die)("exit") for _ in range(2))


def test_calls_write_to_a_memmap_as_with_joblib_s_own_processes(tmp_path):
    def fill(part, number):
        part[...] = number
        return type(part), part.shape

    chance = random.Random(3)
    cuts = [np.s_[chance.randrange(4) :: chance.choice([1, 2, -1]), column] for column in range(6)]
    found = []
    for backend in ("pymw", "sequential"):
        array = np.lib.format.open_memmap(tmp_path / f"{backend}.npy", "w+", "i4", (5, 6))
        parts = [(np.asarray(array) if cut[1] % 2 else array)[cut] for cut in cuts]
        calls = [joblib.delayed(fill)(part, number) for number, part in enumerate(parts, 1)]
        found.append((joblib.Parallel(backend=backend)(calls), array.tolist()))
    assert found[0] == found[1]


def test_each_call_of_a_batch_may_change_its_large_array():
    def change(array, number):
        array[0] += number
        return 1 / int(array[0])

    array, parallel = np.zeros(200_000), joblib.Parallel(batch_size=3)
    assert parallel(joblib.delayed(change)(array, i) for i in range(1, 9)) == [1 / i for i in range(1, 9)]
    with pytest.raises(ZeroDivisionError):
        parallel(joblib.delayed(change)(array, i) for i in range(-7, 1))


def test_a_batch_sends_a_common_argument_once_and_each_call_gets_a_copy(monkeypatch):
    def change(point, *, table):
        table.append(point)
        return len(table), table[-1]

    sizes, listen = [], MapPiece.listen
    monkeypatch.setattr(MapPiece, "listen", lambda piece: sizes.append(piece.sent) or listen(piece))
    table = [0.5] * 5000
    values = joblib.Parallel(batch_size=20)(joblib.delayed(change)((i, 1), table=table) for i in range(40))
    assert values == [(5001, (i, 1)) for i in range(40)]
    assert len(sizes) == 2 and max(sizes) < 2 * 9 * len(table)


def test_a_batch_reports_a_crash_and_an_argument_that_cannot_be_sent():
    parallel = joblib.Parallel(batch_size=2)
    with pytest.raises(pymw.FunctionError, match="generator"):
        parallel(joblib.delayed(list)(each) for each in ["a", (x for x in "b"), "c", "d"])
    with pytest.raises(TerminatedWorkerError):
        parallel(joblib.delayed(abs if i else os._exit)(i) for i in range(4))


def test_a_late_end_of_a_failed_call_does_not_reach_the_next_call(monkeypatch):
    late = Future()
    failed = Future()
    failed.set_exception(ValueError("first"))
    parallel = joblib.Parallel(batch_size=1)
    with monkeypatch.context() as patch, pytest.raises(ValueError, match="first"):
        futures = iter([late, failed])
        patch.setattr(joblib_backend, "_joined", lambda tasks: next(futures))
        parallel(joblib.delayed(abs)(i) for i in range(2))
    executor_for = joblib_backend._executor

    def end_late(*wanted):
        late.set_exception(ValueError("late"))
        return executor_for(*wanted)

    monkeypatch.setattr(joblib_backend, "_executor", end_late)
    assert parallel(joblib.delayed(abs)(-i) for i in range(3)) == [0, 1, 2]


def test_a_batch_runs_on_threads():
    with ThreadPoolExecutor(2) as threads, joblib.parallel_config("pymw", n_jobs=2, interface=threads):
        assert joblib.Parallel(batch_size=2)(joblib.delayed(sum)([1], i) for i in range(4)) == [1, 2, 3, 4]


def test_max_workers_is_refused_with_joblib_s_name_for_it():
    with pytest.raises(TypeError, match="write n_jobs="), joblib.parallel_config("pymw", max_workers=1):
        pass


def test_it_limits_the_threads_of_libraries():
    with joblib.parallel_config("pymw", inner_max_num_threads=3, idle_worker_timeout=5):
        assert joblib.Parallel(2)([joblib.delayed(os.getenv)("NUMBA_NUM_THREADS")]) == ["3"]


def test_a_call_continues_while_another_one_has_more_workers():
    first = joblib.Parallel(return_as="generator", batch_size=1)(joblib.delayed(abs)(i) for i in range(300))
    assert joblib.Parallel(3, backend="pymw")(joblib.delayed(abs)(i) for i in (-1, -2)) == [1, 2]
    assert list(first) == list(range(300))


def test_calls_may_use_the_backend_themselves():
    def inner(number):
        return sum(joblib.Parallel(n_jobs=2, backend="pymw")(joblib.delayed(abs)(i) for i in range(number)))

    assert joblib.Parallel()(joblib.delayed(inner)(number) for number in range(3)) == [0, 0, 1]


@pytest.mark.parametrize("order", ["import pymw, joblib", "import joblib, pymw"])
def test_the_backend_is_registered_whichever_is_imported_first(order):
    program = f"{order}\nwith joblib.parallel_config('pymw'): print('found')"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "found\n", done.stderr


def test_pymw_does_not_import_joblib():
    program = "import sys, pymw; pymw.Executor; print('joblib' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "False\n", done.stderr


def test_a_run_has_the_values_of_short_calls_at_the_next_start(tmp_path):
    program = """
import joblib, os, pymw
with joblib.parallel_config("pymw", n_jobs=2, run="sweep"):
    print(joblib.Parallel()(joblib.delayed(os.urandom)(size) for size in range(100)))
"""
    first, second = (subprocess.check_output([sys.executable, "-c", program], cwd=tmp_path) for _ in range(2))
    assert first == second
