"""Finds the places of the settings that the program makes in libraries that library_settings.TABLE lacks.

Libraries have thousands of variables, including caches. So the program's text shows where to read, by an
assignment (`json.JSONEncoder.item_separator = ";"`, `mock.patch`) or a call (`torch.set_default_dtype(...)`).
"""

from __future__ import annotations

import ast
import inspect
import sys
import threading
from collections.abc import Iterator, MutableMapping
from functools import lru_cache
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw_worker.task_process import library_settings
from pymw_worker.task_process.library_settings import TABLE

from pymw import errors
from pymw.programs import notices, syntax
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules import imported, source_imports
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import Owner, is_of_pymw, is_own, is_owned_by, top_of
from pymw.programs.settings import statements
from pymw.programs.settings.statements import Registration, Unrepeated
from pymw.programs.syntax import last_name

Dotted = tuple[str, ...]  # a module and the path to one of its objects: ("matplotlib", "rcParams", "update")
Place = tuple[str, ...]
Imports = tuple[tuple[str, Dotted], ...]
# These settings mean nothing on another computer, or are in the table.
_LEFT_OUT = {"os", "sys", "tempfile", "pymw_worker", "decimal", "copyreg"}
_IN_TABLE = {top_of(place[0]) for place, _ in TABLE}
_CONTAINERS = (list, set, MutableMapping)
_CHANGING = {"update", "setdefault", "pop", "clear", "append", "extend", "insert", "remove", "add", "discard"}
# Words of functions that are called to make a setting; others, such as pyplot.figure, fill caches.
_SETTING = (
    "set",
    "use",
    "rc",
    "conf",
    "option",
    "theme",
    "style",
    "default",
    "enable",
    "disable",
    "register",
)
_RANDOM = {"seed", "state", "rng"}  # with these all tasks would draw equal numbers
_PATCH = ("mock", "patch"), ("unittest.mock", "patch")
_ACCESSORS = ("DataFrame", "Index", "Series")
_places: dict[tuple[Any, ...], tuple[Place, ...]] = {}  # the last result of `places`, by `progress`
_waiting: list[int] = []  # the lines of registrations in __main__ that have not run yet
unrepeated: list[tuple[str, Unrepeated]] = []  # as of the last `places`, with the modules that have them


def progress() -> tuple[Any, ...]:
    """Return what changes whenever the program may have made settings in new places."""
    cells = len(vars(sys.modules["__main__"]).get("In", ()))
    return len(sys.modules), next(reversed(sys.modules)), cells, bool(_waiting) and _line() > min(_waiting)


def _line() -> float:
    """Return the line of its file or its cell that the program has reached."""
    frame: Any = sys._current_frames().get(threading.main_thread().ident or 0)
    while frame and not (
        frame.f_code.co_name == "<module>" and frame.f_globals.get("__name__") == "__main__"
    ):
        frame = frame.f_back
    return frame.f_lineno if frame else float("inf")


def texts() -> Iterator[tuple[bytes, str, str]]:
    """Yield each text, with the names of its package, "" for none, and its module."""
    main = sys.modules["__main__"]
    for cell in vars(main).get("In", ()):
        yield str(cell).encode(), "", "__main__"
    if sys.orig_argv[1:2] == ["-c"]:
        yield sys.orig_argv[2].encode("utf-8", "surrogateescape"), "", "__main__"
    for name, module in imported.own_modules():
        try:
            text = imported.read(Path(vars(module)["__file__"]))
        except OSError:  # it is in an archive
            continue
        yield text, str(getattr(module, "__package__", None) or ""), name


