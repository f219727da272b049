"""Finds the names that a function uses, from its bytecode.

    LIMIT = 5
    def select(table):
        return table.query("size > @LIMIT")

    master.submit(select, table)  # needs LIMIT, although only a string names it

So besides the globals that instructions load, names count in strings that a library may evaluate.
"""

from __future__ import annotations

import dis
import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from types import CodeType
from typing import NamedTuple

from pymw.programs.graph import instructions, opcodes
from pymw.programs.graph.instructions import ATTRIBUTE_OPERATIONS, GLOBAL_READS, Lookup

IDENTIFIER = re.compile(r"\b[^\W\d]\w*")
_MARKED_IDENTIFIER = re.compile(r"@([^\W\d]\w*)")  # as in table.query("a > @limit")
_FIELD = re.compile(r"\{\w*(\.[\w.]+)")  # as in "{0.unit}".format(sample)
_NOT_OF_ATTRIBUTES = (*GLOBAL_READS, "STORE_GLOBAL", "STORE_NAME", "IMPORT_NAME")
# These find variables by their names in a string: Python's own, and those of numexpr, duckdb and patsy.
_EVALUATING_GLOBALS = frozenset(("eval", "exec", "timeit"))
_EVALUATING_ATTRIBUTES = frozenset(("evaluate", "sql", "dmatrix", "dmatrices"))


class Names(NamedTuple):
    """The names that a code object uses, together with the functions and classes inside it.

    Attributes:
        read: The globals and built-in names that it needs.
        globals: These, and the globals that it may need: in an evaluated string, or in a class's body.
        passed_on: The globals that it uses as objects, as in `f(config)`, and not only as `config.size`.
        used_whole: The globals and attributes that it uses in that way, or whose `__dict__` it takes.
        attributes: The attributes that it may use, also through strings such as "unit" and "{0.unit}".
        assigned_globals: The globals that it assigns.
        assigned_attributes: The attributes that it assigns, of any object.
        assigned_nonlocals: The variables of its closure that it assigns.
        all: Its globals, its attributes, and its strings that could be passed to getattr.
        lookups: The ways in which it looks up names that it computes.
        may_write: Whether it may write to an array.
        keywords: The keywords of its calls, and the strings in other constant tuples.
        tested: The globals and attributes that it may use as caches.
        assigned_first: The globals and their attributes that it always assigns before it reads them.
        is_in_doubt: Whether it has an instruction that the analyses do not know.
    """

    read: frozenset[str]
    globals: frozenset[str]
    passed_on: frozenset[str]
    used_whole: frozenset[str]
    attributes: frozenset[str]
    assigned_globals: frozenset[str]
    assigned_attributes: frozenset[str]
    assigned_nonlocals: frozenset[str]
    all: frozenset[str]
    lookups: frozenset[Lookup]
    may_write: bool
    keywords: frozenset[str]
    tested: frozenset[str]
    assigned_first: frozenset[str]
    is_in_doubt: bool = False

    def union(self, other: Names) -> Names:
        """Return the names that either of two code objects uses."""
        fields: list[object] = [mine | theirs for mine, theirs in zip(self, other, strict=True)]  # type: ignore[operator]
        return Names._make(fields)


@lru_cache(maxsize=1 << 14)
def names_of(code: CodeType) -> Names:
    """Return the names that a code object uses."""
    names = _names_without_inner_code(code)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            names = names.union(names_of(constant))
    # An inner function may assign a local variable of this one, which does not outlive the call.
    return names._replace(assigned_nonlocals=names.assigned_nonlocals.intersection(code.co_freevars))


