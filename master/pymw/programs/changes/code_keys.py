"""Describes code for keys: what it does, without where it is written.

# a new comment moves every line below it
def simulate(seed): ...

master = pymw.Master(run="study")
master.submit(simulate, 1)  # must find the result of yesterday's run
"""

from __future__ import annotations

import ast
import dis
import hashlib
import time
from functools import lru_cache
from pathlib import Path
from types import CodeType
from typing import Any

from pymw.programs import syntax

# Python 3.13 stores these in each class: a line number, and a tuple in the order of PYTHONHASHSEED.
UNSTABLE_ATTRIBUTES = ("__firstlineno__", "__static_attributes__")
_FLAG_HAS_DOCSTRING = 1 << 26  # since Python 3.14
_PROGRAM_START = time.time()


def by_bytecode(code: CodeType) -> list[Any]:
    """Return the fields of a code object, without its file and line numbers."""
    is_unstable_class_body = not set(UNSTABLE_ATTRIBUTES).isdisjoint(code.co_names)
    if is_unstable_class_body:
        return _fields(code, _instructions(code))
    return _fields(code, [code.co_code, code.co_consts])


def by_instructions(code: CodeType) -> list[Any]:
    """Like `by_bytecode`, but also without the constants that no instruction uses, such as the docstring."""
    code = code.replace(co_flags=code.co_flags & ~_FLAG_HAS_DOCSTRING)
    return _fields(code, _instructions(code))


def by_source(code: CodeType) -> list[Any]:
    """Return a function's name and text. Raises OSError if that may differ from what this program runs."""
    is_repeated_statement = code.co_filename.startswith("<again")  # see settings/statements.py
    if not is_repeated_statement and Path(code.co_filename).stat().st_mtime > _PROGRAM_START:
        raise OSError("the file was changed")
    return [code.co_name, syntax.source_of(code)]


def _fields(code: CodeType, body: list[Any]) -> list[Any]:
    return [
        code.co_name,
        getattr(code, "co_qualname", None),
        code.co_argcount,
        code.co_posonlyargcount,
        code.co_kwonlyargcount,
        code.co_flags,
        body,
        code.co_names,
        code.co_varnames,
        code.co_freevars,
        code.co_cellvars,
        getattr(code, "co_exceptiontable", None),
    ]


def _instructions(code: CodeType) -> list[Any]:
    """Return the instructions with their constants, except the values of UNSTABLE_ATTRIBUTES."""
    instructions: list[Any] = []
    for instruction in dis.get_instructions(code):
        if instruction.opname == "EXTENDED_ARG":  # its value is in the argument of the next one
            continue
        if instruction.opname == "STORE_NAME" and instruction.argval in UNSTABLE_ATTRIBUTES:
            instructions.pop()  # it has loaded the value
        argument = instruction.argval if instruction.opcode in dis.hasconst else instruction.arg
        instructions.append((instruction.opcode, argument))
    return instructions


@lru_cache(maxsize=4096)
def of_module(source: bytes) -> bytes:
    """Return the key of a module's text, without its comments, docstrings and layout."""
    try:
        tree = syntax.parse(source)
    except (SyntaxError, ValueError, RecursionError):
        return hashlib.sha256(source).digest()
    if b"__doc__" not in source:  # otherwise its docstrings may affect its values
        _remove_docstrings(tree)
    return hashlib.sha256(ast.unparse(tree).encode("utf-8", "surrogatepass")).digest()


def _remove_docstrings(tree: ast.Module) -> None:
    """Remove docstrings, and the `pass` that a body without one would need."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            if ast.get_docstring(node) is not None:
                del node.body[0]
            node.body = [statement for statement in node.body if not isinstance(statement, ast.Pass)]
