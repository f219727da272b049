"""Packs the files that a call names, and adds them to its arguments when a worker is about to get them.

    master.map(measure, glob("photos/*.jpg"), repeat("flat_field.tif"))     # 10,000 photos of 5 MB

A *parcel* is one file or folder that an argument of a function or a command names. A waiting call only
refers to its parcels, or this map would need 50 GB of memory. A parcel that many calls have is a separate
file of their jobs, which a volunteer downloads once. So are parcels that are too much for the job's
arguments, which the program and the worker have in memory. pymw_worker/files/parcels.py unpacks them.
"""

from __future__ import annotations

import base64
import os
import pickle
import stat
import threading
import weakref
from collections.abc import Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from pymw_packager import hashing
from pymw_packager.files import PROGRAM_STARTS
from pymw_worker.files import parcels as worker
from pymw_worker.formats import file_times

from pymw.errors import ArgumentError
from pymw.files import data_files
from pymw.files.sent_links import Pair
from pymw.files.spool import Content, Spool, StreamedContainer, in_memory
from pymw.programs.changes import fingerprint
from pymw.programs.large_data import blobs

MAX_SEPARATE = 8  # parcels of one job that are separate files: each takes room in its command line
MAX_IN_ARGUMENTS = 32 << 20  # bytes of parcels

_END_OF_CALL = pickle.TUPLE + pickle.REDUCE + pickle.POP
_LEAST_SEPARATE = 1 << 16  # bytes; a smaller parcel costs less in each job than one more request does
_ALWAYS_IN_MEMORY = 1 << 13  # bytes of a parcel
_MAX_IN_MEMORY = 64 << 20  # bytes of all waiting parcels; the others are read again for their jobs


class Memory:
    """Counts the bytes that the parcels of one master keep."""

    def __init__(self) -> None:
        self._used = 0
        self._lock = threading.RLock()  # a parcel may be collected by a thread that holds it

    def reserve(self, parcel: Parcel) -> bool:
        """Return whether a parcel may keep its bytes; if so, they count until it is collected."""
        if parcel.size > _ALWAYS_IN_MEMORY and self._used + parcel.size > _MAX_IN_MEMORY:
            return False
        self._add(parcel.size)
        weakref.finalize(parcel, self._add, -parcel.size)
        return True

    def _add(self, nbytes: int) -> None:
        with self._lock:
            self._used += nbytes


class Parcel:
    """A file, or the files of a folder, as they were when a call was submitted.

    Attributes:
        files: Their paths here, by their names in the task.
        digests: The SHA-256 of each file, by its name.
        key: Depends on the names and contents of its files, but not on their times.
        size: Its bytes.
        calls: How many calls have named it.
    """

    def __init__(self, files: Mapping[str, Path], memory: Memory | None) -> None:
        """Read files, given by their names in the task. Without `memory`, it always keeps their bytes.

        Raises ArgumentError.
        """
        self.files = files
        self.size = sum(map(data_files.size_of, files.values()))
        # Many programs write the same small file again for each call.
        self._members = _members(files, keeps_bytes=memory is None or memory.reserve(self))
        self._container = StreamedContainer(worker.KIND, {}, self._members)
        self.size = self._container.nbytes
        self.digests = {name: self._members[str(number)].sha256 for number, name in enumerate(files)}
        self.key = key_of(self.digests).hex()
        self.calls = 0

    @property
    def is_shared(self) -> bool:
        """Whether volunteers should keep it for other jobs."""
        return self.calls > 1 and self.size >= _LEAST_SEPARATE

    def data(self) -> bytes:
        """Return its bytes. Raises ArgumentError if its files have changed."""
        return b"".join(self._container.pieces())

    def streamed(self, compress: bool = False) -> StreamedContainer:
        """Return it as a separate file. Raises OSError; reading it raises ArgumentError as `data` does."""
        if not compress:
            return self._container
        return StreamedContainer(worker.KIND, {}, self._members, Spool().add)


