"""Reads the results in a project's database, for tests that check its records."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass

from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project


@dataclass(frozen=True)
class Line:
    """A result.

    Attributes:
        workunit: Its name.
        host: The computer's number; 0 if it was never sent.
        role: "moved" or "copy", which depend on the machine's load; "" for an attempt.
        is_guest: Whether a worker that stays has asked for it.
    """

    workunit: str
    host: int
    state: State
    outcome: Outcome
    validity: Validity
    credit: float
    role: str
    is_guest: bool


def lines(project: Project) -> list[Line]:
    """All results, in the order in which they were made."""
    text = "SELECT workunit.name AS workunit, result.* FROM result JOIN workunit ON workunit.id = workunit"
    with _reading(project) as db:
        return [
            Line(
                workunit=row["workunit"],
                host=row["host"] or 0,
                state=State(row["state"]),
                outcome=Outcome(row["outcome"]),
                validity=Validity(row["validity"]),
                credit=row["credit"],
                role=row["role"],
                is_guest=bool(row["stay"]),
            )
            for row in db.execute(f"{text} ORDER BY result.id")
        ]


def made(project: Project) -> dict[str, int]:
    """The number of all workunits and results ever created, including deleted ones."""
    with _reading(project) as db:
        numbers = dict(db.execute("SELECT name, seq FROM sqlite_sequence").fetchall())
    return {name: int(numbers.get(name, 0)) for name in ("workunit", "result")}


@contextmanager
def _reading(project: Project) -> Iterator[sqlite3.Connection]:
    address = f"{Layout(project.folder).database.as_uri()}?mode=ro"
    with closing(sqlite3.connect(address, uri=True, timeout=30)) as db:
        db.row_factory = sqlite3.Row
        yield db


def rows(project: Project, query: str) -> list[tuple[object, ...]]:
    with project._reading() as db:
        return [tuple(row) for row in db.execute(query)]


def guests_done(project: Project) -> set[tuple[object, ...]]:
    """The workunits whose value a worker that stays has delivered, with their results."""
    done = "SELECT workunit.name, result.name FROM workunit JOIN result ON result.id = canonical"
    return set(rows(project, f"{done} WHERE stay != ''"))
