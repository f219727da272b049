"""The joblib backend: what uses joblib runs on pymw.Executor."""

import os
import subprocess
import sys
import time

import joblib
import numpy as np
import pymw
import pytest

from tests.master.interfaces.tasks import die

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def backend():
    with joblib.parallel_config("pymw", n_jobs=2):
        yield


def test_scikit_learn_finds_the_same_with_it_as_alone():
    # Slow to import, which all processes of a test run would do.
    from sklearn.datasets import make_classification
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import GridSearchCV, cross_val_score

    data, classes = make_classification(300, random_state=1)
    search = GridSearchCV(LogisticRegression(), {"C": [0.01, 1, 100]}, cv=3)
    scores = cross_val_score(LogisticRegression(), data, classes, cv=4)
    found = search.fit(data, classes).cv_results_["mean_test_score"]
    with joblib.parallel_config("sequential"):
        assert np.array_equal(scores, cross_val_score(LogisticRegression(), data, classes, cv=4))
        assert np.array_equal(found, search.fit(data, classes).cv_results_["mean_test_score"])


def test_calls_run_in_processes_that_the_next_call_uses_again():
    pids = [set(joblib.Parallel()(joblib.delayed(os.getpid)() for _ in range(20))) for _ in range(2)]
    assert os.getpid() not in pids[0] | pids[1]
    assert len(pids[0] | pids[1]) <= 2


def test_a_time_limit_and_a_death_are_exceptions():
    with joblib.parallel_config("pymw", n_jobs=2, timeout=1), pytest.raises(pymw.TimeLimitExceeded):
        joblib.Parallel()(joblib.delayed(time.sleep)(seconds) for seconds in (0, 600))
    with pytest.raises(pymw.WorkerDied):
        joblib.Parallel()(joblib.delayed(die)("exit") for _ in range(2))
    assert joblib.Parallel()(joblib.delayed(abs)(number) for number in (-1, -2)) == [1, 2]


def test_calls_may_use_it_themselves():
    def inner(number):
        return sum(joblib.Parallel(n_jobs=2, backend="pymw")(joblib.delayed(abs)(i) for i in range(number)))

    assert joblib.Parallel()(joblib.delayed(inner)(number) for number in range(3)) == [0, 0, 1]


@pytest.mark.parametrize("order", ["import pymw, joblib", "import joblib, pymw"])
def test_it_is_there_whichever_is_imported_first(order):
    program = f"{order}\nwith joblib.parallel_config('pymw'): print('found')"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "found\n", done.stderr


def test_pymw_does_not_import_joblib():
    program = "import sys, pymw; pymw.Executor; print('joblib' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "False\n", done.stderr
