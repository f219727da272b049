"""Finds out for how long a client could learn nothing, so that it need not ask.

Each request costs a volunteer kilobytes of traffic, lines in BOINC's log, and a synced state file. A client
reports a finished job at once, whatever its pause. It must ask by the clock only for these things:

    it has                                    it could learn              so it asks
    an idle processor or graphics card        of a job or a copy          quickly, until there is long none
    a job whose worker is not in contact      of a cancel                 each minute
    a stay that is about to end               of its successor            quickly
    workers in contact on all processors      of files for their guests   every five minutes

Nothing can wake a client. So a pause grows with the time for which nothing has changed, and a surprise costs
only a part of that time.
"""

from __future__ import annotations

import math
import sqlite3
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass

from pymw_server.embedded.records import stays, tallies
from pymw_server.embedded.records.attendance import Attendance
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.schema import IN_PROGRESS
from pymw_server.embedded.scheduling import pauses
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.settings import Settings

_IDLE_QUICK = 900.0  # seconds after its last chance of work for which an idle client stays quick
_BUSY_QUICK = 60.0  # the same for a busy one, after a change
_PAUSE_PER_AGE, _PAUSE_PER_TIME_LEFT = 0.5, 0.2
_WITHOUT_CONTACT = 60.0  # seconds; a cancel waits for that
_LATENESS = 7.0  # seconds by which a client's timers may delay a request
_REMEMBERED = 20_000  # computers

_HELD = f"""
SELECT result.card, result.width, result.stay != '' AS is_guest, result.started, result.sent,
    workunit.error_mask = 0 AS is_needed, {stays.LAST_BEAT} AS heard
FROM result JOIN workunit ON workunit.id = result.workunit
    LEFT JOIN stay ON stay.name = CASE result.stay WHEN '' THEN result.name ELSE result.stay END
WHERE result.host = ? AND result.{IN_PROGRESS}"""
_NEXT_END = f"""
SELECT min(heard + remaining) FROM stay
WHERE host = ? AND {stays.STAYING} AND remaining > 0 AND heard + remaining > ?"""
_NEWEST_RESULT = "SELECT seq FROM sqlite_sequence WHERE name = 'result'"  # even if it has been removed


@dataclass(slots=True)
class _History:
    """What one client's earlier requests have shown. Times are unix times.

    Attributes:
        chance: When it was last busy, or could have got work.
        change: When it last had an idle processor, or files to fetch.
        card_job: When it last had a job for a graphics card.
        newest_result: The id of the project's newest result at its last request.
    """

    chance: float
    change: float
    card_job: float = -math.inf
    newest_result: int = 0


class QuietClients:
    """The histories of clients. A restart may drop them: the clients are then quick for a while."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._histories = OrderedDict[int, _History]()

    def seconds(
        self,
        db: sqlite3.Connection,
        host: Host,
        request: SchedulerRequest,
        attended: Attendance,
        is_fetching: bool,
        now: float,
    ) -> float:
        """Return for how long a client need not ask, after its request has been dealt with; 0 if it is quick.

        Args:
            is_fetching: Whether it downloads files, whose arrival only a request can tell.
        """
        history = self._history(host.id, now)
        rows = db.execute(_HELD, (host.id,)).fetchall()
        held = [row for row in rows if row["is_needed"]]
        is_busy = _processors(held) >= request.computer.processors
        has_chance = _note_results(db, history, len(rows)) and not request.no_new_tasks
        if is_busy or has_chance or request.reports or attended.has_restarted:
            history.chance = now
        if is_fetching:
            history.change = now
        if any(row["card"] for row in held):
            history.card_job = now
        limits = [_for_jobs(held, request, attended, now), _until_handover(db, host.id, now)]
        if host.allocation_end is not None:
            # How long a call has run until it was cut off decides which batch job gets it next.
            limits.append(_PAUSE_PER_TIME_LEFT * abs(host.allocation_end - now))
        if is_busy:
            limits.append(_after_change(now - history.change))
        else:
            history.change = now
            limits.append(self._for_idle(request, now - history.chance))
        if any(cards.instances for cards in request.computer.cards):
            limits.append(self._for_idle(request, now - history.card_job))
        return max(0, math.floor(min(limits)))

    def _for_idle(self, request: SchedulerRequest, seconds: float) -> float:
        """Return the pause of a client with room for work, this many seconds after its last chance of any."""
        has_owners_pace = self._settings.next_rpc_delay != Settings.next_rpc_delay
        if request.is_private or has_owners_pace:
            return 0.0
        return min(seconds - _IDLE_QUICK, self._settings.max_idle_delay)

    def _history(self, host: int, now: float) -> _History:
        history = self._histories.pop(host, None)
        if history is None or history.chance > now:  # the clock may have been set back
            history = _History(chance=now, change=now)
        self._histories[host] = history
        if len(self._histories) > _REMEMBERED:
            self._histories.popitem(last=False)
        return history


def _note_results(db: sqlite3.Connection, history: _History, held: int) -> bool:
    """Return whether there are new results for a client that holds this many, or some that it could copy.

    Older unsent results don't count: an idle client that has asked for them in vain cannot run them.
    """
    row = db.execute(_NEWEST_RESULT).fetchone()
    newest = row[0] if row else 0
    has_new = newest != history.newest_result
    history.newest_result = newest
    return has_new or tallies.tally(db).in_progress > held


def _for_jobs(
    held: Sequence[sqlite3.Row], request: SchedulerRequest, attended: Attendance, now: float
) -> float:
    """Return the longest pause that a client's results allow, given their rows of _HELD."""
    in_contact = [row for row in held if _is_in_contact(row, now)]
    if _processors(in_contact) >= request.computer.processors:
        # The others wait for a processor, and the client reports when one becomes free.
        held = [*in_contact, *(row for row in held if row["card"])]
    limits = [pauses.LONGEST]
    for row in held:
        if attended.has_paused or not _is_in_contact(row, now):
            limits.append(_WITHOUT_CONTACT)
        if not row["is_guest"]:  # only its client's requests show how far it is (records/stages.py)
            limits.append(_after_change(now - (row["started"] or row["sent"])))
    return min(limits)


def _is_in_contact(row: sqlite3.Row, now: float) -> bool:
    return row["heard"] is not None and now - row["heard"] < stays.CONTACT


def _processors(rows: Sequence[sqlite3.Row]) -> int:
    return sum(row["width"] for row in rows if not row["card"])


def _after_change(seconds: float) -> float:
    return 0.0 if seconds < _BUSY_QUICK else _PAUSE_PER_AGE * seconds


def _until_handover(db: sqlite3.Connection, host: int, now: float) -> float:
    """Return the seconds until a client must ask for the successor of one of its stays."""
    (end,) = db.execute(_NEXT_END, (host, now)).fetchone()
    return math.inf if end is None else end - stays.HANDOVER - _LATENESS - now
