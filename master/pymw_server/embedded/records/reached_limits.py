"""Notes which limits of the settings have held computers back, for the owner and for running programs.

Each is a notice (problems.py). A server removes them when it starts, because the owner may have raised them.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection
from typing import NamedTuple

from pymw_packager.project_paths import SETTINGS

from pymw_server.embedded.records import problems

_KIND = "limit "  # the setting's name follows
_RENEWAL_SECONDS = 5.0  # for which a notice is not written again
_RECENT_SECONDS = 120.0  # a computer that was refused tries again after a minute
_KNOWN_SECONDS = 3600.0  # since a computer's last request: the limit may have refused all later ones

_ADDRESSES = """
SELECT DISTINCT address FROM host INDEXED BY host_seen
WHERE last_rpc >= ? AND address IN (SELECT value FROM json_each(?))"""
_BEGINNING = "SELECT coalesce(min(created), 0) FROM function_tally WHERE program = ?"
_REACHED = f"SELECT kind FROM notice WHERE kind GLOB '{_KIND}*' AND at >= ? ORDER BY kind"


class Refusal(NamedTuple):
    """A setting by which the server has refused a request or a connection of an IP address."""

    setting: str
    address: str


def note(db: sqlite3.Connection, setting: str, now: float) -> None:
    """Record that a setting has just held a computer back."""
    text = (
        f"Computers were held back by the setting {setting}: raise it in {SETTINGS}, and restart the server."
    )
    problems.put_notice(db, _KIND + setting, text, now, _RENEWAL_SECONDS)


def note_refusals(db: sqlite3.Connection, refusals: Collection[Refusal], now: float) -> None:
    """Record the refusals at the addresses of computers. Others, as of a crawler, slow no program."""
    addresses = json.dumps([each.address for each in refusals])
    of_computers = {row["address"] for row in db.execute(_ADDRESSES, (now - _KNOWN_SECONDS, addresses))}
    for setting in {each.setting for each in refusals if each.address in of_computers}:
        note(db, setting, now)


def forget(db: sqlite3.Connection) -> None:
    """Remove all these notices."""
    db.execute(f"DELETE FROM notice WHERE kind GLOB '{_KIND}*'")


def advice(db: sqlite3.Connection, program: str, now: float) -> str:
    """Return which settings hold computers back while a program runs, with the remedy; "" for none."""
    (began,) = db.execute(_BEGINNING, (program,)).fetchone()
    rows = db.execute(_REACHED, (max(began, now - _RECENT_SECONDS),))
    settings = " and ".join(row["kind"].removeprefix(_KIND) for row in rows)
    if not settings:
        return ""
    return (
        f"a limit of the project holds its computers back, which slows this program: raise {settings} in "
        f"the project's {SETTINGS}, and restart its server"
    )
