"""Converts the content of a pickle to JSON, without running any code that it names.

A run's values may be untrusted, and their classes belong to a program that is not running here. The reader
for untrusted results builds the types that every program has; stand-ins replace all other objects. What
workers write in special forms (pymw_worker: raised, forms, tables) is rebuilt; tables become lists and
dictionaries, so pandas is not needed.
"""

from __future__ import annotations

import base64
import collections
import datetime
import math
import sys
import zoneinfo
from collections.abc import Callable
from pathlib import PurePath, PurePosixPath
from typing import Any

from pymw_worker.pickling import raised

from pymw.results.untrusted import stand_ins
from pymw.results.untrusted.stand_ins import NamedThing, StandIn
from pymw.results.untrusted.standard_types import zones
from pymw.runs import pandas_pickles, saved_tables
from pymw.runs.saved_tables import Column, Frame, Series

MAX_PARTS = 20_000_000  # parts of a value: a small pickle can represent an endless value
_TEXT = 16  # characters that count as one part, beyond those of the pickle
_DEEPEST = 200  # nested values
_LONGEST_INTEGER = 10_000  # bits: Python refuses to write longer ones in decimal
_CLOUDPICKLE = "cloudpickle.cloudpickle."


def _error_by_name(module: str, name: str, _: Any, args: Any, attributes: Any, chain: Any = None) -> Any:

    return StandIn(raised.shown_as(module, name, ""), args, attributes)


def _error_by_class(cls: Any, args: Any, attributes: Any, chain: Any = None) -> Any:

    return StandIn(cls.shown, args, attributes)


class NotPlain(Exception):
    """A value cannot be written because it is nested too deeply, or has too many parts."""


def load(data: bytes) -> Any:
    """Return the value of a pickle, with stand-ins. Damaged ones can raise any exception."""

    return stand_ins.describe(data, _BUILDERS)


def _class_by_name(module: str, name: str, _: Any) -> Any:
    return NamedThing(module, name)


def _class_by_value(_: Any, name: Any, *rest: Any) -> Any:
    """Replace cloudpickle's class constructors."""
    return NamedThing("__main__", str(name))


def _function_by_value(*parts: Any) -> Any:
    """Replace cloudpickle's function constructor. `_name_function` sets the name later."""
    return NamedThing("__main__", "function")


def _name_function(function: Any, state: Any) -> None:
    _, attributes = state
    function.shown = str(attributes["__name__"])


def _ignore(*parts: Any) -> None:
    """Replace what is not shown: the contents of a class that is sent by value, and a missing value."""


def _encode(characters: Any, encoding: Any = "latin-1") -> bytes:
    """Replace _codecs.encode, which protocol 2 uses for bytes."""
    return str(characters).encode("latin-1" if encoding == "latin1" else "utf-8", "replace")


def _default_dict(factory: Any = None, *rest: Any) -> dict[Any, Any]:
    """Replace defaultdict, without its factory, which could be anything."""
    return {}


def _counter(counts: Any = ()) -> dict[Any, Any]:
    return dict(counts) if isinstance(counts, dict) else {}


def _attribute(owner: Any, name: Any) -> Any:
    """Replace getattr, which some versions of Python use for enumerations, and all for time zones."""

    if repr(owner) == "zoneinfo.ZoneInfo":
        return NamedThing("zoneinfo", "ZoneInfo._unpickle")
    return StandIn(repr(owner), [name])


def _zone(name: Any, *_: Any) -> datetime.tzinfo:

    return zoneinfo.ZoneInfo(name) if name in zones() else datetime.UTC


def _path(*parts: Any) -> PurePath:
    return PurePosixPath(*map(str, parts))


def _path_of_any_system(_: Any, path: Any) -> PurePath:
    return PurePosixPath(path)


def _sentinel(_: Any, name: Any) -> Any:
    return name


_BUILDERS: dict[str, Callable[..., Any]] = {
    f"{_CLOUDPICKLE}_make_skeleton_class": _class_by_value,
    f"{_CLOUDPICKLE}_make_skeleton_enum": _class_by_value,
    f"{_CLOUDPICKLE}_make_function": _function_by_value,
    f"{_CLOUDPICKLE}_class_setstate": _ignore,
    f"{_CLOUDPICKLE}_function_setstate": _name_function,
    "_codecs.encode": _encode,
    "builtins.getattr": _attribute,
    "collections.Counter": _counter,
    "collections.defaultdict": _default_dict,
    "zoneinfo.ZoneInfo._unpickle": _zone,
    **{f"pathlib.{each}Path": _path for each in ("Posix", "PurePosix", "Windows", "PureWindows")},
    "pymw.interfaces.pool.returned.find_class": _class_by_name,
    "pymw.pool.returned.find_class": _class_by_name,  # runs of earlier versions
    "pymw_worker.forms.find_sentinel": _sentinel,
    "pymw_worker.forms.make_path": _path_of_any_system,
    "pymw_worker.raised.build": _error_by_class,
    "pymw_worker.raised.build_by_name": _error_by_name,
    "pymw_worker.tables.categorical": Column,
    "pymw_worker.tables.frame": Frame,
    "pymw_worker.tables.index": Column,
    "pymw_worker.tables.missing": _ignore,
    "pymw_worker.tables.multi_index": saved_tables.Levels,
    "pymw_worker.tables.range_index": saved_tables.Range,
    "pymw_worker.tables.series": Series,
    "pymw_worker.tables.timedelta": saved_tables.timedelta,
    "pymw_worker.tables.timestamp": saved_tables.timestamp,
}


