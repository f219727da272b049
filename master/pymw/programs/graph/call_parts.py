"""Divides the names in a task's code by when that code runs, from its bytecode.

    def predict(x):
        numpy.seterr(all="ignore")                 # opening: at the start of each call
        global MODEL
        if MODEL is None: MODEL = load()           # loading: once in a process, and so is all of `load`
        return MODEL(x)                            # the rest

Code counts as the rest unless it is plainly one of the others.
"""

from __future__ import annotations

import dis
import re
from collections.abc import Collection, Iterable
from functools import cached_property, lru_cache
from itertools import pairwise
from types import CodeType
from typing import NamedTuple

from pymw.programs.graph import instructions
from pymw.programs.graph.names import names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION

ASSIGNED = "="  # follows an attribute that code assigns, as in "prec=", and "environ" unless it is only read
SYS_PATH = "sys.path"  # stands for that attribute, because "path" is mostly os.path
_FILLED_ONCE = frozenset((SYS_PATH, "environ"))  # like caches, by `if folder not in sys.path:`
_READING = re.compile(r"(JOIN )?environ (get\b|copy\b|items\b|CONTAINS_OP|\S+ \[\])")
_LONGEST_TEST = 6  # instructions from a cache's name to the jump that depends on it
_JUMPS = frozenset(dis.hasjrel + dis.hasjabs)
_ENDS_OF_STATEMENTS = ("POP_TOP", "STORE_ATTR", "STORE_SUBSCR")


class CallParts(NamedTuple):
    """The globals and attributes that each part of some code uses.

    Attributes:
        opening: The called function's first statements, before it has computed anything.
        loading: What fills a cache.
        rest: All other code.
    """

    opening: frozenset[str]
    loading: frozenset[str]
    rest: frozenset[str]

    @property
    def all(self) -> frozenset[str]:
        """The names in all parts."""
        return self.opening | self.loading | self.rest


def of_task(snapshot: Snapshot) -> CallParts:
    """Return the parts of all code that a task reaches."""
    parts = {function.code: _of_function(function.code) for function in snapshot.reached.codes}
    loaders = _loaders(parts, _cached_codes(snapshot))
    others = parts.keys() - loaders
    called = _never_named(others, parts.keys())
    opening = parts[called[0]].opening if len(called) == 1 else frozenset()
    rest = [parts[code].rest for code in others]
    rest += [parts[code].opening for code in others if called != [code]]
    # Of the modules that only the task imports, nothing but the names is known.
    rest += [frozenset((name, name + ASSIGNED)) for name in snapshot.code.late_names]
    return CallParts(opening, _loading_names(parts, loaders), _union(rest))


def assigned_by_opening(codes: Collection[CodeType], all_codes: Collection[CodeType]) -> frozenset[str]:
    """Return the names that the called one of some functions assigns before any of them can read these."""
    called = _never_named(codes, all_codes)
    if len(called) != 1:
        return frozenset()
    opening = _of_function(called[0]).opening
    of_helpers = _union(names_of(code).assigned_first for code in codes if code.co_name in opening)
    return names_of(called[0]).assigned_first | (of_helpers - opening)


def _never_named(codes: Iterable[CodeType], all_codes: Iterable[CodeType]) -> list[CodeType]:
    """Return the functions that only the worker can call."""
    named = _union(_of_function(code).all for code in all_codes)
    return [code for code in codes if code.co_name not in named and not code.co_name.startswith("__")]


def _cached_codes(snapshot: Snapshot) -> set[CodeType | None]:
    """Return the code of the cached functions that have no parameters: others run for each new argument."""
    codes = set()
    for definition in snapshot.reached.definitions.values():
        if type(definition) is cached_property:
            codes.add(getattr(definition.func, "__code__", None))
        elif type(definition) is CACHED_FUNCTION:
            code = getattr(definition.__wrapped__, "__code__", None)
            if code and not code.co_argcount:
                codes.add(code)
    return codes


def _loaders(parts: dict[CodeType, CallParts], cached: set[CodeType | None]) -> set[CodeType]:
    """Return the cached functions, and those that only loading code names."""
    loaders = {code for code in parts if code in cached}
    while True:
        others = parts.keys() - loaders
        of_each_call = _union(parts[code].opening | parts[code].rest for code in others)
        only_loading = _loading_names(parts, loaders) - of_each_call
        further = {code for code in others if code.co_name in only_loading}
        if not further:
            return loaders
        loaders |= further


def _loading_names(parts: dict[CodeType, CallParts], loaders: set[CodeType]) -> frozenset[str]:
    return _union(each.all if code in loaders else each.loading for code, each in parts.items())


@lru_cache(maxsize=1 << 14)
def _of_function(code: CodeType) -> CallParts:
    steps = list(dis.get_instructions(code))
    names = [frozenset[str](), *(_names_in(previous, step) for previous, step in pairwise(steps))]
    for position, step in enumerate(steps):
        if step.argval == "environ" and not _READING.match(instructions.as_words(steps[position:][:3])):
            names[position] |= {"environ" + ASSIGNED}
    caches = names_of(code).tested | _FILLED_ONCE
    opening = set(range(_length_of_opening(steps)))
    loading = {position for branch in _filling_branches(steps, names, caches) for position in branch}
    rest = set(range(len(steps))) - opening - loading
    return CallParts(*(_union(names[position] for position in part) for part in (opening, loading, rest)))


def _names_in(previous: dis.Instruction, step: dis.Instruction) -> frozenset[str]:
    if isinstance(step.argval, CodeType):
        return _of_function(step.argval).all
    if step.opcode not in dis.hasname:
        return frozenset()
    if step.opname == "STORE_ATTR":
        return frozenset((step.argval, step.argval + ASSIGNED))
    if (previous.argval, step.argval) == ("sys", "path"):
        return frozenset((step.argval, SYS_PATH))
    return frozenset((step.argval,))


def _length_of_opening(steps: list[dis.Instruction]) -> int:
    """Return how many instructions are whole statements before the first branch or variable."""
    length = 0
    for position, (previous, step) in enumerate(pairwise(steps), 1):
        is_variable = step.opname.startswith("STORE_") and not previous.opname.startswith("IMPORT_")
        if step.opname in _ENDS_OF_STATEMENTS:
            length = position + 1
        elif is_variable or step.opcode in _JUMPS or isinstance(step.argval, CodeType):
            break
    return length


def _filling_branches(
    steps: list[dis.Instruction], names: list[frozenset[str]], caches: frozenset[str]
) -> Iterable[range]:
    """Yield the positions of each test of a cache, with its branch if that uses the cache again."""
    positions = {step.offset: position for position, step in enumerate(steps)}
    for jump, step in enumerate(steps):
        if not step.opname.startswith("POP_JUMP"):
            continue
        end = positions[step.argval]
        in_branch = _union(names[jump:end])
        for test in range(max(0, jump - _LONGEST_TEST), jump):
            if names[test] & caches & in_branch:
                yield range(test, end)


def _union(sets: Iterable[Iterable[str]]) -> frozenset[str]:
    return frozenset[str]().union(*sets)
