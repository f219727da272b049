"""Bans or removes accounts and computers. Their finished work is kept."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from dataclasses import dataclass

from pymw.boinc.protocol.statuses import Outcome, State
from pymw.errors import ProjectError

from pymw_server.embedded.records import accounts, hosts, printed_names
from pymw_server.embedded.records.printed_names import typed_folder
from pymw_server.embedded.records.schema import HAS_LEFT
from pymw_server.embedded.validation import transitions
from pymw_server.embedded.validation.causes import Cause

ACCOUNT, COMPUTER = "account", "computer"
# For rows of `host`. Each start of a script is a new computer, so the ban of one holds for its whole node.
_BANNED_ON_NODE = f"""
SELECT banned.id FROM ban CROSS JOIN host AS banned ON banned.id = ban.id
WHERE kind = '{COMPUTER}' AND {hosts.is_scripts("banned")} AND banned.domain_name = host.domain_name"""
IS_ADMITTED = f"""NOT EXISTS (SELECT 1 FROM ban WHERE kind = '{ACCOUNT}' AND ban.id = host.account)
    AND NOT EXISTS (SELECT 1 FROM ban WHERE kind = '{COMPUTER}' AND ban.id = host.id)
    AND NOT ({hosts.is_scripts("host")} AND EXISTS ({_BANNED_ON_NODE}))"""
_EARLIER_BAN = f"SELECT ({_BANNED_ON_NODE}) FROM host WHERE id = ? AND {hosts.is_scripts('host')}"
_ADMITTED = f"SELECT 1 FROM host WHERE id = ? AND {IS_ADMITTED}"
_ACCOUNTS = f"""
SELECT account.id, email, name, account.created, account.credit,
    count(CASE WHEN NOT {HAS_LEFT} THEN 1 END) AS computers,
    max(abs(host.last_rpc)) AS last_rpc,
    EXISTS (SELECT 1 FROM ban WHERE kind = '{ACCOUNT}' AND id = account.id) AS is_banned
FROM account LEFT JOIN host ON host.account = account.id GROUP BY account.id ORDER BY account.id"""


def lift(db: sqlite3.Connection, kind: str, identity: int) -> bool:
    """Undo a ban; return whether there was one."""
    return db.execute("DELETE FROM ban WHERE kind = ? AND id = ?", (kind, identity)).rowcount > 0


def is_admitted(db: sqlite3.Connection, computer: int) -> bool:
    """Return whether a computer exists, and neither it nor its account is banned."""
    return db.execute(_ADMITTED, (computer,)).fetchone() is not None


def refusal(db: sqlite3.Connection, computer: int) -> str:
    """Return what a banned computer is told; "" if it is admitted."""
    if is_admitted(db, computer):
        return ""
    text = "The project no longer accepts results from this computer"
    # The owner needs the number to lift the ban, and no list shows a computer that has left.
    earlier = db.execute(_EARLIER_BAN, (computer,)).fetchone()
    return f"{text}, which was banned as computer {earlier[0]}" if earlier and earlier[0] else text


@dataclass(frozen=True, slots=True)
class AccountSummary:
    """An account. Times are unix times; `last_rpc` is None if none of its computers has asked yet."""

    id: int
    email: str
    name: str
    created: float
    credit: float
    computers: int
    last_rpc: float | None
    is_banned: bool


def every_account(db: sqlite3.Connection) -> list[AccountSummary]:
    """Return all accounts, the oldest first."""
    return [
        AccountSummary(**{**dict(row), "is_banned": bool(row["is_banned"])}) for row in db.execute(_ACCOUNTS)
    ]


def find(db: sqlite3.Connection, account: str, computer: int | str) -> tuple[str, int]:
    """Return the kind and id of the named account, or else of the computer. Raises ProjectError."""
    if account:
        return ACCOUNT, _find_account(db, account)
    return COMPUTER, printed_names.computer(db, str(computer))


def _find_account(db: sqlite3.Connection, who: str) -> int:
    """Return the number of an account, unless it is the project's own. Raises ProjectError."""
    row = db.execute(
        "SELECT id, email FROM account WHERE id = ?", (printed_names.account(db, who),)
    ).fetchone()
    if row["email"] in (accounts.OWNER, accounts.VOLUNTEERS):
        command = f"`pymw project key {typed_folder(db)} --new`"
        if row["email"] == accounts.VOLUNTEERS:
            command = f"`pymw project key {typed_folder(db)} --new --volunteers`"
        raise ProjectError(
            f"the account {row['email']} is the project's own: name a --computer, or replace its key with "
            f"{command}"
        )
    return int(row["id"])


def ban(db: sqlite3.Connection, kind: str, identity: int, now: float) -> None:
    """Ban an account or a computer; its unfinished tasks go to other computers. Raises ProjectError."""
    _give_up_tasks(db, _computers(db, kind, identity), now)
    db.execute("INSERT OR IGNORE INTO ban VALUES (?, ?)", (kind, identity))


def remove(db: sqlite3.Connection, kind: str, identity: int, now: float) -> None:
    """Remove a computer, or an account with its computers; their unfinished tasks go to other computers.

    A computer whose account remains comes back as a new one when it asks again. Raises ProjectError.
    """
    computers = _computers(db, kind, identity)
    _give_up_tasks(db, computers, now)
    db.executemany("DELETE FROM host WHERE id = ?", [(computer,) for computer in computers])
    for computer in computers:
        lift(db, COMPUTER, computer)
    if kind == ACCOUNT:
        db.execute("DELETE FROM authenticator WHERE account = ?", (identity,))
        db.execute("DELETE FROM account WHERE id = ?", (identity,))
        lift(db, ACCOUNT, identity)


def _computers(db: sqlite3.Connection, kind: str, identity: int) -> list[int]:
    column = "account" if kind == ACCOUNT else "id"
    computers = [row["id"] for row in db.execute(f"SELECT id FROM host WHERE {column} = ?", (identity,))]
    if kind == COMPUTER and not computers:
        raise ProjectError(
            f"the computer {identity} does not exist: `pymw project status {typed_folder(db)}` lists them"
        )
    return computers


def _give_up_tasks(db: sqlite3.Connection, computers: Iterable[int], now: float) -> None:
    for computer in computers:
        held = "SELECT id, workunit FROM result WHERE host = ? AND state = ?"
        for row in db.execute(held, (computer, State.IN_PROGRESS)).fetchall():
            db.execute("UPDATE result SET cause = ? WHERE id = ?", (Cause.BANNED.value, row["id"]))
            transitions.give_up(db, row, Outcome.CLIENT_DETACHED, now)