def _members(files: Mapping[str, Path], keeps_bytes: bool) -> dict[str, Content]:
    """Read files one at a time, and return the members of their parcel. Raises ArgumentError."""
    members = {}
    entries = []
    for number, (name, path) in enumerate(files.items()):
        status, data = _read(path)
        digest = hashing.sha256(data)
        read = partial(bytes, data) if keeps_bytes else partial(_read_again, name, path, digest)
        members[str(number)] = Content(len(data), digest, read)
        has_permission = status.st_mode & stat.S_IXUSR and os.name != "nt"
        is_executable = bool(has_permission or data.startswith(PROGRAM_STARTS))
        entry = f"{file_times.of(status)} {is_executable:d} {name}"
        entries.append(entry.encode("utf-8", "surrogateescape"))
    return {worker.LIST: in_memory(b"\0".join(entries)), **members}


def _read(path: Path) -> tuple[os.stat_result, bytes]:
    try:
        return path.stat(), path.read_bytes()
    except OSError as error:
        raise ArgumentError(f"the file {path} cannot be sent: {error.strerror}") from error


def _read_again(name: str, path: Path, digest: str) -> bytes:
    _, data = _read(path)
    if hashing.sha256(data) != digest:
        raise _changed(name)
    return data


def _changed(name: str) -> ArgumentError:
    return ArgumentError(
        f"{name} has changed while its task was waiting to be sent: give each version of a file its own name"
    )


def few(parcels: list[Parcel], memory: Memory) -> list[Parcel]:
    """Return the parcels of a call; merge the smaller ones if they are too much for its arguments.

    All can then be separate files of its job. Raises ArgumentError.
    """
    by_size = sorted(dict.fromkeys(parcels), key=_size, reverse=True)
    if sum(map(_size, by_size[MAX_SEPARATE:])) <= MAX_IN_ARGUMENTS:
        return parcels
    larger, smaller = by_size[: MAX_SEPARATE - 1], by_size[MAX_SEPARATE - 1 :]
    merged = Parcel({name: path for parcel in smaller for name, path in parcel.files.items()}, memory)
    for parcel in smaller:  # the call's key has these digests
        for name, digest in parcel.digests.items():
            if merged.digests[name] != digest:
                raise _changed(name)
    return [*larger, merged]


def _size(parcel: Parcel) -> int:
    return parcel.size


class _CallWithParcels(blobs.Call):
    """Pickled arguments that lack the contents of their parcels; `completed` adds them."""

    parcels: tuple[Parcel, ...]
    is_for_python_2: bool  # whose pickle has no bytes


class Separate(NamedTuple):
    """A parcel as a separate file of a job, and whether other jobs have it, too."""

    file: StreamedContainer
    is_shared: bool


class Completed(NamedTuple):
    """The arguments that a worker gets, and the parcels beside them by their names in the task's folder."""

    call: bytes
    separate: dict[str, Separate]


class Load:
    """The parcels of the calls that are being put into one job.

    Attributes:
        size: The bytes that go into the job's arguments.
    """

    def __init__(self) -> None:
        self.size = 0
        self._parcels: set[Parcel] = set()
        self._separate = 0

    def add(self, call: Any) -> None:
        """Count the parcels of one more call."""
        for parcel in set(of(call)) - self._parcels:
            self._parcels.add(parcel)
            if parcel.is_shared and self._separate < MAX_SEPARATE:
                self._separate += 1
            else:
                self.size += parcel.size


def key_of(digests: Mapping[str, str]) -> bytes:
    """Return the key of files, given their SHA-256 by their names."""
    return fingerprint.of_parts(os.fsencode(part) for pair in sorted(digests.items()) for part in pair)


def of(call: Any) -> tuple[Parcel, ...]:
    """Return the parcels whose contents the arguments of a task lack."""
    return call.parcels if isinstance(call, _CallWithParcels) else ()


def added(
    call: bytes, parcels: list[Parcel], is_for_python_2: bool = False, links: Iterable[Pair] = ()
) -> bytes:
    """Return pickled arguments that first put these parcels' files and these links into the task's folder."""
    names = [name for pair in links if "".join(pair).isprintable() for name in pair]  # valid UTF-8
    keys = " ".join(parcel.key for parcel in parcels)
    putting = blobs.naming(_calling_first("put", [keys, *names], call), blobs.of(call))
    return _needing(putting, parcels, is_for_python_2)


