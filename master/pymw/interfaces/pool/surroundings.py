"""Restores cheaply what a task has changed in its process, so that it does not affect the next one.

That is the current directory, the umask, environment variables, sys.path, the recursion limit, the socket
timeout, context variables, warnings filters, signal handlers and alarms. Other changes (modules, their
globals, the state of `random`, threads, open files) stay: options(fresh=True) gives a new process.
"""

from __future__ import annotations

import functools
import os
import signal
import socket
import sys
import warnings
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from types import ModuleType
from typing import Any

from pymw_worker.task_process import library_settings
from pymw_worker.task_process.library_settings.standard_library import active_filters

from pymw.system import current_folder


class Surroundings:
    """The state of a process before its first task, or at the last call of `note`."""

    def __init__(self) -> None:
        # These are slow to inspect, so the functions that change them report their calls.
        self._touched = {"variables", "signals"}
        for name in ("putenv", "unsetenv"):
            self._mark(os, name, "variables")
        for name in ("signal", "alarm", "setitimer", "pthread_sigmask"):
            self._mark(signal, name, "signals")
        self.note()

    def note(self) -> None:
        """Save the current state of the process for the next tasks."""
        self._folder = current_folder.read()
        self._umask = os.umask(0o22)
        os.umask(self._umask)
        self._path = list(sys.path)
        self._own_path = sys.path
        self._recursion = sys.getrecursionlimit()
        self._filters = list(active_filters(warnings))
        self._socket_timeout = socket.getdefaulttimeout()
        if "variables" in self._touched:
            self._variables = dict(os.environ)
        if "signals" in self._touched:
            self._handlers = _handlers()
        self._touched.clear()

    def _mark(self, module: ModuleType, name: str, what: str) -> None:
        function = getattr(module, name, None)
        if function is None:
            return

        @functools.wraps(function)
        def marked(*args: Any, **kwargs: Any) -> Any:
            self._touched.add(what)
            return function(*args, **kwargs)

        setattr(module, name, marked)

    def call(self, function: Callable[..., Any], *args: Any) -> Any:
        """Call a function, and restore what it has changed."""
        try:
            # A separate context has decimal's precision, numpy's errstate and similar settings.
            return copy_context().run(function, *args)
        finally:
            self._restore()

    def _restore(self) -> None:
        if current_folder.read_plainly() != self._folder and self._folder is not None:
            with suppress(OSError):  # it was removed
                os.chdir(self._folder)
        os.umask(self._umask)
        if sys.getrecursionlimit() != self._recursion:
            sys.setrecursionlimit(self._recursion)
        if sys.path is not self._own_path or sys.path != self._path:
            self._own_path[:] = self._path
            sys.path = self._own_path
        if not library_settings.holds_filters() and active_filters(warnings) != self._filters:
            active_filters(warnings)[:] = self._filters
            with warnings.catch_warnings():  # makes the module notice the change
                pass
        socket.setdefaulttimeout(self._socket_timeout)
        if self._touched:
            self._restore_touched()

    def _restore_touched(self) -> None:
        if "variables" in self._touched:
            for name in set(os.environ) - set(self._variables):
                del os.environ[name]
            for name, value in self._variables.items():
                if os.environ.get(name) != value:
                    os.environ[name] = value
        if "signals" in self._touched:
            if hasattr(signal, "setitimer"):
                signal.setitimer(signal.ITIMER_REAL, 0)  # cancel alarms, too
            for number, handler in self._handlers.items():
                if signal.getsignal(number) is not handler:
                    signal.signal(number, handler)
            if hasattr(signal, "pthread_sigmask"):
                signal.pthread_sigmask(signal.SIG_SETMASK, ())
        self._touched.clear()


def _handlers() -> dict[int, Any]:
    """Return the handlers of all signals, as far as Python knows them."""
    handlers = {int(number): signal.getsignal(number) for number in signal.valid_signals()}
    return {number: handler for number, handler in handlers.items() if handler is not None}