class Writer:
    """Converts one value from a pickle of `size` bytes; `plain` says whether it had only JSON's types."""

    def __init__(self, size: int = 0) -> None:
        self.plain = True
        self._left = MAX_PARTS + size

    def json(self, value: Any, depth: int = 0) -> Any:
        """Return the value for json.dumps. Raises NotPlain."""
        self._count(1)
        if depth > _DEEPEST:
            raise NotPlain("it has too many parts, or contains itself")
        value = simplified(value)
        kind = type(value)
        if value is None or kind is bool:
            return value
        if kind is str:
            self._count(len(value) // _TEXT)
            return value
        if kind is int:
            self._count(value.bit_length() // (4 * _TEXT))
            return value if value.bit_length() < _LONGEST_INTEGER else hex(value)
        if kind is float:
            return value if math.isfinite(value) else str(value)
        if kind in (list, tuple):
            return [self.json(each, depth + 1) for each in value]
        if isinstance(value, Frame):
            value = value.content()
        if isinstance(value, dict):
            return {self.key(key, depth): self.json(each, depth + 1) for key, each in value.items()}
        self.plain = False
        return self._special(value, depth)

    def _count(self, parts: int) -> None:
        """Count the written parts. A pickle stores an object once, however often its value has it."""
        self._left -= parts
        if self._left < 0:
            raise NotPlain("it has too many parts, or contains itself")

    def key(self, key: Any, depth: int = 0) -> str:
        """Return the text of a dictionary's key. Raises NotPlain."""
        if isinstance(key, str):
            self._count(len(key) // _TEXT)
            return key
        key = _without_numpy(key)
        if type(key) not in (int, float, bool, type(None)):
            self.json(key, depth + 1)  # raises NotPlain if its text would be endless
            self.plain = False
        return str(key) if type(key) is not bytes else key.decode("latin-1")

    def _special(self, value: Any, depth: int) -> Any:

        if isinstance(value, set | frozenset | collections.deque):
            parts = [self.json(each, depth + 1) for each in value]
            return parts if isinstance(value, collections.deque) else sorted(parts, key=_order)
        if isinstance(value, bytes | bytearray):
            self._count(len(value) // _TEXT)
            return {"base64": base64.b64encode(value).decode()}
        if isinstance(value, complex):
            return {"real": self.json(value.real), "imag": self.json(value.imag)}
        if isinstance(value, datetime.timedelta):
            return value.total_seconds()
        if isinstance(value, datetime.date | datetime.time):
            return value.isoformat()
        if isinstance(value, StandIn):
            return self._object(value, depth)
        if isinstance(value, NamedThing):
            return {"name": value.shown}
        if isinstance(value, Series):
            return self.json(value.content(), depth + 1)
        if isinstance(value, Column) or (hasattr(value, "tolist") and type(value).__module__ == "numpy"):
            listed = value.tolist()
            # Numbers without a Python type stay unchanged.
            return str(value) if type(listed) is type(value) else self.json(listed, depth + 1)
        text = str(value)
        self._count(len(text) // _TEXT)
        return text

    def _object(self, value: Any, depth: int) -> Any:
        description: dict[str, Any] = {"class": value.class_name}
        description.update(self.json(value.state, depth + 1))
        for name, parts in (("args", value.given), ("items", value.parts)):
            if parts:
                description[name] = self.json(parts, depth + 1)
        return description


def simplified(value: Any) -> Any:
    """Return Python's own number or string for one of numpy, and a plain form for an object of pandas."""
    return pandas_pickles.rebuilt(value) if isinstance(value, StandIn | NamedThing) else _without_numpy(value)


def _without_numpy(value: Any) -> Any:
    """Return Python's own number or string for one of numpy; any other value as it is."""
    if type(value).__module__ != "numpy" or not isinstance(value, sys.modules["numpy"].generic):
        return value
    return value.item() if value.dtype.kind in "biufU" else value


def _order(part: Any) -> tuple[str, Any]:
    return (type(part).__name__, part) if isinstance(part, int | float | str) else ("~", repr(part))
