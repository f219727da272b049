"""Shows how far a master's tasks are, and what they wait for: in a terminal, a notebook or a log."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from typing import IO, Any

from pymw_packager.plurals import noun

from pymw.boinc.protocol.waiting_reasons import Share
from pymw.dispatching import account, notebook
from pymw.dispatching.bar_rows import BarRows
from pymw.dispatching.display_thread import DisplayThread
from pymw.dispatching.screen import screen
from pymw.dispatching.time_left import TimeLeft
from pymw.durations import duration
from pymw.errors import PyMWError
from pymw.terminal import in_a_line, is_terminal, notebook_display

_PERIOD = 0.2  # seconds
_NOTEBOOK_PERIOD = 0.5
_LINE_PERIOD = 5.0
_SHARES_PERIOD = 0.5  # counting by reason looks at every task
_MOST_WAITS = 4  # lines below the bar
_NOTHING_IN_NOTEBOOK = {"text/html": "", "text/plain": ""}

State = Callable[[], dict[str, int]]
Shares = Callable[[], Sequence[Share]]
ToCome = Callable[[], int | None]  # the tasks that maps have not submitted yet; None if that is not known


@dataclass(frozen=True, slots=True)
class Line:
    """A line of text, with a bar if `fraction` of its step is known to be done."""

    text: str
    fraction: float | None = None

    def for_terminal(self, rows: BarRows) -> list[str]:
        """Return it as rows of a terminal."""
        return rows.of(self.text, self.fraction)

    def for_notebook(self) -> str:
        """Return it as HTML."""
        import html  # noqa: PLC0415  every program imports this module, and only notebooks need that one

        if self.fraction is None:
            return html.escape(self.text)
        return f"{_html_bar(round(100 * self.fraction), 100)} {html.escape(self.text)}"


def _html_bar(done: int, total: int) -> str:
    return f'<progress max="{total}" value="{done}" style="width: 20em"></progress>'


@dataclass(frozen=True, slots=True)
class _Snapshot:
    """The counts and reasons that a display shows at one moment.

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
        stream: IO[str],
        shares: Shares = list,
        to_come: ToCome = int,
        is_transient: bool = False,
    ) -> None:
        self._began = time.monotonic()
        self._stream = stream
        self._is_transient = is_transient
        super().__init__(state, shares, to_come, _PERIOD)

    def _end(self) -> None:
        screen.remove(self)
        if not self._is_transient:
            screen.say("".join(f"{row}\n" for row in self._rows(self._snapshot())), self._stream)

    def _draw(self) -> None:
        now = self._snapshot()
        screen.show(self, self._rows(now), now.line, self._stream)

    def _rows(self, now: _Snapshot) -> list[str]:
        fraction = now.ended / now.total if now.total else None
        count = f"{now.ended}/{now.total}" if now.total else f"{now.ended}/?"
        if now.total:
            count = f"{100 * now.ended // now.total}% {count}"
        elapsed = str(timedelta(seconds=int(time.monotonic() - self._began)))
        words = ", ".join(filter(None, [count, *now.others, elapsed, now.time_left]))
        layout = BarRows(self._stream)
        waits = [row for wait in now.waits for row in wait.for_terminal(layout)]
        return [*layout.of(words, fraction, label="tasks"), *waits]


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
        tasks = noun(now.ended if now.total is None else now.total, "task")
        parts = [f"{now.count} {tasks}", *now.others, duration(int(seconds)), now.time_left]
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
    if is_terminal(stream or sys.stderr):
        return Display(state, stream or sys.stderr, shares, to_come, is_transient)
    return Lines(state, stream, shares, to_come)
