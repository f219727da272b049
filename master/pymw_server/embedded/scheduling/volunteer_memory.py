"""The account of one computer's memory: what its tasks need, and what its workers keep for speed.

A client cannot keep this account. It does not know a guest's needs, takes a job's largest process for all of
them, and leaves a suspended job in memory. Workers cannot either, because they don't know of each other.

    tasks + kept processes <= what the volunteer lends now

Only a new guest makes a worker grow, so it gets one only if that sum still holds. With each guest it hears
its *allowance*, and ends paused processes until it is within that. If only other workers' processes are in a
guest's way, its worker *claims* the memory. The others then hear a smaller allowance at their next ask, and
the guest starts when they have reported that they keep less.
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Sequence
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import State
from pymw_worker.stay.messages import Ask

from pymw_server.embedded.records import stays
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_server.embedded.scheduling.request import SchedulerRequest

_WORKERS = f"""
SELECT name, memory, guest IS NOT NULL, kept, claim, {stays.ENDING} FROM stay
WHERE host = ? AND {stays.STAYING}"""
# A job that needs more starts only when the figure is out of date, and would preserve it until its end.
_LENT_NOW = """
SELECT max(lent) FROM stay WHERE host = ? AND ended IS NULL AND (began IS NOT NULL OR memory <= lent)"""
# A client may have hundreds of jobs, but few kinds of them.
_KINDS_OF_JOBS = f"""
SELECT count(*) AS number, workunit.job, result.card, stay.memory AS invited_with,
    stay.name IS NOT NULL AND stay.started IS NULL AS is_unstarted
