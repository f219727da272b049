"""Collects the facts for protocol/kills.py about a job that was killed, and carries out the verdict.

Call the functions in a transaction.
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from pymw.boinc.protocol.statuses import ErrorMask
from pymw_worker.boinc import exit_codes

from pymw_server.embedded.records import hosts, memory_kills, streaks
from pymw_server.embedded.records.schema import IN_PROGRESS, SUCCESS, program_of
from pymw_server.embedded.scheduling import pauses
from pymw_server.embedded.validation import deadlines, transitions
from pymw_server.embedded.validation.causes import IS_KILL, Cause
from pymw_server.protocol import kills
from pymw_server.protocol.kills import Facts, Kill

_ACTIVE = pauses.silence(0.0)  # seconds within which a computer must have asked to get a workunit first

_KILLS = f"SELECT host, received, cause FROM result WHERE workunit = ? AND {IS_KILL} ORDER BY received, id"
_WORKUNIT = f"""
SELECT {program_of("workunit")} AS program, function, min_quorum, calls,
    (SELECT lease FROM program WHERE program.name = {program_of("workunit")}) AS lease,
    coalesce((SELECT min(created) FROM function_tally WHERE program = {program_of("workunit")}), 0) AS began,
    EXISTS (SELECT 1 FROM result WHERE workunit = workunit.id AND ({IN_PROGRESS} OR {SUCCESS})) AS may_succeed
FROM workunit WHERE id = ?"""
_RESULT = """
SELECT cause, host.errors, result.sent > host.last_error AS is_new_try
FROM result JOIN host ON host.id = result.host WHERE result.id = ?"""
_SET_CAUSE = "UPDATE result SET cause = ? WHERE id = ?"
_NOTE_ERROR = "UPDATE host SET errors = errors + 1, last_error = ? WHERE id = ?"
_HOLDS = f"""
SELECT 1 FROM result INDEXED BY result_host CROSS JOIN workunit ON workunit.id = result.workunit
WHERE host = ? AND {IN_PROGRESS} AND program = ? AND function = ? LIMIT 1"""


def note(
    db: sqlite3.Connection, result: sqlite3.Row, host: int, kind: str, per_account: bool, now: float
) -> None:
    """Record the kill of a result that has just ended, and fail its workunit if that was one too many.

    Args:
        result: Its row, with `id` and `workunit`.
        kind: One of exit_codes.KILLS.
        per_account: The setting one_result_per_account.
    """
    row = db.execute(_RESULT, (result["id"],)).fetchone()
    if kind == exit_codes.IN_BATCH_JOB and memory_kills.note_kill(db, result["id"], host):
        return
    workunit = result["workunit"]
    earlier = db.execute(_KILLS, (workunit,)).fetchall()
    facts = replace(
        _facts(db, workunit, host, earlier, per_account, now),
        is_in_shortage=kind == exit_codes.IN_SHORTAGE,
        # Each kill in a shortage leaves its computer with an error, and each valid result removes all errors.
        has_finished_since=row["errors"] == 0,
    )
    verdict = kills.judge(facts)
    has_exceeded_lent_memory = row["cause"] == Cause.MEMORY.value
    if verdict.is_last_try or has_exceeded_lent_memory:
        cause = Cause.OTHER
    elif facts.is_in_shortage:
        cause = Cause.OUTGROWN if verdict.is_suspicious else Cause.SHORTAGE
    else:
        cause = Cause.KILLED
    db.execute(_SET_CAUSE, (cause.value, result["id"]))
    if verdict.fails:
        transitions.fail(db, [workunit], ErrorMask.TOO_MANY_ERRORS)
    if _is_error_of_computer(db, facts, bool(row["is_new_try"])):
        db.execute(_NOTE_ERROR, (now, host))


def _facts(
    db: sqlite3.Connection,
    workunit: int,
    host: int,
    earlier: Sequence[sqlite3.Row],
    per_account: bool,
    now: float,
) -> Facts:
    """Return the facts about a kill with room that happens now, given the workunit's rows of _KILLS."""
    job = db.execute(_WORKUNIT, (workunit,)).fetchone()
    known = [Kill(row["host"], row["received"], row["cause"] != Cause.SHORTAGE.value) for row in earlier]
    killers = {host, *(kill.computer for kill in known if kill.is_suspicious)}
    has_further_computer = partial(deadlines.has_further_computer, db, per_account, workunit, killers, now)
    recent = min(max(0.0, now - job["began"]) + _ACTIVE, kills.PATIENCE)  # the clock may have been set back
    has_present_computer = has_further_computer(recent)
    return Facts(
        computer=host,
        time=now,
        earlier=known,
        is_on_streak=(job["program"], job["function"]) in streaks.of_kills(db, host),
        proven={killer for killer in killers if streaks.is_proven(db, workunit, killer)},
        has_further_computer=has_present_computer or has_further_computer(kills.PATIENCE),
        has_left_before=not has_present_computer,
        may_succeed_elsewhere=bool(job["may_succeed"]),
        quorum=job["min_quorum"],
        calls=job["calls"],
        is_program_present=(job["lease"] or 0.0) > now,
    )


