"""Recognizes code that computes the name of a variable, and code that may write to an array.

    RATE_A, RATE_B = 0.1, 0.2
    def rate(kind):
        return globals()["RATE_" + kind]

    master.submit(rate, "B")  # needs RATE_B, which no instruction names

Bytecode differs between versions of Python, so it is first translated into words that do not. For example,
`globals()["RATE_A"]` becomes "globals CALL0 ' []", in which ' stands for any constant string.
"""

from __future__ import annotations

import dis
import re
from collections.abc import Iterator
from enum import Enum, auto
from itertools import pairwise
from types import CodeType

from pymw_worker.task_process.contents import KEYS

from pymw.programs.graph.opcodes import CONSTANT_LOADS

GLOBAL_READS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS", "DELETE_GLOBAL")
ATTRIBUTE_OPERATIONS = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR")
_WITHOUT_MEANING = ("PUSH_NULL", "PRECALL", "EXTENDED_ARG")
_JUMPS = frozenset(dis.hasjrel + dis.hasjabs)


class Lookup(Enum):
    """What code may look up by a name that it computes."""

    GLOBAL = auto()
    ATTRIBUTE = auto()
    MODULE = auto()


_LOOKUP_WORDS = {
    Lookup.GLOBAL: {"globals", "__globals__", "f_globals", "EVAL"},
    Lookup.ATTRIBUTE: {"getattr", "hasattr", "vars", "__dict__", "dir", "getmembers", "attrgetter"},
    Lookup.MODULE: {"import_module", "__import__", "run_module", "resolve_name", "modules"},
}

# Uses of these words that compute no name: it is a constant, or they only write. The number of a call's
# arguments shows that the string is the whole name. Where branches meet there is a JOIN, which matches none
# of the patterns, so `globals()[a or "B"]` counts as computed. So does a default that Python 3.15 loads
# with LOAD_COMMON_CONSTANT: that only sends more variables, and the keys of runs cover those.
_CONSTANT = "('|LOAD_CONST|LOAD_SMALL_INT)"
_HARMLESS_USES = (
    r"globals CALL0 ' \[\]",  # globals()["A"]
    rf"globals CALL0 get ' (CALL1|{_CONSTANT} CALL2)",  # globals().get("A", 0)
    r"globals CALL0 \S+ STORE_SUBSCR",  # globals()[name] = 1
    r"globals CALL0 update",  # globals().update(values)
    r"' globals CALL0 CONTAINS_OP",  # "A" in globals()
    rf"(get|has)attr \S+ ' (CALL2|{_CONSTANT} CALL3)\b",  # getattr(config, "size", 0)
    r"(import_module|__import__|EVAL) ' CALL1\b",  # import_module("models"), eval("A + 1")
    r"modules CALL",  # network.modules(), which is not sys.modules
)
_HARMLESS = re.compile("|".join(_HARMLESS_USES))
_WRITES = re.compile(r"STORE_SUBSCR|STORE_SLICE|INPLACE|CALL\d* POP_TOP")  # a[0] = 1, a += 1, a.sort()

# Code that asks whether a name has a value, or an entry, before it computes one.
_ANY_CONSTANT = "|".join(CONSTANT_LOADS)
_TESTS_OF_VALUE = re.compile(
    rf"(\w+) (?:\S+ \[\] )?(?=(?:{_ANY_CONSTANT}) IS_OP|TO_BOOL|UNARY_NOT|POP_JUMP|COPY (TO_BOOL|POP_JUMP)"
    r"|JUMP_IF)"
)
_TESTS_OF_KEY = re.compile(r"(\w+) (?=CONTAINS_OP|get |setdefault )")
_COMPARISONS = re.compile(r"(\w+) (?=(?:\S+ )?COMPARE_OP)")  # `best is None or x > best` is not a cache
_CALL_WITH_DEFAULT = re.compile(rf"' ('|{_ANY_CONSTANT}) CALL3")
_ENDS_OF_EXPRESSIONS = ("STORE_", "RETURN_", "POP_TOP", "COPY", "DUP_TOP", "RAISE_", "RERAISE")
_TESTS_BY_STRING = re.compile(r"\b(hasattr|getattr|__dict__|vars|globals)\b")


