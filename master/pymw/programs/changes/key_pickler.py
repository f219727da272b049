"""Hashes values so that equal work has an equal hash in every process.

    def count(words): ...

    master = pymw.Master(run="study")
    master.submit(count, {"a", "b"})  # tomorrow this set pickles in another order, but is the same argument

A plain pickle cannot serve as a key. Here the usual pickler visits the objects, but it writes only into a
hash, and writes *tokens* for the objects whose pickles vary:

* Strings, bytes and tuples count by their content, whether or not equal ones are the same object.
* The elements of sets are ordered by their own hashes.
* Code counts without its file and line numbers, and a function without the path of its module.
* The random number that cloudpickle gives each class is replaced by the order of first use.

Users' runs have these hashes, so what is written for a value must never change.
"""

from __future__ import annotations

import dataclasses
import hashlib
import inspect
import os
import pickle
import struct
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import PurePath
from types import CodeType, FunctionType, SimpleNamespace
from typing import Any, NamedTuple, TypeVar

from pymw.programs.changes import code_keys
from pymw.programs.graph.definition_pickler import DefinitionPickler
from pymw.programs.graph.definitions import imported_static_method
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.pickles import cloudpickle_layout, library_members, replaced_functions
from pymw.programs.pickles.pickling import ProgramPickler
from pymw.programs.settings import handles
from pymw.system.thread_warnings import warn

# A tuple is written again wherever it occurs. One that would expand to more tuples counts by its digest.
_MAX_EXPANSION = 1 << 20
_MAX_LITERAL = 256  # longer strings and bytes count by their digest
_SORTABLE_TYPES = ({str}, {bytes}, {int})
_TUPLE, _SET, _FROZENSET, _CODE = range(4)  # the first element of a token that is a list


class _ClassNumber(NamedTuple):
    """The random number that cloudpickle has given a class."""

    text: str


_TYPES_WITH_TOKENS = {_ClassNumber, str, bytes, tuple, set, frozenset, CodeType, complex}
_checked_types: set[type] = set()  # see _warn_if_unstable


class _ById:
    """Results for objects, by identity. It keeps the objects, so that no others get their ids."""

    def __init__(self) -> None:
        self._results: dict[int, Any] = {}
        self._objects: list[Any] = []

    def __len__(self) -> int:
        return len(self._results)

    def get(self, obj: Any) -> Any:
        return self._results.get(id(obj))

    def put(self, obj: Any, result: Any) -> Any:
        self._results[id(obj)] = result
        self._objects.append(obj)
        return result


@dataclass
class Hashing:
    """How one value is hashed.

    Attributes:
        make_pickler: Returns a KeyPickler, given its file and this object.
        by_source: Whether functions count by their text instead of their bytecode.
        element_hashes: The hashes of the elements of sets, which nested sets would otherwise compute again.
        instantiated: The classes that an earlier pass has found instances of.
    """

    make_pickler: Callable[[Any, Hashing], KeyPickler]
    by_source: bool = False
    element_hashes: _ById = field(default_factory=_ById)
    instantiated: set[type] = field(default_factory=set)

    def hash(self, value: Any) -> bytes:
        """Return the hash of a value. Raises whatever the value's own code raises."""
        while True:
            digest = hashlib.sha256()
            pickler = self.make_pickler(SimpleNamespace(write=digest.update), self)
            pickler.dump(value)
            wrongly_assumed = pickler.assumed_uninstantiated.intersection(pickler.references.types)
            if not wrongly_assumed:
                return digest.digest()
            self.instantiated |= wrongly_assumed


def of_parts(parts: Iterable[str | bytes]) -> bytes:
    """Return the combined key of several strings and bytes."""
    digest = hashlib.sha256()
    for part in parts:
        data = part.encode() if isinstance(part, str) else part
        digest.update(b"%d:%s" % (len(data), data))
    return digest.digest()


def warn_of_missing_key(name: str) -> None:
    """Warn that a value has another key in each run of the program."""
    warn(f"a run cannot recognize {name} again, and will repeat its tasks: make it in the task instead")


