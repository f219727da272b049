"""Pickles the arguments of a call by themselves, and explains why some cannot be sent."""

from __future__ import annotations

import pickle
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from pymw.errors import ArgumentError, FunctionError
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.pickles import pickling
from pymw.programs.pickles.references import References

_NO_MODULES: frozenset[str] = frozenset()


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


def has_only_atoms(args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> bool:
    """Return whether plain pickle can take a call's arguments. A master sends thousands of these a second."""
    values = (*args, *kwargs.values(), *kwargs) if kwargs else args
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
    call = args, dict(kwargs)
    if has_only_atoms(args, kwargs):
        protocol = pickling.PLAIN_PROTOCOL if plain else 5
        return Call(pickle.dumps(call, protocol), _NO_MODULES)
    try:
        data, references = pickling.dumps(call, plain, as_text, shares_locks=True)
    except (Exception, SystemExit) as error:  # a value's own code may call sys.exit()
        raise argument_error(entry, args, kwargs, plain, as_text, error) from error
    return Call(data, missing_modules(references, bundled_modules))


def missing_modules(references: References, bundled_modules: frozenset[str]) -> frozenset[str]:
    """Return the modules that a pickle needs besides those of a bundle."""
    if not references.functions and bundled_modules.issuperset(references.modules):
        return _NO_MODULES
    return frozenset(references.needed_modules() - bundled_modules)


def argument_error(
    entry: str,
    args: tuple[Any, ...],
    kwargs: Mapping[str, Any],
    plain: bool,
    as_text: bool,
    error: BaseException,
) -> ArgumentError:
    """Return an error that names the argument, which is found by pickling one after the other."""
    arguments = {f"argument {number}": value for number, value in enumerate(args, 1)}
    arguments |= {f"the argument {name}": value for name, value in kwargs.items()}
    for name, value in arguments.items():
        try:
            pickling.dumps(value, plain, as_text, shares_locks=True)
        except (Exception, SystemExit) as cause:
            message = f"{name} of {entry}, of type {type(value).__name__}, cannot be sent: {reason(cause)}"
            if not isinstance(cause, FunctionError):  # that has its own remedy
                message += "; send plain values to rebuild it from"
            return ArgumentError(message)
    return ArgumentError(
        f"the arguments of {entry} cannot be sent together: {reason(error)}; pass plain values instead"
    )


def reason(error: BaseException) -> str:
    """Return the message of an exception on one line."""
    return " ".join(str(error).split()) or type(error).__name__
