"""The timeline of computers against time: a bar for each task, in a lane for each processor.

In gaps a job is handed over or the processor waits, and a long bar at the right edge is a straggler.
"""

from __future__ import annotations

import sqlite3
import statistics
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT, ABORTED_VIA_GUI, OVERDUE, UNSTARTED_LATE
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State, Validity
from pymw.durations import duration

from pymw_server.embedded.records import bans
from pymw_server.embedded.records.functions import IS_RUNNING
from pymw_server.embedded.validation.causes import Cause
from pymw_server.embedded.validation.transitions import Role
from pymw_server.embedded.web import display

WIDTH = 1000  # of the drawing, in its own units
COLOURS = 5  # style.css has the classes f0 to f4 for functions
_COMPUTERS = 40  # the most recently seen ones
_BARS_OF_COMPUTER = 120  # finished tasks; with more, the timeline covers a shorter time
_MOST_LANES = 64
# Pixels. The lanes share the drawing's height, within the limits of a lane and of a row.
_HEIGHT = 320
_THINNEST_LANE, _THICKEST_LANE = 7, 48
_LOWEST_ROW, _HIGHEST_ROW = 14, 192
_SHORTEST, _LONGEST = 60.0, 7 * 86_400.0  # seconds that the timeline covers
_THINNEST = 1.0  # units, so that the shortest task is visible
# A straggler has run this many times as long as its function's median, and for this many seconds.
_STRAGGLER_FACTOR, _STRAGGLER_SECONDS = 3, 30.0
# Why an attempt was stopped, by what was recorded then.
_CAUSES = {
    Cause.BANNED.value: "its computer was banned",
    Cause.LEFT.value: "its computer has left",
    Cause.MEMORY.value: "its batch job had too little memory",
    Cause.UNSHARED.value: "its computer lacks the shared disk",
}
_OUTCOMES = {
    Outcome.NO_REPLY: "its deadline has passed",
    Outcome.CLIENT_DETACHED: "its computer has lost it",
}
_EXIT_STATUSES = {
    ABORTED_VIA_GUI: "its volunteer has aborted it",
    **dict.fromkeys((UNSTARTED_LATE, OVERDUE), "its deadline has passed"),
}

_HOSTS = f"""
SELECT host.id, host.last_rpc, host.paused_since, max(1, host.processors) AS processors,
    host.domain_name, host.stay_problem, account.name AS account_name, NOT ({bans.IS_ADMITTED}) AS is_banned,
    (SELECT count(*) FROM result WHERE host = host.id AND state = {State.IN_PROGRESS:d}) AS held,
    (SELECT count(DISTINCT result.id) FROM undelivered CROSS JOIN result ON result.id = undelivered.result
        WHERE result.host = host.id AND error != '') AS undelivered
FROM host INDEXED BY host_seen LEFT JOIN account ON account.id = host.account
WHERE last_rpc >= ? ORDER BY last_rpc DESC LIMIT {_COMPUTERS}"""
_RESULTS = """
SELECT result.workunit, result.sent, result.started, result.received, result.elapsed, result.outcome,
    result.problem, result.role, result.state, result.held, result.held_until, result.lost, result.validity,
    result.cause, result.exit_status, workunit.name, workunit.function, workunit.calls, workunit.error_mask,
    workunit.canonical,
    result.role = 'moved' AND EXISTS (SELECT 1 FROM result AS later INDEXED BY result_workunit
        WHERE later.workunit = result.workunit AND later.id > result.id AND later.retry) AS is_replaced
FROM result JOIN workunit ON workunit.id = result.workunit WHERE result.host = :host AND"""
_FINISHED = f"""{_RESULTS} result.received >= :first AND (result.elapsed > 0 OR result.problem != '')
ORDER BY result.received DESC LIMIT {_BARS_OF_COMPUTER}"""
# Those that were taken from the computer, or that it has lost, and that it has not reported.
_UNREPORTED = f"""{_RESULTS} result.state = {State.OVER:d} AND result.received IS NULL AND result.held > 0
AND result.held_until >= :first ORDER BY result.held_until DESC LIMIT {_BARS_OF_COMPUTER}"""
_RUNNING = f"{_RESULTS} {IS_RUNNING} LIMIT {_BARS_OF_COMPUTER}"


