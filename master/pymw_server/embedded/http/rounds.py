"""Runs a server's periodic work, and checks whether the system's clock can be trusted for it.

A clock that is wrong for a moment must not delete what has been kept for years. So its time is compared with
a clock that cannot be set, and at the start with the last request in the database.
"""

from __future__ import annotations

import asyncio
import logging
import sqlite3
import time
from collections.abc import Awaitable, Callable

from pymw.errors import ProjectError

JUMP_SECONDS = 60.0
_DOUBT_SECONDS = 86_400.0  # after a jump: the clock will be corrected, or was wrong before
_LONG_SILENCE = 30 * 86_400.0  # of a project, or its clock is wrong

log = logging.getLogger("pymw.server")


class SystemClock:
    """Watches the system's time while a server runs."""

    def __init__(self, last_sign: float) -> None:
        """Start watching. `last_sign` is the unix time of the last request from any computer, or 0."""
        now, running = time.time(), _running()
        self._offset = now - running
        self._steady_since = running
        is_odd = last_sign > 0 and abs(now - last_sign) > _LONG_SILENCE
        self._trusted_from = running + (_DOUBT_SECONDS if is_odd else 0.0)

    def jump(self) -> float:
        """Return by how many seconds the time has jumped since the last call; 0 if it has not."""
        running = _running()
        jump = time.time() - running - self._offset
        self._offset += jump
        if abs(jump) < JUMP_SECONDS:
            return 0.0
        self._steady_since = running
        self._trusted_from = running + _DOUBT_SECONDS
        return jump

    @property
    def steady_seconds(self) -> float:
        """The seconds since the server's start or the last jump: clients could report during that time."""
        return _running() - self._steady_since

    @property
    def now(self) -> float:
        """The time as it would be without the latest jump, if `jump` has not reported that yet."""
        now, expected = time.time(), _running() + self._offset
        return now if abs(now - expected) < JUMP_SECONDS else expected

    @property
    def is_trusted(self) -> bool:
        """Whether `now` is reliable enough to remove old data."""
        return _running() >= self._trusted_from


def _running() -> float:
    """Return a time that cannot be set, and where possible continues while the computer sleeps."""
    # On a Mac time.monotonic() stands still during sleep, and CLOCK_MONOTONIC does not (clock_gettime(3)).
    if (clock := getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))) is not None:
        return time.clock_gettime(clock)
    return time.monotonic()


def log_error(problem: str, error: Exception) -> None:
    """Log an error and its consequence, with its traceback if it can only be a bug in PyMW."""
    is_known = isinstance(error, (ProjectError, sqlite3.Error, OSError))
    log.error("%s: %s", problem, error, exc_info=None if is_known else error)


async def regularly(problem: str, pause: Callable[[], float], work: Callable[[], Awaitable[None]]) -> None:
    """Run `work` every `pause()` seconds. An error is logged with `problem`, and ends only its round."""
    while True:
        await asyncio.sleep(pause())
        try:
            await work()
        except Exception as error:
            log_error(problem, error)
