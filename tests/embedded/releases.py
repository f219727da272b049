"""Gives a project the database that PyMW 1.11.0 leaves."""

import sqlite3
from contextlib import closing

from pymw_server.embedded.layout import Layout


def as_before_2(folder):
    with closing(sqlite3.connect(Layout(folder).database)) as db:
        db.executescript(
            """
            DROP TRIGGER job_of_earlier_program;
            DROP TRIGGER job_for_earlier_worker;
            DROP TABLE server;
            ALTER TABLE workunit DROP COLUMN release;
            ALTER TABLE host DROP COLUMN failures;
            DROP TABLE function_report;
            DROP TABLE cancelled_program;
            """
        )
