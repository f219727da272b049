"""Chooses what a master shows of its work: that is the meaning of its argument `progress`."""

from __future__ import annotations

import sys
from functools import partial
from typing import IO

from pymw import terminal
from pymw.dispatching import notebook, progress_display
from pymw.dispatching.dispatcher import Dispatcher
from pymw.dispatching.printed_output import PrintedOutput
from pymw.dispatching.screen import screen
from pymw.dispatching.waiting_display import Stoppable, WaitingDisplay
from pymw.system import thread_warnings


def start(dispatcher: Dispatcher, progress: bool | None) -> None:
    """Give a dispatcher its displays, which end with it."""
    is_terminal = terminal.is_terminal(sys.stderr)
    stream = terminal.unwrapped(sys.stderr) if is_terminal else None  # the program may redirect it later
    is_notebook = terminal.notebook_display() is not None
    if is_terminal:
        thread_warnings.relay_loggers()
    if is_notebook:
        notebook.follow_cells(_end_cell)
    if progress is False:
        return
    if is_terminal or is_notebook:
        dispatcher.printed = PrintedOutput(stream)
    if progress:
        dispatcher.display = _start_bar(dispatcher, stream, is_transient=False)
    elif is_terminal or is_notebook:
        start_bar = partial(_start_bar, dispatcher, stream, is_transient=True)
        dispatcher.display = WaitingDisplay(dispatcher.state, start_bar)


def _end_cell(result: object) -> None:
    """Let a cell's output arrive before its end: tools that run whole notebooks drop later output."""
    screen.catch_up()


def _start_bar(dispatcher: Dispatcher, stream: IO[str] | None, is_transient: bool) -> Stoppable:
    to_come = dispatcher.sources.tasks_to_come
    return progress_display.start(dispatcher.state, dispatcher.shares, to_come, is_transient, stream=stream)
