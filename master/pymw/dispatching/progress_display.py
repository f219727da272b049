"""Shows how far a master's tasks are, and what they wait for: in a terminal, a notebook or a log."""

from __future__ import annotations

import html
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from rich.console import Console, Group, RenderableType
from rich.progress import (
    BarColumn,
    MofNCompleteColumn,
    Progress,
    TaskProgressColumn,
    TextColumn,
    TimeElapsedColumn,
)
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from pymw.boinc.protocol.waiting_reasons import Share
from pymw.dispatching import account
from pymw.dispatching.display_thread import DisplayThread
from pymw.dispatching.footer import footer
from pymw.dispatching.time_left import TimeLeft
from pymw.durations import duration
from pymw.errors import PyMWError
from pymw.terminal import in_a_line, notebook_cell, notebook_display, show

_PERIOD = 0.2  # seconds
_NOTEBOOK_PERIOD = 0.5
_LINE_PERIOD = 5.0
_SHARES_PERIOD = 0.5  # counting by reason looks at every task
_MOST_WAITS = 4  # lines below the bar
_BAR_WIDTH = 30  # characters, of a step's bar
NOTHING_IN_NOTEBOOK = {"text/html": "", "text/plain": ""}

State = Callable[[], dict[str, int]]
Shares = Callable[[], Sequence[Share]]
ToCome = Callable[[], int | None]  # the tasks that maps have not submitted yet; None if that is not known


@dataclass(frozen=True, slots=True)
class Line:
    """A line of text, with a bar if `fraction` of its step is known to be done."""

    text: str
    fraction: float | None = None

    def for_terminal(self) -> RenderableType:
        """Return it for rich."""
        if self.fraction is None:
            return Text(self.text)
        row = Table.grid(padding=(0, 1))
        row.add_row(ProgressBar(1.0, self.fraction, _BAR_WIDTH), Text(self.text))
        return row

    def for_notebook(self) -> str:
        """Return it as HTML."""
        if self.fraction is None:
            return html.escape(self.text)
        return f"{_html_bar(round(100 * self.fraction), 100)} {html.escape(self.text)}"


def _html_bar(done: int, total: int) -> str:
    return f'<progress max="{total}" value="{done}" style="width: 20em"></progress>'


@dataclass(frozen=True, slots=True)
class _Snapshot:
    """What a display shows.

    Attributes:
        total: The number of all tasks; None while a map reads an iterable without a length.
        others: The numbers of running, failed and cancelled tasks that are not 0, in words.
        waits: Why tasks wait.
        time_left: In words; empty if it is not known.
    """

    ended: int
    total: int | None
    others: list[str]
    waits: list[Line]
    time_left: str

    @property
    def count(self) -> str:
        """The tasks that have ended, and of how many, in words."""
        return str(self.ended) if self.total is None else f"{self.ended} of {self.total}"


def draw_footer(display: object, console: Console, content: RenderableType) -> None:
    """Show something below the program's output, until `footer.remove(display)`."""
    footer.show(display, _rendered(console, content).splitlines(), console.file, console.height)


def _rendered(console: Console, content: RenderableType) -> str:
    with console.capture() as capture:
        console.print(content)
    return capture.get()


def can_draw(console: Console) -> bool:
    """Return whether a console is a terminal that can move its cursor."""
    return console.is_terminal and not (console.is_dumb_terminal or console.legacy_windows)


class _Follower:
    """A thread that redraws the counts of a master, and why its tasks wait, until `stop`."""

    def __init__(self, state: State, shares: Shares, to_come: ToCome, period: float) -> None:
        self._to_come = to_come
        self._time_left = TimeLeft()
        self._state = state
        self._ask_shares = shares
        self._shares: Sequence[Share] = ()
        self._next_shares = 0.0
        self._period = period
        self._thread = DisplayThread(self._follow, "pymw display")
        self._thread.start()

    def stop(self) -> None:
        """Stop drawing."""
        self._thread.stop()

    def _follow(self) -> None:
        while not self._thread.stopping.wait(self._period):
            self._draw()

    def _draw(self) -> None:
        raise NotImplementedError

    def _snapshot(self) -> _Snapshot:
        if time.monotonic() >= self._next_shares:
            with suppress(PyMWError):  # the master is closing its interface
                self._shares = self._ask_shares()
            self._next_shares = time.monotonic() + _SHARES_PERIOD
        state = self._state()
        ended = state["finished"] + state["failed"] + state["cancelled"]
        unfinished = state["submitted"] - ended
        shares = self._shares if unfinished else ()
        running = min(unfinished, sum(share.count for share in shares if share.reason.is_running))
        numbers = {"running": running, "failed": state["failed"], "cancelled": state["cancelled"]}
        others = [f"{number} {name}" for name, number in numbers.items() if number]
        waits = [Line(in_a_line(share.line), share.reason.fraction) for share in shares if _is_news(share)]
        to_come = self._to_come()
        total = None if to_come is None else state["submitted"] + to_come
        seconds = self._time_left.seconds(state, to_come, shares)
        time_left = "" if seconds is None else f"about {duration(round(seconds))} left"
        return _Snapshot(ended, total, others, waits[:_MOST_WAITS], time_left)


