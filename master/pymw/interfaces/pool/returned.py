"""Pickles return values of tasks, in a worker process with the same Python and modules as its master.

cloudpickle sends the program's classes by value. The program needs its own class back, even when another
process of it reads the value later (a run): so a class is looked up by its name, and the sent copy is only
for programs that do not have it. The same holds for its functions.
"""

from __future__ import annotations

import builtins
import copyreg
import io
import pickle
import sys
import weakref
from abc import ABCMeta
from collections.abc import Callable
from enum import EnumMeta
from functools import partial
from types import FunctionType, MethodType
from typing import Any, NamedTuple

import cloudpickle
from pymw_worker.pickling import (
    added_attributes,
    lost_classes,
    methods,
    molecules,
    omitted_attributes,
    raised,
    reducers,
    returned_parts,
    tensors,
    values,
)
from pymw_worker.task_api.watched_functions import Watched
from pymw_worker.task_process import program_state

from pymw import results
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.pickles import library_members, library_objects, replaced_functions, tensor_views

# By class: how to pickle it, or NotImplemented for a class that any program can import.
_reduced: weakref.WeakKeyDictionary[type, Any] = weakref.WeakKeyDictionary()
_SENTINEL = vars(builtins).get("sentinel")  # None before Python 3.15
_NAMED = (type, ABCMeta, EnumMeta)  # other metaclasses may define any __hash__, or none
_MOST_KINDS = 1000


class _Kind(NamedTuple):
    """What is known of a class's instances. Finding it out takes longer than pickling a small value.

    Attributes:
        cls: The class. Keeping it reserves its id.
        is_forgetful: Whether their pickles may lack attributes.
        is_error: Whether they are exceptions that can be rebuilt.
        is_molecule: Whether they are rdkit's, whose own pickles lack their properties.
        is_lost: Whether their copies have another class.
        is_tensor: Whether they are torch's, whose own pickles have the whole tensor behind a slice.
    """

    cls: type
    is_forgetful: bool
    is_error: bool
    is_molecule: bool
    is_lost: bool
    is_tensor: bool


_kinds: dict[int, _Kind] = {}  # by the id of the class


def _learn(obj: Any) -> _Kind:
    cls = type(obj)
    if len(_kinds) >= _MOST_KINDS:  # each call may define a class
        _kinds.clear()
    kind = _kinds[id(cls)] = _Kind(
        cls,
        is_forgetful=bool(added_attributes.are_possible_in(cls)),
        is_error=raised.has_form(cls),
        is_molecule=molecules.is_molecule(cls) and cls not in copyreg.dispatch_table,
        is_lost=lost_classes.is_lost(obj),
        is_tensor=tensor_views.is_tensor(cls) and cls not in copyreg.dispatch_table,
    )
    return kind


