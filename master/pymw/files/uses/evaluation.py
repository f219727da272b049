"""Evaluates calls: it enters the program's own functions, and leaves the others to library.py."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Mapping
from functools import partial
from pathlib import Path, PurePath
from types import FunctionType, MethodType

from pymw.files.uses import operators, sources
from pymw.files.uses.containers import ELEMENT
from pymw.files.uses.library import Library
from pymw.files.uses.lookups import Closure, Scope, is_followed
from pymw.files.uses.loops import Loops
from pymw.files.uses.record import Doubt
from pymw.files.uses.sources import Definition
from pymw.files.uses.values import (
    DOUBT,
    NUMBER,
    UNKNOWN,
    Call,
    Instance,
    Method,
    OneOf,
    OpenFile,
    Several,
    StandIn,
    Text,
    Unknown,
    computed,
    for_each,
    is_number,
    is_scalar,
    is_table,
    native,
    one_of,
    perhaps,
)
from pymw.programs.own_modules.module_origin import is_own, top_of

_ONLY_OF_PATHS = frozenset(
    "glob rglob iterdir joinpath with_name with_suffix read_text read_bytes write_text write_bytes".split()  # noqa: SIM905
)


class Evaluation(Loops):
    """One reading of a function. Its methods raise TooLongError.

    Attributes:
        entered: The functions that were read.
        is_complete: Whether all that were called have a source.
    """

    def __init__(self, rebound: frozenset[str] = frozenset()) -> None:
        super().__init__(rebound)
        self.entered: set[Definition] = set()
        self.is_complete = True
        self._library = Library(self.record)
        self._active: list[Definition] = []

    def call(self, function: object, call: Call) -> object:
        if not isinstance(function, OneOf):
            return self._call_one(function, call)
        # In `path.read_text()`, the doubt about the method is one about its path.
        is_of_paths = all(isinstance(option, Method) for option in function.options)
        with self.record.doubting(Doubt.CHOICE if is_of_paths else Doubt.CONDITION):
            return for_each(function, lambda option: self._call_one(option, call))

    def _call_one(self, function: object, call: Call) -> object:
        if isinstance(function, Closure):
            return self.enter(function.definition, function.scope, call)
        if isinstance(function, Method):
            return self._call_method(function.owner, call._replace(module="pathlib", name=function.name))
        if isinstance(function, Unknown):
            return self._call_unknown(function, call)
        if isinstance(function, partial):
            call = call._replace(keywords=function.keywords | call.keywords)
            return self.call(function.func, call.with_first(*function.args))
        if isinstance(function, MethodType) and _is_followed_method(function):
            return self.call(function.__func__, call.with_first(function.__self__))
        if isinstance(function, type) and is_own(function.__module__):
            return self._create(function, call)
        if isinstance(function, type):
            return self._call_named(function, call)
        own = function if is_followed(function) else _unwrapped(function)
        if isinstance(own, FunctionType) and is_followed(own):
            return self._call_own(own, call)
        if isinstance(method := self.attribute(function, "__call__"), partial):
            return self.call(method, call)
        return self._call_named(function, call)

    # The program's functions

    def _create(self, cls: type, call: Call) -> Instance:
        instance = Instance(cls, call.all)
        start = inspect.getattr_static(cls, "__init__")
        if isinstance(start, FunctionType) and sources.definitions_of(start.__code__):
            self.call(start, call.with_first(instance))
        return instance

    def _call_own(self, function: FunctionType, call: Call) -> object:
        definitions = sources.definitions_of(function.__code__)
        self.is_complete &= bool(definitions)
        outer = Scope(function.__globals__, sources.closure_of(function))
        defaults = sources.defaults_of(function)
        with self.record.doubting(Doubt.CONDITION if len(definitions) > 1 else Doubt.NONE):
            return one_of([self.enter(definition, outer, call, defaults) for definition in definitions])

    def enter(
        self, definition: Definition, outer: Scope, call: Call, defaults: Mapping[str, object] | None = None
    ) -> object:
        """Return the value of a call of a definition, given the values of its defaults if it has them."""
        depth = self._active.count(definition)
        if depth > 1:
            return Unknown(call.all)
        if defaults is None:
            defaults = {name: self.value(node, outer) for name, node in sources.default_nodes(definition)}
        variables = _parameters(definition, call, defaults)
        if depth:  # this call stands for all deeper ones
            variables = {
                name: NUMBER if is_number(value) else perhaps(value) for name, value in variables.items()
            }
        scope = Scope(outer.namespace, variables, outer, is_call=True, is_live=self.record.is_live)
        body = [ast.Return(definition.body)] if isinstance(definition, ast.Lambda) else definition.body
        self.entered.add(definition)
        self._active.append(definition)
        with self.record.doubting(Doubt.NONE):
            self.run(body, scope)
            if self.record.is_live:
                scope.returned.append(None)
        self._active.pop()
        if scope.folders_at_yield:  # the caller continues from there
            self.record.folder = one_of(scope.folders_at_yield)
        return one_of(scope.returned) if scope.yielded is None else self.yielded_by(scope)

    # Other functions

    def _call_method(self, owner: object, call: Call) -> object:
        if isinstance(owner, Text):
            if operators.is_pure_method(owner, call.name):
                return operators.of_method(owner, call)
            return self._library.apply(call.with_first(owner))
        if isinstance(owner, OpenFile):
            return self._library.of_open_file(owner, call)
        value = self.containers.of_method(owner, call)
        if self.record.is_live:
            self.containers.note_method(owner, call)
        return value

    def _call_unknown(self, function: Unknown, call: Call) -> object:
        """Return the value of a method whose object is not known."""
        if function.name in _ONLY_OF_PATHS:
            methods = for_each(computed(Path, function), lambda path: self.attribute(path, function.name))
            return self.call(methods, call) if methods is not UNKNOWN else UNKNOWN
        module = "pandas" if any(map(is_table, function.parts)) else ""
        return self._call_library(call._replace(module=module, name=function.name), function.parts)

    def _call_named(self, function: object, call: Call) -> object:
        """Return the value of a function or a class of Python or of a library."""
        if function is partial and callable(first := call.argument(0)):
            return partial(first, *call.args[1:], **call.keywords)
        module, name = sources.names_of(function)
        call = call._replace(module=top_of(module), name=name)
        if call.module == "builtins" and call.args:
            return self._call_builtin(call)
        if operators.is_match(call):
            return operators.of_match(call)
        if call.name == "tqdm" and call.args:
            return call.args[0]
        return self._call_library(call, [])

    def _call_builtin(self, call: Call) -> object:
        first = native(call.args[0])
        self.is_complete &= call.name not in ("eval", "exec")
        if call.name == "str":
            return computed(str, first)
        if call.name == "len":
            elements = first if isinstance(first, str) else self.containers.elements(first)
            return NUMBER if elements is None else len(elements)
        if (number := operators.of_numbers(call)) is not None:
            return number
        if call.name == "isinstance":
            return _is_instance(call.args[0], call.argument(1))
        if call.name == "map":
            return self._mapped(first, call.args[1:])
        if call.name in ("zip", "enumerate", "sorted", "list", "tuple", "set", "reversed"):
            return self.containers.of_builtin(call)
        return self._call_library(call, [])

    def _mapped(self, function: object, iterables: list[object]) -> Several:
        with self.record.doubting(Doubt.CONDITION):
            return Several(self.call(function, Call(list(map(self.containers.element, iterables)), {})))

    def _call_library(self, call: Call, owner: list[object]) -> object:
        """Return the value of a function that is known by its name; a method's object has these parts."""
        results = self._call_back(call, owner)
        if call.name == "shuffle":
            self.change(call.argument(0), ELEMENT, DOUBT)
        if call.module == "pandas":
            if call.name in ("apply", "map") and callable(call.argument(0)) and not results:
                self.call(call.args[0], Call([Unknown(owner)], {}))
            return self._library.of_table(call, [*owner, *results])
        value = self._library.apply(call)
        if value is UNKNOWN and (owner or results or call.name == "get"):
            defaults = call.args[1:] if call.name == "get" else []
            return Unknown([*owner, *results, *defaults])
        return one_of([value, *results])

    def _call_back(self, call: Call, owner: list[object]) -> list[object]:
        """Return the values of the program's functions that a library gets, and may call with the rest."""
        results = []
        for argument in call.all:
            is_function = isinstance(argument, (Closure, partial)) or is_followed(_unwrapped(argument))
            if is_function and call.name != "print":
                rest = Unknown([*owner, *(other for other in call.all if other is not argument)])
                with self.record.doubting(Doubt.CONDITION):
                    results.append(self.call(argument, Call([rest], {}, is_spread=True)))
        return results


