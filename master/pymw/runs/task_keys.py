"""Makes the key by which a run finds a task. Users' runs have these keys, so they must never change."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any, NamedTuple

from pymw.programs.changes import fingerprint
from pymw.runs.call_digests import FILES_KEYWORD

_SIZE = 16  # bytes: enough to be unique for any number of tasks that fit on a disk


class CallParts(NamedTuple):
    """The keys of a call's arguments, of the variables that have its markers, and of the files it names."""

    arguments: bytes
    markers: bytes
    files: bytes


def _short_hash(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()[:_SIZE]


def of_call(function: bytes, call: CallParts) -> bytes:
    """Return the key that all equal calls have, given that of their function."""
    return _short_hash(function + b"".join(call))


def of_task(call: bytes, ordinal: int) -> bytes:
    """Return the key of a call that comes after this many equal ones."""
    return _short_hash(call + ordinal.to_bytes(8, "big"))


def without_files(function: int, call: CallParts, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> bytes:
    """Return a key of a call that does not cover the contents of its files."""
    arguments = call.arguments
    if FILES_KEYWORD in kwargs:
        arguments = fingerprint.of_call(args, {**kwargs, FILES_KEYWORD: None})
    return of_call(b"%d:" % function, CallParts(arguments, call.markers, b""))