def _is_news(share: Share) -> bool:
    """Return whether a reason says more than the counts do."""
    return share.reason.is_fixable or not (share.reason.is_running or share.reason == account.IN_LINE)


class Display(_Follower):
    """A progress bar on a terminal, and below it why tasks are waiting."""

    def __init__(
        self,
        state: State,
        console: Console,
        shares: Shares = list,
        to_come: ToCome = int,
        is_transient: bool = False,
    ) -> None:
        self._console = console
        self._is_transient = is_transient
        self._bars = Progress(
            TextColumn("tasks"),
            BarColumn(),
            TaskProgressColumn(),
            MofNCompleteColumn(),
            TextColumn("{task.fields[more]}"),
            TimeElapsedColumn(),
            TextColumn("{task.fields[time_left]}"),
            console=console,
        )
        self._bar = self._bars.add_task("tasks", total=None, more="", time_left="")
        super().__init__(state, shares, to_come, _PERIOD)

    def stop(self) -> None:
        """Leave the last state on the screen, unless the bar is transient."""
        super().stop()
        footer.remove(self)
        if not self._is_transient:
            show(self._console.file, _rendered(self._console, self._content()))

    def _draw(self) -> None:
        draw_footer(self, self._console, self._content())

    def _content(self) -> RenderableType:
        now = self._snapshot()
        if now.total is None:
            self._bars.tasks[0].total = None  # `update` cannot make it unknown again
        words: dict[str, Any] = {"more": ", ".join(now.others), "time_left": now.time_left}
        self._bars.update(self._bar, completed=now.ended, total=now.total or None, **words)
        return Group(self._bars.get_renderable(), *map(Line.for_terminal, now.waits))


class NotebookBar(_Follower):
    """A progress bar below a notebook's cell, drawn through IPython's `display`."""

    def __init__(
        self,
        state: State,
        display: Callable[..., Any],
        shares: Shares = list,
        to_come: ToCome = int,
        is_transient: bool = False,
    ) -> None:
        self._began = time.monotonic()
        self._is_transient = is_transient
        self._display = display
        self._cell = notebook_cell()
        self._last = NOTHING_IN_NOTEBOOK
        self._handle = display(self._last, raw=True, display_id=True)
        super().__init__(state, shares, to_come, _NOTEBOOK_PERIOD)

    def stop(self) -> None:
        """Leave the last state below the cell, unless the bar is transient."""
        super().stop()
        if self._is_transient:
            self._handle.update(NOTHING_IN_NOTEBOOK, raw=True)
        else:
            self._draw()

    def _draw(self) -> None:
        now, seconds = self._snapshot(), time.monotonic() - self._began
        parts = [f"{now.count} tasks", *now.others, duration(int(seconds)), now.time_left]
        words = ", ".join(filter(None, parts))
        bar = "" if now.total is None else f"{_html_bar(now.ended, now.total or 1)} "
        lines = [bar + words, *map(Line.for_notebook, now.waits)]
        plain = [words, *(line.text for line in now.waits)]
        shown = {"text/html": "<br>".join(lines), "text/plain": "\n".join(plain)}
        if self._is_transient and now.ended != now.total and self._cell != notebook_cell():
            self._cell = notebook_cell()  # the user waits there now
            self._handle.update(NOTHING_IN_NOTEBOOK, raw=True)
            self._handle = self._display(shown, raw=True, display_id=True)
        elif shown != self._last:
            self._handle.update(shown, raw=True)
        self._last = shown


class Lines(_Follower):
    """A line of progress every few seconds, for logs and pipes. Short programs print none."""

    def __init__(self, state: State, shares: Shares = list, to_come: ToCome = int) -> None:
        self._last = ""
        super().__init__(state, shares, to_come, _LINE_PERIOD)

    def _draw(self) -> None:
        now = self._snapshot()
        counts = ", ".join([f"tasks: {now.count} have ended", *now.others])
        line = "; ".join([counts, *(wait.text for wait in now.waits)])
        if line != self._last:
            show(sys.stderr, f"{line}\n")
        self._last = line


def start(
    state: State, shares: Shares = list, to_come: ToCome = int, is_transient: bool = False
) -> Display | NotebookBar | Lines:
    """Start showing a master's progress: as a bar in a notebook or terminal, else as lines on stderr.

    A transient bar disappears when it is stopped.
    """
    if display := notebook_display():
        return NotebookBar(state, display, shares, to_come, is_transient)
    console = Console(file=sys.stderr)
    if can_draw(console):
        return Display(state, console, shares, to_come, is_transient)
    return Lines(state, shares, to_come)
