"""What the tests of join scripts wait for, and read in the project's books."""

import re
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from pymw.boinc.protocol.statuses import State
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database

from tests.embedded.conftest import Lab
from tests.join.computers import SOON, Computer
from tests.support.waiting import wait_for


def wait_on(computer: Computer, condition: Callable[[], object], what: str, lab: Lab) -> None:
    """Wait for something that needs the computer's tasks to run."""

    def is_done() -> object:
        computer.hurry()
        return condition()

    def logs() -> str:
        paths = [*computer.root.glob("ada/*.out"), *computer.root.glob("tmp/pymw-*/client.log")]
        return "\n".join([lab.tell(), *(path.read_text()[-3000:] for path in paths)])

    wait_for(is_done, what, SOON, logs)


def number_in(said: str) -> int:
    """Return the number of the computer from a script's words; 0 if it has not joined."""
    match = re.search(r"has joined \S+ as computer (\d+),", said)
    return int(match[1]) if match else 0


def folder_in(said: str, computer: Computer) -> Path:
    """Return the private directory that a script has named."""
    return computer.root / re.search(r" MB, in /(.*)\.$", said, re.MULTILINE)[1]


def record_of(lab: Lab, number: int) -> sqlite3.Row:
    """Return a computer's row, with whether it has returned a `valid` result, and how many it `holds`."""
    query = f"""SELECT *, credit > 0 AS valid,
        (SELECT count(*) FROM result WHERE host = ?1 AND state = {State.IN_PROGRESS:d}) AS holds
        FROM host WHERE id = ?1"""
    with closing(database.connect(Layout(lab.project.folder).database)) as db:
        return db.execute(query, (number,)).fetchone()


def has_left(lab: Lab, number: int) -> bool:
    """Return whether the project no longer lists a computer, which has neither tasks nor errors."""
    record = record_of(lab, number)
    is_listed = number in [host.id for host in lab.project.hosts()]
    return not is_listed and (record is None or (record["holds"], record["errors"]) == (0, 0))
