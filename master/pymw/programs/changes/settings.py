"""Finds the settings that the program has made in libraries, so that its tasks have them, too.

Libraries have thousands of variables, including caches. So the program's text shows which settings it makes,
by an assignment (`mp.dps = 50`) or a call (`plt.style.use("ggplot")`), and their values are read from the
libraries when a task is submitted. Only registrations are made again instead.
"""

from __future__ import annotations

import ast
import inspect
import re
import sys
from collections.abc import Collection, Iterator, MutableMapping
from functools import lru_cache
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw_worker.task_process import settings

from pymw.programs.changes import imported_modules, registrations
from pymw.programs.changes.function_state import CHANGING, Snapshot, variables_of
from pymw.programs.changes.registrations import Registration
from pymw.programs.own_modules import source_imports
from pymw.programs.own_modules.module_origin import Owner, is_of_pymw, is_own, origin_of, top_of

Dotted = tuple[str, ...]  # a module and the path to one of its objects: ("matplotlib", "rcParams", "update")
Place = tuple[str, ...]
Imports = tuple[tuple[str, Dotted], ...]
Settings = tuple[tuple[Place, Any], ...]
ABSENT = object()  # the value of a setting that does not exist yet
_REDUCERS = "copyreg", "dispatch_table", "additions"
# Settings that the general rules miss, because they are kept in C or have several values, by their setters.
_SPECIAL: dict[str, Place] = {
    **dict.fromkeys(("getcontext", "setcontext", "localcontext"), ("decimal", "getcontext", "decimal")),
    **dict.fromkeys(("seterr", "errstate"), ("numpy", "seterr", "setter")),
    **dict.fromkeys(("set_printoptions", "printoptions"), ("numpy", "set_printoptions", "setter")),
    **dict.fromkeys(
        ("simplefilter", "filterwarnings", "resetwarnings", "catch_warnings"),
        ("warnings", "filters", "warnings"),
    ),
    **dict.fromkeys(
        ("basicConfig", "dictConfig", "fileConfig", "setLevel", "addHandler"),
        ("logging", "Logger", "logging"),
    ),
    "pickle": _REDUCERS,
    "setlocale": ("locale", "setlocale", "locale"),
    "field_size_limit": ("csv", "field_size_limit", "limit"),
    "stack_size": ("threading", "stack_size", "limit"),
    "setdefaulttimeout": ("socket", "setdefaulttimeout", "setter"),
    **{
        name: ("sys", name, "setter")
        for name in ("setrecursionlimit", "setswitchinterval", "set_int_max_str_digits")
    },
}
# These settings mean nothing on another computer, or are covered by the ones above.
_LEFT_OUT = {"os", "sys", "tempfile", "decimal"}
_CONTAINERS = (list, set, MutableMapping)
# Functions that are called to make a setting; others, such as pyplot.figure, fill caches.
_SETTING = re.compile("set|use|rc|conf|option|theme|style|default|enable|disable|register", re.IGNORECASE)
# Volunteers' computers must not get secrets; with a shared random state all tasks would draw equal numbers.
_KEPT_HERE = re.compile("key|token|secret|passw|credential|state|seed|cache", re.IGNORECASE)
_MOST = 50  # functions of packages that are inspected for one call
_places: dict[tuple[Any, ...], tuple[Place, ...]] = {}  # the last result of `places`, by its inputs
_registered: dict[Place, Snapshot] = {}  # what the functions that repeat a registration refer to


def cells() -> int:
    """Return how many cells of a notebook have run."""
    return len(vars(sys.modules["__main__"]).get("In", ()))


def texts() -> Iterator[tuple[bytes, str, str]]:
    """Yield each text, with the names of its package, "" for none, and its module."""
    main = sys.modules["__main__"]
    for cell in vars(main).get("In", ()):
        yield str(cell).encode(), "", "__main__"
    if sys.orig_argv[1:2] == ["-c"]:
        yield sys.orig_argv[2].encode("utf-8", "surrogateescape"), "", "__main__"
    for name, module in imported_modules.own_modules():
        try:
            text = imported_modules.read(Path(vars(module)["__file__"]))
        except OSError:  # it is in an archive
            continue
        yield text, str(getattr(module, "__package__", None) or ""), name


class Statements(NamedTuple):
    """A text's effects on the modules that it imports.

    assigned: the targets of its assignments; for `rcParams["font.size"]` the last step is "[]". called:
    functions that it calls without using their value, or whose names begin with "set", each with its first
    argument if that is a string. names: of all functions that it calls. registrations: those outside of its
    functions. imports: the names that are imported here or before, and their meanings.
    """

    assigned: frozenset[Dotted]
    called: frozenset[tuple[Dotted, str | None]]
    names: frozenset[str]
    registrations: tuple[Registration, ...] = ()
    imports: Imports = ()


