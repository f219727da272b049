"""The compressed copies of app versions' files, which clients download instead of these.

They are a cache: a copy is made when it is first needed, also for an app version of an earlier release, and
again if it is missing or outdated.

A client appends the body of an error, such as a proxy's page during a restart, to its partial download. It
takes that off again from a plain file, but not from a compressed one, which then fails its check. So a
computer whose download has failed gets the plain files.
"""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Iterable
from contextlib import suppress

from pymw.boinc.protocol.exit_statuses import DOWNLOAD_FAILED
from pymw.system import files
from pymw_packager import gzip_transfer

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database
from pymw_server.embedded.records.app_versions import AppVersion

# The words are the client's (client/client_state.cpp). After 20 later problems, it has got the files.
_HAS_FAILED = f"""
SELECT 1 FROM (
    SELECT id AS failed, exit_status FROM result INDEXED BY result_problem_of_host
    WHERE host = ? AND problem != '' ORDER BY id DESC LIMIT 20)
WHERE exit_status = {DOWNLOAD_FAILED}
    AND (SELECT instr(stderr, 'app_version download error') FROM result WHERE id = failed)"""


def original_of(db: sqlite3.Connection, name: str) -> str:
    """Return the app version's file of which `name` is the compressed copy; "" if it is no such copy."""
    original = name.removesuffix(gzip_transfer.SUFFIX)
    if original == name or not gzip_transfer.applies_to(original):
        return ""
    return original if db.execute("SELECT 1 FROM app_file WHERE name = ?", (original,)).fetchone() else ""


def make(layout: Layout, original: str) -> int:
    """Write a file's compressed copy unless that is up to date, and return its bytes. Raises OSError."""
    source, copy = layout.download(original), layout.download(original + gzip_transfer.SUFFIX)
    # The file is newer than its copy if it was damaged, and has been replaced. After a wrong clock, its time
    # may be in the future.
    written = source.stat().st_mtime
    with suppress(FileNotFoundError):
        status = copy.stat()
        if not status.st_mtime < written <= time.time():
            return status.st_size
    content = gzip_transfer.compressed(source)
    files.write(copy, [content])
    return len(content)


def sizes(layout: Layout, versions: Iterable[AppVersion]) -> dict[str, int]:
    """Return the bytes of the compressed copies of these app versions' files, by the files' own names."""
    nbytes = {}
    for name in {file.name for version in versions for file in version.files}:
        if gzip_transfer.applies_to(name):
            with suppress(OSError):  # the disk is full: clients get the plain file
                nbytes[name] = make(layout, name)
    return nbytes


def offered(db: sqlite3.Connection, host: int, versions: Iterable[AppVersion]) -> dict[str, int]:
    """Return the `sizes` of the copies that a computer should download."""
    has_failed = db.execute(_HAS_FAILED, (host,)).fetchone() is not None
    return {} if has_failed else sizes(database.layout_of(db), versions)
