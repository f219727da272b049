"""Estimates of the time left ignore pauses, and don't pretend to know the length of a generator."""

from types import SimpleNamespace

import pymw
import pytest
from pymw.boinc.protocol.waiting_reasons import Reason, Share
from pymw.dispatching import progress_display, time_left

from tests.master.inline import Inline

RUNNING = [Share(Reason("computing", "", is_running=True), 1)]
PAUSED = [Share(Reason("suspended", "", is_running=False), 1)]


@pytest.fixture
def look(monkeypatch):
    """Let seconds pass, and return the estimate for 100 tasks of which some have ended."""
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(time_left, "time", SimpleNamespace(monotonic=lambda: clock.now))
    estimate = time_left.TimeLeft()

    def after(seconds, ended, shares=RUNNING, to_come=0, cancelled=0):
        clock.now += seconds
        state = {"submitted": 100, "finished": ended, "failed": 0, "cancelled": cancelled}
        return estimate.seconds(state, to_come, shares)

    return after


def test_pauses_do_not_count(look):
    assert look(3600, 0, PAUSED) is None
    assert look(10, 1) == 990
    assert look(86_400, 1, PAUSED) == 990
    assert look(10, 2) == 980


def test_cancelled_tasks_are_neither_left_nor_a_sign_of_speed(look):
    look(0, 0)
    assert look(10, 1, cancelled=90) == 90
    assert look(10, 1, cancelled=99) is None


def test_a_night_in_which_the_program_was_stopped_does_not_count(look):
    for ended in range(21):
        look(10, ended)
    look(8 * 3600, 20)
    assert look(10, 21) == pytest.approx(790, rel=0.5)


def test_the_estimate_follows_a_change_of_speed(look):
    look(0, 0)
    look(1, 50)  # as when a run has saved their values
    estimates = [look(10, ended) for ended in range(51, 61)]
    assert estimates[-1] == pytest.approx(400)


def test_tasks_that_are_not_submitted_yet_count_if_their_number_is_known(look):
    look(0, 0)
    assert look(10, 1, to_come=900) == 9990
    assert look(10, 2, to_come=None) is None


@pytest.mark.parametrize("buffersize", [None, 2])
def test_a_map_over_a_generator_has_no_total_until_its_end(buffersize):
    with pymw.Master(Inline()) as master:
        sources = master._dispatcher.sources
        values = master.map(abs, (number for number in range(3000)), chunksize=2, buffersize=buffersize)
        next(values)
        assert sources.tasks_to_come() is None
        assert len(list(values)) == 2999
        assert sources.tasks_to_come() == 0


def test_a_notebook_shows_no_total_that_is_unknown():
    shown = []
    state = {"submitted": 10, "finished": 4, "failed": 0, "cancelled": 0}
    progress_display.NotebookBar(
        lambda: state, lambda data, **_: shown.append(data), list, lambda: None
    ).stop()
    assert shown[-1]["text/plain"].startswith("4 tasks, ") and "<progress" not in shown[-1]["text/html"]
