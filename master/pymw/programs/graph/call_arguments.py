"""Packs the arguments of a call into bytes, quickly: a master sends thousands a second."""

from __future__ import annotations

import pickle
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from pymw.errors import ArgumentError, FunctionError
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.pickles import pickling
from pymw.programs.pickles.pickling import References

_NONE: frozenset[str] = frozenset()


class Call(NamedTuple):
    """The arguments of one call.

    Attributes:
        pickle: The pair (args, kwargs).
        modules: The modules that they refer to and that the code bundle lacks.
    """

    pickle: bytes
    modules: frozenset[str]


def are_atoms(values: Iterable[Any]) -> bool:
    """Return whether all are numbers, strings, bytes, True, False or None; not instances of subclasses."""
    return ATOMS.issuperset(map(type, values))


def pack(
    entry: str,
    args: tuple[Any, ...],
    kwargs: Mapping[str, Any],
    bundled_modules: frozenset[str],
    plain: bool,
    as_text: bool = False,
) -> Call:
    """Pickle the arguments of a call of `entry`, as pickling.dumps does. Raises ArgumentError."""
    if are_atoms(args) and (not kwargs or (are_atoms(kwargs.values()) and are_atoms(kwargs))):
        return Call(pickle.dumps((args, dict(kwargs)), 2 if plain else 5), _NONE)
    try:
        packed, references = pickling.dumps((args, dict(kwargs)), plain, as_text, shares_locks=True)
    except (Exception, SystemExit) as error:  # a value's own code may call sys.exit()
        raise explained(entry, args, kwargs, plain, as_text, error) from error
    return Call(packed, missing(references, bundled_modules))


def missing(references: References, bundled_modules: frozenset[str]) -> frozenset[str]:
    """Return the modules that a pickle needs besides those of a bundle."""
    if references.functions or not bundled_modules.issuperset(references.modules):
        return frozenset(references.names() - bundled_modules)
    return _NONE


def explained(
    entry: str,
    args: tuple[Any, ...],
    kwargs: Mapping[str, Any],
    plain: bool,
    as_text: bool,
    error: BaseException,
) -> ArgumentError:
    """Return an error that names the argument, found by pickling them one after the other."""
    named = [(f"argument {number}", value) for number, value in enumerate(args, 1)]
    for name, value in named + [(f"the argument {name}", value) for name, value in kwargs.items()]:
        try:
            pickling.dumps(value, plain, as_text, shares_locks=True)
        except (Exception, SystemExit) as cause:
            return ArgumentError(
                f"{name} of {entry}, of type {type(value).__name__}, cannot be sent: {reason(cause)}"
                + ("" if isinstance(cause, FunctionError) else "; send plain values to rebuild it from")
            )
    return ArgumentError(
        f"the arguments of {entry} cannot be sent together: {reason(error)}; pass plain values instead"
    )


def reason(error: BaseException) -> str:
    """Return the message of an exception on one line."""
    return " ".join(str(error).split()) or type(error).__name__
