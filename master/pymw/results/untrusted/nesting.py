"""Finds out what values contain, and how deep containers are in each other."""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from functools import lru_cache
from itertools import chain
from types import MemberDescriptorType, MethodType, SimpleNamespace
from typing import Any

from pymw_worker.dictionaries import DICTS
from pymw_worker.pickling import raised, state_comparison

from pymw.results.untrusted.limits import Budget, too_much

ATOMS = frozenset({*state_comparison.ATOMS, bytearray, range})  # values that contain no other value

Contents = Callable[[Any], Iterable[Any]]

_cause, _context = (BaseException.__dict__[name] for name in ("__cause__", "__context__"))


def _in_dict(value: Any) -> Iterable[Any]:
    return chain(value.keys(), value.values())


def _in_attributes(value: Any) -> Iterable[Any]:
    return vars(value).values()  # type: ignore[no-any-return]


_BY_TYPE: dict[type, Contents] = {
    **dict.fromkeys(ATOMS, lambda _: ()),
    MethodType: lambda method: (method.__self__,),
    SimpleNamespace: _in_attributes,
    slice: lambda part: (part.start, part.stop, part.step),
    **dict.fromkeys((list, tuple, set, frozenset, deque), iter),
    **dict.fromkeys((*DICTS, Counter, defaultdict), _in_dict),
    OrderedDict: lambda ordered: chain(_in_dict(ordered), _in_attributes(ordered)),
}
_BUILT_IN: tuple[Any, ...] = (list, tuple, set, frozenset, dict)


def contents_with(has_attributes: Callable[[type], bool]) -> Contents:
    """Make a function that returns what a value contains, without calling a method of the user's classes.

    Args:
        has_attributes: whether instances of a class have attributes to look at. Exceptions always have.
    """

    by_type = dict(_BY_TYPE)

    def contents(value: Any) -> Iterable[Any]:
        kind = type(value)
        if (known := by_type.get(kind)) is not None:
            return known(value)
        if issubclass(kind, Exception) or (has_attributes(kind) and not issubclass(kind, Enum)):
            is_plain = raised.built_in(kind) is object and kind.__dictoffset__ and not slots_of(kind)
            by_type[kind] = _in_attributes if is_plain else _in_instance
            return by_type[kind](value)
        if kind.__module__ == "numpy" and getattr(getattr(value, "dtype", None), "hasobject", False):
            return value.flat  # type: ignore[no-any-return]
        return ()

    return contents


def _in_instance(value: Any) -> Iterator[Any]:
    if isinstance(value, BaseException):
        yield from (_cause.__get__(value), _context.__get__(value))
    yield from own_contents(value)


def own_contents(value: Any) -> Iterator[Any]:
    """Iterate over what an instance holds; of an exception, without its cause and context."""
    for base in _BUILT_IN:
        if isinstance(value, base):
            yield from _in_dict(dict(value)) if base is dict else base.__iter__(value)
    if isinstance(value, BaseException):
        yield value.args
    yield from vars(value).values() if hasattr(value, "__dict__") else ()
    for slot in slots_of(type(value)).values():
        try:
            yield slot.__get__(value)
        except AttributeError:
            continue


def _slots_of(cls: type) -> dict[str, MemberDescriptorType]:
    """Return the slots of a class written in Python, by name."""
    return {
        name: attribute
        for base in reversed(cls.__mro__)
        if "__slots__" in base.__dict__
        for name, attribute in base.__dict__.copy().items()
        if isinstance(attribute, MemberDescriptorType)
    }


slots_of: Callable[[type], dict[str, MemberDescriptorType]] = lru_cache(maxsize=1024)(_slots_of)


def check_depth(root: Any, budget: Budget, contents: Contents) -> None:
    """Raise UntrustedResult if containers are nested too deeply.

    Each container is searched only once: a pickle can refer to a long list many times, at two bytes each.
    """
    limit = budget.limits.depth
    if budget.objects <= limit:
        return
    heights: dict[int, int] = {}  # by id; 0 for those on the path, which contain themselves

    def containers(value: Any) -> list[Any]:
        return [child for child in contents(value) if type(child) not in ATOMS]

    path = [(root, iter(containers(root)))]
    below = [0]
    while path:
        value, rest = path[-1]
        for child in rest:
            if id(child) not in heights and (inside := containers(child)):
                heights[id(child)] = 0
                path.append((child, iter(inside)))
                below.append(0)
                break
            below[-1] = max(below[-1], heights.setdefault(id(child), 1))
        else:
            path.pop()
            heights[id(value)] = height = below.pop() + 1
            if below:
                below[-1] = max(below[-1], height)
        if len(path) + (below[-1] if below else 0) > limit:
            raise too_much(f"more than {limit} containers in each other")
