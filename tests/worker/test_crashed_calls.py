"""A job of a run goes on with its next call after one has crashed, unless the computer may be the cause."""

import pytest
from pymw.boinc.protocol import endings
from pymw.boinc.protocol.backend import FinishedJob
from pymw_worker.boinc import exit_codes
from pymw_worker.formats import bundle
from pymw_worker.wrappers import calls

from tests.support.soak import more

pytestmark = pytest.mark.slow

SOURCE = """
import os, signal
from pymw_worker.wrappers import calls as pymw_calls

def one(action):
    if action == "exit":
        os._exit(0)
    if action.startswith("SIG"):
        os.kill(os.getpid(), getattr(signal, action))
    return 1 // len(action), os.getpid()

task = pymw_calls.Calls(one)
"""


def job_of(jobs, actions: list[str], survives: bool = True):
    code = bundle.pack("source", "task", "2.5-", SOURCE.encode())
    return jobs("", [(action,) for action in actions], None, False, survives, code=code)


@pytest.mark.usual
def test_each_crash_is_recorded_and_the_other_calls_are_made(jobs) -> None:
    job = job_of(jobs, ["SIGSEGV", "a", "", "exit", "b", "SIGABRT"])
    assert job.run() == 0 and job.succeeded()
    values, failures = job.value()
    assert [value and value[0] for value in values] == [None, 1, None, None, 1, None]
    kinds = {number: failure[0] for number, failure in failures.items()}
    assert kinds == {0: calls.CRASHED, 2: "ZeroDivisionError", 3: calls.CRASHED, 5: calls.CRASHED}
    assert failures[0][1] == "", "it was not killed"
    assert values[1][1] != values[4][1], "a crash does not repeat the calls before an earlier one"
    assert "in call 1 of this job:\nthe task's process was killed by signal 11" in job.log().traceback


@pytest.mark.parametrize(
    ("actions", "survives", "last"),
    [(["exit", "exit"], True, 2), *more((["a", "exit", "b"], False, 2), (["a", "SIGILL", "b"], True, 2))],
)
def test_otherwise_the_job_fails_so_that_another_computer_gets_it(jobs, actions, survives, last) -> None:
    job = job_of(jobs, actions, survives)
    assert job.run() == exit_codes.CHILD_FAILED
    assert job.outcome().message.endswith(f"(in call {last} of this job)")
    assert job.outcome().details == job.log().facts["details"] == f"call={last}"
    end = endings.ending_of(FinishedJob("job", exit_status=exit_codes.CHILD_FAILED, stderr=job.stderr()), 100)
    end.message = "any words"
    assert end.details == f"call={last}"
