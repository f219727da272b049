"""Keys of functions and calls: equal in every process that runs the same script, different for other work.

A pickle cannot serve as a key. cloudpickle gives each class a random number, sets iterate in the order of
PYTHONHASHSEED, equal strings may or may not be the same object, and code objects name their file and lines.
Here the same pickler visits the same objects, but its output goes only into a hash, and

* strings, bytes and tuples count by their content, not by identity;
* sets are ordered by their elements' own keys;
* code objects count without file and line numbers, functions without the path of their module;
* the numbers of classes are replaced by the order of their first use.

If an object is not understood, keys may differ that could be equal, but never the other way round: in the
worst case a task runs once more.
"""

from __future__ import annotations

import ast
import dataclasses
import dis
import hashlib
import inspect
import marshal
import os
import pickle
import struct
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import lru_cache, partial
from itertools import product
from pathlib import Path, PurePath
from types import CodeType, FunctionType, SimpleNamespace
from typing import Any, NamedTuple, TypeVar

from pymw_worker.task_process.program_state import describe

from pymw.errors import ArgumentError, warn
from pymw.programs import syntax
from pymw.programs.graph.call_arguments import are_atoms, reason
from pymw.programs.graph.program import Definitions, Program
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.pickles import cloudpickle_layout, pickling
from pymw.programs.pickles.pickling import ByValue
from pymw.programs.settings import handles, statements

# Tuples are written again each time, instead of a reference. With more, they count by their digests.
_EXPANSIONS = 1 << 20
_LONG = 256  # longer strings count by their hash
# Python 3.13 stores these in each class: a line, and a tuple in the order of PYTHONHASHSEED.
_UNSTABLE = ("__firstlineno__", "__static_attributes__")
_SORTABLE = ({str}, {bytes}, {int})
_HAS_DOCSTRING = 1 << 26  # a flag of code since Python 3.14


class _Random(NamedTuple):
    text: str


_Elements = dict[int, tuple[bytes, Any]]
"""Hashes of elements of sets, by id; with the elements, so that no other objects get their ids."""

_TOKENS = {_Random, str, bytes, tuple, set, frozenset, CodeType, complex}
_tried: set[type] = set()
_BEGAN = time.time()
_TUPLE, _SET, _FROZENSET, _CODE = range(4)


def of_value(value: Any) -> bytes:
    """Return the key of a value that is sent by cloudpickle. Raises whatever the value's own code raises."""
    # The first is how earlier releases made keys; the second takes what they could not.
    if key := _key_or_none(value, _AsReleased) or _key_or_none(value, _Hashing):
        return key
    # A set that contains itself: the pickle is a key, though not a lasting one.
    _warn_of_key("an argument")
    return hashlib.sha256(b"pickle" + pickling.dumps(value)[0]).digest()


def as_released(value: Any) -> bytes:
    """Return the key that releases up to 1.0.0 had for a value. Raises whatever its own code raises."""
    return _hashed(value, _AsReleased)


def of_variables(program: Program) -> dict[str, str]:
    """Return short keys of the variables of imported modules that count for a function's key, by name."""
    reach = program.reach
    used = [one for one in program.sent.items() if one[0] in reach.used and one[0][0] in reach.modules]
    return _short_keys(used, describe, partial(_OfProgram, reach=reach))


def of_settings(settings: Any) -> dict[str, str]:
    """Return short keys of settings, by name."""
    return _short_keys(settings, statements.describe, _Hashing)


def _short_keys(pairs: Any, name_of: Callable[[Any], str], make: Any) -> dict[str, str]:
    return {name_of(one): key[:8].hex() for one, value in pairs if (key := _key_or_none(value, make))}


def of_program(program: Program, settings: Any, by_source: bool = False) -> bytes | None:
    """Return the key of a function with the variables that it can read, and with the settings.

    With `by_source` it covers the text of functions instead of their compiled code. It is None then if a text
    is unknown, or may have changed since this program read it.
    """
    reach = program.reach
    variables = sorted(
        (one for one in program.sent.items() if one[0] in reach.used), key=lambda one: repr(one[0])
    )
    value = sorted(reach.named.items()), variables
    make = partial(_OfProgram, reach=reach)
    try:
        parts = _hashed(value, make, by_source), _hashed(settings, _Hashing, by_source)
    except Exception:
        if by_source:
            return None
        names = ", ".join(
            describe(variable) for variable, value in variables if not _key_or_none(value, make)
        )
        _warn_of_key(names or "a setting")
        parts = os.urandom(32), b""
    return of_parts(parts)


