"""Keeps a paused terminal from stopping a program when PyMW warns.

A write to the terminal blocks after Ctrl-S. In the dispatcher's or an interface's thread, that would stop all
tasks. So another thread gives these warnings, in their order, to the program's own handlers and filters. The
program's exit waits for that thread, because a warning may be about the values.

The program's own threads use that one only while the terminal is paused, because they may be catching
warnings, or expect them before their next lines.
"""

from __future__ import annotations

import concurrent.futures
import logging
import os
import sys
import threading
import warnings
from collections.abc import Callable
from contextvars import copy_context
from functools import partial
from types import FrameType
from typing import Any

from pymw_worker.task_process.library_settings.standard_library import active_filters

from pymw import terminal

_PATIENCE = 1.0  # seconds; usually a warning is out before its thread continues
_STDERR = 2
_THREAD = "warnings of pymw"
_OUR_PACKAGES = ("pymw", "pymw_packager", "pymw_server", "contextlib")  # which runs our `with` blocks


class _Relay:
    """The thread that gives the warnings."""

    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Begin without a thread, as a fork does."""
        self._executor: concurrent.futures.Executor | None = None
        self._last: concurrent.futures.Future[object] | None = None

    def takes(self, show: Callable[[], object]) -> bool:
        """Have a function called, and wait a moment for it, unless an earlier one is stuck.

        Returns False if the program is ending, and so has no thread for it.
        """
        is_stuck = self._last is not None and not self._last.done()
        try:
            self._executor = self._executor or concurrent.futures.ThreadPoolExecutor(1, _THREAD)
            self._last = last = self._executor.submit(copy_context().run, show)
        except RuntimeError:
            return False
        if not is_stuck:
            concurrent.futures.wait([last], _PATIENCE)
        return True


_relay = _Relay()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_relay.forget)


def give(show: Callable[[], object]) -> None:
    """Call a function that warns, and that raises nothing. It does not wait long for a paused terminal."""
    if not (_must_not_block() and _relay.takes(show)):
        show()


def warn(message: str, through: Callable[[Callable[[], object]], object] = lambda show: show()) -> None:
    """Warn about the program's use of pymw, at the line that caused it; once for each line.

    Args:
        through: Calls the function that warns, in the thread that may do so.

    Raises:
        UserWarning: The program has made such warnings errors.
    """
    if not _must_not_block() or _may_be_error():  # an error must reach the caller, and writes nothing
        through(partial(_warn_now, message))
        return
    _, frame = _line_of_program()
    file, line = frame.f_code.co_filename, frame.f_lineno
    module = frame.f_globals.get("__name__", "<string>")
    shown = frame.f_globals.setdefault("__warningregistry__", {})
    give(partial(through, partial(warn_at, message, file, line, module=module, registry=shown)))


def _warn_now(message: str) -> None:
    level, _ = _line_of_program()
    warnings.warn(message, UserWarning, level)


def _line_of_program() -> tuple[int, FrameType]:
    """Return the innermost frame outside of PyMW, after its `stacklevel` for the caller."""
    level, frame = 1, sys._getframe(1)
    while frame.f_back is not None and frame.f_globals.get("__name__", "").partition(".")[0] in _OUR_PACKAGES:
        level, frame = level + 1, frame.f_back
    return level, frame


def warn_at(message: str, file: str, line: int, **of_module: Any) -> None:
    """Warn as `warnings.warn_explicit` does, in a thread where nothing could catch an error."""
    try:
        warnings.warn_explicit(message, UserWarning, file, line, **of_module)
    except UserWarning:  # the program has made warnings errors
        logging.getLogger("pymw").warning("%s", message)


def _may_be_error() -> bool:
    """Return whether a filter of the program turns some UserWarnings into exceptions."""
    return any(
        action == "error" and issubclass(UserWarning, kind)
        for action, _, kind, _, _ in active_filters(warnings)
    )


def relay_loggers() -> None:
    """Do the same for the records of PyMW's loggers from now on. May be called twice."""
    for name, logger in logging.root.manager.loggerDict.copy().items():
        if name.partition(".")[0] == "pymw" and isinstance(logger, logging.Logger):
            logger.addFilter(_is_for_this_thread)


def _is_for_this_thread(record: logging.LogRecord) -> bool:
    """Return True if logging should handle a record now; otherwise pass it on."""
    handle = partial(logging.getLogger(record.name).handle, record)
    return not (_must_not_block() and _relay.takes(handle))


def _must_not_block() -> bool:
    thread = threading.current_thread().name
    if thread.startswith(_THREAD) or not terminal.is_terminal(sys.stderr):
        return False
    return thread.startswith("pymw ") or terminal.is_paused(_STDERR)
