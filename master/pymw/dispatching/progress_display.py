"""Shows how far a master's tasks are, and what they wait for: in a terminal, a notebook or a log."""

from __future__ import annotations

import html
import io
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import IO, Any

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
from pymw.dispatching import account, notebook
from pymw.dispatching.display_thread import DisplayThread
from pymw.dispatching.screen import screen
from pymw.dispatching.time_left import TimeLeft
from pymw.durations import duration
from pymw.errors import PyMWError
from pymw.terminal import in_a_line, notebook_display

_PERIOD = 0.2  # seconds
_NOTEBOOK_PERIOD = 0.5
_LINE_PERIOD = 5.0
_SHARES_PERIOD = 0.5  # counting by reason looks at every task
_MOST_WAITS = 4  # lines below the bar
_BAR_WIDTH = 30  # characters, of a step's bar
_NOTHING_IN_NOTEBOOK = {"text/html": "", "text/plain": ""}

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

    @property
    def line(self) -> str:
        """The counts and the reasons in one plain line."""
        counts = ", ".join([f"tasks: {self.count} have ended", *self.others])
        return "; ".join([counts, *(wait.text for wait in self.waits)])


def draw_footer(display: object, console: Console, content: RenderableType, line: str) -> None:
    """Show something below the program's output, or else its plain line, until `screen.remove(display)`."""
    screen.show(display, _rendered(console, content).splitlines(), line, console.file)


def _rendered(console: Console, content: RenderableType) -> str:
    """Return what a console would print. Its own `capture` ends with a flush, which may block."""
    unseen = Console(
        file=io.TextIOWrapper(io.BytesIO(), console.encoding),  # rich chooses its characters by the encoding
        force_terminal=True,
        force_jupyter=False,
        legacy_windows=False,
        color_system=console.color_system,  # type: ignore[arg-type]
        width=console.width,
    )
    with unseen.capture() as capture:
        unseen.print(content)
    return capture.get()


def can_draw(console: Console) -> bool:
    """Return whether a console is a terminal that can move its cursor."""
    return console.is_terminal and not (console.is_dumb_terminal or console.legacy_windows)


def updating_display() -> Callable[..., Any] | None:
    """Return IPython's `display` in a notebook that can update what it shows. Spyder's console cannot."""
    return None if "spyder_kernels" in sys.modules else notebook_display()


class CellOutput:
    """An output of a notebook that can be updated, and moved below another cell.

    Attributes:
        cell: The cell that it is below, once it is shown.
    """

    def __init__(self, display: Callable[..., Any]) -> None:
        self.cell: object = None
        self._display = display
        self._handle: Any = None
        self._shown = _NOTHING_IN_NOTEBOOK

    def show(self, as_html: str, as_text: str) -> None:
        """Update the output, or create it below the running cell."""
        shown, cell = {"text/html": as_html, "text/plain": as_text}, notebook.running_cell()
        if self._handle is None:
            self.cell = cell
            self._handle = notebook.in_cell(cell, self._display, shown, raw=True, display_id=True)
        elif shown != self._shown:
            notebook.in_cell(cell, self._handle.update, shown, raw=True)
        self._shown = shown

    def remove(self) -> None:
        """Empty the output. The next `show` creates a new one."""
        if self._handle is not None:
            self.show("", "")
            self._handle = None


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
        try:
            while not self._thread.stopping.wait(self._period):
                self._draw()
        finally:
            self._end()

    def _draw(self) -> None:
        raise NotImplementedError

    def _end(self) -> None:
        """Leave the last state, unless the display is transient."""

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

    def _end(self) -> None:
        screen.remove(self)
        if not self._is_transient:
            screen.say(_rendered(self._console, self._content(self._snapshot())), self._console.file)

    def _draw(self) -> None:
        now = self._snapshot()
        draw_footer(self, self._console, self._content(now), now.line)

    def _content(self, now: _Snapshot) -> RenderableType:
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
        self._output = CellOutput(display)
        super().__init__(state, shares, to_come, _NOTEBOOK_PERIOD)

    def _end(self) -> None:
        if self._is_transient:
            self._output.remove()
        else:
            self._draw()

    def _draw(self) -> None:
        now, seconds = self._snapshot(), time.monotonic() - self._began
        parts = [f"{now.count} tasks", *now.others, duration(int(seconds)), now.time_left]
        words = ", ".join(filter(None, parts))
        bar = "" if now.total is None else f"{_html_bar(now.ended, now.total or 1)} "
        lines = [bar + words, *map(Line.for_notebook, now.waits)]
        plain = [words, *(line.text for line in now.waits)]
        if now.ended != now.total and self._output.cell is not notebook.running_cell():
            self._output.remove()  # the user waits in another cell now
        self._output.show("<br>".join(lines), "\n".join(plain))


class Lines(_Follower):
    """A line of progress every few seconds, for logs and pipes. Short programs print none."""

    def __init__(self, state: State, stream: IO[str] | None, shares: Shares, to_come: ToCome) -> None:
        self._stream = stream
        self._last = ""
        super().__init__(state, shares, to_come, _LINE_PERIOD)

    def _draw(self) -> None:
        line = self._snapshot().line
        if line != self._last:
            screen.say(f"{line}\n", self._stream)
        self._last = line


def start(
    state: State,
    shares: Shares = list,
    to_come: ToCome = int,
    is_transient: bool = False,
    *,
    stream: IO[str] | None = None,
) -> Display | NotebookBar | Lines:
    """Start showing a master's progress: as a bar in a notebook or terminal, else as lines.

    A transient bar disappears when it is stopped. The stream is by default sys.stderr.
    """
    if display := updating_display():
        return NotebookBar(state, display, shares, to_come, is_transient)
    console = Console(file=stream or sys.stderr)
    if can_draw(console):
        return Display(state, console, shares, to_come, is_transient)
    return Lines(state, stream, shares, to_come)