def _key_or_none(value: Any, make: Any) -> bytes | None:
    with suppress(Exception):
        return _hashed(value, make)
    return None


def _warn_of_key(name: str) -> None:
    warn(f"a run cannot recognize {name} again, and will repeat its tasks: make it in the task instead")


@lru_cache(maxsize=4096)
def of_module(source: bytes) -> bytes:
    """Return the key of a module's text, without its comments, docstrings and layout."""
    try:
        tree = syntax.parse(source)
    except (SyntaxError, ValueError, RecursionError):
        return hashlib.sha256(source).digest()
    for node in ast.walk(tree) if b"__doc__" not in source else ():
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            body = node.body[ast.get_docstring(node) is not None :]
            node.body = [statement for statement in body if not isinstance(statement, ast.Pass)]
    return hashlib.sha256(ast.unparse(tree).encode("utf-8", "surrogatepass")).digest()


def of_call(args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> bytes:
    """Return the key of a call's arguments. Raises ArgumentError if they cannot be pickled.

    It covers the program's classes and functions that they refer to, but not the user's modules: the code
    bundle's key covers those.
    """
    if are_atoms(args) and (not kwargs or (are_atoms(kwargs.values()) and are_atoms(kwargs))):
        # Version 2 of marshal ignores identity.
        return hashlib.sha256(marshal.dumps((args, dict(kwargs)), 2)).digest()
    try:
        return of_value((args, dict(kwargs)))
    except Exception as error:
        raise ArgumentError(f"the arguments cannot be pickled: {reason(error)}; pass plain values") from error


def of_parts(parts: Iterable[str | bytes]) -> bytes:
    """Return the combined key of several strings and bytes."""
    digest = hashlib.sha256()
    for part in parts:
        data = part.encode() if isinstance(part, str) else part
        digest.update(b"%d:%s" % (len(data), data))
    return digest.digest()


def _hashed(value: Any, make: Callable[..., Any], by_source: bool = False, elements: Any = None) -> bytes:
    """Return the hash of a value, as written by a subclass of _Hashing."""
    instantiated = frozenset[type]()
    while True:
        digest = hashlib.sha256()
        hasher = make(SimpleNamespace(write=digest.update))
        hasher.begin(make, {} if elements is None else elements, instantiated, by_source)
        hasher.dump(value)
        found_late = hasher.without_slots.intersection(hasher.met.kinds)
        if not found_late:
            return digest.digest()
        instantiated |= found_late


class _Hashing(ByValue):
    """Writes what distinguishes values, and tokens for some, as persistent ids that are never loaded.

    Pickle records the slots of a class, in the class, when it meets an instance. So slots count only for
    classes with instances in the value, whatever was pickled before.

    Attributes:
        without_slots: The classes that were assumed to have no instances.
    """

    def begin(self, make: Any, elements: _Elements, instantiated: frozenset[type], by_source: bool) -> None:
        """Prepare a pass, given the known hashes of sets' elements and the classes with instances."""
        self.without_slots: set[type] = set()
        self._make = make
        self._instantiated = instantiated
        self._by_source = by_source
        self._elements = elements
        self._classes: dict[str, int] = {}
        self._sets: dict[int, tuple[int, Any]] = {}
        self._long: dict[int, tuple[bytes, Any]] = {}
        self._tuples: dict[int, tuple[int, Any]] = {}  # by id: how many it has when expanded, and itself

    def persistent_id(self, obj: Any) -> Any:
        """Return the token of an object; None to pickle it as usual, with a memo of written objects."""
        kind = type(obj)
        if kind not in _TOKENS:
            return None
        if kind is str:
            return self._text(obj)
        if kind is _Random:
            return b"n%d" % self._classes.setdefault(obj.text, len(self._classes))
        if kind is bytes:
            return b"b" + obj if len(obj) <= _LONG else self._digest(obj, b"B", obj)
        if kind is tuple:
            return self._tuple(obj)
        if kind is set:
            return self._set(obj)
        if kind is frozenset:
            return [_FROZENSET, *self._ordered(obj)]
        if kind is CodeType:
            return [_CODE, *(_source(obj) if self._by_source else self._code(obj))]
        return b"c" + struct.pack("<dd", obj.real, obj.imag)

    def _tuple(self, obj: tuple[Any, ...]) -> Any:
        if self._expanded(obj) > _EXPANSIONS:  # it shares so much that this would never end
            return b"t" + self._shared(obj)
        return [_TUPLE, *obj]

    def _shared(self, obj: Any) -> bytes:
        if type(obj) is not tuple or tuple not in map(type, obj):
            return self._hash_of(obj)
        if id(obj) not in self._long:
            self._long[id(obj)] = of_parts(map(self._shared, obj)), obj
        return self._long[id(obj)][0]

    def _expanded(self, obj: tuple[Any, ...]) -> int:
        if tuple not in map(type, obj):
            return 1
        if id(obj) not in self._tuples:
            self._tuples[id(obj)] = 1 + sum(self._expanded(one) for one in obj if type(one) is tuple), obj
        return self._tuples[id(obj)][0]

    def _code(self, code: CodeType) -> list[Any]:
        return _code(code, bool(set(_UNSTABLE) & set(code.co_names)))

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, getattr(sys.modules.get("scipy.spatial._ckdtree"), "cKDTree", ())):
            tree: Any = obj  # its pickle has addresses
            return type(obj), (
                tree.data,
                tree.leafsize,
                tree.boxsize,
                tree.indices,
                getattr(obj, "__dict__", None),
            )
        reduced = super().reducer_override(obj)
        if type(obj) not in _tried and type(reduced) is tuple:
            _try(obj)
        if type(obj) is TypeVar:
            reduced = self.dispatch_table[TypeVar](obj)
        elif not isinstance(obj, type | FunctionType):
            return reduced
        if not isinstance(reduced, tuple):
            return reduced
        make, arguments, *state = reduced
        if isinstance(obj, FunctionType):
            for namespace, name in product(arguments, ("__file__", "__path__")):  # the script's location
                if type(namespace) is dict:
                    namespace.pop(name, None)
        elif isinstance(obj, type) and len(state) == 4 and type(state[0]) is tuple:
            attributes = cloudpickle_layout.class_attributes(reduced)
            for name in (*_UNSTABLE, *(["__doc__"] if _has_generated_text(obj) else [])):
                attributes.pop(name, None)
            if obj not in self.met.kinds and obj not in self._instantiated:
                self.without_slots.add(obj)
                attributes.pop("__slotnames__", None)
            if not attributes.get("__annotations__", True):  # Python adds it on first access
                del attributes["__annotations__"]
        return make, tuple(map(_without_chance, arguments)), *state

    def _text(self, text: str) -> bytes:
        if len(text) > _LONG:
            return self._digest(text, b"S", text.encode("utf-8", "surrogatepass"))
        return b"s" + text.encode("utf-8", "surrogatepass")

    def _digest(self, obj: Any, tag: bytes, data: bytes) -> bytes:
        known = self._long.get(id(obj))
        if known is None:
            known = self._long[id(obj)] = tag + hashlib.sha256(data).digest(), obj
        return known[0]

    def _set(self, obj: set[Any]) -> Any:
        """Return the digest of a set; the same set has the same digest when it is met again."""
        known = self._sets.get(id(obj))
        if known is not None:
            return known[0]
        self._sets[id(obj)] = len(self._sets), obj
        return [_SET, *self._ordered(obj)]

    def _ordered(self, elements: Iterable[Any]) -> list[Any]:
        if {type(element) for element in elements} in _SORTABLE:
            return sorted(elements)
        return sorted(elements, key=self._hash_of)

    def _hash_of(self, element: Any) -> bytes:
        """Return the hash of a set's element. It may also be a set, which is written after this one."""
        known = self._elements.get(id(element))
        if known is None:
            known = self._elements[id(element)] = (
                _hashed(element, self._make, elements=self._elements),
                element,
            )
        return known[0]


