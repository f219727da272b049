"""Finds the cell in which a notebook's user waits, so that our threads can write below it.

Kernels keep the running cell in context variables. For a thread that has none, older ones choose the cell
that started the thread, which made the master.
"""

from __future__ import annotations

from collections.abc import Callable
from contextvars import Context, copy_context
from typing import Any, TypeVar

from pymw import terminal

T = TypeVar("T")


class _Cells:
    """The context of the cell that runs, or that ran last; a new object for each cell."""

    running: Context | None = None

    @classmethod
    def begin(cls, *_: object) -> None:
        cls.running = copy_context()


def follow_cells(at_end_of_cell: Callable[[Any], None]) -> None:
    """Note the running cell from now on. Call it in a cell; later calls change nothing."""
    if _Cells.running is None:
        _Cells.begin()
        events = terminal.ipython_shell().events
        events.register("pre_run_cell", _Cells.begin)
        events.register("post_run_cell", at_end_of_cell)


def running_cell() -> Context | None:
    """Return an object that stands for the running cell; None outside of a notebook."""
    return _Cells.running


def in_cell(cell: Context | None, function: Callable[..., T], *args: Any, **kwargs: Any) -> T:
    """Call a function as if that cell had called it."""
    context = copy_context() if cell is None else cell.copy()  # only one thread can be in a context
    return context.run(function, *args, **kwargs)
