"""Keeps the replicas of some workunits on computers of one kind, whose results can be equal bit by bit.

The first computer that gets a replica decides of which kind the others are, as BOINC's homogeneous redundancy
and homogeneous app version do it. For some workunits only the app version counts.
"""

from __future__ import annotations

import re
import sqlite3

from pymw.boinc.protocol.jobs import VERSION
from pymw.boinc.protocol.statuses import Outcome, State

from pymw_server.embedded.scheduling.cards import Cards
from pymw_server.embedded.scheduling.request import SchedulerRequest

_IS_BOUND = f"""
SELECT 1 FROM result WHERE workunit = ? AND (state = {State.IN_PROGRESS:d} OR outcome = {Outcome.SUCCESS:d})
LIMIT 1"""
# The kind of a workunit for which only the app version counts; the number of that follows when it is known.
_VERSION = "version"
# Instructions by which mathematical libraries choose their code.
_FEATURES = ("sse2", "avx", "avx2", "fma", "fma4", "avx512f", "asimd", "sve", "neon")
# Clients on Intel Macs list no AVX2 and later ones (hostinfo_unix.cpp asks only for machdep.cpu.features).
_MODEL = re.compile(r"Family \d+ Model \d+")


def add(db: sqlite3.Connection, workunit: int, alike: bool | str) -> None:
    """Restrict a new workunit's replicas to computers of one kind, as Workunit.alike asks."""
    db.execute("INSERT INTO alike VALUES (?, ?)", (workunit, _VERSION if alike == VERSION else ""))


def kind_of(request: SchedulerRequest, version: int, cards: Cards | None = None) -> str:
    """Return the kind of a computer.

    Args:
        version: id of its app version, which also identifies the system.
        cards: the graphics cards that would run the task, if any.
    """
    features = request.computer.processor_features.split()
    used = [feature for feature in _FEATURES if feature in features]
    if request.computer.os.startswith("Darwin"):
        used += _MODEL.findall(request.computer.processor_model)[:1]
    if cards:
        used += [cards.name, cards.driver]
    return " ".join([str(version), request.computer.processor_vendor or "-", *used])


def suits(db: sqlite3.Connection, workunit: int, kind: str | None, computer: str) -> bool:
    """Return whether a computer may have a replica of a workunit.

    A workunit is free again when no computer works on it and no result has come back.

    Args:
        kind: that the workunit is bound to; None if any computer may have it.
        computer: the computer's kind.
    """
    return (
        kind in (None, "", _VERSION, computer, _version_of(computer))
        or db.execute(_IS_BOUND, (workunit,)).fetchone() is None
    )


def bind(db: sqlite3.Connection, workunit: int, computer: str) -> None:
    """Note that a computer of this kind gets a replica."""
    db.execute(
        "UPDATE alike SET kind = CASE WHEN kind LIKE ? THEN ? ELSE ? END WHERE workunit = ?",
        (f"{_VERSION}%", _version_of(computer), computer, workunit),
    )


def follow_upgrade(db: sqlite3.Connection, old: int, new: int) -> None:
    """Bind the workunits of an app version to its successor, or no computer could complete their quorums."""
    db.execute("UPDATE alike SET kind = ? WHERE kind = ?", (f"{_VERSION} {new}", f"{_VERSION} {old}"))
    db.execute(
        "UPDATE alike SET kind = ? || substr(kind, instr(kind, ' ')) WHERE kind LIKE ?", (new, f"{old} %")
    )


def _version_of(computer: str) -> str:
    return f"{_VERSION} {computer.partition(' ')[0]}"
