"""Finds the modules that a source text or a code object imports, and whether it always does so."""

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

_CALLED = re.compile(r"""(?:import_module|__import__)\(\s*[fF]?["']([\w.]+)""")
_BLOCKS = ("body", "orelse", "handlers", "finalbody", "cases")
_CALLS = {"import_module", "__import__"}
_NAME = re.compile(r"\.*[^\W\d]\w*(\.\w+)*\.?\Z")
_CAUGHT = {"ImportError", "ModuleNotFoundError", "Exception", "BaseException"}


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
        """Return the full names of the imported names, which may be modules."""
        return [f"{self.module}.{name}" for name in self.names if name != "*"]


@lru_cache(maxsize=4096)
def of_text(source: str | bytes, package: str) -> tuple[Import, ...]:
    """Return the imports of a source text in a package ("" for none)."""
    imports = _of_statements(syntax.parse_or_empty(source).body, package, True)
    text = source if isinstance(source, str) else source.decode("latin-1")
    return *imports, *(_by_call(name, package) for name in _CALLED.findall(text))


def meanings(nodes: Iterable[ast.AST], package: str) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each name that import statements define, with its module and, after `from`, its name there."""
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                top = alias.name.partition(".")[0]
                yield (alias.asname, (alias.name,)) if alias.asname else (top, (top,))
        elif isinstance(node, ast.ImportFrom):
            module = absolute(node.module or "", node.level, package)
            for alias in node.names:
                if alias.name == "*":
                    yield from ((name, (module, name)) for name in dir(sys.modules.get(module)))
                yield alias.asname or alias.name, (module, alias.name)


@lru_cache(maxsize=4096)
def of_code(code: CodeType, package: str) -> tuple[Import, ...]:
    """Return the imports of a code object and all functions within it; some of these may never run."""
    imports = []
    before: list[object] = [0, None]
    for instruction in dis.get_instructions(code):
        if instruction.opname == "IMPORT_NAME":
            level, names = before
            module = absolute(str(instruction.argval), level if isinstance(level, int) else 0, package)
            taken = tuple(map(str, names)) if isinstance(names, tuple) else ()
            imports.append(Import(module, taken, False))
        if instruction.opname != "EXTENDED_ARG":
            before = [before[1], instruction.argval]
    calls = not _CALLS.isdisjoint(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            imports += of_code(constant, package)
        elif calls and isinstance(constant, str) and _NAME.match(constant):
            imports.append(_by_call(constant, package))
    return tuple(imports)


def _by_call(name: str, package: str) -> Import:
    """Return the import by import_module(name), of which only "models." may be known."""
    level = len(name) - len(name.lstrip("."))
    module = name.strip(".")
    return Import(absolute(module, level, package), ("*",) if name.endswith(".") else (), False)


def absolute(module: str, level: int, package: str) -> str:
    """Return the full name of a module.

    An invalid relative name stays unchanged, and will not be found.
    """
    relative = "." * level + module
    try:
        return resolve_name(relative, package)
    except ImportError:
        return relative


def _of_statements(nodes: Iterable[ast.AST], package: str, certain: bool) -> Iterator[Import]:
    """Yield the imports among statements and in their blocks: expressions cannot contain imports."""
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield Import(alias.name, (), certain)
        elif isinstance(node, ast.ImportFrom):
            names = tuple(alias.name for alias in node.names)
            yield Import(absolute(node.module or "", node.level, package), names, certain)
        elif hasattr(node, "body") or isinstance(node, ast.Match):
            for block, runs in _blocks(node):
                yield from _of_statements(block, package, certain and runs)


def _blocks(node: ast.AST) -> Iterator[tuple[Iterable[ast.AST], bool]]:
    """Yield the blocks of a statement, and whether each must run successfully when the statement runs."""
    if isinstance(node, ast.If):
        if not (isinstance(node.test, ast.Compare) and last_name(node.test.left) == "__name__"):
            yield node.body, False
        yield node.orelse, False
    elif isinstance(node, ast.Try):
        catching = [handler for handler in node.handlers if not isinstance(handler.body[-1], ast.Raise)]
        yield [*node.body, *node.orelse], not any(_catches(handler.type) for handler in catching)
        yield node.handlers, False
        yield node.finalbody, True
    elif isinstance(node, ast.With):
        calls = [item.context_expr for item in node.items if isinstance(item.context_expr, ast.Call)]
        yield (
            node.body,
            not any(last_name(call.func) == "suppress" and any(map(_catches, call.args)) for call in calls),
        )
    elif isinstance(node, ast.ClassDef):
        yield node.body, True
    else:
        for field in _BLOCKS:
            if hasattr(node, field):
                yield getattr(node, field), False


def _catches(caught: ast.expr | None) -> bool:
    """Return whether this `except` clause catches a failed import."""
    if isinstance(caught, ast.Tuple):
        return any(map(_catches, caught.elts))
    return caught is None or last_name(caught) in _CAUGHT


def last_name(node: ast.expr) -> str:
    """Return b of the expressions `b` and `a.b`; "" for others."""
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""
