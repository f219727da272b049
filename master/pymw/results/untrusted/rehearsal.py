"""Checks that a function is only data in a stranger's value, if `allow=` has just its class or library.

    class Failed(Exception):
        def __str__(self):
            return self.template.format(self.path)

    Failed(template=SimpleNamespace(format=model.save), path="thesis.tex")  # printing it would write the file

So such a pickle is first read with a dummy for each of these functions. The dummies show what reading itself
would call, as the `__hash__` of a key may. The finished objects show what Python would call later.

An object with `__call__` could take the place of `model.save`, even without `allow=`. It has no dummy, so a
key is checked before it is hashed, and whenever one of its parts gets another part.
"""

from __future__ import annotations

import io
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from functools import cache, cached_property
from itertools import chain
from types import MethodType
from typing import Any

from pymw_worker.pickling import state_comparison

from pymw.results.untrusted import program_classes
from pymw.results.untrusted.classes import Classes
from pymw.results.untrusted.functions import Function, unbound
from pymw.results.untrusted.hashing import Hashing
from pymw.results.untrusted.interpreter import OPCODES, Interpreter, handlers
from pymw.results.untrusted.limits import OBJECT, Budget, Limits
from pymw.results.untrusted.nesting import ATOMS
from pymw.results.untrusted.placeholders import Key, Refusal, Unfinished
from pymw.results.untrusted.program_classes import static

# What Python calls by name on any object that it takes for a mapping, a file, a generator, a number or a
# formatter, as in dict(value). Notebooks also call names such as `_repr_html_`.
_PROTOCOLS = (Mapping, io.TextIOBase, io.BufferedIOBase, io.RawIOBase, Generator)
_CALLED_BY_NAME = frozenset(
    [name for protocol in _PROTOCOLS for name in dir(protocol) if callable(getattr(protocol, name))]
    + ["as_integer_ratio", "format", "peek", "_asdict"]
)
_LINK = 200  # bytes of memory for noting that an object was given parts


class Misplaced(Refusal):
    """The error for a function that would be more than data."""