class Statements(NamedTuple):
    """A text's effects on the modules that it imports.

    Attributes:
        assigned: The targets of its assignments; for `rcParams["font.size"]` the last step is "[]".
        called: Functions that it calls without using their value, or whose names begin with "set", each with
            its first argument if that is a string.
        registrations: Those that tasks repeat. unrepeated: the others.
        imports: The names that are imported here or before, and their meanings.
        read: The names that it reads. stores: for each name, the last line that assigns it.
    """

    assigned: frozenset[Dotted]
    called: frozenset[tuple[Dotted, str | None]]
    registrations: tuple[Registration, ...]
    unrepeated: tuple[Unrepeated, ...]
    imports: Imports
    read: frozenset[str]
    stores: dict[str, int]


@lru_cache(maxsize=4096)
def statements_of(text: bytes, package: str, before: Imports = ()) -> Statements:
    """Return the effects of a text in a package, given the imports of a notebook's earlier cells."""
    tree = syntax.parse_or_empty(text)
    nodes = list(ast.walk(tree))
    meanings = {**dict(before), **dict(source_imports.bindings(nodes, package))}
    for node in nodes:  # other names for the same, as in `options = library.options`
        if isinstance(node, ast.Assign) and (path := _path(node.value, meanings)):
            meanings = {one.id: path for one in node.targets if isinstance(one, ast.Name)} | meanings
    assigned, called = set(), set()
    for node in nodes:
        if isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
            assigned.add(_path(node, meanings))
        elif isinstance(node, ast.Call):
            name = last_name(node.func)
            given = [getattr(one, "value", None) for one in node.args]
            if name in ("setattr", "object") and len(given) > 1 and type(given[1]) is str:
                assigned.add(_path(ast.Attribute(node.args[0], given[1]), meanings))
            elif given and type(given[0]) is str and _path(node.func, meanings)[-2:] in _PATCH:
                assigned.add(tuple(given[0].split(".")))
            elif name.startswith("set"):
                called.add(_call(node, meanings))
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            called.add(_call(node.value, meanings))
        elif isinstance(node, ast.withitem) and isinstance(node.context_expr, ast.Call):
            called.add(_call(node.context_expr, meanings))
    names = sorted((node for node in nodes if isinstance(node, ast.Name)), key=lambda node: node.lineno)
    return Statements(
        frozenset(assigned - {()}),
        frozenset(one for one in called if one[0]),
        tuple(statements.found_in(tree.body, lambda node: _path(node, meanings))),
        tuple(statements.unrepeated_in(tree, lambda node: _path(node, meanings))),
        tuple(meanings.items()),
        frozenset(node.id for node in names if isinstance(node.ctx, ast.Load)),
        {node.id: node.lineno for node in names if isinstance(node.ctx, ast.Store)},
    )


def _path(node: ast.expr, meanings: dict[str, Dotted]) -> Dotted:
    """Return the path of an expression; () if it does not begin with something imported."""
    if isinstance(node, ast.Name):
        return meanings.get(node.id, ())
    if isinstance(node, ast.Subscript):
        path, step = _path(node.value, meanings), "[]"
    elif isinstance(node, ast.Attribute):
        path, step = _path(node.value, meanings), node.attr
    elif isinstance(node, ast.Call) and _is_getter(node):
        *steps, name = _path(node.func, meanings) or ("",)
        path, step = tuple(steps), f"{name}()"
    else:
        return ()
    return (*path, step) if path else ()


def _is_getter(call: ast.Call) -> bool:
    return last_name(call.func).startswith("get") and not (call.args or call.keywords)


def _call(node: ast.Call, meanings: dict[str, Dotted]) -> tuple[Dotted, str | None]:
    """Return the called function, and the first argument if that is a string."""
    first = node.args[0].value if node.args and isinstance(node.args[0], ast.Constant) else None
    return _path(node.func, meanings), first if isinstance(first, str) else None


def accessor_lists() -> list[Place]:
    """Return the places where pandas lists its accessors."""
    return [("pandas", kind, "_accessors", "contents") for kind in _ACCESSORS if "pandas" in sys.modules]


