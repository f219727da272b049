"""Lets Python's parser work while other threads use it, too.

CPython 3.11 before 3.11.8, which Debian 12 has, counts the depth of a syntax tree in a variable that all
threads share. It raises SystemError if another parse begins while it builds a tree (CPython issue 106905).
A lock cannot prevent that, because `numpy.load`, tracebacks and the program's own code parse without it.
But only a garbage collection can run other code while a tree is built. So a parse that was disturbed is
repeated while the collector pauses, and then it cannot be disturbed again.

This does not protect the program's own parses, or those that a library makes while it is imported or
unpickled. They need a newer Python.
"""

import gc
import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import ParamSpec, TypeVar

Arguments = ParamSpec("Arguments")
Value = TypeVar("Value")

THREADS_SHARE_THE_DEPTH = (3, 11) <= sys.version_info < (3, 11, 8)


class _Pause:
    """The collector's pause. One thread has it at a time, so that none ends another's."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.has_begun = False
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._end_in_fork)

    def _end_in_fork(self) -> None:
        """The thread that would end the pause does not exist in a fork."""
        self.lock = threading.RLock()
        if self.has_begun:
            gc.enable()
            self.has_begun = False


_pause = _Pause()


def undisturbed(
    parse: Callable[Arguments, Value], *args: Arguments.args, **kwargs: Arguments.kwargs
) -> Value:
    """Call a function that builds a syntax tree, such as `ast.parse`, or `Requirement` for its markers.

    The function may be called twice.
    """
    with suppress(SystemError):
        return parse(*args, **kwargs)
    return without_collections(parse, *args, **kwargs)


def without_collections(
    parse: Callable[Arguments, Value], *args: Arguments.args, **kwargs: Arguments.kwargs
) -> Value:
    """Call a function that builds a syntax tree, while the collector pauses.

    Prefer `undisturbed`: a pause makes other threads wait, and its end undoes their `gc.disable()`.
    """
    if not THREADS_SHARE_THE_DEPTH:
        return parse(*args, **kwargs)
    with _pause.lock:
        if not gc.isenabled():
            return parse(*args, **kwargs)
        try:
            _pause.has_begun = True
            gc.disable()
            return parse(*args, **kwargs)
        finally:
            _pause.has_begun = False  # first, because Ctrl-C may come after any call
            gc.enable()
