"""Recognizes tables that a task only looks things up in, so that it need not compare them after each call.

    PRICES = {"tea": 3, ...}
    def bill(items):
        total = 0
        for item in items:
            total += PRICES[item]      # this changes something, but not PRICES

The items of a numpy array may be views of it, so they count as read only if the same expression computes a
new value from them.

In doubt, a table may be changed. If this is wrong all the same, the comparison at a task's end warns.
"""

from __future__ import annotations

import dis
import re
import sys
from functools import lru_cache
from types import CodeType
from typing import NamedTuple

from pymw.programs.graph import change_signs, instructions
from pymw.programs.graph.groups import Group
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.snapshot import Snapshot

_READING_METHODS = ("count", "get", "index", "items", "keys", "values")
_READING_FUNCTIONS = ("len", "max", "min", "sorted", "sum")
_BY_NAME = ("LOAD_GLOBAL", "LOAD_ATTR", "LOAD_METHOD")
_MAKING_FUNCTIONS = ("MAKE_FUNCTION", "SET_FUNCTION_ATTRIBUTE")
_OPERATORS = ("BINARY_", "COMPARE_OP", "INPLACE_", "UNARY_")
_OF_EXPRESSIONS = (*_OPERATORS, "LOAD_", "BUILD_", "CALL", "FORMAT_", "PRECALL", "PUSH_NULL")
_FACTS_OF_ARRAYS = ("dtype", "ndim", "shape", "size")
# These return a new value, as functions of one array and as its methods. Python's `max` may return a view.
_ARRAY_FUNCTIONS = ("abs", "dot", "float", "int", "len", "mean", "std", "sum")
_ARRAY_METHODS = (*_ARRAY_FUNCTIONS, "argmax", "argmin", "copy", "item", "max", "min", "tolist")
_MAY_BE_OPERATOR = re.compile(r"__(?!(init|post_init|call|repr)__)\w+__")


def is_only_read(group: Group, snapshot: Snapshot) -> bool:
    """Return whether a group is a global container or array of immutable values, which no code can change."""
    if len(group.values) != 1:
        return False
    (table,), (variable,) = group.values, group.variables
    codes = [function.code for function in snapshot.reached.codes]
    is_array = type(table) is getattr(sys.modules.get("numpy"), "ndarray", None)
    if is_array:
        is_plain = not table.dtype.hasobject and not any(map(_may_get_arrays, codes))
    else:  # its objects are the table, and the list in which it is pickled
        is_plain = type(table) in (dict, list, set) and len(group.objects) <= 2
    if not is_plain or variable.path or Lookup.GLOBAL in snapshot.code.lookups:
        return False
    if change_signs.is_opaque(snapshot) or variable.name in snapshot.code.late_names:
        return False
    return not any(variable.name in exposed_names(code, is_array) for code in codes)


def _may_get_arrays(code: CodeType) -> bool:
    """Return whether the program's own code may stand in for an operator or a function that only reads."""
    if code.co_name in _ARRAY_FUNCTIONS or _MAY_BE_OPERATOR.match(code.co_name):
        return True
    return any(_may_get_arrays(inner) for inner in code.co_consts if isinstance(inner, CodeType))


@lru_cache(maxsize=1 << 12)
def exposed_names(code: CodeType, of_arrays: bool = False) -> frozenset[str]:
    """Return the names and strings that code uses for anything but to read the items of a global."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    only_reads = _reads_array if of_arrays else _reads_items
    exposed: set[str] = set()
    for position, step in enumerate(steps):
        if isinstance(step.argval, CodeType):
            exposed |= exposed_names(step.argval, of_arrays)
        elif isinstance(step.argval, str) and not only_reads(steps, position):
            exposed.add(step.argval)
    return frozenset(exposed)


def _reads_items(steps: list[dis.Instruction], position: int) -> bool:
    """Return whether a step loads a global, of which the following steps only read items."""
    if steps[position].opname != "LOAD_GLOBAL":
        return False
    previous, following = steps[position - 1], steps[position + 1]
    if following.opname in ("CONTAINS_OP", "GET_ITER"):
        return True
    # Since Python 3.15, GET_ITER comes later: after a comprehension's preamble, or in a generator's own code.
    if following.opname == "LOAD_FAST_AND_CLEAR":
        return True
    if previous.opname in _MAKING_FUNCTIONS and (following.opname, following.arg) == ("CALL", 0):
        return True
    if following.opname in ("LOAD_ATTR", "LOAD_METHOD"):
        return following.argval in _READING_METHODS
    is_function = previous.opname == "LOAD_GLOBAL" and previous.argval in _READING_FUNCTIONS
    if is_function and _is_only_argument(steps, position):
        return True
    use = _use_of(steps, position)
    return use is not None and use.is_subscript


def _reads_array(steps: list[dis.Instruction], position: int) -> bool:
    """Return whether a step loads a global array, from which the following steps only compute a new value."""
    if steps[position].opname != "LOAD_GLOBAL":
        return False
    previous = steps[position - 1]
    is_function = previous.opname in _BY_NAME and previous.argval in _ARRAY_FUNCTIONS
    may_be_argument = is_function and not steps[position].is_jump_target  # as in (f if x else abs)(A)
    while True:
        following = steps[position + 1]
        if following.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            return following.argval in _FACTS_OF_ARRAYS + _ARRAY_METHODS
        if may_be_argument and _is_only_argument(steps, position):
            return True
        use = _use_of(steps, position)
        if use is None:
            return False
        if not use.is_subscript:
            return use.is_arithmetic
        position = use.position  # of what may be a view


def _is_only_argument(steps: list[dis.Instruction], position: int) -> bool:
    return instructions.as_words(steps[position + 1 : position + 3]).split()[:1] == ["CALL1"]


class _Use(NamedTuple):
    """The step that takes a value from the stack: its position, its word, and which operand the value is."""

    position: int
    word: str
    is_first_operand: bool

    @property
    def is_subscript(self) -> bool:
        return self.is_first_operand and self.word in ("[]", "BINARY_SLICE")

    @property
    def is_arithmetic(self) -> bool:
        """Whether it computes with the value, and leaves it as it is."""
        if self.word.startswith("INPLACE"):
            return not self.is_first_operand
        return self.word.startswith(_OPERATORS) and self.word != "BINARY_SLICE"


def _use_of(steps: list[dis.Instruction], position: int) -> _Use | None:
    """Return the use of the value that a step leaves on the stack; None if that is uncertain."""
    above = 0  # values on the stack above it
    for later, step in enumerate(steps[position + 1 :], position + 1):
        if not step.opname.startswith(_OF_EXPRESSIONS):  # such as a jump, or a copy for `table[key] += 1`
            return None
        above += dis.stack_effect(step.opcode, step.arg)
        if above <= 0:
            return _Use(later, instructions.as_words([step]), is_first_operand=above == 0)
    return None
