"""Finds the names that code uses."""

from __future__ import annotations

import dis
import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from types import CodeType
from typing import NamedTuple

_READS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS", "DELETE_GLOBAL")
_ATTRIBUTE = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR")
# Functions that find variables by their names in a text: Python's own, and those of numexpr, duckdb, patsy.
_EVALUATES = frozenset(("eval", "exec", "timeit"))
_READS_NAMES = frozenset(("evaluate", "sql", "dmatrix", "dmatrices"))
NAME = re.compile(r"\b[^\W\d]\w*")
_MARKED_NAME = re.compile(r"@([^\W\d]\w*)")  # as in table.query("a > @limit")


class Names(NamedTuple):
    """The names that a code object and all code within it use.

    Attributes:
        read: Global and built-in names that it needs.
        globals: These, and those that it may need: in a text that may be evaluated, or in a class's body.
        whole: Global names of which it uses more than one attribute.
        stored: Global names that it assigns. set: attributes that it assigns.
        outer: Variables around it that it assigns, as `nonlocal` allows.
        all: All of these, attributes, and strings that may be passed to getattr.
    """

    read: frozenset[str]
    globals: frozenset[str]
    whole: frozenset[str]
    stored: frozenset[str]
    set: frozenset[str]
    outer: frozenset[str]
    all: frozenset[str]


@lru_cache(maxsize=1 << 14)
def names_of(code: CodeType) -> Names:
    """Return the names that a code object uses."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]

    def named(*operations: str) -> set[str]:
        return {str(step.argval) for step in steps if step.opname in operations}

    read = named(*_READS)
    texts = [step.argval for step in steps if step.opcode in dis.hasconst and isinstance(step.argval, str)]
    maybe = read.union(_names_in(texts, read, code.co_names))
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
    ]
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            for names, inner in zip(found, names_of(constant), strict=True):
                names.update(inner)
    found[5].intersection_update(code.co_freevars)
    return Names(*map(frozenset, found))


def _names_in(texts: list[str], used: set[str], attributes: tuple[str, ...]) -> Iterator[str]:
    """Yield the names in a function's texts that may be evaluated. used: the global names that it uses."""
    evaluates = bool(_EVALUATES & used or _READS_NAMES.intersection(attributes))
    for text in texts:
        is_formula = "~" in text and "~/" not in text  # such as "y ~ np.log(x)"
        if evaluates or is_formula or ("globals" in used and text.isidentifier()):
            yield from NAME.findall(text)
        elif "@" in text:
            yield from _MARKED_NAME.findall(text)