def lookups_in(words: str) -> frozenset[Lookup]:
    """Return what code looks up by computed names, given the result of `as_words`."""
    remaining = set(_HARMLESS.sub("", words).split())
    return frozenset(lookup for lookup, signs in _LOOKUP_WORDS.items() if signs & remaining)


def may_write(words: str, code: CodeType) -> bool:
    """Return whether code may write to an array, given the result of `as_words`."""
    if _WRITES.search(words):
        return True
    # The keywords of a call are a constant tuple, as for numpy.add(a, b, out=c).
    return any(type(constant) is tuple and "out" in constant for constant in code.co_consts)


def tested_names(steps: list[dis.Instruction], words: str, code: CodeType) -> frozenset[str]:
    """Return the names that code may use as caches.

    These are "model" for `if self.model is None`, and "CACHE[]" for `if key not in CACHE`.
    """
    of_values = _with_locals([name for name, _ in _TESTS_OF_VALUE.findall(words)], code)
    of_values -= set(_COMPARISONS.findall(words))
    of_keys = _with_locals(_TESTS_OF_KEY.findall(words), code)
    if _TESTS_BY_STRING.search(words):
        of_values.update(_tested_strings(steps))
    if "AttributeError" in code.co_names or "NameError" in code.co_names:
        of_values.update(code.co_names)
    if "KeyError" in code.co_names:
        of_keys.update(code.co_names, code.co_freevars)
    return frozenset(of_values).union(name + KEYS for name in of_keys)


def _tested_strings(steps: list[dis.Instruction]) -> Iterator[str]:
    """Yield the strings that may be the name of a cache, unlike that in `x * getattr(table, "scale", 1)`.

    Code that assigns the attribute itself has a cache only if the test decides about the assignment.
    """
    steps = [part for step in steps if step.opname not in _WITHOUT_MEANING for part in parts_of(step)]
    assigned = {step.argval for step in steps if step.opname == "STORE_ATTR"}
    for position, step in enumerate(steps):
        if not loads_string(step):
            continue
        words = " ".join(map(_word, steps[position : position + 3]))
        if words.startswith("' STORE_SUBSCR"):  # the key of an assignment tests nothing
            continue
        has_default = _CALL_WITH_DEFAULT.fullmatch(words)
        if step.argval in assigned and (has_default or words.startswith("' CALL2")):  # as that of hasattr
            uses = _uses_of_value(steps, position)
            is_cache = any(_may_fill(steps, use, step.argval) for use in uses)
        elif has_default:
            # This may be a getter, whose caller tests the value and fills the cache.
            default = steps[position + 1].argval
            is_cache = default is None or default is False or any(_uses_of_value(steps, position))
        else:
            is_cache = True
        if is_cache:
            yield step.argval


def parts_of(step: dis.Instruction) -> list[dis.Instruction]:
    """Divide a step that stands for two since Python 3.13, such as STORE_FAST_LOAD_FAST."""
    operations = re.findall("(?:LOAD|STORE)_FAST", step.opname)
    if len(operations) < 2:
        return [step]
    pairs = zip(operations, step.argval, strict=True)
    return [step._replace(opname=operation, argval=name) for operation, name in pairs]


def _uses_of_value(steps: list[dis.Instruction], position: int) -> Iterator[dis.Instruction]:
    """Yield the jumps and copies that a step's value reaches, in its statement or through local variables."""
    waiting, followed = [position], set()
    while waiting:
        end = next(filter(_ends_expression, steps[waiting.pop() :]), steps[-1])
        if end.opname.startswith(("RETURN_", "POP_TOP", "STORE_ATTR", "STORE_SUBSCR")):
            continue
        if end.opname != "STORE_FAST":
            yield end
        elif end.argval not in followed:
            followed.add(end.argval)
            waiting += [number for number, step in enumerate(steps) if _loads_local(step, end.argval)]


def _may_fill(steps: list[dis.Instruction], use: dis.Instruction, name: str) -> bool:
    """Return whether a use of a tested value may decide that an attribute is filled."""
    if use.opcode not in _JUMPS or use.argval <= use.offset:
        return True
    later = [step for step in steps if step.offset > use.offset]
    stores = [step for step in later if step.opname == "STORE_ATTR" and step.argval == name]
    for step in _branches(use, later):
        if step in stores or step.opname == "POP_TOP":  # the latter as after `self.load()`
            return True
        # It may compute the value, as in `self.m = self.m if hasattr(self, "m") else load()`.
        if stores and step.opname.startswith(("CALL", "BUILD_")):
            return True
    return False