class _AsReleased(_Hashing):
    """Must never write other bytes: users' runs have these keys."""

    def by_name(self, obj: Any) -> Any:
        """Return None: the keys have the objects of libraries as any others."""
        return None

    def reopened(self, obj: Any) -> Any:
        return handles.reduced(obj, as_released=True)


class _OfProgram(_Hashing, Definitions):
    """Also leaves out the docstrings of imported modules, and where their folder is."""

    def __init__(self, file: Any, reach: Any) -> None:
        super().__init__(file, reach, as_text=False)
        roots = {record.root for name in reach.modules if (record := imported.of(name))}
        self._roots = sorted(filter(None, roots), key=len, reverse=True)

    def persistent_id(self, obj: Any) -> Any:
        if self._roots and (type(obj) is str or isinstance(obj, PurePath)):
            for root in self._roots:
                if (str(obj) + os.sep).startswith(root + os.sep):
                    return b"p%b:%b" % (type(obj).__name__.encode(), os.fsencode(str(obj)[len(root) :]))
        return super().persistent_id(obj)

    def attributes(self, function: FunctionType) -> dict[str, Any]:
        found = super().attributes(function)
        return found if is_by_value(function.__module__ or "__main__") else found | {"__doc__": None}

    def whole(self, obj: Any, reduced: Any) -> Any:
        return reduced if isinstance(obj, type) else super().whole(obj, reduced)

    def _code(self, code: CodeType) -> list[Any]:
        return _code(code.replace(co_flags=code.co_flags & ~_HAS_DOCSTRING), True)


