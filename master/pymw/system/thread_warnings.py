"""Keeps a paused terminal from stopping PyMW's threads when they warn.

A write to the terminal blocks after Ctrl-S. In the dispatcher's or an interface's thread, that would stop all
tasks. So another thread gives these warnings, in their order, to the program's own handlers and filters. The
program's exit waits for that thread, because a warning may be about the values.
"""

from __future__ import annotations

import concurrent.futures
import logging
import os
import sys
import threading
from collections.abc import Callable
from contextvars import copy_context
from functools import partial

from pymw import terminal

_PATIENCE = 1.0  # seconds; usually a warning is out before its thread continues


class _Relay:
    """The thread that gives the warnings."""

    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Begin without a thread, as a fork does."""
        self._executor: concurrent.futures.Executor | None = None
        self._last: concurrent.futures.Future[object] | None = None

    def give(self, warn: Callable[[], object]) -> None:
        """Have a function called, and wait a moment for it, unless an earlier one is stuck."""
        is_stuck = self._last is not None and not self._last.done()
        try:
            self._executor = self._executor or concurrent.futures.ThreadPoolExecutor(1, "warnings of pymw")
            self._last = last = self._executor.submit(copy_context().run, warn)
        except RuntimeError:  # the program is ending
            warn()
            return
        if not is_stuck:
            concurrent.futures.wait([last], _PATIENCE)


_relay = _Relay()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_relay.forget)


def give(warn: Callable[[], object]) -> None:
    """Call a function that warns, and that raises nothing. PyMW's threads do not wait long for it."""
    if _must_not_block():
        _relay.give(warn)
    else:
        warn()


def relay_loggers() -> None:
    """Do the same for the records of PyMW's loggers from now on. May be called twice."""
    for name, logger in list(logging.root.manager.loggerDict.items()):
        if name.partition(".")[0] == "pymw" and isinstance(logger, logging.Logger):
            logger.addFilter(_is_for_this_thread)


def _is_for_this_thread(record: logging.LogRecord) -> bool:
    """Return True if logging should handle a record now; otherwise pass it on."""
    if not _must_not_block():
        return True
    _relay.give(partial(logging.getLogger(record.name).handle, record))
    return False


def _must_not_block() -> bool:
    return threading.current_thread().name.startswith("pymw ") and terminal.is_terminal(sys.stderr)
