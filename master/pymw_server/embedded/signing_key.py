"""The code signing key, with which clients check app versions, and its replacement.

A client keeps the first key that it gets. It takes another one only with a signature of the key that it has
(BOINC's client/cs_scheduler.cpp). So each replacement leaves such a signature in the table `key_change`, and
a client that has missed several replacements follows them one request at a time. No earlier secret is kept.

One transaction records a replacement and the new signatures of the app versions. From then on the database
names the project's key, and the files in keys/ only follow it. So a kill at any moment leaves either the old
key or the new one, each with its signatures.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass

from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_packager import hashing

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions
from pymw_server.embedded.records.app_versions import AppFile
from pymw_server.protocol import code_signing
from pymw_server.protocol.code_signing import PrivateKey, PublicKey

PUBLIC, PRIVATE = "code_sign_public", "code_sign_private"
_NEXT = "code_sign_private_next"  # the new secret half, until its replacement is recorded


@dataclass(frozen=True, slots=True)
class Successor:
    """The text of the key that follows another one, and that other key's signature of it."""

    key: str
    signature: str


def replacement(db: sqlite3.Connection) -> str:
    """Return the text of the latest key, without surrounding white space; "" if it is still the first."""
    row = db.execute("SELECT new FROM key_change WHERE id = (SELECT max(id) FROM key_change)").fetchone()
    return "" if row is None else str(row["new"])


def successor(db: sqlite3.Connection, key: str) -> Successor | None:
    """Return the key that a client with this one accepts next; None if there is none."""
    row = db.execute("SELECT new, signature FROM key_change WHERE old = ?", (key,)).fetchone()
    return None if row is None else Successor(row["new"], row["signature"])


def public(db: sqlite3.Connection, layout: Layout) -> PublicKey:
    """Return the key that clients get. Raises ProjectError."""
    if text := replacement(db):
        return code_signing.read_public(text)
    return _in_file(layout)


def _in_file(layout: Layout) -> PublicKey:
    text = layout.read_key(PUBLIC)
    try:
        return code_signing.read_public(text)
    except ProjectError as error:
        raise ProjectError(f"{layout.key(PUBLIC)} is damaged: {error}") from error


def secret_half(layout: Layout, key: PublicKey) -> PrivateKey | None:
    """Return the secret half of a key; None if it is kept elsewhere, or lost."""
    for name in (PRIVATE, _NEXT):
        with suppress(ProjectError):
            secret = code_signing.read_private(layout.read_key(name))
            if secret.public == key:
                return secret
    return None


def is_foreign(db: sqlite3.Connection, layout: Layout) -> bool:
    """Return whether the key is not the one that has signed the app versions: its file was changed."""
    key = public(db, layout)
    current = app_versions.newest(app_versions.all_versions(db))
    signatures = [file.signature for version in current for file in version.files]
    return not all(code_signing.signed_digest(signature, key) for signature in signatures)


def problems(db: sqlite3.Connection, layout: Layout) -> list[str]:
    """Return what is wrong with the key's files, with the remedy."""
    command = f"`pymw project key {typed(layout.folder)} --new --code-signing`"
    try:
        if is_foreign(db, layout):
            return [
                f"The app versions are not signed with {layout.key(PUBLIC)}, so clients refuse them. If you "
                f"have copied a key there, put the earlier files back, and replace the key with {command}. "
                "If they are lost, add --lost."
            ]
        if _is_ignored(db, layout):
            return [
                f"The project does not use {layout.key(PUBLIC)}, because no client would accept that key. "
                f"Put the earlier files back, and replace the key with {command}. "
                "If they are lost, add --lost."
            ]
    except ProjectError as error:
        return [f"The code signing key cannot be used: {error}. Restore the file from a backup."]
    return []


def _is_ignored(db: sqlite3.Connection, layout: Layout) -> bool:
    """Return whether the public key's file holds neither the latest key nor one that leads to it."""
    latest = replacement(db)
    if not latest:
        return False
    in_file = _in_file(layout).text().strip()
    return in_file != latest and successor(db, in_file) is None


def prepare(db: sqlite3.Connection, layout: Layout, *, is_lost: bool) -> tuple[PrivateKey | None, PrivateKey]:
    """Make and store a new key, which is not used yet; return the present key (None if lost) and that one.

    Raises ProjectError.
    """
    old = None
    with suppress(ProjectError):
        old = secret_half(layout, public(db, layout))
    if old is not None:
        install(layout, old)  # an interrupted replacement may have left it in the file that is written next
    if not is_lost and (old is None or is_foreign(db, layout)):
        raise ProjectError(
            f"{layout.key(PRIVATE)} is not the key that clients trust, and only that key can vouch for a new "
            "one. Put its files there, and run this again. If it is lost, add --lost: all volunteers must "
            "then attach again"
        )
    new = code_signing.generate()
    layout.write_key(_NEXT, new.text())
    return old, new


def digests(db: sqlite3.Connection, layout: Layout, known: Mapping[str, str]) -> dict[str, str]:
    """Return the MD5 of each file that clients get now, by name; `known` has some. Raises ProjectError.

    Earlier app versions are left out on purpose: one of them may be the reason for the replacement, because
    it trusts a stolen task key.
    """
    md5s = dict[str, str]()
    for version in app_versions.newest(app_versions.all_versions(db)):
        for file in version.files:
            md5s[file.name] = known.get(file.name) or _digest(layout, file)
            if not md5s[file.name]:
                raise ProjectError(
                    f"{layout.download(file.name)} is missing or has changed, and will not be signed: "
                    "restore it, or add a newer app version"
                )
    return md5s


def _digest(layout: Layout, file: AppFile) -> str:
    """Return the MD5 of a file of an app version; "" unless it still has the bytes that were added."""
    try:
        hashes = hashing.hashes(layout.download(file.name))
    except OSError:
        return ""
    return hashes.md5 if hashes.sha256 == file.sha256 else ""


def record(db: sqlite3.Connection, old: PrivateKey | None, new: PrivateKey, md5s: Mapping[str, str]) -> None:
    """Make `new` the project's key, and sign the files with these digests. Call it in a transaction."""
    text = new.public.text().strip()
    old_text = old.public.text().strip() if old else None
    signature = code_signing.sign_key(new.public, old) if old else ""
    db.execute("INSERT INTO key_change (old, new, signature) VALUES (?, ?, ?)", (old_text, text, signature))
    rows = [(code_signing.sign_digest(md5, new), name) for name, md5 in md5s.items()]
    db.executemany("UPDATE app_file SET signature = ? WHERE name = ?", rows)


def install(layout: Layout, key: PrivateKey) -> None:
    """Write the files of the project's key. Raises ProjectError."""
    layout.write_key(PRIVATE, key.text())
    layout.write_key(PUBLIC, key.public.text())
    with files.error_context(layout.key(_NEXT), "removed"):
        layout.key(_NEXT).unlink(missing_ok=True)
