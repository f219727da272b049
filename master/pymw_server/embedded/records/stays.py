"""The jobs that are invited to stay, from their invitation until their client no longer has them.

A *carrier* is such a job, and a *guest* is a result that its worker has got without the client. The row of a
carrier outlasts its own result, which a program may remove while the worker runs another program's guests.
"""

from __future__ import annotations

import hashlib
import sqlite3
from dataclasses import dataclass, fields, replace
from typing import Any

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_worker.stay import messages

from pymw_server.embedded.records import parts

STAYING = "began IS NOT NULL AND ended IS NULL"  # for rows of `stay`
# In a stay's last seconds, its client gets the next job for that processor (stays/client_queue.py). A client
# asks every five to seven seconds, so it has two chances.
HANDOVER = 15.0
ENDING = f"{STAYING} AND is_lasting AND remaining < {HANDOVER}"
# For rows of `result`: when a guest's worker has last asked, and since when it has said that it is suspended.
# A client that only throttles it does so for moments.
HEARD = "(SELECT heard FROM stay WHERE stay.name = result.stay)"
SUSPENDED_SINCE = f"CASE WHEN result.stalled < {HEARD} - {messages.SILENCE} THEN result.stalled END"
# For rows of `stay`: when a worker that sends heartbeats has last asked. Old ones only announce their start.
LAST_BEAT = "CASE WHEN stay.ended IS NULL AND stay.heard > coalesce(stay.started, 0) THEN stay.heard END"
CONTACT: float = messages.SLOWEST_BEAT + messages.SILENCE  # seconds within which a worker in contact asks


def due_after(time: str, least: str = "0") -> str:
    """Return SQL for rows of `result`: from when a guest's worker has messages.SILENCE to ask again.

    Its pause follows from the guest's age (stays/heartbeats.py), so a restarted server knows it, too.

    Args:
        time: SQL for the time of the worker's last ask, which may use the columns of `stay`.
        least: SQL for the pause that all workers were allowed (scheduling/crowd.py).
    """
    pause = f"min(max({messages.PAUSE_PER_AGE} * ({time} - result.sent), {least}), {messages.SLOWEST_BEAT})"
    return f"(SELECT {time} + max(0, {pause} - {messages.BEAT}) FROM stay WHERE stay.name = result.stay)"


DUE = due_after("heard")
_DUE_IN_CROWD = f"SELECT {due_after('heard', ':least')} FROM result WHERE id = :guest"

_HELD = f"""
SELECT result.id, result.name, result.nonce, result.sent, workunit.job, app_version.platform,
    result.first_call, workunit.delivered,
    result.state = {State.IN_PROGRESS:d} AS is_in_progress,
    (result.state = {State.IN_PROGRESS:d} OR result.outcome = {Outcome.NO_REPLY:d})
        AND workunit.error_mask = 0 AS is_needed
FROM result JOIN workunit ON workunit.id = result.workunit
    JOIN app_version ON app_version.id = result.app_version"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Carrier:
    """A row of the table `stay`. Times are unix times, and None until they have come.

    Attributes:
        name, nonce, app_version: Of its own result.
        host: The id of its computer.
        job: The text of its workunit, with the inputs and bounds that the client was told, and no spares.
        deadline: That the client was told.
        time_limit: The seconds after which the job that its worker holds is stopped. The client cannot do
            that, because it knows only the bound of the whole stay.
        active_time: The computer's Clocks.active_time when it got its own job, or announced its start; plus
            the time since then in which that job may have waited.
        remaining: The client's last estimate of the seconds that its own job still takes. During its stay,
            the seconds for which it still takes guests, as of its worker's last ask.
        started: When its worker has announced that.
        began, ended: Of its stay.
        heard: When its worker has last asked, or must ask again at the earliest.
        address: From which its worker asks.
        is_lasting: Whether its worker keeps a guest when it has no contact. Browsers don't.
        guest: The id of the result that its worker has been given, and has neither delivered nor given back.
        was_interrupted: Whether its worker has signed off in the middle of a guest.
        memory: The bytes that the job which its worker holds may need.
    """

    name: str
    nonce: int
    app_version: int
    host: int
    job: str
    deadline: float
    time_limit: float
    active_time: float
    started: float | None = None
    began: float | None = None
    ended: float | None = None
    heard: float | None = None
    address: str = ""
    is_lasting: bool = False
    guest: int | None = None
    was_interrupted: bool = False
    memory: float = 0.0
    remaining: float | None = None

    @property
    def workunit(self) -> Workunit:
        """Its own job."""
        return jobs.read(self.job)

    @property
    def is_staying(self) -> bool:
        """Whether its worker has delivered its own result, and may ask again."""
        return self.began is not None and self.ended is None

    @property
    def is_ending(self) -> bool:
        """Whether its stay takes its last guests, so that a job may wait for its processor."""
        is_nearly_over = self.remaining is not None and self.remaining < HANDOVER
        return self.is_staying and bool(self.is_lasting) and is_nearly_over

    @property
    def spares(self) -> dict[str, str]:
        """The names of its spare outputs, which follow its own, by their logical names."""
        numbered = enumerate(messages.SPARES, len(self.workunit.outputs))
        return {logical: jobs.output_name(self.name, self.nonce, position) for position, logical in numbered}


@dataclass(frozen=True, slots=True)
class HeldJob:
    """The result that a carrier's worker has: its own, or a guest.

    Attributes:
        sent: Unix time.
        is_needed: Whether a client would be left to finish it, as it is even after its deadline.
        delivered: How many of its workunit's first calls the project has.
    """

    id: int
    name: str
    nonce: int
    sent: float
    workunit: Workunit
    is_in_progress: bool = True
    is_needed: bool = True
    delivered: int = 0


_COLUMNS = [each.name for each in fields(Carrier)]
_SELECT = f"SELECT {', '.join(_COLUMNS)} FROM stay"
_ADD = f"INSERT OR REPLACE INTO stay (secret, {', '.join(_COLUMNS)}) VALUES (?{', ?' * len(_COLUMNS)})"


def add(db: sqlite3.Connection, carrier: Carrier, secret: str) -> None:
    """Record an invitation, in place of an earlier one for the same job. Only the secret's hash is kept."""
    db.execute(_ADD, (_hashed(secret), *(getattr(carrier, column) for column in _COLUMNS)))


