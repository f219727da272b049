"""Moves large arguments that several calls have into the code bundle, which each computer downloads once.

This works on finished pickles. Pickle writes a large array or byte string as one instruction outside of its
frames (PEP 3154), and that instruction is replaced by a call that reads a file of the bundle. The reading
module is in the bundle too, so app versions of any age can run such tasks.
"""

from __future__ import annotations

import hashlib
import io
import pickle
import struct
import threading
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple
from weakref import WeakValueDictionary

from pymw_worker import bundle

from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data.stored_data import LEAST

_PACKAGE = "pymw_arguments"
_READER = b"""\
import os

def read(name, is_fixed):
    path = os.path.join(os.path.dirname(__file__), name)
    with open(path, "rb") as file:
        if is_fixed:
            return file.read()
        data = bytearray(os.path.getsize(path))
        file.readinto(data)
        return data
"""
_PROTOCOL = pickle.PROTO + b"\x05"
# Instructions that are followed by a length and that many bytes.
_SIZED = {
    pickle.FRAME: "<Q",
    pickle.BINBYTES: "<I",
    pickle.BINBYTES8: "<Q",
    pickle.BYTEARRAY8: "<Q",
}
# A project learns run times, and puts calls together, for each bundle separately. So a program with thousands
# of different arrays must not get a bundle for each.
_MAX_BUNDLES = 8
_MAX_COUNTED = 10_000


class _Part(NamedTuple):
    """An instruction of a pickle with large data, which are fixed unless they are a bytearray."""

    start: int
    end: int
    is_fixed: bool
    data: memoryview
    digest: bytes


class SharedArguments:
    """Knows the large arguments of one interface's calls. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._uses = Counter[bytes]()  # by digest
        self._bundles: WeakValueDictionary[tuple[str, tuple[bytes, ...]], CodeBundle] = WeakValueDictionary()

    def moved(self, code: CodeBundle, call: bytes) -> tuple[CodeBundle, bytes]:
        """Return a bundle and pickled arguments that make the same call."""
        if len(call) < LEAST or not (parts := list(_large_parts(call))):
            return code, call
        with self._lock:
            shared = self._worth_sharing({part.digest: part.data for part in parts}, len(code.data))
            key = code.digest, tuple(sorted(shared))
            wider = self._bundles.get(key)
            if wider is None:
                if not shared or len(self._bundles) >= _MAX_BUNDLES:
                    return code, call
                wider = self._bundles[key] = _with_files(code, shared)
        return wider, _reading(call, [part for part in parts if part.digest in shared])

    def _worth_sharing(self, found: dict[bytes, memoryview], bundle_size: int) -> dict[bytes, memoryview]:
        """Count one use of each; return those that have cost more than downloading the function again."""
        # Nothing is known at the first call, but most programs give the same array to all of them.
        least_uses = 2 if self._uses else 1
        if len(self._uses) >= _MAX_COUNTED:
            self._uses = Counter(dict(self._uses.most_common(_MAX_BUNDLES)))
        self._uses.update(found.keys())
        return {
            digest: data
            for digest, data in found.items()
            if self._uses[digest] >= least_uses and self._uses[digest] * len(data) >= bundle_size
        }


def _large_parts(call: bytes) -> Iterator[_Part]:
    import pickletools  # noqa: PLC0415  only large arguments need it

    if not call.startswith(_PROTOCOL):  # for Python 2, where bytes are written as text
        return
    stream = io.BytesIO(call)
    while (start := stream.tell()) < len(call):
        instruction = call[start : start + 1]
        if instruction not in _SIZED:
            next(pickletools.genops(stream))
            continue
        (size,) = struct.unpack_from(_SIZED[instruction], call, start + 1)
        end = stream.seek(start + 1 + struct.calcsize(_SIZED[instruction]) + size)
        if size >= LEAST and instruction != pickle.FRAME:
            data = memoryview(call)[end - size : end]
            yield _Part(start, end, instruction != pickle.BYTEARRAY8, data, hashlib.sha256(data).digest())


def _name(digest: bytes) -> str:
    return digest[:16].hex()  # paths on Windows must be short


def _with_files(code: CodeBundle, shared: dict[bytes, memoryview]) -> CodeBundle:
    folder = f"{bundle.MODULES}{_PACKAGE}/"
    members = {folder + _name(digest): bytes(data) for digest, data in shared.items()}
    return replace(code.changed({f"{folder}__init__.py": _READER, **members}), without_arguments=code)


def _reading(call: bytes, parts: list[_Part]) -> bytes:
    """Return a pickle that reads these parts from their files."""
    pieces, position = [], 0
    for part in parts:
        function = pickle.GLOBAL + f"{_PACKAGE}\nread\n".encode()
        name = pickle.UNICODE + f"{_name(part.digest)}\n".encode()
        is_fixed = pickle.NEWTRUE if part.is_fixed else pickle.NEWFALSE
        pieces += [call[position : part.start], function, name, is_fixed, pickle.TUPLE2, pickle.REDUCE]
        position = part.end
    return b"".join([*pieces, call[position:]])
