"""Reads the account of the processors' time (processor_time.py), and says what a program's author can do."""

from __future__ import annotations

import json
import sqlite3
import time
from collections.abc import Collection
from dataclasses import astuple, dataclass, fields

from pymw.boinc.protocol.abilities import Advice
from pymw.boinc.protocol.statuses import Outcome, State

from pymw_server.embedded.records import reached_limits

# Before this, a program's time is mostly the first downloads of its computers.
_LEAST_SECONDS, _LEAST_ATTEMPTS_PER_COMPUTER = 60.0, 3
_ADVICE = {
    "starting": (
        "starting its tasks and packing their values. Give each call more work, or let it import and load "
        "less"
    ),
    "transferring": (
        "handing its tasks over to computers, and their results back. Give each call more work, or make "
        "arguments and values smaller"
    ),
    "waiting": (
        "waiting for it to submit tasks. Submit more of them before you wait for a value, or split the "
        "longest ones"
    ),
    "discarded": (
        "attempts that were interrupted, failed or not needed. Let long tasks save their state with "
        "pymw_worker.checkpoint, or split them. A join script's computer loses its checkpoints when it "
        "leaves, unless tasks have shared_disk=True. The owner's page says why attempts fail"
    ),
}

_SUMS = ", ".join(f"total({part})" for part in ("calls", "starting", "transferring", "waiting", "discarded"))
_OF_PROGRAMS = f"""
SELECT program, {_SUMS} FROM time_account WHERE host = 0 AND day = 0 AND (:name IS NULL OR program = :name)
GROUP BY program ORDER BY max(updated) DESC, program LIMIT :most"""
_BEGINNINGS = """
SELECT program, began FROM time_account
WHERE host = 0 AND day = 0 AND program IN (SELECT value FROM json_each(?))"""
_OF_HOSTS = f"""
SELECT host, {_SUMS} FROM time_account WHERE host IN (SELECT value FROM json_each(?)) GROUP BY host"""
# Long tasks count before they end, although their time outside of calls is known only then.
_UNFINISHED = f"""
SELECT {{key}}, total(width * held * (started IS NOT NULL)), total(width * held * (started IS NULL))
FROM result INDEXED BY result_host WHERE state = {State.IN_PROGRESS:d} AND held > 0 GROUP BY 1"""
_EXTENT = """
SELECT updated - began AS seconds, attempts,
    (SELECT count(DISTINCT host) FROM time_account WHERE host > 0 AND updated >= own.began AND attempts > 0)
    AS computers
FROM time_account AS own WHERE host = 0 AND day = 0 AND program = ?"""
# The seconds besides their calls of the results that each computer got before it had returned any. The names
# of a program's results begin with its own and "_", which "`" follows in the index.
_FIRST_OVERHEAD = f"""
WITH own AS (
    SELECT host, sent, received, width * (held - in_calls - lost) AS overhead FROM result
    WHERE name > :program || '_' AND name < :program || '`' AND +program = :program
        AND +outcome = {Outcome.SUCCESS:d} LIMIT 10000),
earliest AS (SELECT host, min(received) AS received FROM own GROUP BY host)
SELECT total(overhead) FROM own JOIN earliest USING (host) WHERE own.sent < earliest.received"""
_HAS_UNSENT = f"""
SELECT 1 FROM result INDEXED BY result_turn
WHERE state = {State.UNSENT:d} AND card IN ('', '*') AND program = ? LIMIT 1"""


@dataclass(frozen=True, slots=True)
class TimeShares:
    """Processor seconds, by what they were spent on."""

    calls: float = 0.0
    starting: float = 0.0
    transferring: float = 0.0
    waiting: float = 0.0
    discarded: float = 0.0

    @property
    def total(self) -> float:
        """The seconds of all parts."""
        return float(sum(astuple(self)))

    def fractions(self) -> dict[str, float]:
        """Return each part's fraction of the total, by its name."""
        return {part: getattr(self, part) / (self.total or 1.0) for part in PARTS}