class KeyPickler(ProgramPickler):
    """Writes a value with tokens, which are pickle's persistent ids. Nothing ever loads them.

    Pickle adds `__slotnames__` to a class when it first meets an instance. So that attribute counts only for
    classes with instances in the value, whatever was pickled before. If an instance turns up after its class
    was written, `Hashing.hash` makes another pass.

    Attributes:
        assumed_uninstantiated: The classes that it has written without `__slotnames__`.
    """

    is_for_keys = True

    def __init__(self, file: Any, hashing: Hashing, *args_of_other_base: Any) -> None:
        super().__init__(file, *args_of_other_base)
        self.assumed_uninstantiated: set[type] = set()
        self._hashing = hashing
        self._class_numbers: dict[str, int] = {}
        self._set_numbers = _ById()
        self._digests = _ById()  # of long strings and large tuples
        self._expansions = _ById()
        self._usual_names: list[str] = []  # to write instead of the next strings, the last one first

    def persistent_id(self, obj: Any) -> Any:
        """Return the token of an object; None to pickle it as usual."""
        kind = type(obj)
        if kind not in _TYPES_WITH_TOKENS:
            return None
        if kind is str:
            if self._usual_names:
                obj = self._usual_names.pop()
            if len(obj) <= _MAX_LITERAL:
                return b"s" + obj.encode("utf-8", "surrogatepass")
            return self._long_token(obj)
        if kind is bytes:
            return b"b" + obj if len(obj) <= _MAX_LITERAL else self._long_token(obj)
        if kind is tuple:
            if self._expansion(obj) > _MAX_EXPANSION:
                return b"t" + self._digest_of_nested(obj)
            return [_TUPLE, *obj]
        if kind is set:
            return self._set_token(obj)
        if kind is frozenset:
            return [_FROZENSET, *self._ordered(obj)]
        if kind is CodeType:
            describe = code_keys.by_source if self._hashing.by_source else self.describe_code
            return [_CODE, *describe(obj)]
        if kind is _ClassNumber:
            return b"n%d" % self._class_numbers.setdefault(obj.text, len(self._class_numbers))
        return b"c" + struct.pack("<dd", obj.real, obj.imag)

    def describe_code(self, code: CodeType) -> list[Any]:
        """Return what counts of compiled code."""
        return code_keys.by_bytecode(code)

    def _long_token(self, text: str | bytes) -> Any:
        if token := self._digests.get(text):
            return token
        if isinstance(text, str):
            token = b"S" + hashlib.sha256(text.encode("utf-8", "surrogatepass")).digest()
        else:
            token = b"B" + hashlib.sha256(text).digest()
        return self._digests.put(text, token)

    def _expansion(self, outer: tuple[Any, ...]) -> Any:
        """Return how many tuples are written for one, if those that it shares are repeated."""
        if tuple not in map(type, outer):
            return 1
        if known := self._expansions.get(outer):
            return known
        inner = sum(self._expansion(element) for element in outer if type(element) is tuple)
        return self._expansions.put(outer, 1 + inner)

    def _digest_of_nested(self, obj: Any) -> Any:
        """Return a digest of nested tuples, for which each shared one is visited only once."""
        if type(obj) is not tuple or tuple not in map(type, obj):
            return self._hash_of_element(obj)
        return self._digests.get(obj) or self._digests.put(obj, of_parts(map(self._digest_of_nested, obj)))

    def _set_token(self, elements: set[Any]) -> Any:
        """Return a set's elements the first time, and then its number: its identity matters."""
        number = self._set_numbers.get(elements)
        if number is not None:
            return number
        self._set_numbers.put(elements, len(self._set_numbers))
        return [_SET, *self._ordered(elements)]

    def _ordered(self, elements: Iterable[Any]) -> list[Any]:
        if set(map(type, elements)) in _SORTABLE_TYPES:
            return sorted(elements)
        return sorted(elements, key=self._hash_of_element)

    def _hash_of_element(self, element: Any) -> Any:
        hashes = self._hashing.element_hashes
        if known := hashes.get(element):
            return known
        return hashes.put(element, Hashing(self._hashing.make_pickler, element_hashes=hashes).hash(element))

    def reducer_override(self, obj: Any) -> Any:
        original = replaced_functions.original_of(obj)
        if original and (name := replaced_functions.present_name(obj)):
            self._usual_names = [original.__qualname__, original.__module__]  # pickle writes these two next
            return name
        if isinstance(obj, getattr(sys.modules.get("scipy.spatial._ckdtree"), "cKDTree", ())):
            return _reduce_tree(obj)
        reduction = super().reducer_override(obj)
        if type(obj) not in _checked_types and type(reduction) is tuple:
            _warn_if_unstable(obj)
        if type(obj) is TypeVar:
            reduction = self.dispatch_table[TypeVar](obj)
        elif not isinstance(obj, type | FunctionType):
            return reduction
        if not isinstance(reduction, tuple):  # it is pickled by name
            return reduction
        make, arguments, *state = reduction
        if isinstance(obj, FunctionType):
            _remove_location(arguments)
        elif isinstance(obj, type) and cloudpickle_layout.has_class_attributes(reduction):
            self._remove_unstable_attributes(obj, cloudpickle_layout.class_attributes(reduction))
        return make, tuple(map(_marked_if_class_number, arguments)), *state

    def _remove_unstable_attributes(self, cls: type, attributes: dict[str, Any]) -> None:
        for name in code_keys.UNSTABLE_ATTRIBUTES:
            attributes.pop(name, None)
        if _has_generated_docstring(cls):
            attributes.pop("__doc__", None)
        if cls not in self.references.types and cls not in self._hashing.instantiated:
            self.assumed_uninstantiated.add(cls)
            attributes.pop("__slotnames__", None)
        if "__annotations__" in attributes and not attributes["__annotations__"]:
            del attributes["__annotations__"]  # Python adds an empty dictionary on first access


