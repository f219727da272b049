"""Decides what becomes of a run's calls in a project when the program closes its master, or ends.

Promised calls stay until the user cancels them, so a program's end never touches them (runs/promise.py). The
one exception is `break`: a master that is closed without an exception cancels the loops that it has marked.

Before the promise, a typo must not cost volunteers a night. So any exception except Ctrl-C withdraws the
calls of maps that no computer has taken.
"""

from __future__ import annotations

import sys
from functools import partial

from pymw.dispatching.loop_exits import Exit, follows_ctrl_c
from pymw.dispatching.marks import Marks
from pymw.dispatching.time_left import TaskSources
from pymw.system import program_end


def by_exception(sources: TaskSources, marks: Marks, error: BaseException | None) -> None:
    """Withdraw the calls of all maps, unless Ctrl-C has led to the exception."""
    if follows_ctrl_c(error):
        return
    for source in sources:
        source.withdraw()
    marks.withdraw(marks.current())


def by_closing(marks: Marks) -> None:
    """Decide about the marked calls when the program closes its master, perhaps in `finally` or `except`."""
    _, error, _ = sys.exc_info()
    if follows_ctrl_c(error):
        return
    if error is None:
        marks.cancel([loop for loop in marks.current() if loop.exit is Exit.BREAK])
    marks.withdraw(marks.current())


def watch_program_end(sources: TaskSources, marks: Marks) -> None:
    """Apply the rules also if the program ends without having closed its master."""
    program_end.add_cleanup(partial(_at_program_end, sources, marks))


def _at_program_end(sources: TaskSources, marks: Marks) -> None:
    # An interactive session or a notebook remembers exceptions that it has long survived.
    is_interactive = hasattr(sys, "ps1")
    if not is_interactive and (error := getattr(sys, "last_value", None)) is not None:
        by_exception(sources, marks, error)
    else:  # `sys.exit` leaves no trace, so this may be the end after a signal
        marks.withdraw(marks.current())
