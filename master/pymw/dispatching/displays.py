"""Chooses what a master shows of its work: that is the meaning of its argument `progress`."""

from __future__ import annotations

import sys
from functools import partial

from pymw import terminal
from pymw.dispatching.dispatcher import Dispatcher
from pymw.dispatching.printed_output import PrintedOutput
from pymw.dispatching.waiting_display import Stoppable, WaitingDisplay
from pymw.system import interrupts
from pymw.tasks.declarations import Interfaces


def start(dispatcher: Dispatcher, kind: Interfaces, progress: bool | None) -> None:
    """Give a dispatcher its displays, which end with it. `kind` is that of its interface."""
    if progress is False:
        return
    has_reader = terminal.is_terminal(sys.stderr) or terminal.notebook_display() is not None
    # The other interfaces start tasks at once, so their users don't wonder what happens.
    is_talkative = has_reader and kind in Interfaces.WITH_WORKER
    if is_talkative:
        dispatcher.printed = PrintedOutput()
    if progress:
        dispatcher.display = _start_bar(dispatcher, is_transient=False)
    elif is_talkative:
        start_bar = partial(_start_bar, dispatcher, is_transient=True)
        dispatcher.display = WaitingDisplay(dispatcher.state, start_bar)


def _start_bar(dispatcher: Dispatcher, is_transient: bool) -> Stoppable:
    progress_display = interrupts.import_module("pymw.dispatching.progress_display")  # rich is slow to import
    bar: Stoppable = progress_display.start(
        dispatcher.state, dispatcher.shares, dispatcher.sources.tasks_to_come, is_transient
    )
    return bar
