"""Puts the blobs of a job into its data files, and completes its arguments.

A computer downloads a file only once, so blobs that change at different times should not share one. But each
file takes room in the job's command line. So the variables, the partial and the arguments each have their own
files: one for each of their largest blobs, and one for the rest.
"""

from __future__ import annotations

import hashlib
import pickle
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from pymw_worker.formats import bundle, container, manifest
from pymw_worker.task_process import blobs as reader

from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import blobs
from pymw.programs.large_data.blobs import Blob
from pymw.programs.large_data.stored_data import LEAST

_MAX_SEPARATE = 3  # blobs of one origin that have a file to themselves
_LEVEL = 1  # for numbers, level 6 takes five times as long, and saves a few hundredths


class BlobFile(NamedTuple):
    """A data file of a job.

    Attributes:
        blobs: Its contents, ordered by their hashes.
        is_shared: Whether other calls are known to need it.
    """

    blobs: tuple[Blob, ...]
    is_shared: bool

    @property
    def name(self) -> str:
        """Return its name in the task's folder, which depends only on its contents."""
        digest = hashlib.sha256("".join(blob.sha256 for blob in self.blobs).encode()).hexdigest()
        return f"{reader.FOLDER}/{reader.PREFIX}{digest[:20]}"  # paths on Windows must be short

    @property
    def size(self) -> int:
        """Return the bytes of its blobs."""
        return sum(blob.size for blob in self.blobs)

    def pieces(self, compress: bool = False) -> list[bytes]:
        """Return the bytes of its container."""
        members, bodies = [], []
        for blob in self.blobs:
            body = _compressed(blob.data) if compress else blob.data
            encoding = "none" if body is blob.data else "zlib"
            members.append(manifest.Member(blob.sha256, blob.size, len(body), encoding, blob.sha256))
            bodies.append(body)
        return [bytes(manifest.pack(reader.KIND, {}, members)), *bodies]


def _compressed(data: bytes) -> bytes:
    """Return data in the encoding zlib, or the same object if that saves too little."""
    if not container.is_worth_compressing(data):
        return data
    return min(data, zlib.compress(data, _LEVEL), key=len)


def of_job(code: CodeBundle, call: bytes) -> list[BlobFile]:
    """Return the files with the blobs that a bundle and a job's arguments name."""
    of_variables = set(code.blobs)
    of_partial = set(code.bound.blobs if code.bound else ()) - of_variables
    of_arguments = set(blobs.of(call)) - of_variables - of_partial
    shared = {blob for blob in of_arguments if blob.is_shared}
    return [
        *_files(of_variables, is_shared=True),
        *_files(of_partial, is_shared=True),
        *_files(shared, is_shared=True),
        *_files(of_arguments - shared, is_shared=False),
    ]


def _files(of_origin: Iterable[Blob], is_shared: bool) -> Iterator[BlobFile]:
    by_size = sorted(of_origin, key=lambda blob: (-blob.size, blob.sha256))
    separate = [blob for blob in by_size[:_MAX_SEPARATE] if blob.size >= LEAST]
    for blob in separate:
        yield BlobFile((blob,), is_shared)
    if rest := sorted(by_size[len(separate) :], key=lambda blob: blob.sha256):
        yield BlobFile(tuple(rest), is_shared)


def completed(code: CodeBundle, call: bytes) -> bytes:
    """Return a job's arguments, which first check their blobs and give the function its partial."""
    of_call = blobs.of(call)
    if code.bound is None and not of_call:
        return call
    bound = code.bound or blobs.Named(b"", ())
    names: list[str | int] = []
    for blob in (*bound.blobs, *of_call):
        names += blob.sha256, blob.size
    protocol, rest = call[:2], call[2:]
    return b"".join([protocol, blobs.call_of_reader("begin", *names), pickle.POP, bound.pickle, rest])


class Load:
    """The blobs of the calls that are being put into one job.

    Attributes:
        size: The bytes that a computer must download only for this job.
    """

    def __init__(self) -> None:
        self.size = 0
        self._blobs: set[Blob] = set()
        self._shared = 0

    def add(self, call: Any) -> None:
        """Count the blobs of one more call."""
        is_first = not self._blobs
        for blob in set(blobs.of(call)) - self._blobs:
            self._blobs.add(blob)
            self._shared += blob.is_shared
            # Other jobs have the same files, unless this one merges the blobs of different calls.
            if not (blob.is_shared and (is_first or self._shared <= _MAX_SEPARATE)):
                self.size += blob.size


class InBundles:
    """Puts the blobs that several calls have into their bundle, for interfaces without data files."""

    def __init__(self) -> None:
        self._bundles: WeakValueDictionary[tuple[str, ...], CodeBundle] = WeakValueDictionary()

    def moved(self, code: CodeBundle, call: bytes) -> tuple[CodeBundle, bytes]:
        """Return a bundle and pickled arguments that make the same call."""
        places = blobs.find(call)
        of_call = blobs.blobs_at(places)
        blobs.count_call(of_call)
        shared = [place for place in places if place.blob.is_shared]
        if in_bundle := blobs.blobs_at(shared):
            files = {file.name.rpartition("/")[2]: file for file in _files(in_bundle, is_shared=True)}
            shorter = blobs.naming(blobs.replaced(call, shared), in_bundle)
            call = _importing_first(files, completed(code, shorter))
            code = self._with_packages(code, files)
        # The call keeps all of them, so that a later call finds them counted.
        return code, blobs.naming(call, of_call)

    def _with_packages(self, code: CodeBundle, files: dict[str, BlobFile]) -> CodeBundle:
        """Return the bundle with each file in a package of the same name, where every worker can find it."""
        key = code.digest, *files
        larger = self._bundles.get(key)
        if larger is None:
            members = {}
            for name, file in files.items():
                members[f"{bundle.MODULES}{name}/__init__.py"] = b""
                members[f"{bundle.MODULES}{name}/{name}"] = b"".join(file.pieces())
            larger = self._bundles[key] = replace(code.changed(members), without_arguments=code)
        return larger


def _importing_first(packages: Iterable[str], call: bytes) -> bytes:
    imports = [pickle.GLOBAL + f"{package}\n__name__\n".encode() + pickle.POP for package in packages]
    return b"".join([call[:2], *imports, call[2:]])
