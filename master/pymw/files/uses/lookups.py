"""Looks up variables, attributes and items, without running the code of the program's objects."""

from __future__ import annotations

import ast
import builtins
import inspect
import io
import os
import sys
from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from functools import partial
from pathlib import PurePath
from types import FunctionType, MemberDescriptorType, ModuleType
from typing import NamedTuple

from pymw.files import strings
from pymw.files.uses.containers import Containers, is_key, something_in
from pymw.files.uses.record import Doubt, Record
from pymw.files.uses.sources import Definition
from pymw.files.uses.values import (
    DOUBT,
    SEQUENCES,
    UNKNOWN,
    Call,
    Instance,
    Method,
    OpenFile,
    Several,
    StandIn,
    Unknown,
    computed,
    native,
    perhaps,
)
from pymw.programs.own_modules.module_origin import is_own

# These only pass a call on to the program's function.
_CALLERS = ("joblib.parallel", "sklearn.utils.parallel")


class State(NamedTuple):
    """A scope's variables, the task's current folder, and the doubt that the task gets to some place."""

    variables: dict[str, object]
    folder: object
    doubt: Doubt


class Exit(NamedTuple):
    """A `return`, `break` or `continue` that the task may get to, and the state there."""

    statement: ast.stmt
    state: State


@dataclass(eq=False)
class Scope:
    """The state of one call, comprehension, class body or module.

    Attributes:
        namespace: The variables of its module.
        variables: Its own.
        outer: The scope around its definition.
        is_call: Whether its variables end with it, so that only its own statements see them.
        is_live: Whether the task may get into it at all.
        shared: The variables that it declares `global` or `nonlocal`.
        trace: The statements so far that the task may run.
        exits: Those of them that the statements being evaluated depend on.
        returned: What it may return.
        yielded: What it may yield, in order; None if it is not a generator.
        is_order_known: Whether it yields exactly that.
        folders_at_yield: The task's current folder at each `yield`.
    """

    namespace: dict[str, object]
    variables: dict[str, object] = field(default_factory=dict)
    outer: Scope | None = None
    is_call: bool = False
    is_live: bool = True
    shared: set[str] = field(default_factory=set)
    trace: list[ast.stmt] = field(default_factory=list)
    exits: list[Exit] = field(default_factory=list)
    returned: list[object] = field(default_factory=list)
    yielded: list[object] | None = None
    is_order_known: bool = True
    folders_at_yield: list[object] = field(default_factory=list)

    def holder_of(self, name: str) -> Scope | None:
        """Return the nearest scope that has a variable; None for one of the module."""
        scope: Scope | None = self
        while scope is not None and name not in scope.variables:
            scope = scope.outer
        return scope


@dataclass(eq=False)
class Closure(StandIn):
    """A function that the task defines."""

    definition: Definition
    scope: Scope