@dataclass(slots=True)
class Attempt:
    """The time that a computer has spent on a job; `start` and `end` are unix times."""

    row: sqlite3.Row
    start: float
    end: float
    lane: int = 0
    is_straggler: bool = False

    @property
    def is_running(self) -> bool:
        """Whether the computer is still at it."""
        return bool(self.row["state"] == State.IN_PROGRESS)

    @property
    def has_failed(self) -> bool:
        """Whether it has ended with an error or an exception."""
        return bool(self.row["problem"])

    @property
    def why_discarded(self) -> str:
        """Why its work is not used, though it has not failed; "" if it is used."""
        if self.is_running:
            return ""
        row = self.row
        if row["outcome"] == Outcome.SUCCESS:
            return "its result differs from the valid one" if row["validity"] == Validity.INVALID else ""
        recorded = (
            _CAUSES.get(row["cause"])
            or _OUTCOMES.get(row["outcome"])
            or _EXIT_STATUSES.get(row["exit_status"])
        )
        if recorded:
            return recorded
        if row["is_replaced"]:
            return "its job was handed out again"
        if row["outcome"] != Outcome.DIDNT_NEED and row["exit_status"] != ABORTED_BY_PROJECT:
            return "its computer has given it back"
        if row["error_mask"]:
            return (
                "its job was cancelled" if row["error_mask"] & ErrorMask.CANCELLED else "its job has failed"
            )
        return "it was not needed" if row["canonical"] is None else "another attempt was quicker"

    @property
    def lost(self) -> float:
        """The seconds at its beginning that were in vain, because it began again or was superfluous."""
        return min(float(self.row["lost"]), self.end - self.start)

    @property
    def loss(self) -> str:
        """The text that appears over those."""
        return f"{display.task(self.row)}: {duration(self.lost)} discarded"

    @property
    def description(self) -> str:
        """The text that appears under the pointer."""
        name, seconds = display.task(self.row), duration(self.end - self.start)
        if self.row["role"] == Role.COPY.value:
            name = f"a copy of {name}"
        if self.is_running:
            return f"{name}: running for {seconds}"
        if self.has_failed:
            return f"{name}: failed after {seconds}: {display.line(self.row['problem'], 120)}"
        if self.why_discarded:
            return f"{name}: stopped after {seconds}, as {self.why_discarded}"
        return f"{name}: {seconds}"


@dataclass(frozen=True, slots=True)
class Row:
    """A computer's row.

    Attributes:
        name: The computer's own, or else that of its account.
        held: The number of jobs that it has, running or not.
        silence: The seconds since its last request, if it no longer counts as active; otherwise 0.
        pause: The seconds for which it has been suspended; None if it is not.
        stay_problem: Why its workers don't stay; "" if they do, or if that is not known.
        undelivered: The number of its finished jobs whose upload has failed.
    """

    computer: int
    name: str
    lanes: int
    attempts: Sequence[Attempt]
    held: int
    silence: float
    pause: float | None = None
    stay_problem: str = ""
    undelivered: int = 0
    is_banned: bool = False

    @property
    def state(self) -> str:
        """The computer's present activity, in a few words."""
        if self.is_banned:
            return "banned"
        if self.silence:
            return f"silent for {duration(self.silence)}"
        if self.pause is not None:
            return f"suspended for {duration(self.pause)}"
        running = [attempt for attempt in self.attempts if attempt.is_running]
        copies = sum(attempt.row["role"] == Role.COPY.value for attempt in running)
        counts = (
            (len(running) - copies, "running"),
            (copies, "copy" if copies == 1 else "copies"),
            (self.undelivered, "not delivered"),
            (self.held - len(running) - self.undelivered, "waiting"),
        )
        return ", ".join(f"{count} {word}" for count, word in counts if count > 0) or "idle"


@dataclass(frozen=True, slots=True)
class Timeline:
    """The rows, and the unix times of the left and the right edge.

    Attributes:
        functions: The names of those that have bars; the position decides the colour.
    """

    rows: Sequence[Row]
    start: float
    end: float
    functions: Sequence[str]

    @property
    def has_more(self) -> bool:
        """Whether there may be more computers than rows."""
        return len(self.rows) == _COMPUTERS

    def height(self, row: Row) -> int:
        """Return the height of a row in pixels."""
        share = _HEIGHT // sum(each.lanes for each in self.rows)
        lane = min(_THICKEST_LANE, max(_THINNEST_LANE, share))
        return min(_HIGHEST_ROW, max(_LOWEST_ROW, row.lanes * lane))

    def x(self, moment: float) -> float:
        """Return the position of a unix time in the drawing."""
        return round(WIDTH * max(0.0, moment - self.start) / (self.end - self.start), 1)

    def width(self, attempt: Attempt) -> float:
        """Return the width of an attempt's bar."""
        return max(_THINNEST, round(self.x(attempt.end) - self.x(attempt.start), 1))

    def lost_width(self, attempt: Attempt) -> float:
        """Return the width of the part of an attempt's bar that was in vain."""
        return round(self.x(attempt.start + attempt.lost) - self.x(attempt.start), 1)

    def colour(self, function: str) -> str:
        """Return the CSS class of a function."""
        position = self.functions.index(function) if function in self.functions else len(self.functions)
        return f"f{position % COLOURS}"

    def style(self, attempt: Attempt) -> str:
        """Return the CSS classes of an attempt's bar."""
        if attempt.has_failed:
            return "bad"
        if attempt.why_discarded:
            return "stopped"
        if attempt.is_straggler:
            return "slow"
        colour = self.colour(attempt.row["function"])
        return f"{colour} open" if attempt.is_running else colour


