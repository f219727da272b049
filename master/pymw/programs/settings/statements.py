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
from contextlib import suppress
from functools import lru_cache
from itertools import islice
from pathlib import Path
from types import FunctionType
from typing import Any, NamedTuple

from pymw.programs import notices, syntax
from pymw.programs.own_modules import imported, module_origin, source_imports
from pymw.programs.own_modules.module_origin import Owner, is_owned_by, top_of

KIND = "registration"
_ADDS = re.compile("^add(_|[A-Z])")
_REGISTERS = re.compile(f"[Rr]egist|{_ADDS.pattern}")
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
_UNUSUAL = (ast.ExceptHandler, ast.While, ast.Match)
_MOST_FILES = 60  # of a plug-in; the unused import of a larger package is more likely a leftover
# Python 3.14 imports a module at the first `unparse`. Within a submit, that import could drop a Ctrl-C.
_IS_MAIN = ast.unparse(syntax.parse("__name__ == '__main__'"))


class Registration(NamedTuple):
    """A statement that registers something.

    Attributes:
        called: The path of the function that it calls.
        text: A function that does the same.
        is_for_others: Whether tasks may use it without importing its module, as `register_heif_opener()`.
        line: Its last line. loop: the lines of the outermost loop around it.
        names: The variables that it, and the conditions around it, read.
        is_sure: Whether `text` does it exactly if the program has done it.
        is_usual: Whether it has probably run, which a statement under `except` has not.
    """

    called: tuple[str, ...]
    text: str
    is_for_others: bool
    line: int
    names: frozenset[str]
    is_sure: bool
    is_usual: bool
    loop: range = range(0)


Blocks = tuple[Any, ...]
PathOf = Callable[[ast.expr], tuple[str, ...]]


def found_in(statements: list[ast.stmt], path_of: PathOf) -> Iterator[Registration]:
    """Yield the registrations among a module's statements, whose names `path_of` resolves."""
    yield from _plug_ins(statements)
    for statement, around in with_blocks(statements):
        for called, single in _calls(statement):
            path = path_of(_function(called))
            is_for_others = len(path) > 1 and _CHANGES_OTHERS.search(path[-1]) is not None
            is_wanted = len(path) > 1 and (is_for_others or _registers(path)) and _is_repeated(path)
            if not (is_wanted or path == ALIAS):
                continue
            is_for_others |= single is statement and not getattr(called, "args", ())
            if _ADDS.search(path[-1]) and single is statement and isinstance(called, ast.Call):
                single = _on_copies(called, path_of)  # noqa: PLW2901
            repeated = [block for block in around if isinstance(block, ast.If | ast.For)]
            for block in map(copy.copy, reversed(repeated)):
                block.body, single = [single], block  # noqa: PLW2901
            nodes = [node for one in (*repeated, called) for node in ast.walk(one) if type(node) is ast.Name]
            names = {node.id for node in nodes} - {node.id for node in nodes if type(node.ctx) is ast.Store}
            is_sure = all(_is_sure(block, statement, path[0], path_of) for block in around)
            is_usual = not any(isinstance(block, _UNUSUAL) for block in around)
            text, line = as_function(single), statement.end_lineno or 0
            loops = [range(one.lineno, (one.end_lineno or 0) + 1) for one in around if type(one) is ast.For]
            yield Registration(
                path, text, is_for_others, line, frozenset(names), is_sure, is_usual, *loops[:1]
            )


def _on_copies(call: ast.Call, path_of: PathOf) -> ast.stmt:
    """Return a call that gets copies of what the program's modules and classes have.

    It may add to an argument, as `networkx.add_path(model.graph, nodes)` does, and tasks get that argument
    with the addition already. Global variables of the statement's own module are copied with it.
    """

    def given(one: ast.expr) -> ast.expr:
        paths = [path_of(node) for node in ast.walk(one) if isinstance(node, ast.Name)]
        is_foreign = all(path and not module_origin.is_own(path[0]) for path in paths)
        if is_foreign or isinstance(one, ast.Name | ast.Starred):
            return one
        return ast.Call(ast.Name("__import__('copy').deepcopy"), [one], [])

    keywords = [ast.keyword(one.arg, given(one.value)) for one in call.keywords]
    return ast.Expr(ast.Call(call.func, [*map(given, call.args)], keywords))


class Unrepeated(NamedTuple):
    """A registration in a function or an expression: nothing shows whether it has run, or with which values.

    Attributes:
        called: The path of the function that it calls.
        is_imported: Whether each import of its module makes it, directly or by calling its function.
    """

    called: tuple[str, ...]
    is_imported: bool


def unrepeated_in(tree: ast.Module, path_of: PathOf) -> Iterator[Unrepeated]:
    """Yield the calls of libraries' `register` functions that `found_in` does not."""
    outer = [_function(called) for one, _ in with_blocks(tree.body) for called, _ in _calls(one)]
    names, skipped = {*map(syntax.last_name, outer)}, {*outer}
    nodes: list[tuple[ast.AST, bool]] = [(tree, True)]
    for node, is_imported in nodes:  # the list grows meanwhile
        is_inner = node.name in names if isinstance(node, ast.FunctionDef) else is_imported
        nodes += [(child, is_inner) for child in ast.iter_child_nodes(node)]
        called = [node.func] if isinstance(node, ast.Call) else getattr(node, "decorator_list", [])
        for path in [path_of(one) for one in called if one not in skipped]:
            if len(path) > 1 and "register" in notices.words(path[-1]) and _is_repeated(path):
                yield Unrepeated(path, is_imported)


