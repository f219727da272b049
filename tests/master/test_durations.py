"""Lengths of time are written in one way."""

import pytest
from pymw.durations import ago, duration


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (-3, "0 s"),
        (0.0404, "40 ms"),
        (0.9999, "1 s"),
        (1.54, "1.5 s"),
        (9.99, "10 s"),
        (119, "119 s"),
        (120, "2 minutes"),
        (7200, "2 hours"),
        (3.2 * 86_400, "3 days"),
    ],
)
def test_a_duration_has_the_largest_unit_of_which_there_are_two(seconds, text):
    assert duration(seconds) == text


def test_a_moment_is_in_the_past_or_in_the_future():
    assert [ago(then, 1000) for then in (999.7, 998.6, 400, 1020)] == [
        "0 s ago",
        "1 s ago",
        "10 minutes ago",
        "in 20 s",
    ]
