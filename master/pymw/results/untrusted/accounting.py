"""Runs the functions of descriptions, and checks that they account for every part of what they get.

A description knows the parts that its author knew, and each release of a library may add one. So the object
that it has built is asked what it consists of, and each part that was sent must be there. A part that the
description ignores passes only if the new object has the same value anyway.
"""

from __future__ import annotations

import dis
import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import lru_cache
from itertools import chain, pairwise
from types import CodeType
from typing import Any

from pymw_worker.pickling import state_comparison

from pymw.errors import UntrustedResult
from pymw.results.untrusted import libraries
from pymw.results.untrusted.libraries import Function, name_of
from pymw.results.untrusted.limits import Budget, size_of
from pymw.results.untrusted.nesting import slots_of
from pymw.results.untrusted.placeholders import Name, Placeholder, one_line, refusal
from pymw.results.untrusted.program_classes import definer, static

_COPIED = 16  # bytes of memory that are made in the time in which one is copied
_ABSENT = type("Absent", (), {})


class _Comparison(state_comparison.Comparison):
    exact = False  # the sender may have another processor, or another release of the library

    def __init__(self, budget: Budget) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self._budget = budget

    def view(self, value: Any) -> Any:
        self._budget.spend(size_of(value) // 8)
        if type(value) is Name or issubclass(type(value), type):
            return (value.name if type(value) is Name else name_of(value)), {}
        return super().view(value)  # type: ignore[no-untyped-call]


@contextmanager
def checking(name: str) -> Iterator[None]:
    """Turn what a check raises into a refusal: an honest value that PyMW cannot check is not damaged."""
    try:
        yield
    except (UntrustedResult, MemoryError):
        raise
    except Exception as error:
        raise refusal(name, f"in a form that PyMW cannot check ({one_line(error)})", checked=True) from None


def call(build: Function, name: str, args: tuple[Any, ...], budget: Budget) -> Any:
    """Return what a description builds for a call of this name. Raises UntrustedResult."""
    with checking(name):
        _pay_for_containers(args, budget)
        _pay(name, args, budget)
        try:
            instance = build(*args)
        except (TypeError, AttributeError):
            for each in args:
                if isinstance(each, Name):  # the likely cause: it got a name in place of a refused class
                    raise refusal(each.name, checked=True) from None
            raise
        if args and not name.startswith("pymw_worker.") and not isinstance(instance, Placeholder):
            maker, own = _arguments(instance)
            if name.endswith(f".{maker}"):  # else it is the form of another release
                _compare(build, name, dict(enumerate(args)), [own], budget)
    return instance


def new(build: Function, cls: type, args: tuple[Any, ...], options: Mapping[str, Any], budget: Budget) -> Any:
    """Return the instance that a description makes in place of `__new__`. Raises UntrustedResult."""
    with checking(name_of(cls)):
        for base in libraries.bases_of(cls):
            _pay(f"{name_of(base)}.__new__", (cls, *args), budget)
        instance = build(cls, *args, **options)
        maker, own = _arguments(instance) if args or options else ("", {})
        if maker:
            _compare(build, name_of(cls), {**dict(enumerate(args)), **options}, [own], budget)
    return instance


def _arguments(made: Any) -> tuple[str, dict[Any, Any]]:
    """Return what an object's own pickle calls, and with what; nothing if it needs its state to tell."""
    try:
        maker, args, *_ = made.__reduce_ex__(state_comparison.PROTOCOL)
    except (AttributeError, TypeError):  # the second if it is a class
        return "", {}
    if maker.__name__ == "__newobj_ex__":
        return maker.__name__, dict(enumerate(args[1])) | args[2]
    return maker.__name__, dict(enumerate(args[1:] if maker.__name__ == "__newobj__" else args))


def complete(
    fill: Function, made: Any, state: Any, budget: Budget, split: Function = lambda own: own
) -> None:
    """Let a description set an instance's state, and check that no part is lost. Raises UntrustedResult.

    Args:
        split: Extracts the description's part from a whole state, such as that of an array's subclass.
    """

    def own() -> Iterator[Any]:
        attributes = state_comparison.attributes(made)  # mostly enough, and found without running anything
        yield attributes | {"__dict__": {n: v for n, v in attributes.items() if n not in slots_of(cls)}}
        defaults = {name: static(cls, name) for name in sent if definer(cls, name) and name not in attributes}
        yield {name: value for name, value in defaults.items() if type(value) in state_comparison.ATOMS}
        yield _parts(split([*made.__reduce_ex__(state_comparison.PROTOCOL), None][2]), str in map(type, sent))

    cls = type(made)
    with checking(name_of(cls)):
        _pay(name_of(cls), (state,), budget)
        is_pair = type(state) is tuple and len(state) == 2 and {dict, type(None)}.issuperset(map(type, state))
        sent = _parts(state, is_pair)  # first: the description may take it apart
        fill(made, state)
        _compare(fill, name_of(cls), sent, own(), budget)


def _parts(state: Any, by_name: bool) -> dict[Any, Any]:
    """Return the parts of a state by name or position. With `by_name`, a tuple's dictionaries are merged."""
    if state is None:
        return {}
    if type(state) is dict:
        return dict(state)
    if type(state) not in (tuple, list):
        return {0: state}
    if by_name:
        return {name: part for each in state if type(each) is dict for name, part in each.items()}
    return dict(enumerate(state))


def _compare(function: Function, name: str, sent: dict[Any, Any], own: Iterable[Any], budget: Budget) -> None:
    """Raise UntrustedResult if a part that was sent is in none of the new object's tables, `own`."""
    missing = [key for key in sent if key not in getattr(function, "rebuilt", ())]
    tables = iter(own)
    difference: Function = _Comparison(budget).difference
    while missing:
        if (table := next(tables, None)) is None:
            raise refusal(name, f"with the part {missing[0]!r:.60} that PyMW would lose", checked=True)
        missing = [key for key in missing if difference(sent[key], table.get(key, _ABSENT)) is not None]


def _pay(name: str, args: tuple[Any, ...], budget: Budget) -> None:
    """Charge the memory that a description will use, before it allocates any."""
    if cost := libraries.cost(name, *args):
        budget.take(cost)
        budget.spend(cost // _COPIED)


def _pay_for_containers(parts: Iterable[Any], budget: Budget) -> None:
    """Charge for containers each time that they occur, as checks walk through them: each may be shared."""
    while level := [each for each in parts if type(each) in (list, tuple, dict)]:
        budget.spend(sum(map(size_of, level)) // 4)
        parts = chain.from_iterable(each.values() if type(each) is dict else each for each in level)


def check_set(made: Any, method: str) -> None:
    """Raise UntrustedResult if an instance lacks an attribute that the skipped `method` would have set."""
    if (wanted := set_by(type(made), method)) and (
        missing := wanted - state_comparison.attributes(made).keys()
    ):
        raise refusal(
            name_of(type(made)), f"with {min(missing)}, which only its {method} computes", checked=True
        )


def _set_by(cls: type, method: str) -> frozenset[str]:
    """Return the attributes that the code of a method sets in a local variable, such as self."""
    assigned: set[str] = set()
    waiting, seen = [static(cls, method)], set[CodeType]()
    while waiting:
        function = waiting.pop()
        code = getattr(inspect.unwrap(getattr(function, "__func__", function)), "__code__", None)
        if code is None or code in seen:
            continue
        seen.add(code)
        stored, helpers = _attributes_of_self(code, any_local=method == "__new__")
        assigned.update(stored)
        waiting += [static(cls, helper) for helper in helpers]
        if method == "__new__" and "setattr" in code.co_names:  # the names are computed: any slot may be one
            assigned.update(slots_of(cls))
        if method in code.co_names:
            waiting += _overridden_by(function, cls, method)
    # A subclass may hide a slot behind a constant, which then is the attribute's default.
    slots = {name for name in slots_of(cls) if type(static(cls, name)) not in state_comparison.ATOMS}
    return frozenset(name for name in assigned if name in slots or definer(cls, name) is None)


def _attributes_of_self(code: CodeType, any_local: bool) -> tuple[list[str], list[str]]:
    """Return the attributes that a method sets in its first argument, and those that it reads from it.

    With `any_local`, those that it sets in other local variables count too: __new__ has no self.
    """
    stored, loaded = [], []
    for load, use in pairwise(dis.get_instructions(code)):
        if "LOAD_FAST" not in load.opname:
            continue
        # Since Python 3.13, one instruction may load two variables.
        local = load.argval[-1] if type(load.argval) is tuple else load.argval
        is_self = local == code.co_varnames[0]
        if use.opname == "STORE_ATTR" and (is_self or any_local):
            stored.append(use.argval)
        elif use.opname in ("LOAD_METHOD", "LOAD_ATTR") and is_self:
            loaded.append(use.argval)
    return stored, loaded


def _overridden_by(function: Any, cls: type, method: str) -> list[Any]:
    """Return the method of a base class that this one may call through super()."""
    definitions = [vars(base)[method] for base in cls.__mro__ if method in vars(base)]
    return [inherited for own, inherited in pairwise(definitions) if own is function]


set_by: Callable[[type, str], frozenset[str]] = lru_cache(maxsize=4096)(_set_by)