class Lookups(ABC):
    """The lowest layer of an Evaluation.

    Args:
        rebound: The global variables that the task's code assigns, perhaps before this call.
    """

    def __init__(self, rebound: frozenset[str]) -> None:
        self._rebound = rebound
        self.containers = Containers()
        self.record = Record(self.containers.texts_in)

    @abstractmethod
    def call(self, function: object, call: Call) -> object:
        """Return the value of a call."""

    def variable(self, name: str, scope: Scope) -> object:
        """Return the value of a variable."""
        if holder := scope.holder_of(name):
            return holder.variables[name]
        value = scope.namespace.get(name, vars(builtins).get(name, UNKNOWN))
        return self._global(scope.namespace, name, value)

    def _global(self, namespace: dict[str, object], name: str, value: object) -> object:
        possible = [value, *self.containers.added_to(namespace, name)]
        if name in self._rebound:
            possible.append(DOUBT)
        return self.containers.latest(possible)

    def item(self, owner: object, key: object) -> object:
        """Return `owner[key]`."""
        key = native(key)
        if isinstance(owner, dict):
            return self.containers.latest(self.containers.values_at(owner, key))
        if isinstance(owner, (str, list, tuple, range)) and isinstance(key, (int, slice)):
            is_sure = isinstance(owner, str) or self.containers.is_settled(owner)
            if is_sure:
                return computed(partial(owner.__getitem__, key))
        if isinstance(key, slice) and isinstance(owner, (*SEQUENCES, Several)):
            return Several(self.containers.element(owner))
        if isinstance(key, str) and is_key(key):
            if strings.has_key(owner, key):
                return self.containers.latest(
                    [strings.item_of(owner, key), *self.containers.added_at(owner, key)]
                )
            if isinstance(owner, Unknown) and owner.parts:
                return Unknown(self.containers.field_of(owner, key))
        if isinstance(method := self.attribute(owner, "__getitem__"), partial):
            return self.call(method, Call([key], {}))
        return self.containers.element(owner)

    def attribute(self, owner: object, name: str) -> object:
        """Return `owner.name`."""
        if strings.has_column(owner, name):
            return strings.item_of(owner, name)
        if isinstance(owner, Unknown):
            if any(strings.has_column(part, name) for part in owner.parts):
                return Unknown(self.containers.field_of(owner, name), name)
            return something_in(owner, name)
        if isinstance(owner, PurePath):
            return _attribute_of_path(owner, name)
        if isinstance(owner, io.IOBase) and name == "write":  # as in sys.stderr.write(message)
            return Method(OpenFile(UNKNOWN), name)
        if _is_known_method(owner, name):
            return Method(owner, name)
        if isinstance(owner, ModuleType):
            return self._attribute_of_module(owner, name)
        if isinstance(owner, Instance):
            return self._attribute_of_instance(owner, name)
        if isinstance(owner, StandIn):
            return something_in(owner, name)
        return self._attribute_of_object(owner, name)

    def _attribute_of_module(self, module: ModuleType, name: str) -> object:
        value = vars(module).get(name, Unknown([], name))
        is_of_computer = module is sys or (module is os and name == "name")  # a volunteer's differs
        if is_of_computer and not callable(value):
            return perhaps(value)
        return self._global(vars(module), name, value)

    def _attribute_of_instance(self, instance: Instance, name: str) -> object:
        added = self.containers.added_to(instance, name)
        value = inspect.getattr_static(instance.cls, name, UNKNOWN)
        if added and not callable(value):
            return self.containers.latest(added)
        if _function_in(value) is None:  # the class's value may be only a default
            return Unknown([instance], name)
        return self.containers.latest([self._bound(instance, instance.cls, name, value), *added])

    def _attribute_of_object(self, owner: object, name: str) -> object:
        added = self.containers.added_to(owner, name)
        value = inspect.getattr_static(owner, name, UNKNOWN)
        if value is UNKNOWN:
            return self.containers.latest([*added, DOUBT]) if added else something_in(owner, name)
        cls = owner if isinstance(owner, type) else type(owner)
        is_of_class = owner is cls or value is inspect.getattr_static(cls, name, UNKNOWN)
        if is_of_class and _function_in(value) is not None:
            value = self._bound(owner, cls, name, value)
        elif is_of_class and hasattr(type(value), "__get__"):
            value = _field(owner, name, value)
        elif not (owner is cls or callable(value) or strings.holds_values(owner)):
            value = perhaps(value)  # a library's methods may change it unseen
        return self.containers.latest([value, *added])

    def _bound(self, owner: object, cls: type, name: str, member: object) -> object:
        """Return the attribute that an object has for a function or a property of its class."""
        function = _function_in(member)
        if function is None or not is_followed(function):
            return function if owner is cls else Unknown([owner], name)
        if isinstance(member, property):
            return self.call(function, Call([owner], {}))
        if isinstance(member, classmethod):
            return partial(function, cls)
        return function if isinstance(member, staticmethod) or owner is cls else partial(function, owner)


def is_followed(function: object) -> bool:
    """Return whether a value is a function whose source is read."""
    if not isinstance(function, FunctionType):
        return False
    module = function.__module__ or ""
    return is_own(module) or (module.startswith(_CALLERS) and function.__name__ == "__call__")


def _function_in(member: object) -> FunctionType | None:
    """Return the function of a method or a property, as a class stores it; None for any other value."""
    if isinstance(member, (staticmethod, classmethod)):
        member = member.__func__
    elif isinstance(member, property):
        member = member.fget
    return member if isinstance(member, FunctionType) else None


def _field(owner: object, name: str, descriptor: object) -> object:
    """Return the value of a slot or of a named tuple's field. Other descriptors may run any code."""
    if isinstance(descriptor, MemberDescriptorType) or isinstance(owner, tuple):
        return getattr(owner, name, UNKNOWN)
    return Unknown([owner], name)


def _attribute_of_path(path: PurePath, name: str) -> object:
    if name == "path":  # it stands for an entry of os.scandir
        return str(path)
    if name == "parents":
        return tuple(path.parents)
    if isinstance(getattr(PurePath, name, None), property):
        return getattr(path, name)
    return Method(path, name)


def _is_known_method(owner: object, name: str) -> bool:
    if isinstance(owner, str):
        return hasattr(str, name)
    if isinstance(owner, (*SEQUENCES, dict, Several)):
        is_field = name in getattr(type(owner), "_fields", ())
        return not is_field and any(hasattr(kind, name) for kind in (list, dict, set))
    return isinstance(owner, OpenFile)
