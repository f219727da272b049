"""Recognizes tables that a task only looks things up in, so that it need not compare them after each call.

    PRICES = {"tea": 3, ...}
    def bill(items):
        total = 0
        for item in items:
            total += PRICES[item]      # this changes something, but not PRICES

In doubt, a table may be changed. If this is wrong all the same, the comparison at a task's end warns.
"""

from __future__ import annotations

import dis
from functools import lru_cache
from types import CodeType

from pymw.programs.graph import instructions
from pymw.programs.graph.groups import Group
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.snapshot import Snapshot

_READING_METHODS = ("count", "get", "index", "items", "keys", "values")
_READING_FUNCTIONS = ("len", "max", "min", "sorted", "sum")
_OF_KEYS = ("LOAD_", "BINARY_", "UNARY_", "BUILD_", "CALL", "FORMAT_", "PRECALL", "PUSH_NULL")


def is_only_read(group: Group, snapshot: Snapshot) -> bool:
    """Return whether a group is a global container of immutable values, which no code can change."""
    if list(map(type, group.values)) not in ([dict], [list], [set]):
        return False
    (variable,) = group.variables
    has_mutable_items = len(group.objects) > 2  # the table, and the list in which it is pickled
    if has_mutable_items or variable.path or Lookup.GLOBAL in snapshot.code.lookups:
        return False
    return not any(variable.name in exposed_names(function.code) for function in snapshot.reached.codes)


@lru_cache(maxsize=1 << 12)
def exposed_names(code: CodeType) -> frozenset[str]:
    """Return the names and strings that code uses for anything but to read the items of a global."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    exposed: set[str] = set()
    for position, step in enumerate(steps):
        if isinstance(step.argval, CodeType):
            exposed |= exposed_names(step.argval)
        elif isinstance(step.argval, str) and not _reads_items(steps, position):
            exposed.add(step.argval)
    return frozenset(exposed)


def _reads_items(steps: list[dis.Instruction], position: int) -> bool:
    """Return whether a step loads a global, of which the following steps only read items."""
    if steps[position].opname != "LOAD_GLOBAL":
        return False
    previous, following = steps[position - 1], steps[position + 1]
    if following.opname in ("CONTAINS_OP", "GET_ITER"):
        return True
    if following.opname in ("LOAD_ATTR", "LOAD_METHOD"):
        return following.argval in _READING_METHODS
    if previous.opname == "LOAD_GLOBAL" and previous.argval in _READING_FUNCTIONS:
        words = instructions.as_words(steps[position : position + 3]).split()
        if words[1:2] == ["CALL1"]:
            return True
    above = 0  # values on the stack above the global
    for step in steps[position + 1 :]:
        if not step.opname.startswith(_OF_KEYS):  # such as a jump, or a copy for `table[key] += 1`
            return False
        above += dis.stack_effect(step.opcode, step.arg)
        if above <= 0:
            return above == 0 and instructions.as_words([step]) == "[]"
    return False
