"""The rule that keeps a computer from holding up the end of a program.

When a processor would be idle, it gets the task whose end it would bring forward most (forecast.py). A task
that has not started is moved, which costs nothing. One that runs is copied, which costs electricity, so the
copy must end clearly sooner. The first valid result counts, and the other is stopped (transitions.py).

Some stalled tasks don't wait until the queue is empty. One that has done next to nothing is moved, because a
program that reads its values in order is waiting for it. A job of several calls is copied when the queue has
become shorter than the job, because it would otherwise run alone at the end. A task whose computer is gone is
copied at once.

When work is scarce, the same comparison makes a computer leave it to those that would finish it clearly
sooner.
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from pymw_server.embedded.records import attendance, streaks, tallies
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling import pauses, splitting
from pymw_server.embedded.scheduling.crowd import Crowd
from pymw_server.embedded.scheduling.forecast import (
    LONG_STALL,
    ComputerState,
    Forecast,
    Function,
    Projection,
    Serving,
)
from pymw_server.embedded.settings import Settings

# What is left of a task must take this many times as long as all of it would take elsewhere.
_WORTH_A_MOVE, _WORTH_A_COPY = 1.1, 1.5
_LEAST_GAIN = 5.0  # seconds, of a copy or of leaving a task to others
_CLEARLY_SOONER = 1.25
_UNRELIABLE = 10.0  # times as long as its speed says, for a computer that keeps failing
_NEGLIGIBLE = 0.1  # of the time for which a task has stalled: work that may be thrown away
_SCRIPT_GAP = 15.0  # seconds in which a running join script surely asks
_SCARCE = 5  # unsent results for each processor, above which every computer gets some
_EXAMINED = 200  # projections in one request
# A forecast is reused for a time that grows with its cost, so that forecasts take a small and constant share
# of the server's time. After reading this many rows, that is one next_rpc_delay.
_ROWS_PER_PERIOD = 500
_LONGEST_REUSE = 180.0  # seconds


@dataclass(frozen=True, slots=True)
class Takeover:
    """A result in progress that a computer should get a copy of, or get in its place."""

    projection: Projection
    is_move: bool

    @property
    def has_stalled_for_long(self) -> bool:
        """Whether that is worth repeating even a task's effects, or the download of its large files."""
        return self.projection.stalled >= LONG_STALL


