"""Turns a value into data that can be compared without running its classes' code, or copying its arrays."""

from __future__ import annotations

import copyreg
import sys
from array import array as standard_array
from collections.abc import Iterator
from functools import cached_property
from itertools import chain
from types import NoneType, SimpleNamespace
from typing import Any, NamedTuple

from pymw_worker.pickling import values
from pymw_worker.pickling.reducers import Forms

from pymw.results.untrusted import stand_ins
from pymw.results.untrusted.numpy_values import numpy, split_state

_ATOMS = frozenset([NoneType, bool, int, float, complex, str, bytes])
_CONTAINERS = frozenset([list, tuple, dict])


class Description(NamedTuple):
    """Plain data and stand-ins, and a bound for the number of their parts."""

    data: Any
    size: int


class Comparable:
    """A value as the program gets it."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def is_empty(self) -> bool:
        """Return whether it is only None, or a command's silence. A computer needs no work for those."""
        match self.value:
            case SimpleNamespace(returncode=int(), stdout=str() | bytes(), stderr=str() | bytes()):
                return not (self.value.stdout or self.value.stderr)
        return all(map(_says_nothing, _parts(self.value, False)))

    @cached_property
    def description(self) -> Description:
        """Its description. Raises any exception for a value that cannot be pickled."""
        size = 0
        for part in _parts(self.value, True):
            if not (type(part) in _ATOMS or type(part) in _CONTAINERS or _is_plain_array(part)):
                return _with_stand_ins(self.value)
            size += 1
        return Description(self.value, size)


def _parts(value: Any, with_keys: bool) -> Iterator[Any]:
    """Yield a value, and all that is in its lists, tuples and dictionaries."""
    levels: list[Iterator[Any]] = [iter([value])]
    met = set[int]()
    while levels:
        for part in levels.pop():
            yield part
            if type(part) in _CONTAINERS and id(part) not in met:
                met.add(id(part))
                is_dict = type(part) is dict
                levels.append(chain(part.values(), part if with_keys else ()) if is_dict else iter(part))


def _says_nothing(part: Any) -> bool:
    """Return whether a part is None, wholly masked, or only a container for further parts."""
    masked_array: Any = getattr(sys.modules.get("numpy.ma"), "MaskedArray", ())
    if isinstance(part, masked_array):
        return bool(part.size and part.recordmask.all())
    return part is None or (type(part) in _CONTAINERS and bool(part))


def _is_plain_array(value: Any) -> bool:
    return numpy is not None and type(value) is numpy.ndarray and not value.dtype.hasobject


def _with_stand_ins(value: Any) -> Description:
    """Pickle a value, and read it with stand-ins. The volunteer's own pickle depends on its Python."""
    forms = _Forms()
    data = values._dumps(value, forms)
    builders: dict[str, stand_ins.Build] = {
        f"{__name__}._kept_array": forms.arrays.__getitem__,
        f"{__name__}._record": _record,
    }
    return Description(stand_ins.describe(data, builders), len(data))


def _kept_array(position: int) -> None:
    """Stand in a pickle for one of `_Forms.arrays`. Only its name is used."""


def _record(class_name: str, fields: dict[str, Any]) -> stand_ins.StandIn:
    return stand_ins.StandIn(class_name, (), fields)


class _Forms(Forms):
    """Keeps arrays out of the pickle, and gives the elements of named tuples their names."""

    def __init__(self) -> None:
        super().__init__(None, False)  # type: ignore[no-untyped-call]
        self.arrays: list[Any] = []

    def _reducer(self, kind: type) -> Any:
        usual = super()._reducer(kind)  # type: ignore[no-untyped-call]
        if numpy is not None and kind is numpy.ndarray:
            return lambda array: self._keep(array) if _is_plain_array(array) else usual(array)
        if numpy is not None and kind is numpy.memmap:  # in a task, the slices of its copy are plain arrays
            return lambda array: self._reducer(numpy.ndarray)(numpy.asarray(array))
        if numpy is not None and issubclass(kind, numpy.ndarray) and kind not in copyreg.dispatch_table:
            return usual or _of_array_subclass
        if kind is standard_array:  # as bytes, its numbers could not differ by rounding
            return self._of_standard_array
        is_named_tuple = issubclass(kind, tuple) and type(getattr(kind, "_fields", None)) is tuple
        return _of_named_tuple if is_named_tuple else usual

    def _of_standard_array(self, array: Any) -> tuple[Any, ...]:
        if numpy is None or array.typecode in "uw":  # these are characters
            return list, (array.tolist(),)
        return self._keep(numpy.asarray(array))

    def _keep(self, array: Any) -> tuple[Any, ...]:
        self.arrays.append(array)
        return _kept_array, (len(self.arrays) - 1,)


def _of_array_subclass(array: Any) -> Any:
    """Reduce an array to its elements and its other state. Read as an array, it would lose its unit."""
    reduced = array.__reduce_ex__(values.PROTOCOL)
    match reduced:
        case (_, _, ((_, _, _, _, _), _) | (_, _, _, _, _, _, *_) as state):
            _, attributes = split_state(state)
            elements = numpy.asarray(array)
            if isinstance(array, numpy.ma.MaskedArray):
                elements = numpy.ma.MaskedArray(elements, numpy.ma.getmask(array))
            return _record, (type(array).__name__, {"data": elements, "attributes": attributes})
    return reduced


def _of_named_tuple(record: Any) -> tuple[Any, ...]:
    fields = dict(zip(type(record)._fields, tuple.__iter__(record), strict=True))
    # An attribute must not take the place of a field with the same name.
    return _record, (type(record).__name__, getattr(record, "__dict__", {}) | fields)