PARTS = tuple(field.name for field in fields(TimeShares))
# JSON and metrics keep the key `transferring`, although clients spend little of that time on transfers.
TIME_TITLES = {part: part for part in PARTS} | {
    "calls": "in calls",
    "transferring": "handing over",
    "waiting": "waiting for work",
}


def of_programs(db: sqlite3.Connection, most: int = -1, name: str | None = None) -> dict[str, TimeShares]:
    """Return the time of at most `most` programs, or of the one with this name; the latest come first."""
    ended = {row[0]: row[1:] for row in db.execute(_OF_PROGRAMS, {"most": most, "name": name})}
    running = {row[0]: row[1:] for row in db.execute(_UNFINISHED.format(key="program"))}
    names = [each for each in running | ended if name in (None, each)]
    shares = {each: _shares(ended.get(each), running.get(each)) for each in names}
    names = [each for each in names if shares[each].total]
    shown = names if most < 0 else names[:most]
    return {each: shares[each] for each in shown}


def beginnings(db: sqlite3.Connection, programs: Collection[str]) -> dict[str, float]:
    """Return the unix times at which these programs' accounts began, by their names."""
    return dict(db.execute(_BEGINNINGS, (json.dumps(list(programs)),)).fetchall())


def of_computers(db: sqlite3.Connection, computers: Collection[int]) -> dict[int, TimeShares]:
    """Return the time of these computers in the last days, by their ids."""
    ended = {row[0]: row[1:] for row in db.execute(_OF_HOSTS, (json.dumps(list(computers)),))}
    running = {row[0]: row[1:] for row in db.execute(_UNFINISHED.format(key="host"))}
    return {each: _shares(ended.get(each), running.get(each)) for each in computers}


def _shares(ended: tuple[float, ...] | None, running: tuple[float, ...] | None) -> TimeShares:
    sums = TimeShares(*(max(0.0, seconds) for seconds in ended or ()))
    computing, arriving = running or (0.0, 0.0)
    return TimeShares(
        sums.calls + computing, sums.starting, sums.transferring + arriving, sums.waiting, sums.discarded
    )


def _is_mostly_overhead(db: sqlite3.Connection, program: str, shares: TimeShares) -> bool:
    """Return whether starts and transfers take most of the time, without each computer's first downloads."""
    overhead = shares.starting + shares.transferring
    if overhead <= shares.total / 2:
        return False
    first: float = db.execute(_FIRST_OVERHEAD, {"program": program}).fetchone()[0]
    return overhead - first > (shares.total - first) / 2


def advice(db: sqlite3.Connection, program: str) -> Advice | None:
    """Return what slows a program, with the remedy; None if the project knows none."""
    # A limit also shows as time for handing tasks over, whose remedies would not help.
    if text := reached_limits.advice(db, program, time.time()):
        return Advice(Advice.LIMIT, text)
    return _advice_on_shares(db, program)


def _advice_on_shares(db: sqlite3.Connection, program: str) -> Advice | None:
    """Return what most of a program's time goes to, with the remedy; None if its author can't change that."""
    extent = db.execute(_EXTENT, (program,)).fetchone()
    if extent is None or extent["seconds"] < _LEAST_SECONDS:
        return None
    if extent["attempts"] < _LEAST_ATTEMPTS_PER_COMPUTER * extent["computers"]:
        return None
    shares = of_programs(db, name=program).get(program, TimeShares())
    fractions = shares.fractions()
    # Both are what a job costs besides its calls, and they have a remedy in common.
    overhead = sorted(("starting", "transferring"), key=fractions.__getitem__)
    causes = [["discarded"]]
    if _is_mostly_overhead(db, program, shares):
        causes.append(overhead)
    if db.execute(_HAS_UNSENT, (program,)).fetchone() is None:  # otherwise the computers are the cause
        causes.append(["waiting"])
    for parts in causes:
        if sum(fractions[part] for part in parts) > 1 / 2:
            largest = parts[-1]
            text = (
                f"only {fractions['calls']:.0%} of the processors' time goes to this program's calls, and "
                f"{fractions[largest]:.0%} to {_ADVICE[largest]}"
            )
            return Advice(Advice.OVERHEAD if largest in overhead else largest, text)
    return None
