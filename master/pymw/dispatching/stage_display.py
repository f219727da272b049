"""Shows a long step, such as packing or an upload, in programs that have no progress bar."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Callable, Iterator
from typing import IO, Any

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.dispatching.bar_rows import BarRows
from pymw.dispatching.display_thread import DisplayThread
from pymw.dispatching.progress_display import CellOutput, Line, updating_display
from pymw.dispatching.screen import screen
from pymw.terminal import in_a_line, is_terminal, unwrapped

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
        if display := updating_display():
            self._in_notebook(display)
        elif is_terminal(sys.stderr):
            self._in_terminal(unwrapped(sys.stderr))
        else:
            for line in self._changes(_LINE_PERIOD):
                screen.say(f"{line.text}\n")

    def _in_terminal(self, stream: IO[str]) -> None:
        try:
            for line in self._lines(_BAR_PERIOD):
                screen.show(self, line.for_terminal(BarRows(stream)), line.text, stream)
        finally:
            screen.remove(self)

    def _in_notebook(self, display: Callable[..., Any]) -> None:
        output = CellOutput(display)
        for line in self._changes(_BAR_PERIOD):
            output.show(line.for_notebook(), line.text)
        output.remove()

    def _changes(self, period: float) -> Iterator[Line]:
        """Yield the stage whenever it has changed, until it ends."""
        return (line for line, _ in itertools.groupby(self._lines(period)))

    def _lines(self, period: float) -> Iterator[Line]:
        """Yield the stage once in each period, until it ends."""
        while not self._thread.stopping.is_set():
            if stage := self._stage():
                yield Line(f"pymw: {in_a_line(stage.text)}", stage.fraction)
            self._thread.stopping.wait(period)
