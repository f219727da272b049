"""Reads a function once for all calls that differ only in numbers, if these numbers choose no path.

    def render(row):
        texture = Image.open("wood.png")
        ...                                 # hundreds of lines, which take a fifth of a second to read

    master.map(render, range(800))

The function is read once more, with unknown numbers. If that finds the same uses as the reading of a real
call, later calls get that call's uses. A later call's numbers might rule out a file that was only guessed,
so the uses serve only while the guessed files are unchanged. Thus no file leaves the computer that a real
call has not sent.
"""

from __future__ import annotations

import copy
import hashlib
import pickle
import sys
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from numbers import Number
from random import Random
from types import FunctionType
from typing import Any

from pymw_packager import process_environment

from pymw.files.uses.reading import CallUses
from pymw.files.uses.record import Kind
from pymw.files.uses.values import NUMBER, Several
from pymw.programs import joblib_batches
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import added_attributes, tensor_views
from pymw.system import current_folder

Read = Callable[[tuple[Any, ...], Mapping[str, Any]], CallUses]

_MAX_FORMS = 64
# Larger arguments would take longer to compare than most functions take to read.
_MAX_BYTES = 200_000
_MAX_ELEMENTS = 32
_MAX_DEPTH = 3
_PROTOCOL = 5  # which writes arrays without copying them
_OF_LISTINGS = (Kind.LIST, Kind.SKIP, Kind.FOLDER)  # an empty listing is only the last
_FOLLOW_LINKS = frozenset(["resolve", "realpath"])
# With one of these, an instance is more than its attributes, or a copy would run the program's code.
_NOT_OF_RECORDS = frozenset(
    ["__del__", "__getattr__", "__getattribute__", "__getstate__", "__reduce__", "__reduce_ex__", "__slots__"]
)


@dataclass
class _Form:
    """The calls that are equal except for their numbers.

    Attributes:
        with_any_numbers: Their reading with unknown numbers, once there is a second call.
        uses: Those of all further calls, once a real call has had the same.
        guessed: The state of the guessed files at that call.
    """

    with_any_numbers: CallUses | None = None
    uses: CallUses | None = None
    guessed: object = None


class AlikeCalls:
    """The readings of one function's calls."""

    def __init__(self) -> None:
        self._forms: dict[Hashable, _Form] = {}

    def uses_of(
        self,
        function: object,
        code: CodeBundle,
        args: tuple[Any, ...],
        kwargs: Mapping[str, Any],
        read: Read,
        state_of_guesses: Callable[[CallUses], object],
    ) -> CallUses:
        """Return the uses of a call, for which `read` reads the function if necessary.

        `state_of_guesses` returns a value that changes with the files which some uses send as guesses.
        """
        any_args, any_kwargs = _without_numbers(args), _without_numbers(dict(kwargs))
        key = _key(function, code, (any_args, any_kwargs))
        if key is None:
            return read(args, kwargs)
        form = self._forms.get(key)
        if form is None:
            if len(self._forms) >= _MAX_FORMS:
                self._forms.clear()
            self._forms[key] = _Form()
            return read(args, kwargs)
        if form.uses is not None and state_of_guesses(form.uses) == form.guessed:
            return form.uses
        if form.with_any_numbers is None:
            form.with_any_numbers = read(any_args, any_kwargs)
        uses = read(args, kwargs)
        if _are_equal(uses, form.with_any_numbers) and not _depends_on_disk(uses, code):
            form.uses = uses
            form.guessed = state_of_guesses(uses)
        return uses


