"""Brings a project into a state, and asks why its tasks wait."""

import sqlite3
import time
from contextlib import closing

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_server.embedded.validation import deadlines


def tidy(project: Project, later: float = 0) -> None:
    with closing(database.connect(Layout(project.folder).database)) as db, database.transaction(db):
        deadlines.tidy(db, project.settings, 1000, time.time() + later)


def change(project: Project, statement: str, *values: object) -> None:
    with sqlite3.connect(Layout(project.folder).database) as db:
        db.execute(statement, values)
    db.close()


def why(project: Project, name: str = "wu") -> str:
    return project.reasons([name])[name].text
