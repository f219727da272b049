"""Shows how far a master's tasks are."""

from __future__ import annotations

import html
import sys
import threading
import time
from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import Any

from rich.console import Console, RenderableType
from rich.progress import (
    BarColumn,
    MofNCompleteColumn,
    Progress,
    TaskProgressColumn,
    TextColumn,
    TimeElapsedColumn,
    TimeRemainingColumn,
)
from rich.text import Text

from pymw.terminal import visible

_PERIOD = 0.2  # seconds
_NOTEBOOK_PERIOD = 0.5
_LINE_PERIOD = 5.0

State = Callable[[], dict[str, int]]
Delay = Callable[[], str]


class _Bars(Progress):
    """A progress bar, and below it why tasks are waiting."""

    delay = ""

    def get_renderables(self) -> Iterable[RenderableType]:
        yield from super().get_renderables()
        if self.delay:
            yield Text(self.delay)


class _Follower:
    """A thread that redraws the counts of a master, and why its tasks wait, until `stop`."""

    def __init__(self, state: State, delay: Delay, period: float) -> None:
        self._state = state
        self._delay = delay
        self._period = period
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="pymw display", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop drawing."""
        self._stopping.set()
        self._thread.join()

    def _follow(self) -> None:
        while not self._stopping.wait(self._period):
            self._draw()

    def _draw(self) -> None:
        raise NotImplementedError

    def _counts(self) -> tuple[int, dict[str, int], str]:
        """Return the number of ended tasks, all counts, and why the other tasks wait."""
        state = self._state()
        ended = state["finished"] + state["failed"] + state["cancelled"]
        delay = visible(self._delay()) if ended < state["submitted"] else ""
        if delay:
            state = {**state, "running": 0}  # they are with the project, which says more of them
        return ended, state, delay


class Display(_Follower):
    """A progress bar on stderr."""

    def __init__(self, state: State, console: Console, delay: Delay = str) -> None:
        self._bars = _Bars(
            TextColumn("tasks"),
            BarColumn(),
            TaskProgressColumn(),
            MofNCompleteColumn(),
            TextColumn("{task.fields[more]}"),
            TimeElapsedColumn(),
            TimeRemainingColumn(),
            console=console,
        )
        self._bar = self._bars.add_task("tasks", total=None, more="")
        self._bars.start()
        super().__init__(state, delay, _PERIOD)

    def stop(self) -> None:
        """Draw the last state, and leave it there."""
        super().stop()
        self._draw()
        self._bars.stop()

    def _draw(self) -> None:
        ended, state, self._bars.delay = self._counts()
        self._bars.update(self._bar, completed=ended, total=state["submitted"] or None, more=_more(state))


class NotebookBar(_Follower):
    """A progress bar below a notebook's cell, drawn through IPython's `display`."""

    def __init__(self, state: State, show: Callable[..., Any], delay: Delay = str) -> None:
        self._began = time.monotonic()
        self._last = {"text/plain": "tasks"}
        self._handle = show(self._last, raw=True, display_id=True)
        super().__init__(state, delay, _NOTEBOOK_PERIOD)

    def stop(self) -> None:
        """Draw the last state, and leave it there."""
        super().stop()
        self._draw()

    def _draw(self) -> None:
        ended, state, delay = self._counts()
        total, seconds = state["submitted"], time.monotonic() - self._began
        words = f"{ended} of {total} tasks{_more(state, ', ')}, {timedelta(seconds=int(seconds))}"
        if 0 < ended < total:
            words += f", about {timedelta(seconds=int(seconds * (total - ended) / ended))} left"
        bar = f'<progress max="{total or 1}" value="{ended}" style="width: 20em"></progress>'
        lines = [f"{bar} {words}", *map(html.escape, delay.splitlines())]
        shown = {"text/html": "<br>".join(lines), "text/plain": "\n".join([words, *delay.splitlines()])}
        if shown != self._last:
            self._last = shown
            self._handle.update(shown, raw=True)


class Lines(_Follower):
    """A line of progress every few seconds, for logs and pipes. Short programs print none."""

    def __init__(self, state: State, delay: Delay = str) -> None:
        self._last = ""
        super().__init__(state, delay, _LINE_PERIOD)

    def _draw(self) -> None:
        ended, state, delay = self._counts()
        line = f"tasks: {ended} of {state['submitted']} have ended{_more(state, ', ')}"
        line += "; " + delay.replace("\n", "; ") if delay else ""
        if line != self._last:
            print(line, file=sys.stderr, flush=True)
        self._last = line


def _more(state: dict[str, int], before: str = "") -> str:
    """Return the numbers of running, failed and cancelled tasks that are not 0."""
    parts = [f"{state[name]} {name}" for name in ("running", "failed", "cancelled") if state[name]]
    return before + ", ".join(parts) if parts else ""


def start(state: State, delay: Delay = str) -> Display | NotebookBar | Lines:
    """Start showing a master's progress: as a bar in a notebook or terminal, else as lines on stderr."""
    console = Console(file=sys.stderr)
    if console.is_jupyter:
        from IPython.display import display  # noqa: PLC0415  it is there, as this is a notebook

        return NotebookBar(state, display, delay)
    return Display(state, console, delay) if console.is_terminal else Lines(state, delay)
