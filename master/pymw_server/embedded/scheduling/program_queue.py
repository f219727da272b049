"""Reads one program's waiting results in their order: by priority, then retries first, then by age.

A computer never gets two results of a workunit, and cannot run some. So its position in each program's queue
is remembered, up to which nothing is left for it: a request costs as much as it hands out, however long the
queue is.
"""

from __future__ import annotations

import heapq
import math
import sqlite3
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pymw.boinc.protocol.jobs import HIGHEST_PRIORITY
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records.programs import Program
from pymw_server.embedded.scheduling.last_tasks import Takeover
from pymw_server.embedded.scheduling.request import Computer

_FIRST_WINDOW, _MAX_WINDOW = 8, 64  # results that are read together; most requests need few
# Results that a computer may skip because it is too busy, before it gives up on the program.
_MAX_POSTPONED = 64

COLUMNS = """
result.id, result.name, result.nonce, result.workunit, result.created, result.stage, result.program,
result.priority, result.retry, workunit.job, workunit.function, workunit.network AS has_effects,
workunit.calls - workunit.delivered AS calls, workunit.delivered,
workunit.too_little_memory, workunit.release, alike.kind"""
JOINS = "CROSS JOIN workunit ON workunit.id = result.workunit LEFT JOIN alike ON alike.workunit = workunit.id"
_UNSENT = f"""
SELECT {COLUMNS} FROM result INDEXED BY result_turn {JOINS}
WHERE result.state = {State.UNSENT:d} AND result.card = ? AND result.program = ? AND result.retry = ?"""
# Two statements, because SQLite would read all results of the position's priority for a single one.
_SAME_PRIORITY = f"{_UNSENT} AND result.priority = ? AND result.id > ? ORDER BY result.id LIMIT ?"
_LOWER_PRIORITY = f"{_UNSENT} AND result.priority < ? ORDER BY result.priority DESC, result.id LIMIT ?"


class Position(NamedTuple):
    """The last result that a computer has skipped, because it cannot run it.

    Attributes:
        overtaking: The program's at that time. If it changes, a new result may be before the position.
    """

    priority: float
    id: int
    overtaking: int


Positions = dict[tuple[int, int], Position]  # of a computer's processors or cards, by program and retry
_START = Position(2 * HIGHEST_PRIORITY, 0, 0)


class Skips:
    """What one computer has skipped. That holds only until its volunteer lends more, or a pause ends.

    Attributes:
        positions: By type of card; "" for the processors.
    """

    def __init__(self) -> None:
        self.positions: dict[str, Positions] = {}
        self._memory = 0.0
        self._processors = 0
        self._awaited_disk = self._awaited_time = math.inf

    def await_time(self, moment: float) -> None:
        """Note that the computer may get a skipped result from this unix time on."""
        self._awaited_time = min(self._awaited_time, moment)

    def await_disk(self, lent_disk: float) -> None:
        """Note that a skipped result would fit if the computer lent this many bytes."""
        self._awaited_disk = min(self._awaited_disk, lent_disk)

    def review(self, computer: Computer, now: float) -> None:
        """Forget the positions if a skipped result may fit now."""
        # Free space differs in each request. If every gain counted, a long queue's end would never be read.
        has_waited = computer.lent_disk >= self._awaited_disk or now >= self._awaited_time
        if has_waited or computer.lent_memory > self._memory or computer.processors > self._processors:
            self.positions.clear()
            self._awaited_disk = self._awaited_time = math.inf
        self._memory = computer.lent_memory
        self._processors = computer.processors


class Candidate(NamedTuple):
    """An unsent result, or with a `takeover` one that another computer has."""

    row: sqlite3.Row
    takeover: Takeover | None = None


class ProgramQueue:
    """One request's way through the results of one program.

    Attributes:
        head: The next result; None at the end, or when too many were examined.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        queue: str,
        program: Program,
        stuck: Sequence[Candidate],
        positions: Positions,
        most: int,
    ) -> None:
        """Start at a computer's positions, which this updates.

        Args:
            queue: "" for processors, cards.ANY for cards.
            stuck: The program's results that have stalled elsewhere. They come first within their priority.
            most: How many results may be skipped.
        """
        self._db, self._queue, self._program = db, queue, program
        self._positions = positions
        self._skips_left = most
        self._postponements_left = _MAX_POSTPONED
        self._has_postponed: set[int] = set()  # values of `retry`
        sources = sorted(stuck, key=_urgency), self._unsent(retry=1), self._unsent(retry=0)
        self._candidates = heapq.merge(*sources, key=_urgency)
        self.head: Candidate | None = next(self._candidates, None)

    def pop(self) -> None:
        """Move on, because the head was sent."""
        has_budget = self._skips_left > 0 and self._postponements_left > 0
        self.head = next(self._candidates, None) if has_budget else None

    def skip(self) -> None:
        """Move on, because the computer cannot run the head."""
        assert self.head is not None
        row = self.head.row
        if self.head.takeover is None and row["retry"] not in self._has_postponed:
            position = Position(row["priority"], row["id"], self._program.overtaking)
            self._positions[self._program.id, row["retry"]] = position
        self._skips_left -= 1
        self.pop()

    def postpone(self) -> None:
        """Move on, but look at the head again in the next request."""
        assert self.head is not None
        if self.head.takeover is None:
            self._has_postponed.add(self.head.row["retry"])
            self._postponements_left -= 1
        self._skips_left -= 1
        self.pop()

    def _unsent(self, retry: int) -> Iterator[Candidate]:
        position = self._positions.get((self._program.id, retry), _START)
        if position.overtaking != self._program.overtaking:
            position = _START
        priority, last, window = position.priority, position.id, _FIRST_WINDOW
        where = self._queue, self._program.name, retry
        while True:
            rows = (
                self._db.execute(_SAME_PRIORITY, (*where, priority, last, window)).fetchall() if last else []
            )
            if len(rows) < window:
                rows += self._db.execute(_LOWER_PRIORITY, (*where, priority, window - len(rows))).fetchall()
            yield from map(Candidate, rows)
            if len(rows) < window:
                return
            priority, last = rows[-1]["priority"], rows[-1]["id"]
            window = min(2 * window, _MAX_WINDOW)


def _urgency(candidate: Candidate) -> float:
    return float(-candidate.row["priority"])
