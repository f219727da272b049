"""Shows a progress bar that the program has not asked for, only while its user waits."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Protocol

from pymw.dispatching.display_thread import DisplayThread

_QUIET_SECONDS = 2.0  # shorter waits show nothing
_PERIOD = 0.2


class Stoppable(Protocol):
    """A display."""

    def stop(self) -> None:
        """Stop drawing."""


class WaitingDisplay:
    """A thread that starts a bar once a master has been busy for a while, and stops it when that ends."""

    def __init__(self, state: Callable[[], dict[str, int]], start_bar: Callable[[], Stoppable]) -> None:
        """Follow the master's counts, which `state` returns."""
        self._state = state
        self._start_bar = start_bar
        self._submitted = 0
        self._thread = DisplayThread(self._follow, "pymw waiting")
        self._thread.start()

    def stop(self) -> None:
        """Stop, and remove the bar."""
        self._thread.stop()

    def _follow(self) -> None:
        while not self._thread.stopping.is_set():
            if not self._stays_busy(_QUIET_SECONDS):
                continue
            bar = self._start_bar()
            try:
                self._stays_busy(float("inf"))
            finally:
                bar.stop()

    def _stays_busy(self, seconds: float) -> bool:
        """Wait for at most `seconds`; return False as soon as the master is idle, or the display stops."""
        end = time.monotonic() + seconds
        while not self._thread.stopping.wait(_PERIOD) and self._is_busy():
            if time.monotonic() >= end:
                return True
        return False

    def _is_busy(self) -> bool:
        """Return whether tasks are unfinished or new: many short rounds are one long wait."""
        state = self._state()
        has_new_tasks = state["submitted"] != self._submitted
        self._submitted = state["submitted"]
        return has_new_tasks or state["submitted"] > state["finished"] + state["failed"] + state["cancelled"]
