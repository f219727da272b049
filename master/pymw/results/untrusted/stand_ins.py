"""Reads pickles whose classes belong to a program that is not running: stand-ins take their places."""

from __future__ import annotations

import _compat_pickle
from collections.abc import Callable, Iterable, Mapping
from types import MappingProxyType
from typing import Any

from pymw.errors import UntrustedResult
from pymw.results.untrusted import returned_parts, standard_types, tensors
from pymw.results.untrusted.classes import Classes
from pymw.results.untrusted.interpreter import Interpreter
from pymw.results.untrusted.limits import LIMITS
from pymw.results.untrusted.numpy_values import Arrays
from pymw.results.untrusted.placeholders import Name, Unfinished, refusal

Build = Callable[..., Any]

# Classes that each program has. They are shown as Python shows them.
_KNOWN_CLASSES = {
    ("builtins", "set frozenset complex bytearray bytes list tuple dict int float str bool range slice"),
    ("datetime", "date time datetime timedelta timezone"),
    ("decimal", "Decimal"),
    ("fractions", "Fraction"),
    ("uuid", "UUID"),
    ("collections", "OrderedDict deque"),
    ("numpy", "ndarray dtype"),
}
_KNOWN = {(module, name) for module, names in _KNOWN_CLASSES for name in names.split()}


class NamedThing(Name):
    """A class or function that a pickle names, and the name that is `shown` for it."""

    __slots__ = ("shown",)

    def __init__(self, module: Any, name: Any) -> None:
        if isinstance(module, str) and isinstance(name, str):
            module, name = _compat_pickle.NAME_MAPPING.get((module, name), (module, name))
            module = _compat_pickle.IMPORT_MAPPING.get(module, module)
        super().__init__(module, name)
        whole = ".".join(self.key).removeprefix("__main__.").removeprefix("builtins.")
        self.shown = name if self.key in _KNOWN else whole

    def __repr__(self) -> str:
        if self.key in _KNOWN:
            return f"<class '{'.'.join(self.key).removeprefix('builtins.')}'>"
        return self.shown


class StandIn:
    """An object that was not built.

    Attributes:
        class_name: of its class.
        given: the arguments that it was made with.
        state: its attributes.
        parts: the items of a list or set, or the pairs of a dictionary, that its class is based on.
    """

    __slots__ = ("class_name", "given", "parts", "state")

    def __init__(self, class_name: str, given: Iterable[Any], state: Any = None) -> None:
        self.class_name = class_name
        self.given = [*given]
        self.parts: list[Any] = []
        self.state: dict[Any, Any] = {}
        self.complete(state)

    def complete(self, state: Any) -> None:
        """Add attributes as a pickle has them: a dictionary, or of a class with slots a pair of two."""
        is_pair = type(state) is tuple and len(state) == 2
        has_slots = is_pair and any(each is None or isinstance(each, dict) for each in state)
        parts = state if has_slots else (state,)
        for each in parts:
            if isinstance(each, dict):
                self.state.update(each)
            elif each is not None:
                self.state["state"] = each

    def __repr__(self) -> str:
        words = [repr(each) for each in self.given]
        words += [f"{name}={value!r}" for name, value in self.state.items()]
        words += [repr(part) for part in self.parts]
        return f"{self.class_name}({', '.join(words)})"


class StandInReader(Interpreter):
    """An interpreter whose stack may hold stand-ins, which take the items of lists and dictionaries."""

    def _extend(self, target: Any, items: list[Any]) -> None:
        if isinstance(target, StandIn):
            target.parts += items
        else:
            super()._extend(target, items)

    def _fill(self, target: Any, items: list[Any]) -> None:
        if isinstance(target, StandIn):
            target.parts += zip(items[::2], items[1::2], strict=True)
        else:
            super()._fill(target, items)


class _Describer(StandInReader):
    """Reads one pickle, with the `builders` of `describe`."""

    def __init__(self, data: bytes, builders: Mapping[str, Build]) -> None:
        super().__init__(data, Classes(()), LIMITS)
        self._arrays = Arrays(self._budget, objects=True)
        self._hashing.guards_arrays = False  # no stand-in answers with an item for an attribute
        self._own_builders = builders
        self._usual_builders = {
            **standard_types.builders(self._budget, self._hashing),
            **self._arrays.builders(),
            **tensors.as_arrays(self._budget),
        }
        del self._usual_builders["types", "SimpleNamespace"]  # an export shows it like any other object

    def _from_python_2(self, string: bytes) -> str:
        return string.decode("latin-1")

    def _to_value(self, item: Any) -> Any:
        return item.value if isinstance(item, Unfinished) else item

    def _to_tuple(self, items: Iterable[Any]) -> tuple[Any, ...]:
        return tuple(map(self._to_value, items))

    def _named(self, module: Any, name: Any) -> Any:
        super()._named(module, name)
        return NamedThing(module, name)

    def _call(self, called: Any, args: Any) -> Any:
        if type(args) is not tuple:
            raise refusal(type(args).__name__, "as arguments")
        self._pay(args)
        if isinstance(called, StandIn):  # as pickles of functions do
            return StandIn("object", [called, *args])
        if not isinstance(called, NamedThing):
            raise refusal(type(called).__name__, "as a function")
        if called.key == ("pymw_worker.instances", "furnish"):
            instance, state = args
            return self._complete(instance, state)
        if called.key in (returned_parts.ITSELF, returned_parts.AS_SUBCLASS):
            return args[-1]
        if called.key == returned_parts.RESTORE:  # an export shows a table or an array without them
            return self._complete(*args) if isinstance(args[0], StandIn) else None
        if called.key == ("pymw_worker.instances", "new"):
            return self._new_with_keywords(*args)
        build = self._own_builders.get(".".join(called.key)) or self._usual_builders.get(called.key)
        if build is not None:
            try:
                return build(*args)
            except UntrustedResult as error:
                if not error.asked:  # it is beyond a limit
                    raise
            except (TypeError, ValueError):
                pass
        return StandIn(called.shown, args)

    def _new(self, cls: Any, args: Any, keywords: Mapping[str, Any] = MappingProxyType({})) -> Any:
        return self._new_with_keywords(cls, args, dict(keywords))

    def _new_with_keywords(self, cls: Any, args: Any, keywords: Any) -> Any:
        if not isinstance(cls, NamedThing) or type(args) is not tuple or type(keywords) is not dict:
            raise refusal(type(cls).__name__, "as a class")
        self._pay(args)
        if cls.key == ("uuid", "UUID") and not args:
            return standard_types.new_uuid()
        return StandIn(cls.shown, [*args, *keywords.items()])

    def _complete(self, made: Any, state: Any) -> None:
        if isinstance(made, StandIn):
            self._pay(state if type(state) is tuple else (state,))
            made.complete(state)
        else:
            super()._complete(made, state)


def describe(data: bytes, builders: Mapping[str, Build]) -> Any:
    """Return the value of a pickle, with a StandIn for each object that only its own program can build.

    Raises all kinds of exceptions for damaged pickles, and UntrustedResult for those beyond the limits.

    Args:
        builders: functions that take the arguments of a call and return its value, by module and name as in
            "collections.Counter"; they come before those of this package.
    """
    return _Describer(bytes(data), builders).read()
