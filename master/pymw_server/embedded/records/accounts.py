"""Volunteers' accounts, and the replies to clients that create them or look them up.

A client never sends a password: it sends MD5(password + e-mail) in hexadecimal. That is as good as the
password here, so only a salted hash of it is kept. Replies are those of a stock project.

The database has only hashes of accounts' keys (BOINC's authenticators). A client that looks up its account
needs the key itself: it is computed from the password, and so is the same each time.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
import secrets
import sqlite3
from dataclasses import dataclass

from pymw.boinc.protocol import markup

OWNER, VOLUNTEERS = "owner", "volunteers"  # in place of an e-mail address
NOT_FOUND, NOT_UNIQUE, BAD_EMAIL, BAD_PASSWORD, DISABLED = -136, -137, -205, -206, -208
_MESSAGES = {
    NOT_FOUND: "No account has that email address",
    NOT_UNIQUE: "Account exists with that email address but another password",
    BAD_EMAIL: "That is not an email address",
    BAD_PASSWORD: "Invalid password",
    DISABLED: "Account creation is disabled",
}
_PASSWORD = re.compile(r"[0-9a-f]{32}")
# E-mail addresses have no spaces, so no volunteer's account can look like one of these.
_RETIRE = """
UPDATE account SET email = 'earlier ' || :role || ' ' || id, name = 'earlier ' || :role
WHERE (email = :role OR email LIKE 'next ' || :role || ' %') AND id != :account"""
_OF_KEY = """
SELECT account.id, account.name, account.credit, account.email LIKE 'earlier %' AS is_replaced
FROM authenticator JOIN account ON account.id = authenticator.account WHERE authenticator.hash = ?"""


class AccountError(Exception):
    """An account cannot be made or looked up; `number` is BOINC's error code."""

    def __init__(self, number: int) -> None:
        super().__init__(_MESSAGES[number])
        self.number = number


@dataclass(frozen=True, slots=True)
class Account:
    """A volunteer's account. If its key `is_replaced`, only the computers that it has may use it."""

    id: int
    name: str
    credit: float
    is_replaced: bool = False


def create_shared(db: sqlite3.Connection, role: str, now: float) -> str:
    """Make the project's first account for OWNER or VOLUNTEERS; return its key."""
    account, key = create_next(db, role, now)
    promote(db, role, account)
    return key


def create_next(db: sqlite3.Connection, role: str, now: float) -> tuple[int, str]:
    """Make an account without a password, which `promote` gives its role; return its number and its key.

    The volunteers' key is a weak one, and their whole key is not kept.
    """
    account = _insert(db, f"next {role} {secrets.token_hex(4)}", role, "", now)
    whole = secrets.token_hex(16)
    weak = _weak(account, whole, "")
    keys = (whole, weak) if role == OWNER else (weak,)
    accept(db, account, *keys)
    return account, keys[0]


def promote(db: sqlite3.Connection, role: str, account: int) -> None:
    """Make an account that of OWNER or VOLUNTEERS. The computers of the earlier one stay attached."""
    db.execute(_RETIRE, {"role": role, "account": account})
    db.execute("UPDATE account SET email = ? WHERE id = ?", (role, account))


def create(db: sqlite3.Connection, email: str, passwd_hash: str, name: str, now: float) -> str:
    """Return the key of a new account, or of the one that has this password. Raises AccountError."""
    email = _checked(email, passwd_hash)
    row = db.execute("SELECT id, password FROM account WHERE email = ?", (email,)).fetchone()
    if row is not None:
        return _key(db, row, passwd_hash, NOT_UNIQUE)
    password, key = _derived(passwd_hash, secrets.token_bytes(16))
    account = _insert(db, email, name or "volunteer", password, now)
    accept(db, account, key, _weak(account, key, password))
    return key


def look_up(db: sqlite3.Connection, email: str, passwd_hash: str) -> str:
    """Return the key of an account; "" without a password, if the account exists. Raises AccountError."""
    email = email.strip().lower()
    row = db.execute("SELECT id, password FROM account WHERE email = ?", (email,)).fetchone()
    if row is None or not row["password"]:
        raise AccountError(NOT_FOUND)
    return _key(db, row, passwd_hash, BAD_PASSWORD) if passwd_hash else ""


def rename(db: sqlite3.Connection, key: str, name: str) -> bool:
    """Rename a volunteer's own account, given its whole key; return whether there is such an account."""
    account = authenticate(db, key)
    if account is None or key.startswith(f"{account.id}_"):  # a weak key may only compute
        return False
    update = "UPDATE account SET name = ? WHERE id = ? AND password != ''"
    return db.execute(update, (name or account.name, account.id)).rowcount > 0


