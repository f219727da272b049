"""Builds instances of the user's classes without running a line of them.

An instance is made by the built-in class that its own is based on, and given its attributes; __new__,
__init__, __reduce__, __setstate__, properties and __setattr__ are not called. A class that needs one of these
cannot be read.
"""

from __future__ import annotations

import dataclasses
import enum
import sys
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from importlib.util import find_spec
from types import FunctionType, GetSetDescriptorType, MappingProxyType
from typing import Any

from pymw_worker.pickling import added_attributes, raised

from pymw.results.untrusted import accounting, exceptions, functions, libraries, program_classes
from pymw.results.untrusted.hashing import Hashing
from pymw.results.untrusted.libraries import name_of
from pymw.results.untrusted.nesting import ATOMS, slots_of
from pymw.results.untrusted.placeholders import Key, refusal
from pymw.results.untrusted.program_classes import static

_METHODS = (FunctionType, classmethod, staticmethod)  # a property is asked before an attribute of its name

_VALUES = (int, float, complex, str, bytes)
_FILLED = (object, list, dict, set, OrderedDict)
# How dataclasses with slots that are frozen get their attributes.
OF_DATACLASS = getattr(dataclasses, "_dataclass_setstate", None)


def set_attributes(made: Any, state: Any) -> None:
    """Set attributes as a pickle has them: a dictionary, or of a class with slots a pair of two.

    Raises UntrustedResult for names that are not text, for methods, and for names such as
    `__array_interface__`, by which numpy finds an object's memory.
    """
    cls: type = type(made)
    slots, attributes = _places(cls)
    for name, value in named(cls, state).items():
        if name in slots:
            slots[name].__set__(made, value)
        elif is_special(name) or _is_method(cls, name):
            raise refusal(f"{name_of(cls)}.{name}")
        else:
            attributes.__get__(made)[name] = value


def named(cls: type, state: Any) -> dict[str, Any]:
    """Return the attributes that a state has, by name. Raises UntrustedResult."""
    attributes: dict[str, Any] = {}
    has_slots = type(state) is tuple and len(state) == 2
    parts = state if has_slots else (state,)
    for part in parts:
        if part is not None and (type(part) is not dict or not {str}.issuperset(map(type, part))):
            raise refusal(f"{name_of(cls)}.__setstate__")
        attributes.update(part or {})
    return attributes


def is_special(name: str) -> bool:
    """Return whether Python or a library might act on an attribute of this name."""
    return name.startswith("__") and name.endswith("__") and name != "__doc__"


@lru_cache(maxsize=4096)
def _places(cls: type) -> tuple[dict[str, Any], Any]:
    """Return a class's slots, and the getter of an instance's attributes, ignoring a redefined `__dict__`."""
    places = [base.__dict__["__dict__"] for base in cls.__mro__ if "__dict__" in base.__dict__]
    return slots_of(cls), next((place for place in places if type(place) is GetSetDescriptorType), None)


def _is_method(cls: type, name: str) -> bool:
    """Return whether an attribute of this name would replace a method, unless it is described."""
    base = next((base for base in cls.__mro__ if name in base.__dict__), None)
    return base is not None and isinstance(base.__dict__[name], _METHODS) and not libraries.is_data(base)


