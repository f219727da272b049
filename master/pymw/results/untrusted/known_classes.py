"""Makes more instances of a class quickly, once the interpreter has checked the first one.

Rows of them are left to pickle's own reader; in trees and other shapes the interpreter skips its checks.
The reader in C would call methods of a class, such as `__setstate__` or the setter of a property. So a class
is taken only if it has none of those, and after the interpreter has built one instance; the others must have
the same attributes. The interpreter builds the values of calls here, too.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from functools import partial
from pickle import UnpicklingError
from types import GetSetDescriptorType, MemberDescriptorType
from typing import Any

from pymw.results.untrusted import libraries
from pymw.results.untrusted.classes import OF_DATACLASS
from pymw.results.untrusted.nesting import ATOMS, holds, slots_of
from pymw.results.untrusted.placeholders import Name, Placeholder
from pymw.results.untrusted.program_classes import definer, is_named_tuple, members_of, static

Key = tuple[str, str]

NEW = b")\x81"  # the opcodes after the name of a class that make an instance without arguments
_TEXT = frozenset({str})
_ASKED = ("__new__", "__getattribute__", "__getattr__")  # by pickle's reader


@dataclass(frozen=True)
class _Known:
    """A class whose instances may be made.

    names: their attributes. slots: where these are, unless in `__dict__`. listed: their order in a state that
    is a list.
    """

    cls: type
    names: frozenset[str] = frozenset()
    slots: Mapping[str, Any] = field(default_factory=dict)
    listed: tuple[str, ...] = ()

    def contents(self, made: Any) -> Any:
        """Return what an instance has in it. Raises AttributeError, ValueError if an attribute is missing."""
        if issubclass(self.cls, tuple):
            return made
        if holds(self.cls) is dict:
            if vars(made).keys() != self.names:
                raise ValueError
            return vars(made).values()
        return [getattr(made, name) for name in self.names]


def _known(cls: type, made: Any) -> _Known | None:
    """Return a class if pickle's reader runs nothing of it when it makes instances."""
    if libraries.new(cls) is not None:
        return None
    if issubclass(cls, tuple):
        return _Known(cls) if is_named_tuple(cls) else None
    if any(static(cls, name) is not getattr(object, name, None) for name in _ASKED):
        return None
    state = static(cls, "__setstate__")
    if state is not OF_DATACLASS and (state is not None or not _has_plain_attributes(cls)):
        return None
    names = vars(made) if holds(cls) is dict else slots_of(cls) if holds(cls) is tuple else ()
    listed = tuple(each.name for each in fields(made)) if state is not None else ()
    return _Known(cls, frozenset(names), slots_of(cls), listed) if names else None


def _has_plain_attributes(cls: type) -> bool:
    """Return whether setting an attribute runs nothing, whatever its name is."""
    sets = definer(cls, "__setattr__")
    if sets is not object and not _is_frozen(sets):
        return False
    return all(_can_be_set(member) for base in cls.__mro__[:-1] for member in members_of(base).values())


def _is_frozen(cls: Any) -> bool:
    """Return whether it is a frozen dataclass: its `__setattr__` refuses, and it cannot have another one."""
    return getattr(members_of(cls).get("__dataclass_params__"), "frozen", False) is True


def _can_be_set(member: Any) -> bool:
    """Return whether setting an attribute of this name runs nothing."""
    if type(member) is property:
        return member.fset is None
    return type(member) in (MemberDescriptorType, GetSetDescriptorType) or not hasattr(
        type(member), "__set__"
    )


class KnownClasses:
    """The classes of one pickle.

    found: classes by module and name, as the interpreter has found them. call: builds what a call returns.
    """

    def __init__(self, found: Mapping[Key, type | None], call: Callable[[Name, Any], Any]) -> None:
        self._found = found
        self._call = call
        self._known: dict[type, _Known | None] = {}
        self.by_name: dict[bytes, type] = {}  # as lines of the pickle; without tuples

    def learn(self, made: Any) -> None:
        """Take an instance that the interpreter has made as the pattern for others."""
        cls = type(made)
        if cls not in self._known:
            known = self._known[cls] = _known(cls, made)
            key = cls.__module__, cls.__qualname__
            if known is not None and known.names and self._found.get(key) is cls:
                self.by_name["\n".join(key).encode()] = cls

    def complete(self, made: Any, state: Any) -> int:
        """Give an instance the attributes that the pattern has; return how many, or 0 for any other state."""
        known = self._known.get(type(made))
        if known is None:
            return 0
        if known.listed:
            if type(state) is list and len(state) == len(known.listed):
                state = dict(zip(known.listed, state, strict=True))
        elif type(state) is tuple and len(state) == 2 and state[0] is None:
            state = state[1]
        # The types first: comparing keys of other classes would run their code.
        if type(state) is not dict or not _TEXT.issuperset(map(type, state)) or state.keys() != known.names:
            return 0
        if known.slots:
            for name, value in state.items():
                known.slots[name].__set__(made, value)
        else:
            made.__dict__.update(state)
        return len(state)

    def finder(self, run: bytes) -> Callable[[str, str], Any]:
        """Return the `find_class` for a part of the pickle."""
        met: dict[Key, Any] = {}

        def find(module: str, name: str) -> Any:
            key = module, name
            if key not in met:
                met[key] = self._find(key, run)
            return met[key]

        return find

    def _find(self, key: Key, run: bytes) -> Any:
        cls = self._found.get(key)
        if cls is None or cls not in self._known:
            return partial(self._made_by_call, Name(*key))
        written = "c{}\n{}\n".format(*key).encode()
        # A call of the class would run its __init__. These bytes may be in a text as well: then the run is
        # read opcode by opcode.
        is_called = run.count(written) != run.count(written + NEW) and not issubclass(cls, tuple)
        # The __setstate__ that takes a list would drop surplus values without a word.
        if (known := self._known[cls]) is None or known.listed or is_called:
            raise UnpicklingError(f"{cls.__name__} in a run of plain values")
        return cls

    def _made_by_call(self, name: Name, *args: Any) -> Any:
        made = self._call(name, args)
        if isinstance(made, Placeholder | BaseException):
            raise UnpicklingError(f"{name.name} in a run of plain values")
        return made

    def check(self, values: Any) -> None:
        """Raise ValueError or AttributeError if an instance in a run lacks what those before it had."""
        while values:
            inside: list[Any] = []
            for value in values:
                kind = type(value)
                if kind in ATOMS:
                    continue
                if kind is dict:
                    inside += value.values()
                elif kind in (list, tuple):
                    inside += value
                elif (known := self._known.get(kind)) is not None:
                    inside += known.contents(value)
            values = inside