def _plug_ins(statements: list[ast.stmt]) -> Iterator[Registration]:
    """Yield the imports that are there only for what they register, as `import rioxarray` is."""
    for one, around in with_blocks(statements):
        if not isinstance(one, ast.Import) or not all(isinstance(block, ast.Try) for block in around):
            continue
        for name in [alias.name for alias in one.names if not alias.asname]:
            package, nodes = top_of(name), (node for each in statements for node in ast.walk(each))
            hosts = _hosts(package)
            if hosts and not any(type(node) is ast.Name and node.id == package for node in nodes):
                rest = one.lineno, frozenset[str](), True, True
                yield from (
                    Registration((host,), IMPORT.format(name), host == package, *rest) for host in hosts
                )


@lru_cache(maxsize=1024)
def _hosts(package: str) -> list[str]:
    """Return the packages in which a small installed one registers something; itself if that is unknown."""
    spec = module_origin.spec_of(package) if is_owned_by(package, Owner.INSTALLED) else None
    if spec is None:
        return []
    inside = (file for folder in module_origin.locations(package) for file in Path(folder).rglob("*.py"))
    files, hosts = list(islice(inside, _MOST_FILES + 1)) or [Path(spec.origin or "")], set()
    for file in files if len(files) <= _MOST_FILES else ():
        text = b""
        with suppress(OSError):
            text = file.read_bytes()
        tree = syntax.parse_or_empty(text if b"regist" in text else b"")
        meanings = dict(source_imports.bindings(ast.walk(tree), package))
        calls = [(one, called) for one, _ in with_blocks(tree.body) for called, _ in _calls(one)]
        for statement, called in calls:
            words = ast.unparse(_function(called)).split(".")
            host = top_of(meanings.get(words[0], (package,))[0])
            # Its own decorators only fill its own tables.
            is_wanted = type(statement) is ast.Expr if host == package else is_owned_by(host, Owner.INSTALLED)
            hosts |= {host} if is_wanted and "regist" in words[-1] else set()
    return sorted(hosts)


def with_blocks(statements: list[Any], around: Blocks = ()) -> Iterator[tuple[ast.stmt, Blocks]]:
    """Yield the statements outside of functions, each with the blocks around it; `if` and `for` are empty."""
    for one in statements:
        yield one, around
        if isinstance(one, ast.If):
            test = [] if ast.unparse(one.test) == _IS_MAIN else [ast.If(one.test, [], [])]
            yield from with_blocks(one.body, (*around, *test))
            yield from with_blocks(one.orelse, (*around, ast.If(ast.UnaryOp(ast.Not(), one.test), [], [])))
        elif isinstance(one, ast.For):
            yield from with_blocks(
                one.body, (*around, ast.copy_location(ast.For(one.target, one.iter, [], []), one))
            )
        elif isinstance(one, ast.Try):
            yield from with_blocks([*one.body, *one.orelse], (*around, one))
            yield from with_blocks([*one.handlers, *one.finalbody], around)
        elif isinstance(one, ast.With):
            yield from with_blocks(one.body, around)
        elif isinstance(one, _UNUSUAL):
            bodies = [part for case in getattr(one, "cases", [one]) for part in case.body]
            yield from with_blocks(bodies, (*around, one))


def _is_sure(block: Any, statement: ast.stmt, module: str, path_of: PathOf) -> bool:
    """Return whether a task that repeats a block's statement does as the program did."""
    if isinstance(block, ast.Try):  # if only the import of that module comes before, it is known to exist
        before = [one for one in block.body if one.lineno < statement.lineno] if block.handlers else []
        imports = [path[0] for _, path in source_imports.bindings(before, "")]
        is_plain = all(isinstance(one, ast.Import | ast.ImportFrom) for one in before)
        return is_plain and all(top_of(name) == top_of(module) for name in imports)
    if isinstance(block, ast.If):  # variables are sent, but sys.argv or a file may be another there
        nodes = ast.walk(block.test)
        return not any(type(n) is ast.Call or (type(n) is ast.Attribute and path_of(n)) for n in nodes)
    return isinstance(block, ast.For)


def _is_repeated(path: tuple[str, ...]) -> bool:
    package = top_of(path[0])
    return package not in _KEPT_HERE and _READ.isdisjoint((package, path[-1]))


def _registers(path: tuple[str, ...]) -> bool:
    is_standard = top_of(path[0]) in sys.stdlib_module_names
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
    """Return the name of a setting, or a statement on one line up to its arguments, which may be secret."""
    if place[-1] != KIND:
        return ".".join(filter(None, place[:-1]))
    lines = [line.strip() for line in place[2].splitlines()[1:]]
    return next(line for line in lines if not line.startswith(("if ", "for "))).partition("(")[0]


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
