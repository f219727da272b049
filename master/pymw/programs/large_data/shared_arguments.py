"""Moves large arguments that several calls have into the code bundle, which each computer downloads once.

    model = numpy.load("model.npy")                # 200 MB
    with pymw.Master("boinc") as master:
        for seed in range(1000):                   # 200 GB of downloads, if each call had its own copy
            master.submit(simulate, model, seed)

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

from pymw_worker.formats import bundle

from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data.stored_data import LEAST

_PACKAGE = "pymw_arguments"
_READER = b"""\
import os

def read(name, is_bytes):
    path = os.path.join(os.path.dirname(__file__), name)
    with open(path, "rb") as file:
        if is_bytes:
            return file.read()
        data = bytearray(os.path.getsize(path))
        file.readinto(data)
        return data
"""
_PROTOCOL = pickle.PROTO + b"\x05"
# Instructions that are followed by a length and that many bytes, with the format of that length.
_LENGTH_FORMATS = {
    pickle.FRAME: "<Q",
    pickle.BINBYTES: "<I",
    pickle.BINBYTES8: "<Q",
    pickle.BYTEARRAY8: "<Q",
}
# A project learns run times, and puts calls together, for each bundle separately. So a program with thousands
# of different arrays must not get a bundle for each.
_MAX_BUNDLES = 8
_MAX_COUNTED = 10_000  # different arrays whose uses are counted


class _Part(NamedTuple):
    """An instruction of a pickle with large data.

    Attributes:
        start, end: Its position in the pickle.
        is_bytes: Whether it loads bytes, and not a bytearray.
        data: The large data.
        digest: Their SHA-256.
    """

    start: int
    end: int
    is_bytes: bool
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
        if len(call) < LEAST:
            return code, call
        parts = list(_large_parts(call))
        if not parts:
            return code, call
        with self._lock:
            bundle_size = len(code.data) + code.spooled_size
            shared = self._worth_sharing({part.digest: part.data for part in parts}, bundle_size)
            key = code.digest, tuple(sorted(shared))
            with_data = self._bundles.get(key)
            if with_data is None:
                if not shared or len(self._bundles) >= _MAX_BUNDLES:
                    return code, call
                with_data = _with_files(code, shared)
                self._bundles[key] = with_data
        shared_parts = [part for part in parts if part.digest in shared]
        return with_data, _reading_from_files(call, shared_parts)

    def _worth_sharing(self, parts: dict[bytes, memoryview], bundle_size: int) -> dict[bytes, memoryview]:
        """Count one use of each; return those that have cost more than downloading the function again."""
        # Nothing is known at the first call, but most programs give the same array to all of them.
        least_uses = 2 if self._uses else 1
        if len(self._uses) >= _MAX_COUNTED:
            self._uses = Counter(dict(self._uses.most_common(_MAX_BUNDLES)))
        self._uses.update(parts.keys())
        shared = {}
        for digest, data in parts.items():
            uses = self._uses[digest]
            if uses >= least_uses and uses * len(data) >= bundle_size:
                shared[digest] = data
        return shared


def _large_parts(call: bytes) -> Iterator[_Part]:
    import pickletools  # noqa: PLC0415  only large arguments need it

    if not call.startswith(_PROTOCOL):  # for Python 2, where bytes are written as text
        return
    stream = io.BytesIO(call)
    while (start := stream.tell()) < len(call):
        instruction = call[start : start + 1]
        if instruction not in _LENGTH_FORMATS:
            next(pickletools.genops(stream))  # skips one instruction
            continue
        length_format = _LENGTH_FORMATS[instruction]
        (size,) = struct.unpack_from(length_format, call, start + 1)
        data_start = start + 1 + struct.calcsize(length_format)
        end = stream.seek(data_start + size)
        if size >= LEAST and instruction != pickle.FRAME:
            data = memoryview(call)[data_start:end]
            is_bytes = instruction != pickle.BYTEARRAY8
            yield _Part(start, end, is_bytes, data, hashlib.sha256(data).digest())


def _file_name(digest: bytes) -> str:
    return digest[:16].hex()  # paths on Windows must be short


def _with_files(code: CodeBundle, shared: dict[bytes, memoryview]) -> CodeBundle:
    folder = f"{bundle.MODULES}{_PACKAGE}/"
    members = {folder + _file_name(digest): bytes(data) for digest, data in shared.items()}
    return replace(code.changed({f"{folder}__init__.py": _READER, **members}), without_arguments=code)


def _reading_from_files(call: bytes, parts: list[_Part]) -> bytes:
    """Return a pickle that reads these parts from their files."""
    pieces = []
    position = 0
    for part in parts:
        pieces.append(call[position : part.start])
        pieces.append(_call_of_reader(part))
        position = part.end
    pieces.append(call[position:])
    return b"".join(pieces)


def _call_of_reader(part: _Part) -> bytes:
    """Return the instructions of pickle for `read(name, is_bytes)`."""
    load_function = pickle.GLOBAL + f"{_PACKAGE}\nread\n".encode()
    load_name = pickle.UNICODE + f"{_file_name(part.digest)}\n".encode()
    load_is_bytes = pickle.NEWTRUE if part.is_bytes else pickle.NEWFALSE
    return load_function + load_name + load_is_bytes + pickle.TUPLE2 + pickle.REDUCE
