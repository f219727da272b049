"""On a stock server, a computer that fails at all its jobs fails no call, and delays a study by little."""

from itertools import product

import pytest
from pymw.boinc.protocol.exit_statuses import NOT_STARTED

from tests.stock.faulty_computers import CALL, Computer, Study
from tests.support.endings import OF_WORKERS, Ending
from tests.support.soak import more

pytestmark = pytest.mark.slow

NIGHT = 8 * 3600
# By the healthy computers' situation: the number of calls, and the seconds for which they are off at first.
SITUATIONS = {"busy": (24, 0), "idle": (2, 0), "night": (4, NIGHT)}


def cases():
    """CI tries the night, which is the hardest, and leaves out the kinds of a task that cannot be loaded."""
    for ending, situation, is_late, is_per_host in product(
        OF_WORKERS, SITUATIONS, (False, True), (False, True)
    ):
        case = (ending, situation, is_late, is_per_host)
        is_usual = not is_late and not is_per_host and not ending.name.startswith("unloadable-")
        is_in_ci = is_usual and (situation == "night" or ending is OF_WORKERS[0])
        yield from [case] if is_in_ci else more(case)


def check(project, ending, situation, is_late, is_per_host):
    calls, off_for = SITUATIONS[situation]
    faulty = Computer(CALL if is_late else 10, ending)  # it asks first
    healthy = [Computer(off_for=off_for) for _ in range(2)]
    seconds, failed = Study(project, calls, [faulty, *healthy], is_per_host).run()
    assert not failed
    without_it = off_for + calls * CALL / len(healthy)
    # BOINC gives a job to the first computer that asks, and never takes it back.
    if situation != "idle":
        assert seconds <= 1.2 * without_it


@pytest.mark.parametrize(
    ("ending", "situation", "is_late", "is_per_host"),
    list(cases()),
    ids=lambda value: getattr(value, "name", None),
)
def test_a_worker_s_failures_harm_no_study(stock_project, ending, situation, is_late, is_per_host):
    check(stock_project, ending, situation, is_late, is_per_host)


@pytest.mark.parametrize("situation", SITUATIONS)
def test_a_client_s_failures_harm_none_if_each_computer_gets_a_job_once(stock_project, situation):
    """BOINC treats all of them alike, and the assimilator learns of them only when the job has failed."""
    check(stock_project, Ending("not started", NOT_STARTED), situation, is_late=False, is_per_host=True)