def _parameters(definition: Definition, call: Call, defaults: Mapping[str, object]) -> dict[str, object]:
    """Return the value of each parameter in a call."""
    signature, positional = definition.args, sources.positional_names(definition)
    names = [*positional, *(parameter.arg for parameter in signature.kwonlyargs)]
    # What is spread may fill any parameter, and replace any default.
    values: dict[str, object] = dict.fromkeys(names, perhaps(call.all[-1]) if call.all else UNKNOWN)
    for name, default in defaults.items():
        values[name] = perhaps(default) if call.is_spread else default
    values.update(zip(positional, call.args, strict=False))
    values.update((name, value) for name, value in call.keywords.items() if name in names)
    if signature.vararg:
        rest = tuple(call.args[len(positional) :])
        values[signature.vararg.arg] = Several(one_of([*call.args, DOUBT])) if call.is_spread else rest
    if signature.kwarg:
        others = {name: value for name, value in call.keywords.items() if name not in names}
        values[signature.kwarg.arg] = Unknown([others]) if call.is_spread else others
    return values


def _is_instance(value: object, classes: object) -> object:
    """Return `isinstance(value, classes)` if that runs none of the program's code."""
    wanted = classes if isinstance(classes, tuple) else (classes,)
    plain = tuple(cls for cls in wanted if isinstance(cls, type) and type(cls) is type)
    return isinstance(value, plain) if is_scalar(value) and len(plain) == len(wanted) else UNKNOWN


def _is_followed_method(method: MethodType) -> bool:
    return is_followed(method.__func__) or isinstance(method.__self__, PurePath)


def _unwrapped(value: object) -> object:
    """Return the function inside a library's decorator, such as lru_cache; any other value as it is."""
    if isinstance(value, StandIn) or not callable(value):
        return value
    return inspect.getattr_static(value, "__wrapped__", value)