def _without_numbers(value: Any, depth: int = 0) -> Any:
    """Return a value with NUMBER in the place of each number, also within small containers and records."""
    kind = type(value)
    if _is_number(kind):
        return NUMBER
    if _holds_only_numbers(value):
        return Several(NUMBER)
    if joblib_batches.is_batch(value):
        batch = copy.copy(value)
        batch.items = [tuple(map(_without_numbers, call)) for call in value.items]
        return batch
    if depth < _MAX_DEPTH and _is_record(kind):
        record = object.__new__(kind)
        vars(record).update(_without_numbers(vars(value).copy(), depth))
        return record
    is_container = kind in (tuple, list, dict) or _is_named_tuple(kind)
    if not is_container or len(value) > _MAX_ELEMENTS or depth >= _MAX_DEPTH:
        return value
    if kind is dict:
        return {key: _without_numbers(element, depth + 1) for key, element in value.items()}
    elements = [_without_numbers(element, depth + 1) for element in value]
    return elements if kind is list else tuple.__new__(kind, elements)


def _is_number(kind: type) -> bool:
    return kind is not bool and kind.__module__ in ("builtins", "numpy") and issubclass(kind, Number)


def _holds_only_numbers(value: Any) -> bool:
    """Return whether a value is a collection or a source of numbers, too large or too opaque to copy."""
    kind = type(value)
    if kind is getattr(sys.modules.get("numpy"), "ndarray", None):
        return _is_number(value.dtype.type)
    if kind in (tuple, list):
        return len(value) > _MAX_ELEMENTS and all(map(_is_number, set(map(type, value))))
    return kind is range or kind is Random or str(kind.__module__).startswith("numpy.random.")


def _is_named_tuple(kind: type) -> bool:
    return kind.__bases__ == (tuple,) and "_fields" in vars(kind) and not kind.__dictoffset__


def _is_record(kind: type) -> bool:
    """Return whether a class is a plain one of the program, such as a dataclass of parameters."""
    create: object = kind.__new__
    if create is not object.__new__ or not kind.__dictoffset__:
        return False
    classes = kind.__mro__[:-1]
    return all(is_own(cls.__module__) and _NOT_OF_RECORDS.isdisjoint(vars(cls).copy()) for cls in classes)


def _key(function: object, code: CodeBundle, arguments: object) -> Hashable | None:
    """Return all that a reading depends on, except for the disk; None if that is not quick to tell."""
    # The bundle has a function's variables, but the values of a partial may travel beside it.
    held = None if type(function) is FunctionType else function
    digest = _LimitedDigest()
    try:
        _WholePickler(digest, _PROTOCOL).dump((held, arguments))
    except Exception:
        return None
    environment = frozenset(process_environment.copy().items())
    return code.digest, digest.hash.digest(), current_folder.read(), environment


class _WholePickler(pickle.Pickler):
    """Also writes the attributes that were added to tables and arrays, because one may be a path.

    ProgramPickler does that too, but would write the script's classes with their code for each call.
    """

    def __init__(self, file: Any, protocol: int) -> None:
        super().__init__(file, protocol)
        self._added_attributes = added_attributes.Sender(for_keys=False)

    def reducer_override(self, obj: Any) -> Any:
        if tensor_views.is_tensor(type(obj)):
            return tensor_views.Cutter().reduce(obj, _PROTOCOL)
        if not added_attributes.are_possible_in(type(obj)):
            return NotImplemented
        return self._added_attributes.completed(obj, obj.__reduce_ex__(_PROTOCOL))


class _LimitedDigest:
    """A file that hashes what is written to it, and raises OverflowError if that is too much."""

    def __init__(self) -> None:
        self.hash = hashlib.sha256()
        self._nbytes = 0

    def write(self, data: bytes) -> None:
        self._nbytes += memoryview(data).nbytes
        if self._nbytes > _MAX_BYTES:
            raise OverflowError
        self.hash.update(data)


def _are_equal(one: CallUses, other: CallUses) -> bool:
    return (one.shared, one.own, one.is_complete) == (other.shared, other.own, other.is_complete)


def _depends_on_disk(uses: CallUses, code: CodeBundle) -> bool:
    """Return whether the reading may have listed a directory or followed a link, which can change."""
    if code.program is None or not _FOLLOW_LINKS.isdisjoint(code.program.snapshot.code.names):
        return True
    return any(use.found_by or use.kind in _OF_LISTINGS for use in uses.shared | uses.own)
