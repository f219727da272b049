"""The program's own modules as they were when it imported them.

A module's file may be edited while the program runs, and the program may assign to a module's names: tasks
must see the program's current state. But values that a module determines when it is imported, such as its
folder, differ on each computer. So each module's text is saved, with the original meanings of its names.
"""

from __future__ import annotations

import ast
import marshal
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from importlib.machinery import ModuleSpec
from itertools import count
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw.programs.changes import contents, immutable
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.own_files import may_be_own

_sources: dict[str, bytes] = {}  # by path
_versions: dict[str, int] = {}
_numbers = count(1)


class Change(NamedTuple):
    """An assignment by the program: owner.name = value. owner: a module, class or function."""

    owner: Any
    name: str
    value: Any


class Baseline:
    """The current meanings of a module's names, and of its classes' names."""

    def __init__(self, module: ModuleType, source: bytes | None = None) -> None:
        """Record them. source: the module's text, if the program may already have changed names."""
        self._numbers: dict[int, int] = {}
        self._numbered: list[Any] = []  # keeps them alive, so that no other object gets the same id
        self._stamps = {
            (owner, change.name): self._stamp(change.value, self._new_number)
            for owner, change in _names_of(module)
        }
        for name, value in _literals(source) if source else ():
            self._stamps["", name] = self._stamp(value, self._new_number)

    def changes(self, module: ModuleType, names: Iterable[str]) -> Iterator[Change]:
        """Yield the program's changes since then to everything with one of these names."""
        wanted = frozenset(names)
        for owner, change in _names_of(module):
            if change.name in wanted:
                before = self._stamps.get((owner, change.name), b"")
                if before != self._stamp(change.value, self._known_number):
                    yield from self._sendable(change)

    def _sendable(self, change: Change) -> Iterator[Change]:
        """Yield the change so that pickle does not mistake a function for the module's original one."""
        function = change.value
        if not isinstance(function, FunctionType) or self._known_number(function.__code__) >= 0:
            yield change
        elif self._known_number(function) >= 0:  # IPython's %autoreload replaces its code
            for name in ("__code__", "__defaults__", "__kwdefaults__"):
                yield Change(function, name, getattr(function, name))
        else:
            copy = FunctionType(
                function.__code__,
                function.__globals__,
                function.__name__,
                function.__defaults__,
                function.__closure__,
            )
            copy.__kwdefaults__ = function.__kwdefaults__
            yield change._replace(value=copy)

    def _stamp(self, value: Any, number: contents.Number) -> bytes | None:
        """Return bytes that change with the value; None if that can't be detected."""
        kind = type(value)  # not isinstance: a proxy would load the object that it represents
        if kind in immutable.ATOMS:
            return marshal.dumps(value, 2)
        if kind is FunctionType:
            return b"%d %d" % (number(value), number(value.__code__))
        if not _is_plain(kind):
            return b"%d" % number(value)
        try:
            return contents.digest([value], number)
        except (Exception, SystemExit):  # it cannot be sent either
            return None

    def _new_number(self, obj: Any) -> int:
        number = self._numbers.setdefault(id(obj), len(self._numbers))
        if number == len(self._numbered):
            self._numbered.append(obj)
        return number

    def _known_number(self, obj: Any) -> int:
        return self._numbers.get(id(obj), -1)


def _is_plain(kind: type) -> bool:
    """Return whether instances may be pickled during a module's import: other classes may not be ready."""
    top = kind.__module__.partition(".")[0]
    return top in sys.stdlib_module_names or top in ("numpy", "pandas") or is_own(kind.__module__)


def _names_of(module: ModuleType) -> Iterator[tuple[str, Change]]:
    """Yield the meanings of a module's names, and of its classes' names, with the class's name or "" """
    for name, value in vars(module).copy().items():
        if name.startswith("__"):
            continue
        yield "", Change(module, name, value)
        if issubclass(type(value), type) and value.__module__ == module.__name__ and value.__name__ == name:
            for member, inner in vars(value).copy().items():
                if not (member.startswith("__") or member == "_abc_impl"):
                    yield name, Change(value, member, inner)