def is_password(password: str, email: str, passwd_hash: str) -> bool:
    """Return whether a client's user has typed this password, with any e-mail address."""
    typed = password.encode() + email.encode().lower()  # clients lower only ASCII letters
    expected = hashlib.md5(typed, usedforsecurity=False).hexdigest()
    return hmac.compare_digest(expected.encode(), passwd_hash.encode())


def authenticate(db: sqlite3.Connection, authenticator: str) -> Account | None:
    """Return the account of a key, whole or weak; None if no account has it.

    Both kinds can compute. Everything else needs the owner's key, which is checked elsewhere.
    """
    row = db.execute(_OF_KEY, (_digest(authenticator),)).fetchone()
    return None if row is None else Account(row["id"], row["name"], row["credit"], bool(row["is_replaced"]))


def computers_of_owner(db: sqlite3.Connection) -> int:
    """Return how many computers are attached with the key of the project's owner."""
    query = "SELECT count(*) FROM host WHERE account = (SELECT id FROM account WHERE email = ?)"
    return int(db.execute(query, (OWNER,)).fetchone()[0])


def key_reply(authenticator: str) -> str:
    """Return the reply with an account's key; "" stands for an account that exists."""
    if not authenticator:
        return "<account_out>\n<success/>\n</account_out>\n"
    return markup.block("account_out", markup.element("authenticator", authenticator))


def error_reply(error: AccountError) -> str:
    """Return the reply that refuses an account."""
    number, message = markup.element("error_num", error.number), markup.element("error_msg", error)
    return markup.block("error", number, message)


def _insert(db: sqlite3.Connection, email: str, name: str, password: str, now: float) -> int:
    # An account's results stay when it is removed: no other one may get its number. SQLite does that by
    # itself for tables that were made with AUTOINCREMENT.
    last = db.execute("SELECT seq FROM sqlite_sequence WHERE name = 'account'").fetchone()
    if last is None:
        db.execute("INSERT INTO sqlite_sequence SELECT 'account', coalesce(max(account), 0) FROM result")
        last = db.execute("SELECT seq FROM sqlite_sequence WHERE name = 'account'").fetchone()
    account = 1 + max(last[0], db.execute("SELECT coalesce(max(id), 0) FROM account").fetchone()[0])
    db.execute(
        "INSERT INTO account (id, email, name, password, created) VALUES (?, ?, ?, ?, ?)",
        (account, email, name, password, now),
    )
    db.execute("UPDATE sqlite_sequence SET seq = ? WHERE name = 'account'", (account,))
    return int(account)


def accept(db: sqlite3.Connection, account: int, *keys: str) -> None:
    """Add these keys to an account."""
    rows = [(_digest(key), account) for key in keys]
    db.executemany("INSERT OR IGNORE INTO authenticator VALUES (?, ?)", rows)


def _digest(key: str) -> bytes:
    # Keys have 128 random bits, or come out of scrypt: no salt is needed.
    return hashlib.sha256(key.encode()).digest()


def _weak(account: int, key: str, password: str) -> str:
    """Return the weak key of an account, as BOINC makes it: of the key, and of the password as it is kept."""
    return f"{account}_{hashlib.md5((key + password).encode(), usedforsecurity=False).hexdigest()}"


def _checked(email: str, passwd_hash: str) -> str:
    email = email.strip().lower()
    if not re.fullmatch(r"[^@\s<>\"\x00-\x20]{1,100}@[^@\s<>&\"\x00-\x20]{1,100}", email):
        raise AccountError(BAD_EMAIL)
    if not _PASSWORD.fullmatch(passwd_hash):
        raise AccountError(BAD_PASSWORD)
    return email


def _key(db: sqlite3.Connection, row: sqlite3.Row, passwd_hash: str, refusal: int) -> str:
    """Return the key of the account in this row. Raises AccountError(refusal) for a wrong password."""
    salt = base64.b64decode(row["password"].partition("$")[0])
    password, key = _derived(passwd_hash, salt)
    if not hmac.compare_digest(password.encode(), row["password"].encode()):
        raise AccountError(refusal)
    # An earlier version gave the account a random key, which still works.
    accept(db, row["id"], key, _weak(row["id"], key, password))
    return key


def _derived(passwd_hash: str, salt: bytes) -> tuple[str, str]:
    """Return a password in its stored form, and the account's key.

    They are two parts of scrypt's output, and neither reveals the other.
    """
    output = hashlib.scrypt(passwd_hash.encode(), salt=salt, n=2**13, r=8, p=1, dklen=48)
    return f"{base64.b64encode(salt).decode()}${base64.b64encode(output[:32]).decode()}", output[32:].hex()