class Rehearsal(Interpreter):
    """Reads a pickle with dummies for the functions that `allow=` covers, but does not list."""

    def __init__(self, data: bytes, classes: Classes, limits: Limits) -> None:
        super().__init__(data, classes, limits)
        self._hashing = Hashing(self._budget, self._contents_of_key, classes.check_key)
        self._dummies: dict[Any, Callable[..., None]] = {}  # by the real function
        self._function_names: dict[int, str] = {}  # by the id of a dummy
        self._called: list[str] = []
        self._keys: dict[int, Any] = {}  # by id; those whose class has its own code for hashing
        self._hashes_itself: Callable[[type], bool] = cache(program_classes.hashes_itself)
        # All that the pickle has ever put into each object, by its id. Its present contents would not do:
        # those of libraries' objects are hidden, and a pickle can replace a part after `__del__` has used it.
        self._parts: defaultdict[int, list[Any]] = defaultdict(list)
        self._holders: dict[int, Any] = {}
        self._callables: dict[type, str] = {}  # the names of unlisted classes with `__call__`
        self._in_keys = set[int]()  # the ids of those keys, and of all their parts
        self._link_budget = Budget(len(data), limits)  # so that a function leaves a value all of its limits

    def check(self) -> None:
        """Raise a Refusal if a function or a callable object would be more than data, or as `read` does."""
        try:
            self.read()
        finally:  # a dummy returns None, on which its caller may have failed
            if self._called:
                raise _misplaced(self._called[0], "where reading would call it")
        self._check_callables(self._parts_of_all(self._errors, set()), "in an exception")
        self._check_functions()

    def _check_callables(self, parts: Iterable[Any], place: str) -> None:
        for part in parts:
            if type(part) in self._callables:
                name = self._callables[type(part)]
                raise Refusal(
                    f"the result has a callable {name} {place}, so a stranger could make it run", name
                )

    def _parts_of_all(self, roots: Iterable[Any], met: set[int]) -> Iterator[Any]:
        """Yield the parts of all that `_reached_from` yields; so a root only if it is also a part."""
        for holder in self._reached_from(roots, met):
            yield from self._parts.get(id(holder), ())
            yield from self._contents(holder)

    def _check_functions(self) -> None:
        holders = list(self._holders.values())
        finalized = [each for each in holders if static(type(each), "__del__") is not None]
        places = {
            "in an exception": self._errors,
            "in a key": list(self._keys.values()),
            "in an object with __del__": finalized,
            "in the place of a method": list(self._posing_as_methods(holders)),
        }
        met = set[int]()
        for place, roots in places.items():
            for part in self._reached_from(roots, met):
                if id(part) in self._function_names:
                    raise _misplaced(self._function_names[id(part)], place)

    def _posing_as_methods(self, holders: list[Any]) -> Iterator[Any]:
        """Yield the attributes that would be called for a method. Any callable may pass the call on."""
        is_method_name: Callable[[type, str], bool] = cache(_is_method_name)
        for holder in holders:
            if type(holder) not in (list, dict, tuple):
                for name, value in state_comparison.attributes(holder).items():
                    if callable(value) and is_method_name(type(holder), name):
                        yield value
        # These may answer with the entries of any dictionary that they have, as scipy's results do.
        forwarding = [each for each in holders if _forwards_attributes(type(each))]
        for part in self._reached_from(forwarding, set()):
            if issubclass(type(part), dict):
                for name, value in dict.items(part):
                    if callable(value) and _is_called_by_name(name):
                        yield value

    def _reached_from(self, roots: Iterable[Any], met: set[int]) -> Iterator[Any]:
        """Yield these objects and all their parts, except those in `met`, and add their ids to it."""
        waiting = list(roots)
        while waiting:
            part = waiting.pop()
            if type(part) in ATOMS or id(part) in met:
                continue
            met.add(id(part))
            yield part
            waiting += self._parts.get(id(part), ())
            waiting += self._contents(part)
            if type(part) is MethodType:
                waiting.append(part.__func__)

    def _unlisted(self, function: Function) -> Any:
        real = unbound(function.value)
        if real not in self._dummies:

            def dummy(*args: Any, **keywords: Any) -> None:
                self._called.append(function.name)

            self._dummies[real] = dummy
            self._function_names[id(dummy)] = function.name
        if type(function.value) is MethodType:
            return MethodType(self._dummies[real], function.value.__self__)
        return self._dummies[real]

    def _unlisted_callable(self, key: Key, cls: type) -> type:
        self._callables[cls] = ".".join(key)
        return cls

    def _contents_of_key(self, key: Any) -> Iterable[Any]:
        if not self._hashes_itself(type(key)):
            self._keys[id(key)] = key
            self._check_callables(self._parts_of_all([key], self._in_keys), "in a key")
        return self._contents(key)

    # Each way in which a pickle puts something into an object.

    def _link(self, holder: Any, parts: Iterable[Any]) -> None:
        if type(holder) is Unfinished:
            holder = holder.value
        if type(holder) not in ATOMS:
            kept = [part for part in parts if type(part) not in ATOMS]
            self._link_budget.take(_LINK + OBJECT * len(kept))
            self._holders[id(holder)] = holder
            self._parts[id(holder)] += kept
            if id(holder) in self._in_keys:
                self._check_callables(chain(kept, self._parts_of_all(kept, self._in_keys)), "in a key")

    def _to_value(self, item: Any) -> Any:
        value = super()._to_value(item)
        if value is not item and type(item) is not Unfinished:  # a name, or a tuple that has one
            self._link(item, [value])
        return value

    def _call(self, called: Any, args: Any) -> Any:
        made = super()._call(called, args)
        self._link(made, args)
        return made

    def _new(self, cls: Any, args: Any, *keywords: Any) -> Any:
        made = super()._new(cls, args, *keywords)
        self._link(made, chain(args, keywords))
        return made

    def _furnish(self, made: Any, state: Any) -> None:
        super()._furnish(made, state)
        self._link(made, [state])

    def _restore(self, made: Any, attributes: Any) -> None:
        super()._restore(made, attributes)
        self._link(made, attributes.values())

    def _complete(self, made: Any, state: Any) -> None:
        super()._complete(made, state)
        self._link(made, [state])

    def _extend(self, target: Any, items: list[Any]) -> None:
        super()._extend(target, items)
        self._link(target, items)

    def _add(self, target: Any, items: list[Any]) -> None:
        self._link(target, items)
        super()._add(target, items)

    def _fill(self, target: Any, items: list[Any]) -> None:
        self._link(target, items)
        super()._fill(target, items)

    def dict_of_marked(self, position: int) -> int:
        super().dict_of_marked(position)
        self._link(self._stack[-1], self._contents(self._stack[-1]))
        return position

    _handlers = handlers({**OPCODES, b"d": dict_of_marked})


class Rehearsed(Interpreter):
    """Reads a pickle that has passed its rehearsal."""

    def _unlisted(self, function: Function) -> Any:
        return function.value

    def _unlisted_callable(self, key: Key, cls: type) -> type:
        return cls


def _misplaced(name: str, place: str) -> Misplaced:
    return Misplaced(f"the result has {name} {place}, so a stranger could make it run", name)


def _is_called_by_name(name: Any) -> bool:
    return type(name) is str and (name in _CALLED_BY_NAME or (name.startswith("_") and name.endswith("_")))


def _is_method_name(cls: type, name: str) -> bool:
    """Return whether an attribute of this name would hide a method of the class, or be taken for one."""
    kind = type(static(cls, name))
    is_hidden = hasattr(kind, "__get__") and not hasattr(kind, "__set__")
    # Neither a cached value nor a field's default is a method.
    return (is_hidden and kind not in (cached_property, MethodType)) or _is_called_by_name(name)


def _forwards_attributes(cls: type) -> bool:
    own = (program_classes.members_of(base) for base in program_classes.written_in_python(cls))
    return any("__getattr__" in members or "__getattribute__" in members for members in own)
