"""The secret that certifies uploads, and its replacement.

A client cannot get a new certificate for a job that it has, and a refused upload fails that job for good. So
a replaced secret still counts for the jobs that were sent before, and for no others.

The files are read at each use: a server, and any process that serves its files, need no restart.
"""

from __future__ import annotations

import secrets
import sqlite3

from pymw.errors import ProjectError
from pymw.system import files

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import removal

_CURRENT = "upload_secret"
_EARLIER = "upload_secrets_replaced"  # a line for each: the unix time of its last use, and its bytes in hex
_OVERLAP = 60.0  # seconds for which replies that were begun with the old secret may still be written


def current(layout: Layout) -> bytes:
    """Return the secret for new certificates. Raises ProjectError."""
    return files.read_text(layout.key(_CURRENT)).encode()


def make(layout: Layout) -> None:
    """Write a new secret. Raises ProjectError."""
    layout.write_key(_CURRENT, secrets.token_hex(32))


def replace(layout: Layout, now: float) -> None:
    """Replace the secret. After an interruption, the old one is still in use. Raises ProjectError."""
    earlier = _earlier(layout)
    if layout.key(_CURRENT).exists():
        earlier[current(layout)] = now + _OVERLAP
    layout.write_key(_EARLIER, "".join(f"{until:.0f} {secret.hex()}\n" for secret, until in earlier.items()))
    make(layout)


def accepted(layout: Layout, db: sqlite3.Connection, name: str) -> list[bytes]:
    """Return the secrets that may have certified the output of this name. Raises ProjectError."""
    latest = current(layout)  # read first: a replacement adds it to the others before it writes the next
    earlier = _earlier(layout)
    # The output of a job that no longer exists is dropped, whatever its certificate is.
    sent = (removal.sent_time(db, name) or 0.0) if earlier else 0.0
    return [latest, *(secret for secret, until in earlier.items() if sent <= until)]


def _earlier(layout: Layout) -> dict[bytes, float]:
    if not layout.key(_EARLIER).exists():
        return {}
    lines = [line.partition(" ") for line in layout.read_key(_EARLIER).splitlines()]
    try:
        return {bytes.fromhex(secret): float(until) for until, _, secret in lines}
    except ValueError as error:
        raise ProjectError(f"{layout.key(_EARLIER)} is damaged: restore it, or remove it") from error