def _is_error_of_computer(db: sqlite3.Connection, facts: Facts, is_new_try: bool) -> bool:
    """Return whether a recorded kill slows its computer down for all programs.

    Args:
        is_new_try: Whether the computer has got the job after its last error. One queue is one error.
    """
    if facts.is_in_shortage:
        is_further_call = is_new_try and all(kill.computer != facts.computer for kill in facts.earlier)
        return facts.has_finished_since or is_further_call
    return is_new_try and any(streak.is_refuted for streak in streaks.of_kills(db, facts.computer).values())


class Bars:
    """Keeps workunits from a computer because of its kills, during one request for work.

    Args:
        host: As it is after the request's reports.
        per_account: The setting one_result_per_account.
    """

    def __init__(self, db: sqlite3.Connection, host: hosts.Host, per_account: bool, now: float) -> None:
        self._db = db
        self._host = host.id
        self._per_account = per_account
        self._now = now
        # None until they first matter.
        self._streaks: dict[tuple[str, str], streaks.Streak] | None = None if host.has_problems else {}
        self._slowed: dict[tuple[str, str], float] = {}  # so that a long queue is skipped quickly

    def until(self, row: sqlite3.Row, is_retry: bool) -> float:
        """Return a unix time before which the computer does not get a result, given its row in the queue."""
        earlier = self._db.execute(_KILLS, (row["workunit"],)).fetchall() if is_retry else []
        has_killed_it = any(kill["host"] == self._host for kill in earlier)
        if earlier and not has_killed_it:  # if the call is at fault, it must soon be known
            return -math.inf
        until = self._slowed_until(row, earlier)
        if has_killed_it and until <= self._now:
            return self._repeated_from(row["workunit"], earlier)
        return until

    def _slowed_until(self, row: sqlite3.Row, earlier: Sequence[sqlite3.Row]) -> float:
        """Return when the computer gets its next call of a function of which it may have killed several."""
        if self._streaks is None:
            self._streaks = streaks.of_kills(self._db, self._host)
        function = row["program"], row["function"]
        streak = self._streaks.get(function)
        if streak is None or streak.last > self._now:  # the clock may have been set back
            return -math.inf
        if function in self._slowed and not earlier:
            return self._slowed[function]
        until = streak.last + hosts.wait_after_errors(streak.kills)
        if self._db.execute(_HOLDS, (self._host, *function)).fetchone():
            until = max(until, self._now + kills.SHORTEST_PAUSE)
        if until <= self._now or self._verdict(row["workunit"], earlier).counts:
            return -math.inf
        self._slowed[function] = until
        return until

    def _repeated_from(self, workunit: int, earlier: Sequence[sqlite3.Row]) -> float:
        """Return when the computer may try a workunit again that it has killed."""
        last = [kill for kill in earlier if kill["host"] == self._host][-1]
        killed: float = last["received"]
        if killed > self._now:
            return -math.inf
        tried = {kill["host"] for kill in earlier}
        takers = deadlines.possible_takers(self._db, self._per_account, workunit, self._now, _ACTIVE)
        facts = _facts(self._db, workunit, self._host, earlier, self._per_account, self._now)
        pause = kills.judge(
            replace(facts, time=killed, is_in_shortage=last["cause"] != Cause.KILLED.value)
        ).pause
        if any(taker not in tried for taker in takers):  # they get it first, unless they are busy for long
            pause = max(pause, kills.LONGEST_PAUSE)
        # It looks again soon, because the pause may end early: when it finishes a call, or others have gone.
        return min(killed + pause, self._now + kills.SHORTEST_PAUSE)

    def _verdict(self, workunit: int, earlier: Sequence[sqlite3.Row]) -> kills.Verdict:
        """Return what would follow if the computer killed a workunit now."""
        return kills.judge(_facts(self._db, workunit, self._host, earlier, self._per_account, self._now))