def places() -> tuple[Place, ...]:
    """Return the places where the program makes settings; registrations in the order in which they ran."""
    key = progress()
    if (known := _places.get(key)) is None:
        found: dict[Place, None] = {}
        of_main: list[Statements] = []
        of_all = []
        for text, package, module in texts():
            is_main = module == "__main__"
            made = statements_of(text, package, of_main[-1].imports if is_main and of_main else ())
            of_main += [made] if is_main else []
            of_all.append((module, made))
        _waiting.clear()
        of_all.sort(key=lambda one: one[0] == "__main__")  # it has imported the others
        for module, made in of_all:
            for place in _registered(made, module, bool(of_main) and made is of_main[-1]):
                found[place] = found.pop(place, None)  # of equal statements, the last one counts
            found.update(dict.fromkeys(_set_in(made)))
            if not is_by_value(module) and _is_only_imported(module, of_main):
                found["builtins", module, statements.IMPORT.format(module), statements.KIND] = None
        unrepeated[:] = [
            (module, one) for module, made in of_all for one in made.unrepeated if not _is_read(one.called)
        ]
        _places.clear()
        known = _places[progress()] = tuple(found)
    return *known, *_other_accessors([place[2] for place in known if place[-1] == statements.KIND])


def _is_read(called: Dotted) -> bool:
    """Return whether what a function registers is sent as a value."""
    if not _is_foreign(called[0]) or (top_of(called[0]) == "pandas" and called[-1].endswith("_accessor")):
        return True
    return _is_installed(called[0]) and any(_set_by_call(called, None))


def _is_only_imported(module: str, of_main: list[Statements]) -> bool:
    """Return whether the program imports a module without using its name: for what the import does."""
    names = {
        name
        for name, path in (of_main[-1].imports if of_main else ())
        if module == ".".join(path) or (path == (name,) and module.startswith(f"{name}."))
    }
    return bool(names) and all(names.isdisjoint(made.read) for made in of_main)


def _other_accessors(repeated: list[str]) -> Iterator[Place]:
    """Yield the program's accessors that no repeated statement registers, such as those of a function."""
    for place in accessor_lists():
        for name in sorted(library_settings.find(place[:-1]) or ()):
            cls = library_settings.find((*place[:2], name))
            if not isinstance(cls, type) or not is_own(cls.__module__):
                continue
            # pandas warns if a name is taken. A statement without a string has the name in a variable.
            if not any((repr(name) if "'" in text else f"({cls.__name__})") in text for text in repeated):
                yield *place[:2], name, "attribute"


def _registered(made: Statements, module: str, is_running: bool) -> Iterator[Place]:
    """Yield the registrations of a text; in one that is running, only those before the current line."""
    line = _line() if is_running else float("inf")
    for called, text, is_for_others, end, names, is_sure, is_usual, loop in made.registrations:
        if called != statements.ALIAS and not _is_foreign(called[0]):
            continue
        is_looping = loop.start <= line < loop.stop
        if line <= end and not is_looping:
            _waiting.append(loop.start if loop else end)
            continue
        place = "builtins" if is_for_others else top_of(called[0]), module, text, statements.KIND
        if (is_looping or not is_sure) and is_by_value(module):
            errors.warn(
                f"PyMW cannot tell whether {statements.describe(place)} has run, so tasks may differ: move "
                "it out of its block, or into the function that the task calls"
            )
        for name in sorted(names) if is_by_value(module) else ():
            if end < made.stores.get(name, 0) < line:
                errors.warn(
                    f"tasks repeat {statements.describe(place)} with the value that {name} has now, which "
                    "may be another than it had then: give the later value another name"
                )
        if is_usual or not is_by_value(module):
            yield place


def _set_in(made: Statements) -> Iterator[Place]:
    """Yield the settings that a text of the program makes in loaded modules."""
    for path in sorted(made.assigned):
        yield from _assigned(path)
    for path, first in sorted(made.called, key=str):
        if len(path) > 1 and _is_installed(path[0]):  # not `import tqdm; tqdm = tqdm.tqdm; tqdm(values)`
            yield from _set_by_call(path, first)


