"""Converts a program's small values to JSON for the table of a run, and leaves out secrets.

People pass that table on, so a doubtful value is left out. None of a value's own code runs.
"""

from __future__ import annotations

import argparse
import dataclasses
import datetime
import decimal
import enum
import fractions
from collections.abc import Iterator, Mapping
from pathlib import PurePath
from types import BuiltinFunctionType, FunctionType, SimpleNamespace
from typing import Any

from pymw_packager.private_files import secret_rules
from pymw_worker.dictionaries import DICTS

from pymw.programs import notices

_MOST_PARTS = 40  # numbers, strings and containers in one value
_LONGEST = 300  # characters of a string, and bits of an integer
_AS_TEXT = (complex, range, decimal.Decimal, fractions.Fraction, datetime.date, datetime.timedelta)


class _NotSmall(Exception):
    """A value is large, or is not plain data."""


class _Converter:
    """Converts one value."""

    def __init__(self) -> None:
        self._left = _MOST_PARTS

    def json(self, value: Any) -> Any:
        """Return the value for json.dumps. Raises _NotSmall."""
        self._left -= 1
        kind = type(value)
        size = len(value) if kind is str else value.bit_length() if kind is int else 0
        if self._left < 0 or size > _LONGEST:
            raise _NotSmall
        if value is None or kind in (bool, int, float, str):
            return value
        if kind in (list, tuple, set, frozenset, *DICTS):
            return self._container(value)
        if kind.__module__ == "numpy" and hasattr(kind, "tolist") and value.size <= _MOST_PARTS:
            return str(value) if value.dtype.kind in "mM" else self.json(value.tolist())
        if kind in (*_AS_TEXT, datetime.datetime) or issubclass(kind, PurePath):
            return self.json(str(value))
        if issubclass(kind, enum.Enum):
            return f"{kind.__name__}.{value.name}"
        if kind in (type, FunctionType, BuiltinFunctionType) or kind.__name__ == "ufunc":
            return value.__name__
        if issubclass(kind, tuple) and hasattr(kind, "_fields"):
            return self._container(dict(zip(kind._fields, value, strict=False)))
        if kind in (SimpleNamespace, argparse.Namespace) or dataclasses.is_dataclass(kind):
            return self.json(vars(value)) if hasattr(value, "__dict__") else self._slots(value)
        raise _NotSmall

    def _slots(self, value: Any) -> Any:
        return self.json({each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)})

    def _container(self, value: Any) -> Any:
        if len(value) > self._left:
            raise _NotSmall
        if type(value) in DICTS:
            return {str(self.json(key)): self.json(each) for key, each in value.copy().items()}
        items = [self.json(each) for each in tuple(value)]
        return items if type(value) in (list, tuple) else sorted(items, key=repr)


def of(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return the small ones among named values."""
    small = {}
    for name, value in values.items():
        try:
            small[name] = _Converter().json(value)
        except _NotSmall:
            continue
    return small


def secrets_among(small: Mapping[str, Any]) -> set[str]:
    """Return the names of the values from `of` that have a string which looks like a secret."""
    strings = {name: list(_strings(value, name)) for name, value in small.items()}
    labelled = [pair for pairs in strings.values() for pair in pairs]
    if not labelled:
        return set()
    # A harmless name may have the same secret, such as a URL with the key in it.
    known = notices.recognizable(text for label, text in labelled if notices.names_secret(label))
    return {name for name, pairs in strings.items() if any(_is_secret(*pair, known) for pair in pairs)}


def _is_secret(label: str, text: str, known: set[bytes]) -> bool:
    data = text.encode("utf-8", "backslashreplace")
    if notices.names_secret(label) or any(secret in data for secret in known):
        return True
    is_assignment = any(sign in text for sign in "=:@ ")  # as in "?token=..." or "--password word"
    return (is_assignment and notices.names_secret(text)) or secret_rules.by_content("value.txt", data)


def _strings(value: Any, label: str) -> Iterator[tuple[str, str]]:
    """Yield each string in a value, after the names that lead to it."""
    if type(value) is str:
        yield label, value
    elif type(value) is dict:
        for key, each in value.items():
            yield label, key
            yield from _strings(each, f"{label} {key}")
    elif type(value) is list:
        for each in value:
            yield from _strings(each, label)
            if type(each) is str and notices.names_secret(each):  # as in ["--token", "..."]
                label = f"{label} {each}"
