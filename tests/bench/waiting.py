"""The one way in which tests wait. A test never sleeps in the hope that something has happened.

Some tests copy this file to another system, so it imports only the standard library.
"""

from __future__ import annotations

import time
from typing import Callable, TypeVar  # noqa: UP035  older Pythons in Wine

Found = TypeVar("Found")

# Only a failing test waits this long, so it can be generous enough for a very busy machine.
PATIENCE = 120.0
_FIRST_PAUSE = 0.001
_LONGEST_PAUSE = 0.1


def wait_for(
    condition: Callable[[], Found],
    what: str,
    seconds: float = PATIENCE,
    tell: Callable[[], str] | None = None,
) -> Found:
    """Return the condition's first true result. Raises AssertionError if there is none in time.

    Args:
        condition: is called often at first, so that short waits end promptly.
        what: completes "waited in vain for ...".
        seconds: the time limit. It ends a test that has failed, and must not be a claim about speed.
        tell: returns logs or other details for the error.
    """
    started = time.monotonic()
    while True:
        waited = time.monotonic() - started
        # The clock is read first: a process that was not scheduled for long still gets a last look.
        found = condition()
        if found:
            return found
        if waited > seconds:
            details = "" if tell is None else ":\n" + tell()
            raise AssertionError(f"waited {seconds:g} s in vain for {what}{details}")
        time.sleep(min(max(waited / 20, _FIRST_PAUSE), _LONGEST_PAUSE))
