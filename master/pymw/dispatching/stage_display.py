"""Shows a long step, such as packing or an upload, in programs that have no progress bar."""

# Most steps end before anything is shown, and rich takes a while to import.
# ruff: noqa: PLC0415

from __future__ import annotations

import itertools
import sys
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.dispatching.display_thread import DisplayThread
from pymw.dispatching.screen import screen
from pymw.terminal import in_a_line

if TYPE_CHECKING:
    from rich.console import Console

    from pymw.dispatching.progress_display import Line

_QUIET_SECONDS = 1.0  # shorter steps show nothing
_BAR_PERIOD = 0.25
_LINE_PERIOD = 5.0


class StageDisplay:
    """A context that shows the current stage once it has lasted for a second.

    In a terminal or a notebook it is a bar, which disappears at the end. A log gets a line every few seconds.
    """

    def __init__(self, stage: Callable[[], Reason | None]) -> None:
        self._stage = stage
        self._thread = DisplayThread(self._follow, "pymw stage")

    def __enter__(self) -> None:
        self._thread.start()

    def __exit__(self, *exception: object) -> None:
        self._thread.stop()

    def _follow(self) -> None:
        if self._thread.stopping.wait(_QUIET_SECONDS):
            return
        from rich.console import Console

        from pymw.dispatching.progress_display import can_draw, updating_display

        console = Console(file=sys.stderr)
        if display := updating_display():
            self._in_notebook(display)
        elif can_draw(console):
            self._in_terminal(console)
        else:
            for line in self._changes(_LINE_PERIOD):
                screen.say(f"{line.text}\n")

    def _in_terminal(self, console: Console) -> None:
        from pymw.dispatching.progress_display import draw_footer

        try:
            for line in self._lines(_BAR_PERIOD):
                draw_footer(self, console, line.for_terminal(), line.text)
        finally:
            screen.remove(self)

    def _in_notebook(self, display: Callable[..., Any]) -> None:
        from pymw.dispatching.progress_display import CellOutput

        output = CellOutput(display)
        for line in self._changes(_BAR_PERIOD):
            output.show(line.for_notebook(), line.text)
        output.remove()

    def _changes(self, period: float) -> Iterator[Line]:
        """Yield the stage whenever it has changed, until it ends."""
        return (line for line, _ in itertools.groupby(self._lines(period)))

    def _lines(self, period: float) -> Iterator[Line]:
        """Yield the stage once in each period, until it ends."""
        from pymw.dispatching.progress_display import Line

        while not self._thread.stopping.is_set():
            if stage := self._stage():
                yield Line(f"pymw: {in_a_line(stage.text)}", stage.fraction)
            self._thread.stopping.wait(period)