def read(db: sqlite3.Connection, began: float, active_since: float, now: float) -> Timeline:
    """Return the timeline from the unix time `began` on, or as much of its end as can be drawn.

    Args:
        active_since: Computers whose last request is earlier count as silent.
    """
    start = min(max(began, now - _LONGEST), now - _SHORTEST)
    rows = []
    for host in db.execute(_HOSTS, (min(start, now - 86_400.0),)).fetchall():
        values = {"host": host["id"], "first": start, "since": active_since}
        finished = db.execute(_FINISHED, values).fetchall()
        if len(finished) == _BARS_OF_COMPUTER:  # its earlier tasks would look like idle time
            start = min(finished[-1]["received"], now - _SHORTEST)
        running = db.execute(_RUNNING, values).fetchall()
        lanes = min(_MOST_LANES, max(host["processors"], len(running)))
        ended = [*finished, *db.execute(_UNREPORTED, values)]
        ended.sort(key=lambda row: row["received"] or row["held_until"], reverse=True)
        attempts = _in_lanes([*running, *ended], lanes, now)
        silence = now - host["last_rpc"] if host["last_rpc"] < active_since else 0.0
        name = host["domain_name"] or host["account_name"] or ""
        pause = None if host["paused_since"] is None else max(0.0, now - host["paused_since"])
        rows.append(
            Row(
                computer=host["id"],
                name=name,
                lanes=lanes,
                attempts=attempts,
                held=host["held"],
                silence=silence,
                pause=pause,
                stay_problem=host["stay_problem"],
                undelivered=host["undelivered"],
                is_banned=bool(host["is_banned"]),
            )
        )
    every = [attempt for row in rows for attempt in row.attempts]
    _mark_stragglers(every)
    functions = sorted({attempt.row["function"] for attempt in every if attempt.end >= start})
    return Timeline(sorted(rows, key=lambda row: row.computer), start, now, functions)


def _in_lanes(results: Sequence[sqlite3.Row], lanes: int, now: float) -> list[Attempt]:
    """Place results, which are sorted with the latest end first, so that they don't overlap.

    A client reports several results at once, some time after their ends. So a bar moves to the left until it
    fits before those that are placed already.
    """
    free_until = [now] * lanes
    attempts = []
    for row in results:
        if row["state"] == State.IN_PROGRESS:
            end, seconds = now, now - (row["started"] or row["sent"])
        elif row["received"] is None:
            end, seconds = row["held_until"], row["held"]
        else:
            seconds = max(row["elapsed"], row["held"]) if row["lost"] else row["elapsed"]
            end, seconds = row["received"], min(seconds, row["received"] - row["sent"])
        seconds = max(0.0, seconds)  # it may have started since `now`, or the clock was set back
        lane = max(range(lanes), key=free_until.__getitem__)
        if free_until[lane] - seconds >= row["sent"]:  # it cannot have begun before the computer had it
            end = min(end, free_until[lane])
        free_until[lane] = min(free_until[lane], end - seconds)
        attempts.append(Attempt(row, end - seconds, end, lane))
    return attempts


def _mark_stragglers(attempts: Sequence[Attempt]) -> None:
    seconds_per_call = defaultdict(list)
    for attempt in attempts:
        if attempt.row["outcome"] == Outcome.SUCCESS and not attempt.has_failed:
            seconds = (attempt.end - attempt.start) / attempt.row["calls"]
            seconds_per_call[attempt.row["function"]].append(seconds)
    medians = {function: statistics.median(seconds) for function, seconds in seconds_per_call.items()}
    for attempt in attempts:
        if attempt.is_running and attempt.row["function"] in medians:
            usual = medians[attempt.row["function"]] * attempt.row["calls"]
            attempt.is_straggler = attempt.end - attempt.start > max(
                _STRAGGLER_FACTOR * usual, _STRAGGLER_SECONDS
            )
