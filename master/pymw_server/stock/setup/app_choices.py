"""Lets volunteers who have chosen PyMW in the project's preferences get its tasks with packages, too.

Such a choice lists the ids of applications, and the scheduler sends no others. The page offers only those
that are not deprecated, so a choice that was saved earlier lacks a platform's application by accident.
"""

from __future__ import annotations

import re

from pymw_server.stock.database import Database

_USERS = "SELECT id, project_prefs FROM user WHERE LOCATE('<app_id>', project_prefs)"
# The volunteer may be saving another choice just now.
_SAVE = "UPDATE user SET project_prefs = %s WHERE id = %s AND project_prefs = %s"
_CHOICE = re.compile(rb"(?:<app_id>\s*\d+\s*</app_id>\s*)+")  # each venue has its own


def extend(database: Database, chosen: int, added: int) -> None:
    """Add one application to each choice that has another; both are ids. Raises ProjectError."""

    def extended(choice: re.Match[bytes]) -> bytes:
        ids = set(map(int, re.findall(rb"\d+", choice[0])))
        if chosen in ids and added not in ids:
            return b"<app_id>%d</app_id>\n" % added + choice[0]
        return choice[0]

    for user, old in database.rows(_USERS):
        if (new := _CHOICE.sub(extended, old)) != old:
            database.change(_SAVE, (new, user, old))
