"""The helper with which all tests wait."""

import pytest

from tests.support.waiting import wait_for


def test_it_returns_the_first_true_result():
    results = iter([None, [], "found", "later"])
    assert wait_for(lambda: next(results), "a result") == "found"


def test_it_says_what_it_has_waited_for():
    with pytest.raises(AssertionError, match=r"waited 0\.01 s in vain for a reply:\nthe log"):
        wait_for(lambda: False, "a reply", 0.01, lambda: "the log")


def test_the_details_need_not_be_a_string():
    with pytest.raises(AssertionError, match=r"for two tasks:\n.*first"):
        wait_for(lambda: False, "two tasks", 0, {"first": 1}.keys)


def test_it_shows_a_condition_that_has_no_description():
    replies = []
    with pytest.raises(AssertionError, match=r"in vain for wait_for\(lambda: len\(replies\) == 2"):
        wait_for(lambda: len(replies) == 2, seconds=0)
