"""Python's own library: what its classes keep elsewhere than in attributes."""

import array
import io
import ipaddress
import os
import platform
import random
import sys
import time
from collections.abc import Callable
from typing import Any

from pymw.results.untrusted.classes import set_attributes
from pymw.results.untrusted.libraries import name_of, rebuilds
from pymw.results.untrusted.placeholders import refusal

_LONGEST_ADDRESS = 100  # characters
_RANDOM = 625  # numbers in the state of random.Random; the last is a position below that


def _address(kind: Callable[[str], Any]) -> Callable[[Any], Any]:
    def build(text: Any) -> Any:
        if type(text) is not str or len(text) > _LONGEST_ADDRESS:
            raise ValueError("invalid address")
        return kind(text)

    return build


def _record(kind: Callable[..., Any], *allowed: type) -> Callable[..., Any]:
    """Make the builder of a named tuple that is written in C, and has items of these types."""

    def build(items: Any, more: Any = None) -> Any:
        if type(items) is not tuple or type(more) not in (dict, type(None)):
            raise TypeError("not a record")
        if not set(allowed).issuperset(map(type, items)):
            raise TypeError("a record with items of a wrong type")
        return kind(items, more or {})

    return build


def _computer(*names: Any) -> platform.uname_result:
    if not {str}.issuperset(map(type, names)):
        raise TypeError("not the names of a computer")
    return platform.uname_result(*names)


def _new_file(cls: Any) -> Any:
    if cls not in (io.BytesIO, io.StringIO):
        raise refusal(name_of(cls))
    return cls()


@rebuilds(2, 3)  # no attributes may be None or {}
def _file(made: io.BytesIO | io.StringIO, state: Any) -> None:
    """Fill a file in memory. Writing at a position beyond its end would allocate all of the gap."""
    contents, *_, position, attributes = state
    if type(contents) not in (bytes, str) or type(position) is not int:
        raise TypeError("not the state of a file in memory")
    if not 0 <= position <= len(contents) or (attributes is not None and dict.__len__(attributes)):
        raise ValueError("a file in memory with attributes, or a position beyond its end")
    made.__setstate__(state)  # type: ignore[union-attr]


@rebuilds(1, 2, 3)
def _array(kind: Any, code: Any, form: Any, data: Any) -> Any:
    """Build an array of numbers.

    Args:
        form: their size and byte order on the sender's computer.
    """
    if kind is not array.array or code not in tuple("bBhHiIlLqQfd") or form not in range(18):
        raise TypeError("not an array of numbers")
    return vars(array)["_array_reconstructor"](kind, code, form, data)


def _random(made: random.Random, state: Any) -> None:
    version, numbers, gauss = state
    if version != random.Random.VERSION or type(numbers) is not tuple or len(numbers) != _RANDOM:
        raise ValueError("invalid state of a generator")
    if type(gauss) not in (float, type(None)) or not {int}.issuperset(map(type, numbers)):
        raise TypeError("invalid state of a generator")
    if not all(0 <= number < 1 << 32 for number in numbers) or numbers[-1] >= _RANDOM:
        raise ValueError("invalid state of a generator")
    made.setstate(state)


def _normal(made: Any, state: Any) -> None:
    mean, deviation = state
    set_attributes(made, {"_mu": mean, "_sigma": deviation})


CALLS = {
    "array._array_reconstructor": _array,
    "ipaddress.IPv4Network": _address(ipaddress.IPv4Network),
    "ipaddress.IPv6Network": _address(ipaddress.IPv6Network),
    "ipaddress.IPv4Interface": _address(ipaddress.IPv4Interface),
    "ipaddress.IPv6Interface": _address(ipaddress.IPv6Interface),
    "random.Random": lambda: random.Random(0),
    "platform.uname_result": _computer,
    "time.struct_time": _record(time.struct_time, int),
    "os.stat_result": _record(os.stat_result, int),
    "posix.times_result": _record(os.times_result, float),
    "posix.uname_result": _record(os.uname_result, str),
}
if sys.platform != "win32":
    import resource

    CALLS["resource.struct_rusage"] = _record(resource.struct_rusage, int, float)

_FILES = ("_io.BytesIO", "_io.StringIO")
NEW = {
    "array.array": array.array,
    "random.Random": lambda _: random.Random(0),
    **dict.fromkeys(_FILES, _new_file),
}
STATES = {"random.Random": _random, "statistics.NormalDist": _normal, **dict.fromkeys(_FILES, _file)}
COSTS = dict.fromkeys(_FILES, lambda state: 4 * len(state[0]))
VALUES = {"builtins.Ellipsis": ...}
