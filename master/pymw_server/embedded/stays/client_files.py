"""The files that a client holds for its stays: guests use them, and the client fetches those that they lack.

A client downloads a sticky file even if no job names it, and each repetition renews the file's lifetime
(client/cs_files.cpp). So a worker never downloads a layer or shared data. A stay ends for them only if its
client would not ask soon (fitting.py).

    worker asks           a job fits, but lacks a layer      `expect`: the job waits
    client's request      reply: the layer's <file_info>     `take`
    client's request      lists the layer as present         the job becomes a guest
"""

from __future__ import annotations

import json
import sqlite3
from collections import OrderedDict
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import NamedTuple, TypeVar

from pymw.boinc.protocol.jobs import Workunit

from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling.request import SchedulerRequest

# Seconds after which a job no longer waits for a download. It then goes to a client as an ordinary job.
PATIENCE = 120.0
_RENEWAL = 3600.0  # seconds after which a file in use is repeated; its lifetime is two weeks
_REMEMBERED = 10_000  # computers, and jobs

_DAMAGED = "SELECT file FROM host_file WHERE host = ? AND is_damaged"
_DISK = "SELECT total(disk) FROM input_file WHERE name IN (SELECT value FROM json_each(?))"

_Key = TypeVar("_Key")
_Value = TypeVar("_Value")


class ClientFiles(NamedTuple):
    """The files of a carrier's client.

    Attributes:
        held: Those that the carrier's guests can take from it.
        damaged: Those that it must delete before it can download them again.
    """

    held: set[str]
    damaged: set[str]


def read(db: sqlite3.Connection, carrier: Carrier, request: SchedulerRequest) -> ClientFiles:
    """Return the files of a carrier's client, given that client's last request."""
    damaged = {row["file"] for row in db.execute(_DAMAGED, (carrier.host,))}
    held = {file.file for file in carrier.workunit.inputs}
    if carrier.is_lasting:  # browsers know only their own job's
        held |= set(request.files) - damaged
    return ClientFiles(held, damaged)


def borrowed(carrier: Carrier, request: SchedulerRequest, guest: Workunit) -> set[str]:
    """Return the inputs that a guest takes from the client, and that none of the client's own jobs keeps."""
    own = {file.file for file in carrier.workunit.inputs}
    return ({file.file for file in guest.inputs} - own) & set(request.files)


def holds_damaged(carrier: Carrier, files: ClientFiles) -> bool:
    """Return whether a carrier's own job names a damaged file, which its client then cannot replace."""
    return any(file.file in files.damaged for file in carrier.workunit.inputs)


def disk_of_layers(db: sqlite3.Connection, files: Collection[str]) -> float:
    """Return the bytes that the layers among these files add to a workunit's disk bound."""
    if not files:
        return 0.0
    nbytes: float = db.execute(_DISK, (json.dumps(sorted(files)),)).fetchone()[0]
    return nbytes


@dataclass(slots=True)
class _Client:
    """The files that one client is asked to fetch or to keep.

    Attributes:
        workunits: Whose sticky files its next reply names.
        asked: When it was asked for each file, unix time.
    """

    workunits: list[Workunit] = field(default_factory=list)
    asked: dict[str, float] = field(default_factory=dict)


class _Reason(NamedTuple):
    """Which computer downloads files for a workunit, and since which unix time."""

    host: int
    since: float


class Fetches:
    """The files that clients are asked to fetch or to keep. A restart may drop them: they are asked anew."""

    def __init__(self) -> None:
        self._clients = OrderedDict[int, _Client]()
        self._reasons = OrderedDict[str, _Reason]()  # by workunit

    def expect(self, host: int, workunit: Workunit, lacking: Collection[str], now: float) -> bool:
        """Have a computer fetch what a workunit lacks there; return False if that has taken too long.

        Each waiting workunit makes only one computer download, as if it were sent there.
        """
        if self.is_asked(host, lacking, now):
            asked = self._asked(host, now)
            return now - min(asked[file] for file in lacking) < PATIENCE
        if workunit.name not in self._reasons:
            _remember(self._reasons, workunit.name, _Reason(host, now))
        reason = self._reasons[workunit.name]
        is_patient = now - reason.since < PATIENCE
        if is_patient and reason.host == host:
            self._ask(host, workunit, now)
        return is_patient

    def is_asked(self, host: int, files: Collection[str], now: float) -> bool:
        """Return whether a computer was asked to fetch or keep all these files."""
        return self._asked(host, now).keys() >= set(files)

    def keep(self, host: int, workunit: Workunit, used: Collection[str], now: float) -> None:
        """Have a computer keep the files that a guest takes from it: using them does not renew them."""
        if not self.is_asked(host, used, now):
            self._ask(host, workunit, now)

    def is_awaited(self, host: int, listed: Collection[str]) -> bool:
        """Return whether a client was asked for files that are not among those that it has."""
        client = self._clients.get(host)
        return client is not None and not client.asked.keys() <= set(listed)

    def take(self, host: int, listed: Collection[str]) -> list[Workunit]:
        """Return the workunits whose sticky files a client's reply must name, given those that it has."""
        client = self._clients.get(host)
        if client is None:
            return []
        workunits, client.workunits = client.workunits, []
        # It has deleted the others, or has missed the reply. No job may wait for them without asking again.
        coming = {file.file for workunit in workunits for file in workunit.inputs}.union(listed)
        client.asked = {file: when for file, when in client.asked.items() if file in coming}
        return workunits

    def _asked(self, host: int, now: float) -> dict[str, float]:
        client = self._clients.get(host, _Client())
        client.asked = {file: when for file, when in client.asked.items() if 0 <= now - when < _RENEWAL}
        return client.asked

    def _ask(self, host: int, workunit: Workunit, now: float) -> None:
        client = self._clients.pop(host, None) or _Client()
        client.workunits.append(workunit)
        client.asked |= {file.file: now for file in workunit.inputs if file.sticky}
        _remember(self._clients, host, client)


def _remember(memory: OrderedDict[_Key, _Value], key: _Key, value: _Value) -> None:
    memory[key] = value
    if len(memory) > _REMEMBERED:
        memory.popitem(last=False)