class _WithoutAttributes:
    """Stands for an object as its library pickles it."""

    def __init__(self, cls: type, reduction: Any) -> None:
        self._cls = cls
        self.reduction = reduction

    @property  # type: ignore[misc]
    def __class__(self) -> type:  # pickle compares it with the class that the reduction makes
        return self._cls


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Leaves out exceptions' parts and added attributes that `can_pickle` refuses; without it, they raise.

    With a list `copies`, the copies of classes and functions go there instead of into the pickle.
    """

    def __init__(
        self, stream: io.BytesIO, can_pickle: Callable[[Any], bool] | None, copies: list[bytes] | None = None
    ) -> None:
        super().__init__(stream, buffer_callback=None if copies is None else partial(_is_in_band, copies))
        self._can_pickle = can_pickle
        self.has_errors = False
        self.may_omit_attributes = False
        self.sent_attributes: set[tuple[int, str]] = set()  # the ids of their objects, and their names
        self._has_copied_function = False
        self.is_trial = False  # it then leaves out added attributes, which may lead back to their object

    def reducer_override(self, obj: Any) -> Any:
        """Return how to pickle an object, as in pickle.Pickler."""
        if obj is find_class or obj is read:
            return NotImplemented
        if type(obj) is Pickled:
            return obj.__reduce__()
        if type(obj) is _WithoutAttributes:
            return obj.reduction
        kind = _kinds.get(id(type(obj))) or _learn(obj)
        if kind.is_forgetful and (added := added_attributes.of(obj)):
            self.may_omit_attributes = True
            if not (self.is_trial or kind.is_error or kind.is_lost or kind.cls in copyreg.dispatch_table):
                return self._with_attributes(obj, obj.__reduce_ex__(self.proto), added)
        if kind.is_lost and returned_parts.numpy_base(kind.cls) and returned_parts.keeps_class(obj):
            added = {} if self.is_trial else getattr(obj, "__dict__", {})
            return self._with_attributes(obj, returned_parts.of_number(obj), added)
        if kind.is_error:
            self.has_errors = True
            return raised.by_class(obj, self._can_pickle)
        if kind.is_molecule:
            return molecules.whole(obj)
        if kind.is_tensor:
            reducer = tensors.reducer(kind.cls)  # a subclass has none
            return reducer(obj) if reducer else tensors.loadable(obj.__reduce_ex__(self.proto))
        if kind.is_lost:
            omitted_attributes.report_class(kind.cls)
        slot = vars(obj).get("__slots__") if isinstance(obj, type) else None
        if not isinstance(slot, str) or slot in vars(obj):
            return self._reduce(obj)
        # cloudpickle has rebuilt this class without its slot, but raises KeyError if a single one is missing.
        setattr(obj, slot, None)
        try:
            return self._reduce(obj)
        finally:
            delattr(obj, slot)

    def _with_attributes(self, obj: Any, reduction: Any, added: dict[str, Any]) -> Any:
        """Return a reduction with those of the added attributes that can be pickled."""
        attributes = dict(added)
        if can_pickle := self._can_pickle:  # only after a failure: many objects' attributes may share a part
            attributes = {
                name: each for name, each in added.items() if type(each) in ATOMS or can_pickle(each)
            }
        if not attributes:
            return reduction
        self.sent_attributes.update((id(obj), name) for name in attributes)
        if returned_parts.has_state(reduction):
            reduction = returned_parts.itself, (_WithoutAttributes(type(obj), reduction),)
        return returned_parts.with_attributes(reduction, attributes)

    def _reduce(self, obj: Any) -> Any:
        if type(obj) is _SENTINEL:
            return reducers.reduce_sentinel(obj)
        original = replaced_functions.original_of(obj)
        if original and not isinstance(obj, Watched):  # that one has a pickle of its own
            return replaced_functions.reduction(original)
        if type(obj) in _NAMED and "<locals>" not in obj.__qualname__:
            if obj not in _reduced:
                _reduced[obj] = _reduce_definition(obj, super().reducer_override(obj))
            return _reduced[obj]
        if type(obj) is MethodType and _is_class_method(obj):
            return getattr, (obj.__self__, obj.__name__)
        if type(obj) in (FunctionType, MethodType) and (by_name := library_members.reduction(obj)):
            return by_name
        if library_objects.is_compiled_routine(obj) and (name := library_objects.global_name_of(obj)):
            return name.reduction()
        reduced = super().reducer_override(obj)
        if type(obj) is not FunctionType or reduced is NotImplemented:
            return reduced
        # A closure is a copy, and the functions that it calls must share its copies of the variables.
        self._has_copied_function |= not _is_the_program_s(obj)
        return reduced if self._has_copied_function else _reduce_definition(obj, reduced)


def _is_in_band(copies: list[bytes], buffer: pickle.PickleBuffer) -> bool:
    """Take a buffer out of the pickle if it is all of a bytes object, which cannot change."""
    view = memoryview(buffer)
    if type(view.obj) is not bytes or view.nbytes != len(view.obj):
        return True
    copies.append(view.obj)
    return False


def _reduce_definition(definition: Any, reduced: Any) -> Any:
    if reduced is NotImplemented or not _is_the_program_s(definition):
        return reduced
    try:
        data = pickle.PickleBuffer(cloudpickle.dumps(definition))
    except Exception:  # for example, it contains a lock: the name must suffice
        data = None
    return find_class, (definition.__module__, definition.__qualname__, data)


def _is_class_method(method: MethodType) -> bool:
    """Return whether the program finds a method such as `Cell.from_text` by its name."""
    cls = method.__self__
    return isinstance(cls, type) and _is_the_program_s(cls) and bool(methods.is_found_by_name(method))


def _is_the_program_s(definition: Any) -> bool:
    """Return False for a class or function that the task has made: the program's may be another one."""
    name = definition.__module__, definition.__qualname__
    state = program_state.entered()
    if state is not None and (named := state.named.get(name)) is not None:
        return named is definition
    return _named(*name) is definition


def _named(module: str, name: str) -> Any:
    target: Any = sys.modules.get(module)
    for part in name.split("."):
        target = getattr(target, part, None)
    return target


def find_class(module: str, name: str, data: bytes | None) -> Any:
    """Return the program's class or function of this name, or else the sent copy. Raises AttributeError."""
    if isinstance(target := _named(module, name), type | FunctionType):
        return target
    if data is None:
        raise AttributeError(f"the class or function {module}.{name} does not exist")
    return pickle.loads(data)


def dumps(value: Any, portable: bool = False, copies: list[bytes] | None = None) -> bytes:
    """Pickle a value or an exception. Raises any exception of the value's own code.

    Args:
        value: What to pickle.
        portable: Write it as volunteers' workers do, with only the names of the program's classes.
        copies: Gets the copies of the program's classes and functions, as the buffers for reading the pickle.
    """
    if portable:
        return bytes(values.dumps(value))
    stream = io.BytesIO()
    pickler = _Pickler(stream, None, copies)
    try:
        pickler.dump(value)
    except BaseException:  # including SystemExit, which the value's own code may raise
        if not (pickler.has_errors or pickler.sent_attributes):
            raise
        if copies:
            copies.clear()
        stream = io.BytesIO()
        pickler = _Pickler(stream, _can_pickle)
        pickler.dump(value)
    if pickler.may_omit_attributes:
        omitted_attributes.report(value, pickler.sent_attributes)
    return stream.getvalue()


class Pickled:
    """A value that is pickled now. A later pickle that contains it gives the master the value itself.

    That pickle has the copy of a class only once, however many values are instances of it.
    """

    __slots__ = ("_copies", "_data")

    def __init__(self, value: Any, portable: bool) -> None:
        self._copies: list[bytes] = []
        self._data = dumps(value, portable, self._copies)

    def __reduce__(self) -> tuple[Any, ...]:
        return read, (self._data, *self._copies)


def read(data: bytes, *copies: bytes) -> Any:
    """Return the value of a Pickled, in the master."""
    return results.read_trusted(data, copies)


def _can_pickle(value: Any) -> bool:
    pickler = _Pickler(io.BytesIO(), None)
    pickler.is_trial = True
    try:
        pickler.dump(value)
    except BaseException:
        return False
    return True
