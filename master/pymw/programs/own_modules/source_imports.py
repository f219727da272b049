"""Finds the modules that a source text or a code object imports, and whether it always does so.

    import geometry                # certain: a worker without it cannot load this module
    try:
        import numba               # not certain: a worker without it is fine
    except ImportError:
        numba = None

Without the difference, a volunteer who lacks numba would be refused although the task would work.
"""

from __future__ import annotations

import ast
import dis
import re
import sys
from collections.abc import Iterable, Iterator
from functools import lru_cache
from importlib.util import resolve_name
from types import CodeType
from typing import NamedTuple

from pymw.programs import syntax

_IMPORT_FUNCTIONS = {"import_module", "__import__"}
# The constant beginning of the name in import_module("models.linear") and import_module(f"models.{name}").
_NAME_IN_IMPORT_CALL = re.compile(r"""(?:import_module|__import__)\(\s*[fF]?["']([\w.]+)""")
_MODULE_NAME = re.compile(r"\.*[^\W\d]\w*(\.\w+)*\.?\Z")
_BLOCK_FIELDS = ("body", "orelse", "handlers", "finalbody", "cases")
_CATCH_IMPORT_ERRORS = {"ImportError", "ModuleNotFoundError", "Exception", "BaseException"}


class Import(NamedTuple):
    """One import statement.

    Attributes:
        module: The module's full name.
        names: The imported attributes or submodules; "*" for all of them.
        certain: Whether it must succeed whenever its own module is imported: it is not in a function, under
            `if`, or under `try` with an `except ImportError` that does not raise again.
    """

    module: str
    names: tuple[str, ...] = ()
    certain: bool = True

    def taken(self) -> list[str]:
        """Return the full names of what `from module import ...` takes. Each may be a submodule."""
        return [f"{self.module}.{name}" for name in self.names if name != "*"]


class _Block(NamedTuple):
    """Statements inside another one, and whether they must succeed whenever that one runs."""

    statements: Iterable[ast.AST]
    must_succeed: bool


@lru_cache(maxsize=4096)
def of_text(source: str | bytes, package: str) -> tuple[Import, ...]:
    """Return the imports of a source text in a package ("" for none)."""
    tree = syntax.parse_or_empty(source)
    imports = list(_of_statements(tree.body, package, certain=True))
    text = source if isinstance(source, str) else source.decode("latin-1")
    for name in _NAME_IN_IMPORT_CALL.findall(text):
        imports.append(_import_by_call(name, package))
    return tuple(imports)


@lru_cache(maxsize=4096)
def of_code(code: CodeType, package: str) -> tuple[Import, ...]:
    """Return the imports of a code object and all functions within it; some of these may never run."""
    imports = list(_of_instructions(code, package))
    calls_import_function = not _IMPORT_FUNCTIONS.isdisjoint(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            imports += of_code(constant, package)
        elif calls_import_function and isinstance(constant, str) and _MODULE_NAME.match(constant):
            imports.append(_import_by_call(constant, package))
    return tuple(imports)


def bindings(nodes: Iterable[ast.AST], package: str) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each name that import statements bind, with the path of its value.

    `import numpy as np` gives ("np", ("numpy",)), and `from os import sep` gives ("sep", ("os", "sep")).
    """
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                if alias.asname:
                    yield alias.asname, (alias.name,)
                else:  # `import a.b` binds a
                    top = alias.name.partition(".")[0]
                    yield top, (top,)
        elif isinstance(node, ast.ImportFrom):
            module = _absolute_name(node.module or "", node.level, package)
            for alias in node.names:
                if alias.name == "*":
                    for name in dir(sys.modules.get(module)):
                        yield name, (module, name)
                yield alias.asname or alias.name, (module, alias.name)


def _absolute_name(module: str, level: int, package: str) -> str:
    """Return the full name of a module. An invalid relative name stays unchanged, and will not be found."""
    relative = "." * level + module
    try:
        return resolve_name(relative, package)
    except ImportError:
        return relative


def _import_by_call(name: str, package: str) -> Import:
    """Return the import by import_module(name). If only "models." is known, it may be any module there."""
    level = len(name) - len(name.lstrip("."))
    module = _absolute_name(name.strip("."), level, package)
    names = ("*",) if name.endswith(".") else ()
    return Import(module, names, certain=False)


def _of_instructions(code: CodeType, package: str) -> Iterator[Import]:
    """Yield the import statements in bytecode.

    The two instructions before IMPORT_NAME load its operands: the number of dots, and the names after `from`.
    """
    second_last: object = 0
    last: object = None
    for instruction in dis.get_instructions(code):
        if instruction.opname == "IMPORT_NAME":
            level = second_last if isinstance(second_last, int) else 0
            names = tuple(map(str, last)) if isinstance(last, tuple) else ()
            yield Import(_absolute_name(str(instruction.argval), level, package), names, certain=False)
        if instruction.opname != "EXTENDED_ARG":
            second_last, last = last, instruction.argval


def _of_statements(nodes: Iterable[ast.AST], package: str, certain: bool) -> Iterator[Import]:
    """Yield the imports among statements and in their blocks: expressions cannot contain imports."""
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield Import(alias.name, (), certain)
        elif isinstance(node, ast.ImportFrom):
            module = _absolute_name(node.module or "", node.level, package)
            yield Import(module, tuple(alias.name for alias in node.names), certain)
        elif hasattr(node, "body") or isinstance(node, ast.Match):
            for block in _blocks(node):
                yield from _of_statements(block.statements, package, certain and block.must_succeed)


def _blocks(node: ast.AST) -> Iterator[_Block]:
    """Yield the blocks of a compound statement that a worker's import may run."""
    if isinstance(node, ast.If):
        if not _tests_module_name(node):
            yield _Block(node.body, must_succeed=False)
        yield _Block(node.orelse, must_succeed=False)
    elif isinstance(node, ast.Try):
        yield _Block([*node.body, *node.orelse], must_succeed=not _swallows_import_error(node))
        yield _Block(node.handlers, must_succeed=False)
        yield _Block(node.finalbody, must_succeed=True)
    elif isinstance(node, ast.With):
        yield _Block(node.body, must_succeed=not _suppresses_import_error(node))
    elif isinstance(node, ast.ClassDef):
        yield _Block(node.body, must_succeed=True)
    else:
        for field in _BLOCK_FIELDS:
            if hasattr(node, field):
                yield _Block(getattr(node, field), must_succeed=False)


def _tests_module_name(node: ast.If) -> bool:
    """Return whether it is `if __name__ == "__main__"`, whose block no import runs."""
    return isinstance(node.test, ast.Compare) and syntax.last_name(node.test.left) == "__name__"


def _swallows_import_error(node: ast.Try) -> bool:
    for handler in node.handlers:
        raises_again = isinstance(handler.body[-1], ast.Raise)
        if not raises_again and _catches_import_error(handler.type):
            return True
    return False


def _suppresses_import_error(node: ast.With) -> bool:
    for item in node.items:
        manager = item.context_expr
        if not isinstance(manager, ast.Call) or syntax.last_name(manager.func) != "suppress":
            continue
        if any(map(_catches_import_error, manager.args)):
            return True
    return False


def _catches_import_error(caught: ast.expr | None) -> bool:
    """Return whether the classes after `except` include ImportError; None stands for a bare `except`."""
    if isinstance(caught, ast.Tuple):
        return any(map(_catches_import_error, caught.elts))
    return caught is None or syntax.last_name(caught) in _CATCH_IMPORT_ERRORS
