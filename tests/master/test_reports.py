"""future.reports: each report once, in order, and nothing that may not be read."""

import pickle
from fractions import Fraction

import pytest
from pymw.future import Reports
from pymw.results import untrusted_reader
from pymw_worker.task_api import reports


def records(*reported: tuple[int, object]) -> bytes:
    return b"".join(reports.pack(number, pickle.dumps(value)) for number, value in reported)


def test_reports_that_come_again_count_once() -> None:
    known = Reports()
    assert known.more(records((1, "a"), (2, "b")), pickle.loads) == ["a", "b"]
    assert known.more(records((2, "b"), (4, "d")), pickle.loads) == ["a", "b", "d"]
    assert known.more(b"", pickle.loads) == ["a", "b", "d"]
    # Number 3 was lost on the way; in the end all are there.
    everything = records((1, "a"), (2, "b"), (3, "c"), (4, "d"))
    assert known.all(everything, pickle.loads) == known.all(everything, pickle.loads) == ["a", "b", "c", "d"]


def test_the_returned_list_is_a_copy() -> None:
    known = Reports()
    known.more(records((1, "a")), pickle.loads).clear()
    assert known.more(b"", pickle.loads) == ["a"]


class Ordinary:
    """A class whose instances are read only if the program allows it."""

    def __del__(self) -> None:
        """Would run although the program does not call it."""


def test_an_unreadable_report_is_skipped_with_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    reported = records((1, Fraction(1, 2)), (2, Ordinary()), (3, 3))
    assert Reports().more(reported, untrusted_reader()) == [Fraction(1, 2), 3]
    assert "skipped an unreadable report of a task" in caplog.text and "allow=" in caplog.text