def _try(obj: Any) -> None:
    """Warn if two copies of a library's object have different keys: its pickle has addresses."""
    kind = type(obj)
    _tried.add(kind)
    home = top_of(str(kind.__module__))
    if is_own(home) or home in sys.stdlib_module_names or home in ("numpy", "pandas"):
        return
    try:
        copies = [pickle.loads(data) for data in [pickle.dumps(obj)] * 2]
        keys = {_hashed(copy, _Hashing) for copy in copies}
    except Exception:
        return
    if len(keys) > 1:
        _warn_of_key(f"an object of {kind.__module__}.{kind.__qualname__}")


def _without_chance(argument: Any) -> Any:
    return (
        _Random(argument)
        if type(argument) is str and cloudpickle_layout.CLASS_NUMBER.fullmatch(argument)
        else argument
    )


def _has_generated_text(cls: type) -> bool:
    """Return whether it is a dataclass with a generated docstring: sets in it have no fixed order."""
    if not dataclasses.is_dataclass(cls) or not cls.__doc__:
        return False
    return cls.__doc__ == cls.__name__ + str(inspect.signature(cls)).replace(" -> None", "")


def _source(code: CodeType) -> list[Any]:
    """Return a function's text. Raises OSError if it may differ from the one that this program runs."""
    is_repeated = code.co_filename.startswith("<again")  # a statement of settings/statements.py
    if not is_repeated and Path(code.co_filename).stat().st_mtime > _BEGAN:
        raise OSError("the file was changed")
    return [code.co_name, inspect.getsource(code)]


def _code(code: CodeType, by_steps: bool) -> list[Any]:
    """Return what a code object does, without its location; with `by_steps`, without unused constants."""
    steps = _steps(code) if by_steps else [code.co_code, code.co_consts]
    return [
        code.co_name,
        getattr(code, "co_qualname", None),
        code.co_argcount,
        code.co_posonlyargcount,
        code.co_kwonlyargcount,
        code.co_flags,
        steps,
        code.co_names,
        code.co_varnames,
        code.co_freevars,
        code.co_cellvars,
        getattr(code, "co_exceptiontable", None),
    ]


def _steps(code: CodeType) -> list[Any]:
    """Return the instructions with their constants, except those for the location of a class."""
    steps: list[Any] = []
    for instruction in dis.get_instructions(code):
        if instruction.opname == "EXTENDED_ARG":  # its value is in the argument of the next one
            continue
        if instruction.opname == "STORE_NAME" and instruction.argval in _UNSTABLE:
            steps.pop()
        of_constant = instruction.opcode in dis.hasconst
        steps.append((instruction.opcode, instruction.argval if of_constant else instruction.arg))
    return steps
