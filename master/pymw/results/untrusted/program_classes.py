"""Finds classes of the running program by name, without running anything.

A stranger's result may hold instances of the program's own classes and of installed libraries' classes, and
the records (dataclasses and the like), enumerations and exceptions of Python's library. Only classes are
taken whose instances are data: they can be made, kept and thrown away without a line of theirs being run.
"""

from __future__ import annotations

import dis
import enum
import re
import sys
import typing
from abc import ABCMeta
from collections import Counter, namedtuple
from collections.abc import Callable, Iterator, Mapping
from functools import lru_cache
from importlib.machinery import ModuleSpec
from types import (
    BuiltinFunctionType,
    FunctionType,
    GetSetDescriptorType,
    MappingProxyType,
    MemberDescriptorType,
    MethodDescriptorType,
    ModuleType,
    WrapperDescriptorType,
)
from typing import Any

from pymw_worker.pickling import raised
from pymw_worker.pickling.values import name_with_fields

from pymw.programs.own_modules.module_origin import Owner, origin_of
from pymw.results.untrusted import libraries
from pymw.results.untrusted.placeholders import Key

HEAP_TYPE = 1 << 9  # Py_TPFLAGS_HEAPTYPE: a class that Python code has made
_METACLASSES = (type, ABCMeta, enum.EnumMeta, type(typing.Protocol))
_MAKE_CLASSES = {
    *("__new__", "__init__", "__prepare__", "__call__", "__setattr__", "__dir__", "__repr__", "__doc__"),
    *("__module__", "__annotations__", "__firstlineno__", "__static_attributes__"),
}
# What dataclasses, attrs and pydantic add to a class.
_FIELDS = ("__dataclass_fields__", "__attrs_attrs__", "__pydantic_validator__")
# With one of these, code of the class would run although the program does not call it.
_ACTIVE = ("__del__", "__getattribute__", "__getattr__", "__class__")
_OF_C = (WrapperDescriptorType, MethodDescriptorType, GetSetDescriptorType)
# Python's own modules whose classes are data.
_OF_DATA = ("collections", "ipaddress", "statistics")
_RECORDS = (("argparse", "Namespace"), ("subprocess", "CompletedProcess"))
_SIGNALS = (StopIteration, StopAsyncIteration)
names_of: Callable[[Any], Mapping[str, Any]] = vars(ModuleType)["__dict__"].__get__
members_of: Callable[[type], MappingProxyType[str, Any]] = type.__dict__["__dict__"].__get__
qualname_of: Callable[[type], str] = type.__dict__["__qualname__"].__get__
# Where classes say to be that a program makes by a call: the second one before Python 3.12.
_NAMELESS = ("__main__", "types")
_WITH_FIELDS = re.compile(r"(?P<name>\w+)\((?P<fields>[\w, ]+)\)")


def find(key: Key) -> type | None:
    """Return the class of this module and name, or None if strangers must not send instances of it."""
    module, name = key
    libraries.import_described(module)
    cls = loaded(module, name)
    if cls is None:
        return None
    if libraries.new(cls) is not None:
        return cls
    if members_of(cls).get("__module__") != module or not is_passive(cls):
        return None
    owner = owner_of(module)
    if owner in (Owner.USER, Owner.INSTALLED):
        good = is_error(cls) or not issubclass(cls, BaseException)
    elif owner is Owner.PYTHON:
        only_error = all(issubclass(base, BaseException) for base in cls.__mro__[:-1])
        is_data = _is_record(cls) or module in _OF_DATA or key in _RECORDS
        good = only_error if issubclass(cls, BaseException) else is_data
    else:
        good = False
    return cls if good else None


def made_by_calls() -> dict[Key, type]:
    """Return the program's classes that are data, including those that are not found by their names."""
    named = list(_own_with_names())
    counts = Counter(key for key, _ in named)

    def is_data(key: Key, cls: type) -> bool:
        if _is_record(cls) or issubclass(cls, BaseException):
            return _is_record(cls) or is_error(cls)
        # Only its name identifies a plain class. The module `types` also has some of Python's own.
        return counts[key] == 1 and key[0] != "types"

    return {key: cls for key, cls in dict(named).items() if is_passive(cls) and is_data(key, cls)}


def all_own() -> dict[Key, type]:
    """Return the program's classes by the names that they say they have, which takes some milliseconds.

    Those of Point = namedtuple("Pt", "x y") and of dataclasses.make_dataclass are not in a module by that
    name; and under a profiler __main__ is another module than the program. A task names a class that it has
    made with its fields, so that only one with the same fields takes its place.
    """
    return dict(_own_with_names())


def _own_with_names() -> Iterator[tuple[Key, type]]:
    waiting: list[type] = [object]
    met = {id(object)}
    while waiting:
        below: list[type] = type.__subclasses__(waiting.pop())
        for cls in below:
            if id(cls) not in met:
                met.add(id(cls))
                waiting.append(cls)
                module: Any = members_of(cls).get("__module__")
                # A printable subclass has its base's name.
                if _is_own(module) and raised.Printable not in libraries.bases_of(cls):
                    name = qualname_of(cls)
                    for spelling in {name, name_with_fields(name, members_of(cls))}:
                        yield (module, spelling), cls


@lru_cache(maxsize=1024)
def new_named_tuple(key: Key) -> type | None:
    """Return a class for a name such as Row(x, y), of named tuples that a task has made; None for others."""
    match = _WITH_FIELDS.fullmatch(key[1])
    if match is None:
        return None
    fields = tuple(match["fields"].split(", "))
    try:
        # It accepts only identifiers. With `rename`, these include the _1 that pandas has for other columns.
        cls: Any = namedtuple(match["name"], fields, rename=True, module=key[0])  # type: ignore[misc]
    except (ValueError, SyntaxError):
        return None
    return cls if cls._fields == fields else None