def _literals(source: bytes) -> Iterator[tuple[str, Any]]:
    """Yield the names that a module's text assigns exactly once, to a number, a string or similar."""
    try:
        tree = ast.parse(source)
    except (SyntaxError, ValueError):
        return
    bound = Counter(
        name
        for node in ast.walk(tree)
        for name in (
            [node.id]
            if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load)
            else node.names
            if isinstance(node, ast.Global)
            else []
        )
    )
    for node in tree.body:
        target = node.targets[0] if isinstance(node, ast.Assign) and len(node.targets) == 1 else None
        if isinstance(node, ast.AnnAssign):
            target = node.target
        if isinstance(target, ast.Name) and bound[target.id] == 1:
            try:
                value = ast.literal_eval(node.value)  # type: ignore[attr-defined]
            except (ValueError, TypeError):
                continue
            if type(value) in immutable.ATOMS:
                yield target.id, value


_baselines: dict[str, tuple[ModuleSpec | None, Baseline]] = {}  # by name; a reload creates a new spec


def see_all() -> None:
    """Save the current state of the program's modules that are not known yet."""
    for module in list(sys.modules.values()):
        if isinstance(module, ModuleType):
            _see(module)


def read(path: Path) -> bytes:
    """Return the bytes of a file.

    For a module, they are those that the program imported. Raises OSError.
    """
    source = _sources.get(str(path))
    return path.read_bytes() if source is None else source


def version(name: str) -> int:
    """Return a number that changes each time a module is imported."""
    return _versions.get(name, 0)


def changes(module: ModuleType, names: Iterable[str]) -> list[Change]:
    """Return the program's assignments to names of a module and its classes since the import."""
    _see(module)
    found = _baselines.get(module.__name__)
    return [*found[1].changes(module, names), *_kept_from_before(module, names)] if found else []


def _kept_from_before(module: ModuleType, names: Iterable[str]) -> Iterator[Change]:
    """Yield functions and classes that a module took from another one, which has been reloaded since.

    In a worker that imports both, the module gets the new ones.
    """
    for name in names:
        value: Any = vars(module).get(name)
        # Not isinstance: a proxy would load the object that it represents.
        if issubclass(type(value), FunctionType | type) and value.__module__ != module.__name__:
            home = sys.modules.get(value.__module__)
            if version(value.__module__) > version(module.__name__) and (
                getattr(home, value.__qualname__, value) is not value
            ):
                yield Change(module, name, value)


def own_modules() -> Iterator[tuple[str, ModuleType]]:
    """Yield the program's loaded modules that have a file, with their names."""
    for name, module in sys.modules.copy().items():
        # Not getattr: what libraries put there to import others later may raise anything.
        file = vars(module).get("__file__") if isinstance(module, ModuleType) else None
        if isinstance(file, str) and may_be_own(name, file) and is_own(name):
            yield name, module


def _see(module: ModuleType) -> None:
    """Save the state of a module that was imported before this one was watching."""
    spec = getattr(module, "__spec__", None)
    name, path = module.__name__, getattr(spec, "origin", None)
    if name == "__main__" or not isinstance(path, str) or not may_be_own(name, path) or not is_own(name):
        return
    if name not in _baselines or _baselines[name][0] is not spec:
        source = None
        with suppress(OSError):  # it is in a zip file
            source = Path(path).read_bytes()
        _keep(module, path, source, Baseline(module, source))


def _keep(module: ModuleType, path: str, source: bytes | None, baseline: Baseline) -> None:
    if source is not None and path.endswith(".py"):
        _sources[path] = source
    _baselines[module.__name__] = module.__spec__, baseline
    _versions[module.__name__] = next(_numbers)


def keep(module: ModuleType, path: str, source: bytes) -> None:
    """Save the state of a module that has just been imported from this file."""
    if is_own(module.__name__):
        _keep(module, path, source, Baseline(module))
