"""Counts how often the program clears the cache of a function.

    @functools.cache
    def calibration():
        return read("calibration.txt")

    write("calibration.txt"); calibration.cache_clear()  # workers must forget their cached values, too

A cache keeps no trace of having been cleared, so a counter takes the place of its `cache_clear`.
"""

from __future__ import annotations

from typing import Any


class CountingClear:
    """Clears the cache of a function, and counts its calls."""

    def __init__(self, function: Any) -> None:
        self.count = 0
        self._function = function

    def __call__(self) -> None:
        self.count += 1
        type(self._function).cache_clear(self._function)


def counter_of(function: Any) -> CountingClear:
    """Return the counter of a function with functools.cache or lru_cache; install it the first time."""
    counter = function.cache_clear
    if not isinstance(counter, CountingClear):
        counter = function.cache_clear = CountingClear(function)
    return counter