def loaded(module: str, name: str) -> type | None:
    """Return the class of this name in a module that the program has imported, or None."""
    home = sys.modules.get(module)
    if not issubclass(type(home), ModuleType):
        return None
    names = names_of(home)
    target: Any = None
    for part in name.split("."):
        target = names.get(part)
        if not issubclass(type(target), type):
            return None
        names = members_of(target)
    return target  # type: ignore[no-any-return]


def owner_of(module: str) -> Owner | None:
    """Return who has written a module that has been imported."""
    if module == "__main__":
        return Owner.USER
    if not issubclass(type(sys.modules[module]), ModuleType):  # a library has put something else there
        return None
    spec = names_of(sys.modules[module]).get("__spec__")
    return _owner_by_file(module, spec.origin) if type(spec) is ModuleSpec else None


@lru_cache(maxsize=1024)
def _owner_by_file(module: str, origin: str | None) -> Owner | None:
    place = origin_of(module)
    return place and place.owner


def _is_record(cls: type) -> bool:
    if issubclass(cls, enum.Enum) or any(definer(cls, name) is not None for name in _FIELDS):
        return True
    return issubclass(cls, tuple) and type(static(cls, "_fields")) is tuple


def is_error(cls: type) -> bool:
    """Return whether it is an exception that ends neither a loop nor the program."""
    return issubclass(cls, Exception) and not issubclass(cls, _SIGNALS)


def _is_own(module: Any) -> bool:
    return module in _NAMELESS or (
        type(module) is str and module in sys.modules and owner_of(module) is Owner.USER
    )


def has_plain_metaclass(cls: type) -> bool:
    """Return whether the attributes of a class can be read without running code of its metaclass."""
    kind = type(cls)
    if type(kind) is not type:
        return False
    return libraries.is_data(kind) or all(
        base in _METACLASSES or _only_makes_classes(base) for base in libraries.bases_of(kind)[:-1]
    )


def _only_makes_classes(metaclass: type) -> bool:
    """Return whether Python calls none of its methods when a class is looked at, hashed or compared."""
    return _MAKE_CLASSES.issuperset(name for name in members_of(metaclass).copy() if name.startswith("__"))


def is_passive(cls: type) -> bool:
    """Return whether instances can be made and thrown away without running anything of their class."""
    if not has_plain_metaclass(cls):
        return False
    for base in written_in_python(cls):
        members = members_of(base)
        if members.get("__module__") != "enum" and not libraries.is_data(base):
            if any(name in members for name in _ACTIVE):
                return False
            if type(members.get("__dict__")) not in (type(None), GetSetDescriptorType):
                return False
    return True


def has_finalizer(cls: type) -> bool:
    """Return whether a `__del__` would act on the attributes of an instance that is thrown away."""
    bases = (base for base in libraries.bases_of(cls) if "__del__" in members_of(base))
    return any(_uses_instance(members_of(base)["__del__"]) for base in bases if not libraries.is_data(base))


def _uses_instance(method: Any) -> bool:
    """Return whether a method without further parameters may use its `self`."""
    if type(method) is not FunctionType:
        return True
    code = method.__code__
    # A decorator's wrapper has *args. A closure and super() get `self` without loading it.
    if code.co_argcount != 1 or code.co_cellvars or "super" in code.co_names:
        return True
    used = set[Any]()
    for instruction in dis.get_instructions(code):
        if instruction.opcode in dis.haslocal:
            # Since Python 3.13, one instruction may load two variables.
            used.update(instruction.argval if type(instruction.argval) is tuple else [instruction.argval])
    return code.co_varnames[0] in used


def written_in_python(cls: type) -> Iterator[type]:
    """Iterate over the class and its bases, without those that are built into Python."""
    return (base for base in cls.__mro__ if base.__flags__ & HEAP_TYPE and base is not typing.Generic)


@lru_cache(maxsize=4096)
def is_compiled(cls: type) -> bool:
    """Return whether C code has made one of its bases: then attributes are not all that instances have."""
    return any(_is_written_in_c(base) for base in written_in_python(cls))


def _is_written_in_c(base: type) -> bool:
    members = members_of(base).copy()
    for name, member in members.items():
        kind = type(member)
        if kind is BuiltinFunctionType and name == "__new__" and member.__self__ is base:
            return True
        if kind in _OF_C and member.__objclass__ is base and name not in ("__dict__", "__weakref__"):
            return True
        if kind is MemberDescriptorType and member.__objclass__ is base and "__slots__" not in members:
            return True
    return False


def hashes_itself(cls: type) -> bool:
    """Return whether hashing and comparing instances runs only what Python itself has made for the class."""
    return all(_is_generated(static(cls, name)) for name in ("__hash__", "__eq__"))


def _is_generated(method: Any) -> bool:
    if type(method) is not FunctionType:
        return True  # of a built-in class, or None
    return method.__module__ == "enum" or method.__code__.co_filename == "<string>"  # as in dataclasses


def is_named_tuple(cls: type) -> bool:
    """Return whether making one runs nothing but what collections.namedtuple has made."""
    new: Any = getattr(static(cls, "__new__"), "__func__", None)
    if type(new) is not FunctionType or static(cls, "__init__") is not object.__init__:
        return False
    return "_tuple_new" in new.__globals__ and not new.__globals__["__builtins__"]


def static(cls: type, name: str) -> Any:
    """Return a class's attribute as it is stored, without calling a descriptor; None if there is none."""
    base = definer(cls, name)
    return None if base is None else members_of(base)[name]


def definer(cls: type, name: str) -> type | None:
    """Return the class, among this one and its bases, that defines an attribute."""
    return next((base for base in cls.__mro__ if name in members_of(base)), None)
