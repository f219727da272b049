"""Waits for a program under Wine."""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import Future


def wait_for(condition: Callable[[], bool], program: Future[str]) -> None:
    """Wait until it holds, as long as the program runs, which has a time limit."""
    while not condition():
        assert not program.done(), program.result()
        time.sleep(0.1)
