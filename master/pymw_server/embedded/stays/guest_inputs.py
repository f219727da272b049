"""Decides how a guest's input files reach its worker, if neither that worker nor its client has them.

The answer brings as many as fit into it. The worker downloads the others if only this job needs them. Large
files that jobs share are left to the client, which keeps one copy for the whole computer (client_files.py).

A download resumes where its line has dropped, but an answer begins again. So a repeated answer is short.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection, Iterable
from typing import NamedTuple

from pymw.boinc.protocol.jobs import Input
from pymw_worker.stay import messages

_SHORT_ANSWER = 64 << 10  # bytes of its files
_FILES = "SELECT name, nbytes, md5 FROM input_file WHERE name IN (SELECT value FROM json_each(?))"


class Transfer(NamedTuple):
    """The files that a worker lacks, by the way in which they come.

    Attributes:
        in_answer: Their names.
        downloads: By name.
        for_client: The names of shared files that don't fit into the answer.
    """

    in_answer: list[str]
    downloads: dict[str, messages.Download]
    for_client: list[str]

    @property
    def download_bytes(self) -> int:
        """The size of all downloads."""
        return sum(download.nbytes for download in self.downloads.values())


def plan(
    db: sqlite3.Connection,
    inputs: Iterable[Input],
    present: Collection[str] = (),
    prefers_downloads: bool = False,
) -> Transfer:
    """Return how these inputs come, given the files that the worker can find."""
    missing = [file for file in inputs if file.file not in present]
    shared = {file.file for file in missing if file.sticky}
    rows = db.execute(_FILES, (json.dumps([file.file for file in missing]),)).fetchall()
    # Shared files have no other quick way. Small ones come next, because each download costs a connection.
    rows.sort(key=lambda row: (row["name"] not in shared, row["nbytes"]))
    transfer = Transfer([], {}, [])
    room = messages.MOST_FILES
    for name, nbytes, md5 in rows:
        if nbytes <= room:
            room -= nbytes
            if prefers_downloads and messages.MOST_FILES - room > _SHORT_ANSWER:
                transfer.downloads[name] = messages.Download(nbytes, md5)
            else:
                transfer.in_answer.append(name)
        elif name in shared:
            transfer.for_client.append(name)
        else:
            transfer.downloads[name] = messages.Download(nbytes, md5)
    return transfer


def own_download_bytes(db: sqlite3.Connection, inputs: Iterable[Input]) -> int:
    """Return the bytes that a worker downloads of these inputs, once its client has the shared ones."""
    return plan(db, [file for file in inputs if not file.sticky]).download_bytes
