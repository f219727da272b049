"""The one way in which tests wait. A test never sleeps in the hope that something has happened.

Only code that runs outside pytest has loops of this kind: tasks, and programs under Wine or Python 2.5.
"""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable
from typing import TypeVar

Found = TypeVar("Found")

# Seconds for what should come at once, on a busy machine. Tasks that wait to be killed sleep for longer.
PATIENCE = 30.0
_FIRST_PAUSE = 0.001
_LONGEST_PAUSE = 0.1
# A costly condition must not take the processors from the work that it waits for.
_RESTS_PER_LOOK = 10
_LONGEST_REST = 0.3


def wait_for(
    condition: Callable[[], Found],
    what: str = "",
    seconds: float = PATIENCE,
    tell: Callable[[], object] | None = None,
) -> Found:
    """Return the condition's first true result. Raises AssertionError if there is none in time.

    Args:
        condition: is called often at first, so that short waits end promptly.
        what: completes "waited in vain for ...". The default is the condition's source code.
        seconds: the time limit. It ends a test that has failed, and must not be a claim about speed.
        tell: returns logs or other details for the error.
    """
    started = time.monotonic()
    while True:
        waited = time.monotonic() - started
        # The clock is read first: a process that was not scheduled for long still gets a last look.
        before_look = time.thread_time()
        found = condition()
        cost = time.thread_time() - before_look
        if found:
            return found
        if waited > seconds:
            details = "" if tell is None else f":\n{tell()}"
            raise AssertionError(f"waited {seconds:g} s in vain for {what or _source(condition)}{details}")
        pause = min(max(waited / 20, _FIRST_PAUSE), _LONGEST_PAUSE)
        rest = min(cost * _RESTS_PER_LOOK, _LONGEST_REST)
        time.sleep(max(pause, rest))


def _source(condition: Callable[[], object]) -> str:
    try:
        return inspect.getsource(condition).strip() if inspect.isfunction(condition) else repr(condition)
    except OSError:
        return repr(condition)