def _branches(jump: dis.Instruction, later: list[dis.Instruction]) -> Iterator[dis.Instruction]:
    """Yield the steps after a jump, until all its branches have met again."""
    meeting = jump.argval
    for step in later:
        if step.offset >= meeting:
            return
        yield step
        if step.opcode in _JUMPS and step.argval > step.offset:
            meeting = max(meeting, step.argval)
        elif step.opcode in _JUMPS or step.opname.startswith(("RETURN_", "RAISE_")):
            meeting = later[-1].offset


def _ends_expression(step: dis.Instruction) -> bool:
    """Return whether a step takes a value away. After a copy, as by `:=`, the value has two ways."""
    return step.opcode in _JUMPS or step.opname.startswith(_ENDS_OF_EXPRESSIONS)


def _loads_local(step: dis.Instruction, name: str) -> bool:
    return step.opname.startswith("LOAD_FAST") and step.argval == name


def _with_locals(tested: list[str], code: CodeType) -> set[str]:
    """Add the parameters and the closure's variables if one may be tested: words do not have their names."""
    names = set(tested)
    if any(name.startswith("LOAD_FAST") for name in names):
        names.update(code.co_varnames[: code.co_argcount + code.co_kwonlyargcount])
    if "LOAD_DEREF" in names:
        names.update(code.co_freevars)
    return names


def assigned_first(steps: list[dis.Instruction]) -> frozenset[str]:
    """Return the globals and their attributes that code always assigns, before it reads them."""
    read, assigned = set(), set()
    for previous, step in pairwise(steps):
        if step.opcode in _JUMPS:
            break
        if previous.opname in GLOBAL_READS or previous.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            read.add(previous.argval)
        if loads_string(previous):  # as in getattr(f, "calls", 0)
            read.add(previous.argval)
        is_of_global = step.opname == "STORE_ATTR" and previous.opname in GLOBAL_READS
        if (is_of_global or step.opname == "STORE_GLOBAL") and step.argval not in read:
            assigned.add(step.argval)
    return frozenset(assigned)


def loads_string(step: dis.Instruction) -> bool:
    """Return whether an instruction loads a constant string."""
    return step.opcode in dis.hasconst and isinstance(step.argval, str)


def as_words(steps: list[dis.Instruction]) -> str:
    """Return instructions as words that are the same in all versions of Python."""
    words = []
    for position, step in enumerate(steps):
        if step.is_jump_target:
            words.append("JOIN")
        loads_eval = step.opname in GLOBAL_READS and step.argval in ("eval", "exec")
        if loads_eval and not _gets_namespace(steps[position:]):
            words.append("EVAL")  # it sees the function's globals
        elif step.opname not in _WITHOUT_MEANING:
            words.append(_word(step))
    return " ".join(words)


def _gets_namespace(steps: list[dis.Instruction]) -> bool:
    """Return whether it is certain that the function which the first step loads gets a second argument."""
    stack_depth = 0
    for step in steps:
        if step.opcode in _JUMPS:
            return False
        stack_depth += dis.stack_effect(step.opcode, step.arg)
        if stack_depth < 1:  # the function was stored, not called
            return False
        if stack_depth == 1 and step.opname.startswith("CALL"):  # its own call leaves only the result
            return _word(step) in ("CALL2", "CALL3")
    return False


def _word(step: dis.Instruction) -> str:
    operation = step.opname
    if operation in GLOBAL_READS or operation in ATTRIBUTE_OPERATIONS:
        return str(step.argval)
    if operation in ("BINARY_SUBSCR", "BINARY_OP"):
        if step.argrepr in ("", "[]"):
            return "[]"
        return "INPLACE" if step.argrepr.endswith("=") else operation
    if loads_string(step):
        return "'"
    if operation in ("CALL", "CALL_FUNCTION", "CALL_METHOD"):
        return f"CALL{step.arg}"
    return "CALL" if operation.startswith("CALL") else operation
