"""Finds what the owner means by a name that `pymw project status` or the owner's pages have shown.

A name that matches several things is an error: the commands that take names cannot be undone.
An identifier, such as a computer's number, goes before every name that a volunteer or a program has chosen.
"""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import TypeVar

from pymw.boinc.protocol.job_names import label_of, mark_of
from pymw.errors import ProjectError
from pymw.terminal import in_a_line, typed

from pymw_server.embedded.records import database, functions
from pymw_server.embedded.records.schema import HAS_LEFT

T = TypeVar("T")

NO_NAME = "–"  # is shown for the batch of jobs that have none
_MOST_CHOICES = 10  # in a message
_NUMBER = re.compile(r"[0-9]{1,18}")
_COMPUTER = re.compile(rf"(?:computer )?({_NUMBER.pattern})")
_JOB = re.compile(r"(?P<function>.+) (?P<number>[0-9]+)(?: \(.+ calls\))?")  # as in web/display.py

_JOB_OR_RESULT = """
SELECT name FROM workunit WHERE name = ?1 UNION ALL
SELECT workunit.name FROM result JOIN workunit ON workunit.id = result.workunit WHERE result.name = ?1"""
_JOBS_OF_FUNCTION = """
SELECT name FROM function_tally JOIN workunit ON name = program || '_' || :number
WHERE function_tally.function = :function AND workunit.function = :function"""
_CONTINUED = """
SELECT batch, coalesce(successor, program) AS shown_as, function
FROM function_tally LEFT JOIN function_time USING (program, function) ORDER BY created DESC"""


class UnknownName(ProjectError):
    """A name matches nothing. It may be misspelt, or what it has named is gone."""


def job(db: sqlite3.Connection, name: str) -> str:
    """Return the workunit with this name, result or title, such as "simulate 17". Raises ProjectError."""
    if row := db.execute(_JOB_OR_RESULT, (in_a_line(name),)).fetchone():
        return str(row["name"])
    title = _JOB.fullmatch(in_a_line(name))
    rows = db.execute(_JOBS_OF_FUNCTION, title.groupdict()) if title else ()
    matches = {row["name"]: str(row["name"]) for row in rows}
    return _only(matches, "job", name, "the owner's page lists them, and --batch takes a program's name")


def batches(db: sqlite3.Connection, name: str) -> set[str]:
    """Return the batch with this name, or those of the program with this label. Raises ProjectError."""
    stored = [row["batch"] for row in db.execute("SELECT batch FROM batch_tally")]
    if name in stored:
        return {name}
    programs = {row["program"] for row in db.execute("SELECT program FROM function_tally")}
    program_of = partial(functions.program_of_batch, programs=programs)
    meant = _programs(db, name, _shown_programs(db, program_of), set(map(program_of, stored)))
    return {batch for batch in stored if program_of(batch) in meant}


def _programs(
    db: sqlite3.Connection, name: str, shown: Mapping[str, set[str]], stored: Collection[str]
) -> set[str]:
    """Return the program with this label, and those that it continues. Raises ProjectError."""
    wanted = in_a_line(name)
    named = [each for each in shown if wanted in (each, label_of(each) or NO_NAME)]
    # The owner's pages also list the programs that a later start has adopted, and always with their marks.
    named = named or [each for each in stored if _marked(each).replace(" ", "") == wanted.replace(" ", "")]
    is_clear = len({_marked(each) for each in named}) == len(named)
    matches = {_marked(each) if is_clear else each: each for each in named}
    remedy = f"`pymw project status {typed_folder(db)}` lists those that have jobs"
    program = _only(matches, "program", name, remedy)
    return shown.get(program, {program})


def _shown_programs(db: sqlite3.Connection, program_of: Callable[[str], str]) -> dict[str, set[str]]:
    """Return each program that `status` shows, with all that it stands for: itself and earlier starts."""
    newest: dict[tuple[str, str], str] = {}
    shown = defaultdict(set)
    for row in db.execute(_CONTINUED):
        program = program_of(row["batch"])
        shown[newest.setdefault((row["shown_as"], row["function"]), program)].add(program)
    return dict(shown)


def _marked(batch: str) -> str:
    return f"{label_of(batch) or NO_NAME} {mark_of(batch)}".strip()


def account(db: sqlite3.Connection, name: str) -> int:
    """Return the number of the account with this e-mail address, number or name. Raises ProjectError."""
    wanted = in_a_line(name)
    row = db.execute("SELECT id FROM account WHERE email = ?", (wanted.lower(),)).fetchone()
    if row is None and _NUMBER.fullmatch(wanted):
        row = db.execute("SELECT id FROM account WHERE id = ?", (int(wanted),)).fetchone()
    if row is not None:
        return int(row["id"])
    rows = db.execute("SELECT id, email, name FROM account") if wanted else ()
    matches = {row["email"]: int(row["id"]) for row in rows if in_a_line(row["name"]) == wanted}
    return _only(matches, "account", name, f"`pymw project accounts {typed_folder(db)}` lists them")


def computer(db: sqlite3.Connection, name: str) -> int:
    """Return the number of the computer with this number, host name, or both. Raises ProjectError."""
    wanted = in_a_line(name)
    if numbered := _COMPUTER.fullmatch(wanted):
        rows = db.execute("SELECT id FROM host WHERE id = ?", (int(numbered[1]),))
        matches = {str(row["id"]): int(row["id"]) for row in rows}
    else:
        rows = db.execute(f"SELECT id, domain_name FROM host WHERE NOT {HAS_LEFT} AND domain_name != ''")
        matches = {}
        for row in rows:
            shown = in_a_line(f"{row['id']} {row['domain_name']}")
            if wanted in (shown, in_a_line(row["domain_name"])):
                matches[shown] = int(row["id"])
    return _only(matches, "computer", name, f"`pymw project status {typed_folder(db)}` lists them")


def _only(matches: Mapping[str, T], kind: str, name: str, remedy: str) -> T:
    """Return the one match; each has a name that fits no other. Raises ProjectError."""
    shown = typed(in_a_line(name))
    if not matches:
        raise UnknownName(f"the {kind} {shown} does not exist: {remedy}")
    if len(matches) > 1:
        choices = [typed(in_a_line(each)) for each in sorted(matches)[:_MOST_CHOICES]]
        if len(matches) > len(choices):
            choices.append("...")
        raise ProjectError(f"{len(matches)} {kind}s are named {shown}: give one of {', '.join(choices)}")
    (match,) = matches.values()
    return match


def typed_folder(db: sqlite3.Connection) -> str:
    """Return the project's directory for a command in a message."""
    return typed(database.layout_of(db).folder)
