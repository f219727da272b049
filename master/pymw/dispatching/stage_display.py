"""Shows a long step, such as packing or an upload, in programs that have no progress bar."""

# Most steps end before anything is shown, and rich takes a while to import.
# ruff: noqa: PLC0415

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.terminal import in_a_line, show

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
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="pymw stage", daemon=True)

    def __enter__(self) -> None:
        with suppress(RuntimeError):  # the program is ending: its tasks matter more than the display
            self._thread.start()

    def __exit__(self, *exception: object) -> None:
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()

    def _follow(self) -> None:
        if self._ended.wait(_QUIET_SECONDS):
            return
        from rich.console import Console

        from pymw.dispatching.progress_display import notebook_display

        console = Console(file=sys.stderr)
        if display := notebook_display(console):
            self._in_notebook(display)
        elif console.is_terminal:
            self._in_terminal(console)
        else:
            for line in self._changes(_LINE_PERIOD):
                show(sys.stderr, f"{line.text}\n")

    def _in_terminal(self, console: Console) -> None:
        from rich.live import Live

        # The program's stdout stays its own: it may be a file, and other threads print to it.
        with Live(console=console, auto_refresh=False, transient=True, redirect_stdout=False) as live:
            for line in self._changes(_BAR_PERIOD):
                live.update(line.for_terminal(), refresh=True)

    def _in_notebook(self, display: Callable[..., Any]) -> None:
        empty = {"text/html": "", "text/plain": ""}
        handle = display(empty, raw=True, display_id=True)
        for line in self._changes(_BAR_PERIOD):
            handle.update({"text/html": line.for_notebook(), "text/plain": line.text}, raw=True)
        handle.update(empty, raw=True)

    def _changes(self, period: float) -> Iterator[Line]:
        """Yield the stage whenever it has changed, until it ends."""
        from pymw.dispatching.progress_display import Line

        last = None
        while not self._ended.is_set():
            stage = self._stage()
            if stage is not None and stage != last:
                yield Line(f"pymw: {in_a_line(stage.text)}", stage.fraction)
            last = stage
            self._ended.wait(period)