class Classes:
    """Builds instances of the classes that the user allows, and of those that are data.

    Attributes:
        arrays: The subclasses of numpy's array that the user allows. numpy_values.py builds those.
    """

    def __init__(self, allow: Iterable[Callable[..., Any] | str]) -> None:
        """Allow classes, functions, and libraries by name. Raises TypeError for anything else."""
        self._classes: dict[Key, type] = {}
        self.arrays: dict[Key, type] = {}
        self._functions = set[Any]()
        self._libraries = set[str]()
        self._bases: dict[type, type] = {}
        self._fields: dict[type, frozenset[str]] = {}
        self._named = set[type]()
        libraries.prepare()
        for each in allow:
            if isinstance(each, str):
                self._allow_library(each)
            elif isinstance(each, type) and _is_array(each):
                self.arrays[each.__module__, each.__qualname__] = each
            elif isinstance(each, type):
                self._admit(each)
                self._named.add(each)
                self._classes[each.__module__, each.__qualname__] = each
            elif functions.is_function(each):
                self._functions.add(functions.unbound(each))
            else:
                raise TypeError(f"allow takes classes, functions and names of libraries, not {each!r}")

    def _allow_library(self, name: str) -> None:
        if not name.isidentifier() or find_spec(name) is None:
            raise TypeError(f"allow has the library {name!r}, which is not installed here")
        self._libraries.add(name)

    def _admit(self, cls: type) -> None:
        self._bases[cls] = _built_in_base(cls)
        self._fields[cls] = _fields(cls)

    def find(self, key: Key) -> type | None:
        """Return the class of this name, or None if its instances must not be built."""
        return self.admitted(self._classes.get(key) or self._of_library(key) or program_classes.find(key))

    def admitted(self, cls: type | None) -> type | None:
        """Return a class that is data, or None if its instances cannot be built."""
        if cls is not None and cls not in self._bases:
            try:
                self._admit(cls)
            except TypeError:
                return None
        return cls

    def _of_library(self, key: Key) -> type | None:
        """Return a class of a library that the user allows."""
        module, name = key
        if module.partition(".")[0] not in self._libraries:
            return None
        if module not in sys.modules:
            libraries.import_part(module)
        cls = program_classes.loaded(module, name)
        if cls is None or program_classes.has_finalizer(cls):
            return None
        self._named.add(cls)
        return cls

    def function(self, key: Key) -> functions.Function | None:
        """Return the function or method of this name, whether or not the user allows it; or None."""
        module, _ = key
        if module.partition(".")[0] in self._libraries and module not in sys.modules:
            libraries.import_part(module)
        return functions.named(key)

    def lists(self, function: functions.Function) -> bool:
        """Return whether the user allows this function itself."""
        return functions.unbound(function.value) in self._functions

    def covers(self, function: functions.Function) -> bool:
        """Return whether the user allows the class or library that defines a function."""
        is_of_class = any(cls is function.definer for cls in self._classes.values())
        return is_of_class or function.library in self._libraries

    def is_unlisted_callable(self, cls: type) -> bool:
        """Return whether a call of an instance runs code for which neither user nor description vouches."""
        own = program_classes.definer(cls, "__call__")
        # A described base is not enough: sympy's Poly adds a `__call__` that evaluates text.
        if own is None or libraries.is_data(own):
            return False
        return cls not in self._classes.values() and not issubclass(cls, enum.Enum)

    def check_key(self, cls: type) -> bool:
        """Raise UntrustedResult unless instances may be hashed and compared.

        Return whether the hash depends on what an instance contains.
        """
        own = program_classes.definer(cls, "__hash__")
        is_described = libraries.new(cls) is not None or (own is not None and libraries.is_data(own))
        is_allowed = cls not in self._bases or cls in self._named or is_described
        if not is_allowed and not program_classes.hashes_itself(cls):
            raise refusal(name_of(cls), "as a key")
        return own is None or not (own is object or libraries.is_unique(own))

    def has(self, cls: type) -> bool:
        """Return whether find has returned the class, or the user allows it."""
        return cls in self._bases

    def fields(self, cls: type) -> frozenset[str]:
        """Return the attributes that each instance must have: the fields of a dataclass."""
        return self._fields[cls]

    @staticmethod
    def member(kind: type | None, name: str) -> Any:
        """Return the member of an enumeration by its name, or None."""
        if kind is None or not issubclass(kind, enum.Enum):
            return None
        return static(kind, "_member_map_").get(name)

    def new(
        self, cls: type, args: tuple[Any, ...], keywords: Mapping[str, Any] = MappingProxyType({})
    ) -> Any:
        """Build what __new__ returns. Raises UntrustedResult, TypeError."""
        if keywords and (self._bases[cls] is not tuple or static(cls, "_fields") is None):
            raise refusal(name_of(cls), "with keyword arguments for its __new__")
        base: Any = self._bases[cls]
        if issubclass(cls, enum.Enum):
            return _enum_member(cls, args)
        if issubclass(cls, BaseException):
            return exceptions.build(cls, args)
        if base is tuple:
            instance = _tuple(cls, args)
            if keywords:  # named tuples of scipy.stats have more than their fields
                set_attributes(instance, dict(keywords))
            return instance
        if base is complex and len(args) == 2 and {float}.issuperset(map(type, args)):
            args = (complex(*args),)
        if base in _VALUES and len(args) == 1 and type(args[0]) is base:
            return base.__new__(cls, args[0])  # type: ignore[arg-type]
        if base in _FILLED and not args:
            return base.__new__(cls)
        raise refusal(name_of(cls), "with arguments for its __new__")

    def call(self, cls: type, args: tuple[Any, ...], hashing: Hashing) -> Any:
        """Build what a call of the class returns. Raises UntrustedResult, TypeError."""
        if issubclass(cls, enum.Enum | BaseException) or program_classes.is_named_tuple(cls):
            return self.new(cls, args)
        if self._bases[cls] is OrderedDict and not args:
            return self.new(cls, args)
        if self._bases[cls] is set and len(args) == 1 and type(args[0]) is list:
            empty_set: Any = set.__new__(cls)
            hashing.fill_set(empty_set, args[0])
            return empty_set
        raise refusal(name_of(cls), "by a call of it, as its __reduce__ wants")

    def complete(self, made: Any, state: Any) -> None:
        """Give an instance its attributes. Raises UntrustedResult, TypeError."""
        if not can_be_completed(type(made)):
            raise refusal(f"{name_of(type(made))}.__setstate__")
        self.furnish(made, state)

    def furnish(self, made: Any, state: Any) -> None:
        """Set the attributes of an instance. Raises UntrustedResult."""
        cls = type(made)
        if type(state) is list or (type(state) is tuple and static(cls, "__setstate__") is OF_DATACLASS):
            names = [field.name for field in dataclasses.fields(cls)]  # of a dataclass with slots
            state = dict(zip(names, state, strict=True))
        if missing := self._fields[cls] - named(cls, state).keys():
            raise refusal(name_of(cls), f"without its field {min(missing)}", checked=True)
        set_attributes(made, state)
        accounting.check_set(made, "__setstate__")


