"""The remaining time that a client derives from the progress of a job that stays."""

from itertools import pairwise
from types import SimpleNamespace

import pytest
from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS
from pymw_worker.stay import lease, status

HOUR = 3600


def fractions_of(tasks):
    """Return a stay's progress in each second, given each task's seconds and its expected length."""
    fractions = []
    client = SimpleNamespace(previous_cpu=0.0, report=lambda *fields: fractions.append(fields[-1]))
    reported = status.Status(client)
    for seconds, length in tasks:
        for age in range(1, seconds + 1):
            elapsed = len(fractions) + 1
            rest = max(lease.LENGTH - elapsed, status.rest_of_task(age, 0.0, length))
            reported.report(elapsed, elapsed, rest, age)
    return fractions


def remaining(fractions):
    return [seconds * (1 - fraction) / fraction for seconds, fraction in enumerate(fractions, 1)]


@pytest.mark.parametrize("earlier_tasks", [0, 280])
@pytest.mark.parametrize("length", [None, 1], ids=["unknown", "far exceeded"])
def test_a_long_call_promises_no_early_end(earlier_tasks, length):
    shown = remaining(fractions_of([(1, 1)] * earlier_tasks + [(2 * HOUR, length)]))[earlier_tasks:]
    assert min(shown[30:]) > 1.5 * HOUR
    assert all(abs(earlier - later) > 0.01 for earlier, later in pairwise(shown)), "it would count as stalled"


@pytest.mark.parametrize("earlier_tasks", [0, 280])
@pytest.mark.parametrize("length", [900, 2 * HOUR])
def test_a_known_length_gives_the_remaining_time(earlier_tasks, length):
    shown = remaining(fractions_of([(1, 1)] * earlier_tasks + [(93, length)]))
    assert shown[-1] == pytest.approx(length - 93)


@pytest.mark.parametrize("tasks", [[(10, None)] * 30, [(70, 60)] * 5, [(2 * HOUR, 2 * HOUR)]])
def test_the_progress_of_usual_tasks_never_falls(tasks):
    fractions = fractions_of(tasks)
    assert fractions == sorted(fractions) and fractions[-1] > 0.9


@pytest.mark.parametrize(
    ("operations", "speed", "length"),
    [(6e11, "2000000000.0", 300), (UNKNOWN_FPOPS, "1.0", None), (6e11, "0", None), (6e11, "x", None)],
)
def test_a_job_knows_its_length_without_any_contact(operations, speed, length):
    fields = f"<rsc_fpops_est>{operations:f}</rsc_fpops_est>\n<host_info>\n<p_fpops>{speed}</p_fpops>\n"
    assert (
        status.stated_length(f"<app_init_data>\n{fields}</host_info>\n</app_init_data>\n".encode()) == length
    )
