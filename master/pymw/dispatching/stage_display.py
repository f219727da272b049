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
from pymw.dispatching.footer import footer
from pymw.terminal import in_a_line, notebook_display, show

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

        from pymw.dispatching.progress_display import can_draw

        console = Console(file=sys.stderr)
        if display := notebook_display():
            self._in_notebook(display)
        elif can_draw(console):
            self._in_terminal(console)
        else:
            for line in self._changes(_LINE_PERIOD):
                show(sys.stderr, f"{line.text}\n")

    def _in_terminal(self, console: Console) -> None:
        from pymw.dispatching.progress_display import draw_footer

        try:
            for line in self._lines(_BAR_PERIOD):
                draw_footer(self, console, line.for_terminal())
        finally:
            footer.remove(self)

    def _in_notebook(self, display: Callable[..., Any]) -> None:
        from pymw.dispatching.progress_display import NOTHING_IN_NOTEBOOK

        handle = display(NOTHING_IN_NOTEBOOK, raw=True, display_id=True)
        for line in self._changes(_BAR_PERIOD):
            handle.update({"text/html": line.for_notebook(), "text/plain": line.text}, raw=True)
        handle.update(NOTHING_IN_NOTEBOOK, raw=True)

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
