"""Finds out why the program has left a loop, as far as Python shows that.

An iterator learns nothing of an exception in its loop's body. So an exception is *known* only if it passes
through PyMW, or reaches the prompt of an interactive session or a notebook. All else counts as `break`.
"""

from __future__ import annotations

import inspect
import sys
import traceback
from enum import IntEnum
from types import CodeType


class Exit(IntEnum):
    """How a loop was left. If several are known, the highest counts."""

    BREAK = 0
    EXCEPTION = 1
    CTRL_C = 2

    @classmethod
    def by(cls, error: BaseException | None) -> Exit:
        """Return the exit by this exception; None and the closing of a generator are a `break`."""
        if error is None or isinstance(error, GeneratorExit):
            return cls.BREAK
        return cls.CTRL_C if follows_ctrl_c(error) else cls.EXCEPTION


def follows_ctrl_c(error: BaseException | None) -> bool:
    """Return whether it is Ctrl-C, or was raised while one was handled, as by `sys.exit` in a handler."""
    seen = set()  # a program may link its exceptions in a circle
    while error is not None and id(error) not in seen:
        if isinstance(error, KeyboardInterrupt):
            return True
        seen.add(id(error))
        error = error.__context__
    return False


def last_uncaught() -> BaseException | None:
    """Return the exception that has last reached the prompt."""
    return getattr(sys, "last_value", None)


def current_statement() -> CodeType | None:
    """Return the top-level code that this thread runs: a statement at the prompt, or a whole script."""
    frame = inspect.currentframe()
    while frame is not None and frame.f_code.co_flags & inspect.CO_NEWLOCALS:
        frame = frame.f_back
    return None if frame is None else frame.f_code


def has_ended(error: BaseException, statement: CodeType | None) -> bool:
    """Return whether an exception has come out of this statement, and not out of a later one."""
    return any(frame.f_code is statement for frame, _ in traceback.walk_tb(error.__traceback__))