def _assigned(path: Dotted) -> Iterator[Place]:
    path = _from_module(path)
    if path[-1] == "[]":
        yield from _contents(path[:-1])
    elif len(path) > 1 and _is_foreign(path[0]):
        yield (*path, "attribute")


def _set_by_call(path: Dotted, first: str | None) -> Iterator[Place]:
    """Yield the settings that a call of a library's function makes, given its first argument if text."""
    path = *_from_module(path[:-1]), path[-1]  # dask.delayed is a function, and a module as well
    owner, name = library_settings.find(path[:-1]), path[-1]
    getter = getattr(owner, name.replace("set", "get", 1), None) if name.startswith("set") else None
    if isinstance(owner, _CONTAINERS) and name in _CHANGING:
        yield from _contents(path[:-1])
    elif top_of(path[0]) in _IN_TABLE or _RANDOM.intersection(notices.words(name)):
        return
    elif _answers(getter):
        yield (*path, "setter")
    elif first is not None and _answers(getter, first):
        yield (*path, first, "option")
    elif name == "update" and first is not None and hasattr(owner, first):
        yield (*path, first, "update")
    elif any(word.startswith(_SETTING) for word in notices.words(name)):
        yield from _changed_by(getattr(owner, name, None))


def _answers(getter: Any, *arguments: str) -> bool:
    """Return whether a function returns the current setting when called with these arguments."""
    try:
        getter(*arguments)
    except Exception:
        return False
    return True


def _from_module(path: Dotted) -> Dotted:
    """Return the path from its innermost module on, because a task may import that later than the package."""
    while len(path) > 1 and isinstance(sys.modules.get(f"{path[0]}.{path[1]}"), ModuleType):
        path = f"{path[0]}.{path[1]}", *path[2:]
    return path


@lru_cache(maxsize=4096)
def _is_foreign(module: str) -> bool:
    """Return whether a module belongs neither to the program nor to PyMW, and may have settings."""
    return not (is_own(module) or is_of_pymw(module) or top_of(module) in _LEFT_OUT)


@lru_cache(maxsize=4096)
def _is_installed(module: str) -> bool:
    return is_owned_by(module, Owner.INSTALLED)


def _contents(path: Dotted) -> Iterator[Place]:
    """Yield a list, dictionary or set under its path from the package: a task may import only the package."""
    value = library_settings.find(path) if len(path) > 1 and _is_foreign(path[0]) else None
    if notices.words(path[-1])[-1:] == ["cache"]:  # it grows by itself, and each process fills its own
        return
    if isinstance(value, _CONTAINERS) and value is not library_settings.find(("matplotlib", "rcParams")):
        top = top_of(path[0]), path[-1]
        yield (*(top if library_settings.find(top) is value else path), "contents")


def _changed_by(called: Any) -> Iterator[Place]:
    """Yield the variables that a library's function, or another of its module that it calls, may change."""
    functions = _functions_of(called)
    for function in functions:  # the list grows meanwhile
        names, values = names_of(function.__code__), function.__globals__
        home = str(values.get("__name__"))
        for name in sorted(names.stored):
            yield from _assigned((home, name))
        for name in sorted(names.read & values.keys()):
            yield from _contents((home, name))
            for attribute in sorted(names.set.intersection(getattr(values[name], "__dict__", ()))):
                yield from _assigned((home, name, attribute))
            others = _functions_of(values[name]) if type(values[name]) is FunctionType else []
            functions += [one for one in others if one.__globals__ is values and one not in functions]


def _functions_of(called: Any) -> list[FunctionType]:
    """Return the functions whose code runs when an object is called."""
    called = inspect.unwrap(getattr(called, "__func__", called)) if callable(called) else called
    if isinstance(called, type):
        return [one for name in ("__init__", "__enter__") for one in _functions_of(vars(called).get(name))]
    return [called] if isinstance(called, FunctionType) else []