FROM result JOIN workunit ON workunit.id = result.workunit LEFT JOIN stay ON stay.name = result.name
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.stay = ''
GROUP BY result.card, result.program, workunit.function, workunit.memory_bound, stay.memory, is_unstarted"""


class _Worker(NamedTuple):
    """A worker that stays. Its figures are bytes.

    Attributes:
        memory: Of its guest, or else of its last job.
        kept: Of its paused processes.
        claim: Of a guest that waits until other workers keep less.
        is_ending: As in Carrier.
    """

    name: str
    memory: float
    has_guest: bool
    kept: float
    claim: float
    is_ending: bool

    @property
    def running(self) -> float:
        """The bytes that it cannot give up."""
        return self.memory if self.has_guest else 0.0

    @property
    def held(self) -> float:
        """All bytes that it may have now."""
        return self.running + self.kept

    @property
    def due(self) -> float:
        """The bytes that the other workers must leave to it."""
        return max(self.held, self.claim)


def stated(carrier: Carrier, ask: Ask, is_about_its_job: bool) -> dict[str, float]:
    """Return the columns of `stay` that an ask sets. A worker claims anew if its guest still has to wait."""
    memory = max(carrier.memory, ask.memory) if is_about_its_job else carrier.memory
    return {"memory": memory, "kept": ask.kept, "claim": 0.0}


def note_lent(db: sqlite3.Connection, carrier: Carrier, ask: Ask) -> None:
    """Record how much memory the volunteer lends now, if a worker says it."""
    if ask.lent:
        db.execute("UPDATE stay SET lent = ?1 WHERE host = ?2 AND lent != ?1", (ask.lent, carrier.host))


class VolunteerMemory:
    """One computer's memory, during one request or ask. Use it in a transaction."""

    def __init__(self, db: sqlite3.Connection, host: Host, request: SchedulerRequest) -> None:
        self._db = db
        self._host = host
        self._request = request
        # A volunteer lends less while the computer is in use, and only workers hear when that is.
        (lent_now,) = db.execute(_LENT_NOW, (host.id,)).fetchone()
        self._lent: float = min(lent_now or math.inf, request.computer.lent_memory or math.inf)
        self._workers = {row[0]: _Worker(*row) for row in db.execute(_WORKERS, (host.id,))}
        # The successor of a stay counts already, because its client starts it without asking again.
        occupied = sum(not worker.is_ending for worker in self._workers.values())
        self._free_processors = max(0, request.computer.processors - occupied)
        self._invited: list[float] = []  # the needs of the client's jobs that may stay
        self._jobs: list[float] = []  # those of all jobs that it could run now
        self._read_jobs()

    def has_room_for_carriers(self, needs: Sequence[float]) -> bool:
        """Return whether a client could run new invited jobs with these needs beside those that it has.

        It would otherwise start them all, and notice too late. Its other jobs are its own business.
        """
        tasks = self._at_once([*self._invited, *needs])
        tasks += [worker.running for worker in self._workers.values() if worker.has_guest]
        return len(tasks) <= 1 or sum(tasks) <= self._lent

    def has_room_for_guest(self, need: float) -> bool:
        """Return whether another guest fits beside the computer's tasks, once nothing is kept."""
        return sum(self._jobs) + sum(worker.running for worker in self._workers.values()) + need <= self._lent

    def is_free(self, carrier: Carrier, need: float) -> bool:
        """Return whether a guest fits now. Its own worker makes room before it starts."""
        return sum(self._jobs) + sum(worker.held for worker in self._others(carrier)) + need <= self._lent

    def claim(self, carrier: Carrier, need: float) -> None:
        """Make the other workers give way to a guest. One claims at a time, or two would block each other."""
        if not any(worker.claim for worker in self._others(carrier)):
            self._change(carrier.name, claim=need)

    def admit(self, carrier: Carrier, need: float) -> float | None:
        """Record that a worker gets a guest; return its allowance, None if there is no limit."""
        for worker in list(self._workers.values()):
            if 0 < worker.claim <= need:  # probably for this very guest
                self._change(worker.name, claim=0.0)
        allowance = max(need, min(self._share(carrier), self._left_to(carrier)))
        # The guest may run in one of the kept processes or beside them, and the answer may be lost.
        kept = self._workers[carrier.name].kept
        held = max(kept, min(kept + need, allowance))
        self._change(carrier.name, memory=need, kept=max(0.0, held - need))
        return allowance if allowance < math.inf else None

    def reduced_allowance(self, carrier: Carrier) -> float | None:
        """Return a worker's allowance if kept processes on its computer must give way; otherwise None."""
        workers = self._workers.values()
        is_overdrawn = sum(self._jobs) + sum(worker.due for worker in workers) > self._lent
        if not is_overdrawn or not any(worker.kept for worker in workers):
            return None
        own = self._workers[carrier.name]
        return max(own.running, own.claim, self._left_to(carrier))

    def keeps_job_waiting(self) -> bool:
        """Return whether workers without a guest must end, so that their client can run a job.

        Ending their processes would not do: a client forgets only slowly how large a job has been.
        """
        remembered = sum(max(worker.memory, worker.held) for worker in self._workers.values())
        return bool(self._jobs) and sum(self._jobs) + remembered > self._lent

    def _read_jobs(self) -> None:
        estimates = Estimates(self._db, self._host)
        for_processors, for_cards = list[float](), list[float]()
        for row in self._db.execute(_KINDS_OF_JOBS, (self._host.id,)).fetchall():
            need = max(estimates.apply(jobs.read(row["job"])).memory_bound, row["invited_with"] or 0.0)
            if row["is_unstarted"] and need > self._lent:
                continue  # it waits until the volunteer lends more, whatever gives way
            if row["card"]:
                for_cards.append(need)
                continue
            needs = [need] * min(row["number"], self._free_processors)
            for_processors += needs
            if row["invited_with"] is not None:
                self._invited += needs
        self._jobs = self._at_once(for_processors) + for_cards

    def _at_once(self, needs: Sequence[float]) -> list[float]:
        """Return the largest needs of as many jobs as the client has processors for."""
        return sorted(needs, reverse=True)[: self._free_processors]

    def _others(self, carrier: Carrier) -> list[_Worker]:
        return [worker for worker in self._workers.values() if worker.name != carrier.name]

    def _left_to(self, carrier: Carrier) -> float:
        return self._lent - sum(self._jobs) - sum(worker.due for worker in self._others(carrier))

    def _share(self, carrier: Carrier) -> float:
        """Return a worker's fair part of the memory. We don't know what other projects' tasks need."""
        if self._request.others_have_work:
            return self._lent * carrier.workunit.cores / self._request.computer.processors
        return self._lent / (len(self._workers) + len(self._jobs))

    def _change(self, name: str, **values: float) -> None:
        assignments = ", ".join(f"{column} = ?" for column in values)
        self._db.execute(f"UPDATE stay SET {assignments} WHERE name = ?", (*values.values(), name))
        self._workers[name] = self._workers[name]._replace(**values)  # type: ignore[arg-type]
