"""Finds what the program registers in libraries, such as an adapter of sqlite3, or an accessor of pandas.

Libraries keep these where nothing else can read them. So the statements that register something, unlike all
others, run again in the processes of tasks: those outside of functions that have run, in their order.
"""

from __future__ import annotations

import ast
import copy
import linecache
import re
import sys
import zlib
from collections.abc import Callable, Iterator
from functools import lru_cache
from types import FunctionType
from typing import Any, NamedTuple

from pymw.programs import syntax
from pymw.programs.own_modules import imported

KIND = "registration"
_REGISTERS = re.compile("[Rr]egist|^add(_|[A-Z])")
# These change other modules: tqdm.pandas() gives tables the method progress_apply.
_CHANGES_OTHERS = re.compile("^install|^inject|^pandas$")
# The standard library keeps some of its settings in C, such as the class of new loggers.
_SETS = re.compile("^set")
# They concern the program's own process; what urllib gets may hold passwords.
_KEPT_HERE = {"atexit", "faulthandler", "gc", "multiprocessing", "resource", "signal", "threading", "urllib"}
_KEPT_HERE |= {"os", "random", "sys", "tempfile"}
# library_settings.TABLE reads these.
_READ = {"calendar", "csv", "decimal", "locale", "mimetypes", "socket", "addHandler", "setLevel"}
ALIAS = "sys", "modules", "[]"  # as in sys.modules["old_name"] = module
IMPORT = "def again():\n    import {}"
_IS_MAIN = "__name__ == '__main__'"


class Registration(NamedTuple):
    """A statement that registers something.

    called: the path of the function that it calls. text: a function that does the same. is_for_others: tasks
    may use it without importing the function's module, as with `pillow_heif.register_heif_opener()`.
    line: its last one. names: the variables that it, and the conditions around it, read.
    """

    called: tuple[str, ...]
    text: str
    is_for_others: bool
    line: int
    names: frozenset[str]


def found_in(
    statements: list[ast.stmt], path_of: Callable[[ast.expr], tuple[str, ...]], *around: Any
) -> Iterator[Registration]:
    """Yield the registrations among a module's statements.

    path_of: returns the path of an expression. around: the conditions and loops around them, without bodies.
    """
    for statement in statements:
        if isinstance(statement, ast.Try | ast.With):
            yield from found_in(statement.body, path_of, *around)
        elif isinstance(statement, ast.For):
            yield from found_in(
                statement.body, path_of, *around, ast.For(statement.target, statement.iter, [], [])
            )
        elif isinstance(statement, ast.If):
            test = [] if ast.unparse(statement.test) == _IS_MAIN else [ast.If(statement.test, [], [])]
            yield from found_in(statement.body, path_of, *around, *test)
            otherwise = ast.If(ast.UnaryOp(ast.Not(), statement.test), [], [])
            yield from found_in(statement.orelse, path_of, *around, otherwise)
        for called, single in _calls(statement):
            path = path_of(_function(called))
            is_for_others = len(path) > 1 and _CHANGES_OTHERS.search(path[-1]) is not None
            if path == ALIAS or (
                len(path) > 1 and (is_for_others or _registers(path)) and _is_repeated(path)
            ):
                is_for_others |= single is statement and not getattr(called, "args", ())
                for block in map(copy.copy, reversed(around)):
                    block.body, single = [single], block  # noqa: PLW2901
                nodes = [node for block in (*around, called) for node in ast.walk(block)]
                names = {node.id for node in nodes if isinstance(node, ast.Name)}
                names -= {
                    node.id for node in nodes if isinstance(node, ast.Name) and type(node.ctx) is ast.Store
                }
                yield Registration(
                    path, as_function(single), is_for_others, statement.end_lineno or 0, frozenset(names)
                )


def _is_repeated(path: tuple[str, ...]) -> bool:
    package = path[0].partition(".")[0]
    return package not in _KEPT_HERE and _READ.isdisjoint((package, path[-1]))


def _registers(path: tuple[str, ...]) -> bool:
    is_standard = path[0].partition(".")[0] in sys.stdlib_module_names
    return bool(_REGISTERS.search(path[-1]) or (is_standard and _SETS.search(path[-1])))


def _calls(statement: ast.stmt) -> Iterator[tuple[ast.expr, ast.stmt]]:
    """Yield what a statement calls for its effect, each with a statement that does only this."""
    if isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Call):
        yield statement.value, statement
    elif isinstance(statement, ast.Assign) and isinstance(statement.targets[0], ast.Subscript):
        yield statement.targets[0], statement
    elif isinstance(statement, ast.ClassDef):
        for decorator in statement.decorator_list:
            # Not the definition: that would make another class.
            yield decorator, ast.Expr(ast.Call(decorator, [ast.Name(statement.name)], []))
    elif isinstance(statement, ast.FunctionDef):
        for decorator in statement.decorator_list:
            single = copy.copy(statement)  # several may have the name `_`
            single.decorator_list = [decorator]
            yield decorator, single


def _function(called: ast.expr) -> ast.expr:
    """Return the function in `function`, `function(...)` and `function(...)(...)`."""
    while isinstance(called, ast.Call):
        called = called.func
    return called


def as_function(*statements: ast.stmt) -> str:
    """Return the text of a function that executes these statements of a module."""
    function = syntax.parse("def again(): pass")
    function.body[0].body = [*statements]  # type: ignore[attr-defined]
    return ast.unparse(ast.fix_missing_locations(function))


def describe(place: tuple[str, ...]) -> str:
    """Return the statement of a place on one line, up to its arguments: they may be secret."""
    return " ".join(place[2].split()[2:]).partition("(")[0]


def text_of(place: tuple[str, ...]) -> str:
    """Return the text that is sent for a place: its statement, or its module if tasks import that."""
    record = imported.of(place[1]) if place[2] == IMPORT.format(place[1]) else None
    return place[2] if record is None else record.source.decode("utf-8", "replace")


@lru_cache(maxsize=1024)
def function_of(module: str, text: str) -> FunctionType:
    """Return the function with this text, for which names mean what they mean in the module."""
    file = f"<again {zlib.crc32(text.encode('utf-8', 'surrogatepass')):08x}>"
    # Where functions are sent as text, for another version of Python, it is read from here.
    linecache.cache[file] = len(text), None, text.splitlines(keepends=True), file
    defined: dict[str, FunctionType] = {}
    exec(compile(text, file, "exec", dont_inherit=True), vars(sys.modules[module]), defined)
    return defined["again"]


def importing(module: str) -> FunctionType:
    """Return a function that imports one of the program's modules, which then registers what it does."""
    return function_of("__main__", IMPORT.format(module))