def change(db: sqlite3.Connection, carrier: Carrier, **values: Any) -> Carrier:
    """Change columns of a carrier's row; return the carrier with these changes."""
    assignments = ", ".join(f"{column} = ?" for column in values)
    db.execute(f"UPDATE stay SET {assignments} WHERE name = ?", (*values.values(), carrier.name))
    return replace(carrier, **{column: values[column] for column in values if column in _COLUMNS})


def with_secret(db: sqlite3.Connection, secret: str) -> Carrier | None:
    """Return the carrier that has this secret, even if its stay has ended."""
    return next(iter(where(db, "secret = ?", _hashed(secret))), None)


def current(db: sqlite3.Connection, carrier: Carrier) -> Carrier | None:
    """Return a carrier as it is now; None if its client no longer has it."""
    return next(iter(where(db, "name = ? AND nonce = ?", carrier.name, carrier.nonce)), None)


def where(db: sqlite3.Connection, condition: str, *values: object) -> list[Carrier]:
    """Return the carriers that meet a condition in SQL."""
    return [Carrier(**row) for row in db.execute(f"{_SELECT} WHERE {condition}", values).fetchall()]


def held(db: sqlite3.Connection, carrier: Carrier) -> HeldJob | None:
    """Return the job that a carrier's worker has; None if it has none, or if its program has removed it."""
    if carrier.began is None:
        row = db.execute(
            f"{_HELD} WHERE result.name = ? AND nonce = ?", (carrier.name, carrier.nonce)
        ).fetchone()
    else:
        row = db.execute(f"{_HELD} WHERE result.id = ?", (carrier.guest,)).fetchone()
    if row is None:
        return None
    return HeldJob(
        id=row["id"],
        name=row["name"],
        nonce=row["nonce"],
        sent=row["sent"],
        workunit=parts.from_call(jobs.read(row["job"]).on(row["platform"]), row["first_call"]),
        is_in_progress=bool(row["is_in_progress"]),
        is_needed=bool(row["is_needed"]),
        delivered=row["delivered"],
    )


def overdue(db: sqlite3.Connection, carrier: Carrier, least_pause: float, now: float) -> float:
    """Return for how long a worker with a guest has not asked, besides the pause that it was allowed."""
    row = db.execute(_DUE_IN_CROWD, {"guest": carrier.guest, "least": least_pause}).fetchone()
    if row is None or row[0] is None:  # its program has removed the guest, whose age is unknown now
        return float(now - (carrier.heard or now) - messages.SLOWEST_BEAT)
    return float(now - row[0])


def awaits_spare(db: sqlite3.Connection, result: str, file: str) -> bool:
    """Return whether a file is a spare output of the carrier `result`, whose worker has a guest."""
    return any(file in each.spares.values() for each in where(db, "name = ? AND guest IS NOT NULL", result))


def _hashed(secret: str) -> bytes:
    return hashlib.sha256(secret.encode()).digest()