def joined(job: bytes, calls: Iterable[bytes]) -> bytes:
    """Return the pickled arguments of a job that makes these calls, with the parcels of all of them."""
    with_parcels = [call for call in calls if isinstance(call, _CallWithParcels)]
    if not with_parcels:
        return job
    parcels = dict.fromkeys(parcel for call in with_parcels for parcel in call.parcels)
    return _needing(job, parcels, with_parcels[0].is_for_python_2)


def completed(call: bytes, may_share: bool = False, may_stream: bool = False) -> Completed:
    """Return arguments with the contents of their parcels. Raises OSError; ArgumentError for a changed file.

    Args:
        call: The pickled arguments.
        may_share: Whether the job goes to volunteers, who keep the parcels that many calls have.
        may_stream: Whether the job can have other separate files, for parcels that are too much for memory.
    """
    if not isinstance(call, _CallWithParcels):
        return Completed(call, {})
    separate = [parcel for parcel in call.parcels if may_share and parcel.is_shared][:MAX_SEPARATE]
    if may_stream and sum(map(_size, set(call.parcels) - set(separate))) > MAX_IN_ARGUMENTS:
        separate = sorted(call.parcels, key=_size, reverse=True)[:MAX_SEPARATE]
    files: dict[str, Separate] = {}
    arguments: list[str | bytes] = []
    for parcel in call.parcels:
        if parcel in separate:
            name = f"{worker.FOLDER}/pymw_{len(files)}"
            is_shared = parcel.is_shared
            # Arguments for volunteers are compressed, too. For a shared parcel, each job would repeat that.
            files[name] = Separate(parcel.streamed(compress=may_share and not is_shared), is_shared)
            arguments += parcel.key, worker.BESIDE, f"{name} {files[name].file.digest}"
        elif call.is_for_python_2:
            arguments += parcel.key, worker.BASE64, base64.b64encode(parcel.data()).decode()
        else:
            arguments += parcel.key, worker.BYTES, parcel.data()
    receiving = _calling_first("receive", arguments, call)
    return Completed(blobs.naming(receiving, call.blobs), files)


def plain(call: bytes) -> bytes:
    """Return completed arguments without their parcels, for readers that run no code."""
    protocol, rest = call[:2], call[2:]
    while rest.startswith(pickle.GLOBAL + f"{worker.NAME}\n".encode()):
        position = rest.find(b"\n" + pickle.MARK) + 2
        while rest[position : position + 1] in (pickle.BINUNICODE, pickle.BINBYTES):
            position += 5 + int.from_bytes(rest[position + 1 : position + 5], "little")
        rest = rest[position + len(_END_OF_CALL) :]
    return protocol + rest


def left_out(call: bytes) -> bytes:
    """Return arguments without their parcels, for a call that runs where the original files are."""
    return blobs.naming(plain(call), blobs.of(call))


def _needing(pickled: bytes, parcels: Iterable[Parcel], is_for_python_2: bool) -> bytes:
    call = _CallWithParcels(pickled)
    call.blobs = blobs.of(pickled)
    call.parcels = tuple(parcels)
    call.is_for_python_2 = is_for_python_2
    return call


def _calling_first(function: str, arguments: list[str | bytes], pickled: bytes) -> bytes:
    """Return a pickle that calls a function of the worker's module before it loads its value."""
    protocol, rest = pickled[:2], pickled[2:]
    pieces = [protocol, pickle.GLOBAL + f"{worker.NAME}\n{function}\n".encode(), pickle.MARK]
    for argument in arguments:
        instruction = pickle.BINUNICODE if isinstance(argument, str) else pickle.BINBYTES
        content = argument.encode() if isinstance(argument, str) else argument
        pieces += instruction, len(content).to_bytes(4, "little"), content
    return b"".join([*pieces, _END_OF_CALL, rest])
