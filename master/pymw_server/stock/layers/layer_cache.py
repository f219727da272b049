"""Remembers the layers of the jobs that wait, because reading them means hashing and joining large files."""

from __future__ import annotations

import time
from dataclasses import dataclass

from pymw.boinc.protocol import layer_list
from pymw.errors import ProjectError

from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.layers import documents
from pymw_server.stock.layers.documents import Layers
from pymw_server.stock.layers.waiting_jobs import WaitingJob

_RETRY = 30.0  # seconds until layers that cannot be read are tried again
_UNUSED = 600.0  # seconds after which layers are forgotten, long before their files can expire


@dataclass
class _Entry:
    """The layers of one list, or why they cannot be read, and the monotonic time at which to forget this."""

    layers: Layers | None
    failure: str
    expires: float


class LayerCache:
    """The layers of a project's jobs."""

    def __init__(self, home: ServerHome, database: Database) -> None:
        self._home = home
        self._database = database
        self._entries: dict[bytes, _Entry] = {}  # by the name of the list

    def of(self, job: WaitingJob) -> Layers | None:
        """Return a job's layers; None if they cannot be used. Raises ProjectError if the database fails."""
        entry = self._entries.get(job.kind.layer_list) or self._read(job.id)
        self._entries[job.kind.layer_list] = entry
        if entry.layers is not None:
            entry.expires = time.monotonic() + _UNUSED
        return entry.layers

    def failure(self, job: WaitingJob) -> str:
        """Return why `of` has returned None."""
        return self._entries[job.kind.layer_list].failure

    def forget_unused(self) -> None:
        """Forget the layers that no job has needed for some time, and old failures."""
        now = time.monotonic()
        self._entries = {name: entry for name, entry in self._entries.items() if entry.expires > now}

    def _read(self, workunit: int) -> _Entry:
        rows = self._database.rows("SELECT xml_doc FROM workunit WHERE id = %s", (workunit,))
        document = b"".join(part or b"" for (part,) in rows).decode("latin-1")
        name = documents.entries(document).get(layer_list.LOGICAL_NAME, "")
        try:
            return _Entry(Layers(self._home, self._database, name), "", 0.0)
        except ProjectError as error:
            return _Entry(None, str(error), time.monotonic() + _RETRY)