class Speculation:
    """Answers, from one forecast, which tasks a computer should take over or leave.

    Attributes:
        processors: Of all computers that compute.
    """

    def __init__(self, db: sqlite3.Connection, forecast: Forecast, may_copy: bool) -> None:
        self.forecast = forecast
        self._may_copy = may_copy
        self._present = [each for each in forecast.computers.values() if each.stalled is None]
        self.processors = sum(each.processors for each in self._present)
        self._fastest: dict[Function, list[ComputerState]] = {}
        self._taken: set[int] = set()  # workunits whose projections have changed since the forecast
        stalled = [each for each in forecast.projections if each.stalled > attendance.BRIEF_PAUSE]
        has_several_calls = any(each.row["calls"] > 1 for each in stalled)
        self._waiting_calls = splitting.waiting_calls(db) if has_several_calls else math.inf
        stuck = [
            each
            for each in stalled
            if each.is_lost or self._is_cheap_to_move(each) or self._outlasts_queue(each)
        ]
        self._stuck = sorted(stuck, key=lambda each: each.row["workunit"])
        self._late: list[Projection] | None = None  # found when a processor is idle

    def stuck(self, host: int, on_card: bool, start: float) -> Iterator[Takeover]:
        """Yield the stalled tasks that come before the queue, oldest first.

        Args:
            start: The seconds until the computer could start one.
        """
        for projection in self._open(self._stuck, host, on_card):
            computer = self.forecast.computer(host)
            if self._is_cheap_to_move(projection):
                if projection.until_value > start + _WORTH_A_COPY * self._seconds(computer, projection):
                    yield Takeover(projection, is_move=True)
            elif self._gain(computer, projection, start) > 0:
                yield Takeover(projection, is_move=False)

    def late(self, host: int, on_card: bool, start: float) -> list[Takeover]:
        """Return the tasks for an idle processor, first the one whose end it would bring forward most."""
        if self._late is None:
            self._late = self._improvable()
        computer = self.forecast.computer(host)
        projections = self._open(self._late, host, on_card)
        gains = [(self._gain(computer, projection, start), projection) for projection in projections]
        gains.sort(key=lambda pair: -pair[0])
        return [Takeover(projection, projection.is_unstarted) for gain, projection in gains if gain > 0]

    @cached_property
    def expects_lost_tasks(self) -> bool:
        """Whether a script that has stopped asking has tasks, which will go to others within minutes."""
        forecast = self.forecast
        if not self._may_copy:
            return False
        for projection in forecast.projections:
            computer = forecast.computer(projection.row["host"])
            if computer.script_heard is None:
                continue
            heard = max(computer.script_heard, computer.last_rpc)
            # By then, any idle computer that can run the task has got it.
            until = max(heard, forecast.serving.since) + LONG_STALL + _LONGEST_REUSE
            if heard + _SCRIPT_GAP + forecast.serving.slack < forecast.time < until:
                return True
        return False

    def note_taken(self, takeover: Takeover) -> None:
        """Skip a workunit until the next forecast."""
        self._taken.add(takeover.projection.row["workunit"])

    def is_for_others(
        self, db: sqlite3.Connection, host: Host, function: Function, operations: float, created: float
    ) -> bool:
        """Return whether other computers would finish all unsent results clearly sooner than this one.

        Args:
            function, operations, created: Of the next unsent result.
        """
        unsent = tallies.tally(db).unsent
        if unsent > _SCARCE * self.processors or function.on_card:
            return False
        seconds = self.forecast.seconds(self.forecast.computer(host.id), function, operations)
        if streaks.is_unreliable(db, host, function.program, function.name, self.forecast.time):
            seconds *= _UNRELIABLE
        limit = seconds / _CLEARLY_SOONER - _LEAST_GAIN
        for other in self._by_speed(function, operations):
            if other.id == host.id:
                continue
            run_time = self.forecast.seconds(other, function, operations)
            if run_time >= limit or unsent <= 0:
                break
            starts = self._starts(other, function, created)
            unsent -= sum(int((limit - start) / run_time) for start in starts if start < limit)
        return unsent <= 0

    def _starts(self, computer: ComputerState, function: Function, created: float) -> list[float]:
        """Return in how many seconds a computer's processors could start a result that was created then.

        An idle computer that has asked since then cannot run it. So no result waits for ever.
        """
        starts = [max(0.0, free) for free in computer.busy.get(function, ())]
        if computer.last_rpc < created:
            next_request = max(0.0, computer.last_rpc + computer.period - self.forecast.time)
            starts += [next_request] * (computer.processors - computer.held)
        return starts

    def _is_cheap_to_move(self, projection: Projection) -> bool:
        if projection.row["finished"] is not None:  # behind a proxy that refuses it, it would move for ever
            return False
        has_done_little = projection.row["worked"] < _NEGLIGIBLE * projection.stalled
        return projection.is_unstarted or (self._may_copy and has_done_little)

    def _outlasts_queue(self, projection: Projection) -> bool:
        """Return whether a copy that began now would end after all waiting calls."""
        if projection.function.on_card:
            return False
        calls: int = projection.row["calls"]
        # The last waiting call takes as long as the copy's own last one.
        return self._waiting_calls < (calls - 1) * self.processors

    def _improvable(self) -> list[Projection]:
        """Return the projections that the fastest computer would improve, the most promising first."""
        gains = []
        for projection in self.forecast.projections:
            for fastest in self._by_speed(projection.function, projection.operations)[:1]:
                gains.append((self._gain(fastest, projection, 0.0), projection))
        gains.sort(key=lambda pair: (-pair[0], pair[1].row["workunit"]))
        return [projection for gain, projection in gains if gain > 0]

    def _gain(self, computer: ComputerState, projection: Projection, start: float) -> float:
        """Return by how many seconds a computer would bring an end forward; 0 if that is not worth it."""
        seconds = self._seconds(computer, projection)
        wait = projection.until_value
        if projection.is_unstarted:
            is_worth_it = wait > start + _WORTH_A_MOVE * seconds
        else:
            is_worth_it = self._may_copy and wait > start + _WORTH_A_COPY * seconds + _LEAST_GAIN
        return wait - start - seconds if is_worth_it else 0.0

    def _seconds(self, computer: ComputerState, projection: Projection) -> float:
        return self.forecast.seconds(computer, projection.function, projection.operations)

    def _by_speed(self, function: Function, operations: float) -> list[ComputerState]:
        """Return the computers that compute, first the one that would finish such a task soonest."""
        if function not in self._fastest:
            seconds = self.forecast.seconds
            self._fastest[function] = sorted(self._present, key=lambda it: seconds(it, function, operations))
        return self._fastest[function]

    def _open(self, projections: list[Projection], host: int, on_card: bool) -> Iterator[Projection]:
        """Yield the first projections that a computer's processors or cards could take over."""
        examined = 0
        for projection in projections:
            row = projection.row
            if (
                projection.function.on_card != on_card
                or row["host"] == host
                or row["workunit"] in self._taken
            ):
                continue
            yield projection
            examined += 1
            if examined == _EXAMINED:
                return


class SpeculationCache:
    """Keeps a recent speculation, so that requests share the cost of a forecast."""

    def __init__(self, settings: Settings, crowd: Crowd) -> None:
        self._crowd = crowd
        self._settings = settings
        self._speculation: Speculation | None = None
        self._serving = Serving(0.0, 0.0)
        self._last_request = -math.inf

    def note_request(self, now: float) -> None:
        """Note a request of any client, script or idle worker."""
        self._serving = self._serving_at(now)
        self._last_request = now

    def _serving_at(self, now: float) -> Serving:
        """Return since when the server is there. If no computer has asked for long, it was away, not they."""
        gap = abs(now - self._last_request)
        if gap > pauses.silence(self._settings.next_rpc_delay):
            return Serving(now, now)
        return Serving(self._serving.since, now) if gap > _SCRIPT_GAP else self._serving

    def get(self, db: sqlite3.Connection, now: float) -> Speculation:
        """Return the speculation for a request."""
        period = self._settings.next_rpc_delay
        if self._speculation is not None:
            forecast = self._speculation.forecast
            if 0 <= now - forecast.time < min(_LONGEST_REUSE, period * forecast.rows_read / _ROWS_PER_PERIOD):
                return self._speculation
        serving = self._serving_at(now)._replace(slack=self._crowd.slack(db, now))
        forecast = Forecast(db, now - pauses.silence(period), serving, now)
        self._speculation = Speculation(db, forecast, self._settings.copy_late_tasks)
        return self._speculation

    def forget(self) -> None:
        """Drop the speculation, because a transaction was rolled back."""
        self._speculation = None
