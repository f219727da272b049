"""Follows the rules of protocol/kills.py for a job that was given back after a kill.

BOINC's scheduler cannot prefer the computers that have not had a job. So kills fail a job only when all
active computers have tried it, or at its max_total_results, and a pause holds for all computers.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from pymw.boinc.protocol.statuses import Outcome
from pymw_worker.boinc import exit_codes

from pymw_server.protocol import kills as rules
from pymw_server.stock.database import Database, marks

# The computer of a result. Once it may have the job again, its number is in the column for applications' use.
HOST = "IF(hostid <> 0, hostid, opaque)"

_MOST_EXCUSED = 100  # kills that do not count towards max_total_results, as on an embedded project

_RESULTS = f"""
    SELECT id, {HOST}, received_time, exit_status FROM result WHERE workunitid = %s
    ORDER BY received_time, id"""
_OTHER_SUCCESS = f"""
    SELECT 1 FROM result WHERE hostid = %s AND workunitid <> %s AND outcome = {Outcome.SUCCESS:d}
    AND received_time > %s LIMIT 1"""
# With one_result_per_host_per_wu or one_result_per_user_per_wu, the scheduler looks for these numbers.
_RELEASE = "UPDATE result SET opaque = hostid, hostid = 0, userid = 0 WHERE hostid <> 0 AND id IN ({marks})"


class Kill(NamedTuple):
    """A result that was given back after a kill, at the unix time `received`."""

    result: int
    host: float
    received: float
    is_in_shortage: bool
    counts: bool

    @property
    def exit_status(self) -> int:
        """The status with which it is recorded, which tells later whether it has counted."""
        return int(exit_codes.OUT_OF_MEMORY if self.counts else exit_codes.INIT_FAILURE)


class Step(NamedTuple):
    """What becomes of a workunit after a failure.

    Attributes:
        is_excused: Whether it may have one result more than its max_total_results.
        pause: The seconds until its next result is made.
    """

    has_failed: bool
    is_excused: bool = False
    pause: float = 0.0


def read(database: Database, workunit: int, kinds: Mapping[int, str]) -> list[Kill]:
    """Return a workunit's kills in order, given each failed result's stated_kill. Raises ProjectError."""
    kills = list[Kill]()
    rows = database.rows(_RESULTS, (workunit,)) if any(kinds.values()) else []
    for result, host, received, recorded_status in rows:
        if not kinds.get(result):
            continue
        is_in_shortage = kinds[result] == exit_codes.IN_SHORTAGE
        earlier = [kill.received for kill in kills if kill.host == host]
        counts = not is_in_shortage or recorded_status == exit_codes.OUT_OF_MEMORY
        if is_in_shortage and earlier and not recorded_status:
            has_finished_others = bool(database.rows(_OTHER_SUCCESS, (host, workunit, earlier[-1])))
            counts = rules.counts_in_shortage(earlier, has_finished_others, received)
        kills.append(Kill(result, host, received, is_in_shortage, counts))
    return kills


def next_step(database: Database, kills: Sequence[Kill], result: int, is_tried_by_all: bool) -> Step:
    """Return what follows the kill of a result, which is among a workunit's `kills`. Raises ProjectError."""
    if is_tried_by_all:
        if sum(kill.counts for kill in kills) >= rules.MOST:
            return Step(has_failed=True)
        results = [kill.result for kill in kills]
        database.change(_RELEASE.format(marks=marks(results)), results)
    (last,) = (kill for kill in kills if kill.result == result)
    if not last.is_in_shortage:
        return Step(has_failed=False)
    pause = rules.pause([kill.received for kill in kills if kill.host == last.host])
    return Step(has_failed=False, is_excused=len(kills) <= _MOST_EXCUSED, pause=pause)
