"""Keys of functions and calls: equal in every process that runs the same script, different for other work.

    STEPS = 1000                       # it was 100 yesterday
    def simulate(seed): ...

    master = pymw.Master(run="study")
    master.submit(simulate, 1)         # must not return yesterday's stored result

If an object is not understood, keys may differ that could be equal, but never the other way round: in the
worst case a task runs once more. key_pickler.py computes the hashes.
"""

from __future__ import annotations

import hashlib
import marshal
import os
from collections.abc import Mapping
from functools import partial
from typing import Any

from pymw.errors import ArgumentError
from pymw.programs.changes.code_keys import of_module
from pymw.programs.changes.key_pickler import (
    Hashing,
    KeyPickler,
    ProgramKeyPickler,
    ReleasedKeyPickler,
    of_parts,
    warn_of_missing_key,
)
from pymw.programs.graph.call_arguments import has_only_atoms, reason
from pymw.programs.graph.program import Program
from pymw.programs.graph.variables import Variable
from pymw.programs.pickles import pickling
from pymw.programs.settings import statements

__all__ = [
    "as_released",
    "of_call",
    "of_module",
    "of_parts",
    "of_program",
    "of_settings",
    "of_value",
]

_SHORT_KEY = 8  # bytes of the keys that only serve to tell the user what has changed


def of_call(args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> bytes:
    """Return the key of a call's arguments. Raises ArgumentError if they cannot be pickled.

    It covers the program's classes and functions that they refer to, but not the user's modules: the code
    bundle's key covers those.
    """
    call = args, dict(kwargs)
    if has_only_atoms(args, kwargs):
        return hashlib.sha256(marshal.dumps(call, 2)).digest()  # version 2 of marshal ignores identity
    try:
        return of_value(call)
    except Exception as error:
        raise ArgumentError(f"the arguments cannot be pickled: {reason(error)}; pass plain values") from error


def of_value(value: Any) -> bytes:
    """Return the key of a value that is sent by cloudpickle. Raises whatever the value's own code raises."""
    # The first is how earlier releases made keys; the second takes the values that they could not.
    for pickler in (ReleasedKeyPickler, KeyPickler):
        if key := _key_or_none(value, pickler):
            return key
    # For example a set that contains itself. Its pickle is a key, though not a lasting one.
    warn_of_missing_key("an argument")
    data, _ = pickling.dumps(value)
    return hashlib.sha256(b"pickle" + data).digest()


def as_released(value: Any) -> bytes:
    """Return the key that releases up to 1.0.0 had for a value. Raises whatever its own code raises."""
    return Hashing(ReleasedKeyPickler).hash(value)


def of_program(program: Program, settings: Any, by_source: bool = False) -> bytes | None:
    """Return the key of a function with the variables that it can read, and with the settings.

    With `by_source` it covers the text of functions instead of their compiled code. It is None then if a text
    is unknown, or may have changed since this program read it.
    """
    pickler = partial(ProgramKeyPickler, snapshot=program.snapshot)
    definitions = sorted(program.snapshot.definitions.by_name.items())
    values = _readable_values(program)
    variables = sorted(values, key=lambda variable: repr(tuple(variable)))
    assignments = [(tuple(variable), values[variable]) for variable in variables]
    try:
        program_key = Hashing(pickler, by_source).hash((definitions, assignments))
        settings_key = Hashing(KeyPickler, by_source).hash(settings)
    except Exception:
        if by_source:
            return None
        names = [
            variable.full_name() for variable in variables if not _key_or_none(values[variable], pickler)
        ]
        warn_of_missing_key(", ".join(names) or "a setting")
        return of_parts([os.urandom(32), b""])
    return of_parts([program_key, settings_key])


def of_settings(settings: Any) -> dict[str, str]:
    """Return short keys of settings, by name."""
    keys = {}
    for place, value in settings:
        if key := _key_or_none(value, KeyPickler):
            keys[statements.describe(place)] = key[:_SHORT_KEY].hex()
    return keys


def _readable_values(program: Program) -> dict[Variable, Any]:
    readable = program.snapshot.variables.readable
    return {variable: value for variable, value in program.sent.items() if variable in readable}


def _key_or_none(value: Any, make_pickler: Any) -> bytes | None:
    try:
        return Hashing(make_pickler).hash(value)
    except Exception:
        return None