@lru_cache(maxsize=4096)
def statements_of(text: bytes, package: str, before: Imports = ()) -> Statements:
    """Return those of a module's text. Empty if the text has errors.

    package: its package, "" for none. before: what earlier cells of a notebook have imported.
    """
    try:
        tree = ast.parse(text)
    except (SyntaxError, ValueError, RecursionError):
        return Statements(frozenset(), frozenset(), frozenset())
    nodes = list(ast.walk(tree))
    imported = {**dict(before), **dict(_imported(nodes, package))}
    assigned, called, names = set(), set(), set()
    for node in nodes:
        if isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
            assigned.add(_path(node, imported))
        elif isinstance(node, ast.Call):
            name = _last(node.func)
            names.add(name)
            if name == "setattr" and len(node.args) == 3 and isinstance(node.args[1], ast.Constant):
                assigned.add(_path(ast.Attribute(node.args[0], str(node.args[1].value)), imported))
            elif name.startswith("set"):
                called.add(_call(node, imported))
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            called.add(_call(node.value, imported))
        elif isinstance(node, ast.withitem) and isinstance(node.context_expr, ast.Call):
            called.add(_call(node.context_expr, imported))
    return Statements(
        frozenset(assigned - {()}),
        frozenset(one for one in called if one[0]),
        frozenset(names),
        tuple(registrations.found_in(tree.body, lambda node: _path(node, imported))),
        tuple(imported.items()),
    )


def _imported(nodes: list[ast.AST], package: str) -> Iterator[tuple[str, Dotted]]:
    """Yield the names that import statements define, and their meanings."""
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                top = alias.name.partition(".")[0]
                yield (alias.asname, (alias.name,)) if alias.asname else (top, (top,))
        elif isinstance(node, ast.ImportFrom):
            module = source_imports.absolute(node.module or "", node.level, package)
            for alias in node.names:
                if alias.name == "*":
                    yield from ((name, (module, name)) for name in vars(sys.modules.get(module, ast)))
                yield alias.asname or alias.name, (module, alias.name)


def _path(node: ast.expr, imported: dict[str, Dotted]) -> Dotted:
    """Return the path of an expression; () if it does not begin with something imported."""
    if isinstance(node, ast.Name):
        return imported.get(node.id, ())
    if isinstance(node, ast.Subscript):
        path, step = _path(node.value, imported), "[]"
    elif isinstance(node, ast.Attribute):
        path, step = _path(node.value, imported), node.attr
    elif isinstance(node, ast.Call) and not (node.args or node.keywords) and _last(node.func)[:3] == "get":
        *steps, name = _path(node.func, imported) or ("",)
        path, step = tuple(steps), f"{name}()"
    else:
        return ()
    return (*path, step) if path else ()


def _call(node: ast.Call, imported: dict[str, Dotted]) -> tuple[Dotted, str | None]:
    """Return the called function, and the first argument if that is a string."""
    first = node.args[0].value if node.args and isinstance(node.args[0], ast.Constant) else None
    return _path(node.func, imported), first if isinstance(first, str) else None


def _last(node: ast.expr) -> str:
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def current(before: Settings = ()) -> Settings:
    """Return the program's current settings; the same object as before if none has changed."""
    known = places()
    if len(before) == len(known) and all(map(_holds, known, before)):
        return before
    return tuple((place, _value(place)) for place in known)


def _holds(place: Place, before: tuple[Place, Any]) -> bool:
    if place[-1] == registrations.KIND:
        return place == before[0] and place in _registered and _registered[place].is_current()
    try:
        return place == before[0] and bool(settings.holds(*before))
    except Exception:
        return before[1] is ABSENT


def _value(place: Place) -> Any:
    if place[-1] == registrations.KIND:
        function = registrations.function_of(*place[1:3])
        _registered[place] = Snapshot(function)
        return function
    try:
        return settings.read(place)
    except Exception:
        return ABSENT


def places() -> tuple[Place, ...]:
    """Return the places where the program makes settings."""
    accessors = _accessors()
    key = len(sys.modules), next(reversed(sys.modules)), cells(), sum(map(len, accessors.values()))
    known = _places.get(key)
    if known is None:
        found: dict[Place, None] = {}
        before: Imports = ()
        for text, package, module in texts():
            is_main = module == "__main__"
            statements = statements_of(text, package, before if is_main else ())
            if is_main and statements.imports:
                before = statements.imports
            found.update(dict.fromkeys(_set_in(statements, module)))
        known = (*found, *_other_accessors(accessors, [*found]))
        _places.clear()
        _places[key] = known
    return known


def _accessors() -> dict[str, Collection[str]]:
    """Return the names of the accessors that are registered with pandas, by class."""
    if "pandas" not in sys.modules:
        return {}
    names = vars(sys.modules["pandas"])
    return {kind: getattr(names.get(kind), "_accessors", ()) for kind in ("DataFrame", "Index", "Series")}