def _names_without_inner_code(code: CodeType) -> Names:
    all_steps = list(dis.get_instructions(code))
    steps = [step for step in all_steps if step.opname != "EXTENDED_ARG"]

    def arguments_of(*operations: str) -> frozenset[str]:
        return frozenset(str(step.argval) for step in steps if step.opname in operations)

    loaded = arguments_of(*GLOBAL_READS)
    strings = [step.argval for step in steps if instructions.loads_string(step)]
    in_strings = set(_names_in_strings(strings, loaded, code.co_names))
    possible_globals = loaded | in_strings
    passed_on = frozenset(
        step.argval
        for step, following in pairwise(steps)
        if step.opname in GLOBAL_READS and following.opname not in ATTRIBUTE_OPERATIONS
    )
    words = instructions.as_words(all_steps)
    tuples = [constant for constant in code.co_consts if type(constant) is tuple]
    names = Names(
        read=loaded - arguments_of("STORE_NAME"),  # a class's body reads its own attributes in the same way
        globals=possible_globals,
        passed_on=passed_on,
        used_whole=frozenset(_used_whole(steps)),
        attributes=frozenset((*in_strings, *_attributes(steps, strings))),
        assigned_globals=arguments_of("STORE_GLOBAL"),
        assigned_attributes=arguments_of("STORE_ATTR"),
        assigned_nonlocals=arguments_of("STORE_DEREF", "DELETE_DEREF"),
        all=possible_globals.union(code.co_names, filter(str.isidentifier, strings)),
        lookups=instructions.lookups_in(words),
        may_write=instructions.may_write(words, code),
        keywords=frozenset(word for each in tuples for word in each if type(word) is str),
        tested=instructions.tested_names(steps, words, code),
        assigned_first=instructions.assigned_first(steps),
    )
    return names if opcodes.are_known(steps) else _in_doubt(names, code)


def _used_whole(steps: list[dis.Instruction]) -> Iterator[str]:
    for step, following in pairwise(steps):
        is_read = step.opname in GLOBAL_READS or step.opname == "LOAD_ATTR"
        if is_read and not takes_attribute(following):
            yield step.argval


def takes_attribute(step: dis.Instruction) -> bool:
    """Return whether a step uses only one named attribute of the value that the step before it has loaded."""
    return step.opname in ATTRIBUTE_OPERATIONS and step.argval != "__dict__"


def _attributes(steps: list[dis.Instruction], strings: list[str]) -> Iterator[str]:
    for previous, step in pairwise(steps):
        if step.opcode in dis.hasname and step.opname not in _NOT_OF_ATTRIBUTES:
            yield step.argval
        elif step.opname == "MATCH_CLASS" and type(previous.argval) is tuple:  # as in `case Cell(size=1)`
            yield from previous.argval
    yield from filter(str.isidentifier, strings)
    for string in strings:
        for attributes in _FIELD.findall(string):
            yield from IDENTIFIER.findall(attributes)


def _in_doubt(names: Names, code: CodeType) -> Names:
    """Return the names of code that may use each of them in any way, and that has no caches."""
    return names._replace(
        globals=names.globals.union(code.co_names),
        passed_on=frozenset(code.co_names),
        used_whole=frozenset(code.co_names),
        attributes=names.attributes.union(code.co_names),
        assigned_attributes=frozenset(code.co_names),
        may_write=True,
        tested=frozenset(),
        assigned_first=frozenset(),
        is_in_doubt=True,
    )


def _names_in_strings(
    strings: list[str], loaded: frozenset[str], attributes: tuple[str, ...]
) -> Iterator[str]:
    """Yield the names in a function's strings that the functions which it calls may evaluate."""
    evaluates = bool(_EVALUATING_GLOBALS & loaded or _EVALUATING_ATTRIBUTES.intersection(attributes))
    for string in strings:
        is_formula = "~" in string and "~/" not in string  # such as "y ~ np.log(x)", but not a path
        is_key_of_globals = "globals" in loaded and string.isidentifier()
        if evaluates or is_formula or is_key_of_globals:
            yield from IDENTIFIER.findall(string)
        elif "@" in string:
            yield from _MARKED_IDENTIFIER.findall(string)
