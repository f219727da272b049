"""Finds the names that code uses."""

from __future__ import annotations

import dis
import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise, takewhile
from types import CodeType
from typing import NamedTuple

_READS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS", "DELETE_GLOBAL")
_SILENT = ("PUSH_NULL", "PRECALL", "EXTENDED_ARG")
_ATTRIBUTE = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR")
# Functions that find variables by their names in a text: Python's own, and those of numexpr, duckdb, patsy.
_EVALUATES = frozenset(("eval", "exec", "timeit"))
_READS_NAMES = frozenset(("evaluate", "sql", "dmatrix", "dmatrices"))
NAME = re.compile(r"\b[^\W\d]\w*")
_MARKED_NAME = re.compile(r"@([^\W\d]\w*)")  # as in table.query("a > @limit")
# Both patterns are searched in the instructions, written as words by _words. This one has the uses of
# globals(), getattr and the like that miss nothing: the name is in the code, or they only write.
# The number of a call's arguments shows that the text (') is the whole name. It matches only instructions
# that follow each other, without a JOIN of branches: everything else counts as a computed name.
_CONSTANT = "('|LOAD_CONST|LOAD_SMALL_INT)"
_HARMLESS = re.compile(
    rf"globals CALL0 (' \[\]|get ' (CALL1|{_CONSTANT} CALL2)|\S+ STORE_SUBSCR|update)"
    rf"|' globals CALL0 CONTAINS_OP|(get|has)attr \S+ ' (CALL2|{_CONSTANT} CALL3)\b"
    r"|(import_module|__import__|EVAL) ' CALL1\b|modules CALL"
)
_WRITES = re.compile(r"STORE_SUBSCR|STORE_SLICE|INPLACE|CALL\d* POP_TOP")  # as in a[0] = 1, a += 1, a.sort()
# The means by which code finds variables, attributes and modules by their names.
OF_GLOBALS = frozenset(("globals", "__globals__", "f_globals", "EVAL"))
OF_OBJECTS = frozenset(("getattr", "hasattr", "vars", "__dict__", "dir", "getmembers", "attrgetter"))
OF_MODULES = frozenset(("import_module", "__import__", "modules"))


class Names(NamedTuple):
    """The names that a code object and all code within it use.

    Attributes:
        read: Global and built-in names that it needs.
        globals: These, and those that it may need: in a text that may be evaluated, or in a class's body.
        whole: Global names of which it uses more than one attribute.
        stored: Global names that it assigns. set: attributes that it assigns.
        outer: Variables around it that it assigns, as `nonlocal` allows.
        all: All of these, attributes, and strings that may be passed to getattr.
        lookups: The means, such as "globals" and "getattr", by which it may use names that it computes.
        writes: The instructions by which it may write to an array.
    """

    read: frozenset[str]
    globals: frozenset[str]
    whole: frozenset[str]
    stored: frozenset[str]
    set: frozenset[str]
    outer: frozenset[str]
    all: frozenset[str]
    lookups: frozenset[str]
    writes: frozenset[str]


@lru_cache(maxsize=1 << 14)
def names_of(code: CodeType) -> Names:
    """Return the names that a code object uses."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]

    def named(*operations: str) -> set[str]:
        return {str(step.argval) for step in steps if step.opname in operations}

    read = named(*_READS)
    texts = [step.argval for step in steps if step.opcode in dis.hasconst and isinstance(step.argval, str)]
    maybe = read.union(_names_in(texts, read, code.co_names))
    words = " ".join(_words(code))
    found = [
        read - named("STORE_NAME"),
        maybe,
        {
            one.argval
            for one, then in pairwise(steps)
            if one.opname in _READS and then.opname not in _ATTRIBUTE
        },
        named("STORE_GLOBAL"),
        named("STORE_ATTR"),
        named("STORE_DEREF", "DELETE_DEREF"),
        maybe.union(code.co_names, filter(str.isidentifier, texts)),
        {*_HARMLESS.sub("", words).split()} & (OF_GLOBALS | OF_OBJECTS | OF_MODULES),
        {*_WRITES.findall(words), *("out" for one in code.co_consts if type(one) is tuple and "out" in one)},
    ]
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            for names, inner in zip(found, names_of(constant), strict=True):
                names.update(inner)
    found[5].intersection_update(code.co_freevars)
    return Names(*map(frozenset, found))


def _words(code: CodeType) -> Iterator[str]:
    steps = list(dis.get_instructions(code))
    for number, step in enumerate(steps):
        yield from ["JOIN"] * step.is_jump_target
        if step.opname in _READS and step.argval in ("eval", "exec") and not _has_namespace(steps[number:]):
            yield "EVAL"
        elif word := _word(step):
            yield word


def _has_namespace(steps: list[dis.Instruction]) -> bool:
    """Return whether it is certain that the function which the first step loads gets a second argument."""
    depth = 0  # of the stack: the function's own call leaves only its value
    for step in takewhile(lambda one: one.opcode not in dis.hasjrel + dis.hasjabs, steps):
        depth += dis.stack_effect(step.opcode, step.arg)
        if depth < 1 or (depth == 1 and step.opname.startswith("CALL")):
            return depth == 1 and _word(step) in ("CALL2", "CALL3")
    return False


def _word(step: dis.Instruction) -> str:
    """Return a word for an instruction that is the same in all versions of Python; "" to leave it out."""
    name = step.opname
    if name in _READS or name in _ATTRIBUTE:
        return str(step.argval)
    if name in ("BINARY_SUBSCR", "BINARY_OP"):
        return "[]" if step.argrepr in ("", "[]") else "INPLACE" if step.argrepr.endswith("=") else name
    if step.opcode in dis.hasconst and isinstance(step.argval, str):
        return "'"
    if name in ("CALL", "CALL_FUNCTION", "CALL_METHOD"):
        return f"CALL{step.arg}"
    return "" if name in _SILENT else "CALL" if name.startswith("CALL") else name


def _names_in(texts: list[str], used: set[str], attributes: tuple[str, ...]) -> Iterator[str]:
    """Yield the names in a function's texts that the functions which it uses may evaluate."""
    evaluates = bool(_EVALUATES & used or _READS_NAMES.intersection(attributes))
    for text in texts:
        is_formula = "~" in text and "~/" not in text  # such as "y ~ np.log(x)"
        if evaluates or is_formula or ("globals" in used and text.isidentifier()):
            yield from NAME.findall(text)
        elif "@" in text:
            yield from _MARKED_NAME.findall(text)