def _fields(cls: type) -> frozenset[str]:
    if not dataclasses.is_dataclass(cls):
        return frozenset()
    # A field that is a descriptor, other than a slot, keeps its value under a name of its choice.
    names = [field.name for field in dataclasses.fields(cls) if field.init]
    return frozenset(
        name for name in names if name in slots_of(cls) or not hasattr(type(static(cls, name)), "__set__")
    )


def _enum_member(cls: type[enum.Enum], args: tuple[Any, ...]) -> Any:
    """Return the member with this value, or a combination of flags."""
    value = args[0] if len(args) == 1 else None
    if type(value) in ATOMS or (type(value) is tuple and ATOMS.issuperset(map(type, value))):
        for member in static(cls, "_member_map_").values():
            if type(member._value_) is type(value) and member._value_ == value:
                return member
        if issubclass(cls, enum.Flag) and type(value) is int and _missing_of(cls) == "enum":
            return enum.EnumMeta.__call__(cls, value)  # a subclass of EnumMeta may override it
    raise refusal(name_of(cls), f"of {str(args)[:40]}")


def _missing_of(cls: type) -> Any:
    """The module of the function that makes missing members."""
    return getattr(getattr(static(cls, "_missing_"), "__func__", None), "__module__", None)


def _tuple(cls: type, args: tuple[Any, ...]) -> Any:
    fields = static(cls, "_fields")
    if fields is not None and len(args) == len(fields):
        return tuple.__new__(cls, args)
    if fields is None and len(args) == 1 and type(args[0]) is tuple:
        return tuple.__new__(cls, args[0])
    raise refusal(name_of(cls), "with arguments for its __new__")


def _is_array(cls: type) -> bool:
    """Return whether a class is derived from numpy's array, and is pickled like that."""
    if libraries.new(cls) is not None or not added_attributes.are_all_added(cls):
        return False
    return raised.built_in(cls) is getattr(sys.modules.get("numpy"), "ndarray", None)


def can_be_allowed(cls: type) -> bool:
    """Return whether instances could be built if the user allowed the class."""
    if type(static(type(cls), "__getattribute__")) is FunctionType:  # which would be asked for each attribute
        return True
    if _is_array(cls):
        return True
    try:
        _built_in_base(cls)
    except TypeError:
        return False
    return True


def can_be_called(cls: type) -> bool:
    """Return whether a call of the class can be replaced by building its result."""
    return issubclass(cls, enum.Enum | BaseException | tuple | OrderedDict | set)


def can_be_completed(cls: type) -> bool:
    """Return whether an instance's state is its attributes, without a `__setstate__` that has to run."""
    for base in libraries.bases_of(cls):
        if (own := program_classes.members_of(base).get("__setstate__")) is not None:
            return own is OF_DATACLASS or issubclass(cls, BaseException) or libraries.is_data(base)
    return True


def _built_in_base(cls: type) -> type:
    """Return the built-in base that fixes the layout of instances. Raises TypeError if it is unsupported."""
    if libraries.new(cls) is not None:
        return object
    base: Any = raised.built_in(cls)
    is_group = base is BaseExceptionGroup and issubclass(cls, Exception)
    known = issubclass(base, Exception) or issubclass(cls, enum.Enum) or base in (*_VALUES, *_FILLED, tuple)
    if (known or is_group) and not program_classes.is_compiled(cls):
        return base  # type: ignore[no-any-return]
    raise TypeError(f"{name_of(cls)} cannot be allowed: it is built on {name_of(base)}, which is not read")