class ReleasedKeyPickler(KeyPickler):
    """Writes values as releases up to 1.0.0 did."""

    def reduce_library_object(self, obj: Any) -> Any:
        """Return None: these keys have the objects of libraries like any others."""
        return None

    def reduce_handle(self, obj: Any) -> Any:
        return handles.reduced(obj, as_released=True)


class ProgramKeyPickler(KeyPickler, DefinitionPickler):
    """Writes definitions and variables, without the docstrings and folders of imported modules."""

    sends_attributes_of_routines = False  # scipy adds them whenever it has used a routine itself

    def __init__(self, file: Any, hashing: Hashing, snapshot: Snapshot) -> None:
        as_text = False
        super().__init__(file, hashing, snapshot.definitions, as_text)
        records = map(imported.of, snapshot.modules.imported)
        folders = {record.root for record in records if record and record.root}
        self._folders = sorted(folders, key=len, reverse=True)
        self._stand_ins = snapshot.stand_ins

    def persistent_id(self, obj: Any) -> Any:
        if id(obj) in self._stand_ins:  # no task's value depends on more than its type
            return b"u" + type(obj).__qualname__.encode()
        if self._folders and (type(obj) is str or isinstance(obj, PurePath)):
            path = str(obj)
            for folder in self._folders:
                if (path + os.sep).startswith(folder + os.sep):
                    return b"p%b:%b" % (type(obj).__name__.encode(), os.fsencode(path.removeprefix(folder)))
        return super().persistent_id(obj)

    def describe_code(self, code: CodeType) -> list[Any]:
        return code_keys.by_instructions(code)

    def reduce_member(self, obj: Any) -> Any:
        return library_members.reduction_for_keys(obj)

    def copies_definition(self, definition: Any) -> bool:
        # The keys in runs up to 1.8.0 have static methods as copies.
        return super().copies_definition(definition) or imported_static_method(definition) is not None

    def attributes_to_send(self, function: FunctionType) -> dict[str, Any]:
        attributes = super().attributes_to_send(function)
        if not is_by_value(function.__module__ or "__main__"):
            attributes["__doc__"] = None
        return attributes

    def complete_class(self, cls: type, reduction: Any) -> Any:
        self.remove_variables(cls, reduction)
        return reduction


def _reduce_tree(tree: Any) -> Any:
    """Return what defines one of scipy's k-d trees. Its own pickle has addresses."""
    return type(tree), (tree.data, tree.leafsize, tree.boxsize, tree.indices, getattr(tree, "__dict__", None))


def _remove_location(arguments: tuple[Any, ...]) -> None:
    """Remove the script's location from the globals among the arguments that create a function."""
    for argument in arguments:
        if type(argument) is dict:
            argument.pop("__file__", None)
            argument.pop("__path__", None)


def _marked_if_class_number(argument: Any) -> Any:
    if type(argument) is str and cloudpickle_layout.CLASS_NUMBER.fullmatch(argument):
        return _ClassNumber(argument)
    return argument


def _has_generated_docstring(cls: type) -> bool:
    """Return whether it is a dataclass whose docstring is its signature, where sets have no fixed order."""
    if not dataclasses.is_dataclass(cls) or not cls.__doc__:
        return False
    return cls.__doc__ == cls.__name__ + str(inspect.signature(cls)).replace(" -> None", "")


def _warn_if_unstable(obj: Any) -> None:
    """Warn if two copies of a library's object have different keys. One object of each type is tried."""
    kind = type(obj)
    _checked_types.add(kind)
    package = top_of(str(kind.__module__))
    if is_own(package) or package in sys.stdlib_module_names or package in ("numpy", "pandas"):
        return
    try:
        data = pickle.dumps(obj)
        copies = pickle.loads(data), pickle.loads(data)  # both exist at once, so their addresses differ
        keys = {Hashing(KeyPickler).hash(copy) for copy in copies}
    except Exception:
        return
    if len(keys) > 1:
        warn_of_missing_key(f"an object of {kind.__module__}.{kind.__qualname__}")