def _other_accessors(accessors: dict[str, Collection[str]], found: list[Place]) -> Iterator[Place]:
    """Yield the program's accessors that no repeated statement registers, such as those of a function."""
    repeated = [place[2] for place in found if place[-1] == registrations.KIND]
    for kind, names in accessors.items():
        for name in sorted(names):
            cls = settings.find(("pandas", kind, name))
            if not isinstance(cls, type) or not is_own(cls.__module__):
                continue
            # pandas warns if a name is taken. A statement without a string has the name in a variable.
            if not any((repr(name) if "'" in text else f"({cls.__name__})") in text for text in repeated):
                yield "pandas", kind, name, "attribute"


def _set_in(statements: Statements, module: str) -> Iterator[Place]:
    """Yield the settings that a text of the program makes in loaded modules."""
    for called, made, is_for_others in statements.registrations:
        if called == registrations.ALIAS or (
            called[-1] not in _SPECIAL and _is_foreign(called[0]) and not is_kept_here(made)
        ):
            yield "builtins" if is_for_others else top_of(called[0]), module, made, registrations.KIND
    for name in sorted(statements.names & _SPECIAL.keys()):
        if _SPECIAL[name][0] in sys.modules:
            yield _SPECIAL[name]
    for path in sorted(statements.assigned):
        yield from _assigned(path)
    for path, first in sorted(statements.called, key=str):
        if _is_installed(path[0]):
            yield from _set_by_call(path, first)


def _assigned(path: Dotted) -> Iterator[Place]:
    path = _from_module(path)
    if path[-1] == "[]":
        yield from _contents(path[:-1])
    elif len(path) > 1 and _is_foreign(path[0]) and not is_kept_here(path[-1]):
        yield (*path, "attribute")


def _set_by_call(path: Dotted, first: str | None) -> Iterator[Place]:
    """Yield the settings that a call of a library's function makes. first: its first argument, if text."""
    if len(path) < 2:
        return  # such as `import tqdm; tqdm = tqdm.tqdm; tqdm(values)`
    path = *_from_module(path[:-1]), path[-1]  # dask.delayed is a function, and a module as well
    owner, name = settings.find(path[:-1]), path[-1]
    getter = getattr(owner, name.replace("set", "get", 1), None) if name.startswith("set") else None
    if isinstance(owner, _CONTAINERS) and name in CHANGING:
        yield from _contents(path[:-1])
    elif is_kept_here(f"{name} {first}"):
        return
    elif _answers(getter):
        yield (*path, "setter")
    elif first is not None and _answers(getter, first):
        yield (*path, first, "option")
    elif name == "update" and first is not None and hasattr(owner, first):
        yield (*path, first, "update")
    elif _SETTING.search(name):
        yield from _changed_by(getattr(owner, name, None))


def is_kept_here(name: str) -> bool:
    """Return whether a setting of this name must not be sent to tasks."""
    return _KEPT_HERE.search(name) is not None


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
    origin = origin_of(module)
    return origin is not None and origin.owner is Owner.INSTALLED


def _contents(path: Dotted) -> Iterator[Place]:
    """Yield a list, dictionary or set under its path from the package: a task may import only the package."""
    if len(path) < 2 or not _is_foreign(path[0]) or is_kept_here(path[-1]):
        return
    value = settings.find(path)
    if isinstance(value, _CONTAINERS):
        top = top_of(path[0]), path[-1]
        place = (*(top if settings.find(top) is value else path), "contents")
        yield _REDUCERS if place[:2] == _REDUCERS[:2] else place


def _changed_by(called: Any) -> Iterator[Place]:
    """Yield the variables of installed packages that their function changes, directly or indirectly."""
    remaining, seen = list(_functions_of(called)), set[CodeType]()
    while remaining and len(seen) < _MOST:
        function = remaining.pop(0)
        if function.__code__ in seen or not _is_installed(function.__module__ or ""):
            continue
        seen.add(function.__code__)
        variables = variables_of(function.__code__)
        for path in variables.changed:
            if isinstance(_stored(_path_in(function, path)), _CONTAINERS):
                yield from _contents(_path_in(function, path))
        for path in variables.assigned:
            yield from _assigned(_path_in(function, path))
        for path in variables.used:
            remaining += _functions_of(_stored(_path_in(function, path)))


def _stored(path: Dotted) -> Any:
    """Return the object at the end of a path, without calling code of the package."""
    found: Any = sys.modules.get(path[0])
    for step in path[1:]:
        found = inspect.getattr_static(found, step, None)
    return found


def _path_in(function: FunctionType, names: Dotted) -> Dotted:
    """Return the path of what these names mean in a function: attributes of one of its module's variables."""
    value = function.__globals__.get(names[0])
    if isinstance(value, ModuleType) and len(names) > 1:
        return _from_module((value.__name__, *names[1:]))
    return (function.__module__, *names)


def _functions_of(called: Any) -> list[FunctionType]:
    """Return the functions whose code runs when an object is called."""
    called = inspect.unwrap(getattr(called, "__func__", called)) if callable(called) else called
    if isinstance(called, type):
        return [one for name in ("__init__", "__enter__") for one in _functions_of(vars(called).get(name))]
    return [called] if isinstance(called, FunctionType) else []
