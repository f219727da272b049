"""Variables that belong to a worker process, because an Executor's initializer or tasks have set them.

    MODEL = None
    def load():
        global MODEL; MODEL = read_model()
    executor = pymw.Executor(initializer=load)
    executor.submit(lambda x: MODEL.predict(x), 1)  # must not get the program's MODEL, which is None

Each function is sent with its own copy of the program's variables, as they were at its submission. In a
ProcessPoolExecutor a process has one set of them, and programs rely on that. So these variables get the
process's values before each task, and the process keeps what the task assigns to them.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from enum import EnumMeta
from types import FunctionType, ModuleType
from typing import Any

from pymw.programs.changes import digests, immutable
from pymw.programs.own_modules import imported

Name = tuple[str, str]  # a module, and one of its classes or functions; "" for the module itself
Owner = tuple[Name, Any]  # what has variables: a dictionary of globals, a class or a function


@dataclass
class _Process:
    """The role of this process.

    Attributes:
        hands_on: Whether a function gets the variables that others have left.
        follows_folder: Whether tasks get the program's current folder, unless an initializer chose one.
    """

    hands_on: bool = False
    follows_folder: bool = False


process = _Process()
_MISSING = object()
kept: dict[Name, dict[str, Any]] = {}
_left: dict[tuple[str, str, Any], Any] = {}  # by module, variable, and the program's value
_of_initializer: list[Owner] = []  # objects that it has made still use these


@contextmanager
def preparing(sent: list[Owner]) -> Iterator[None]:
    """Keep what an initializer assigns or may have changed, in modules and in what was sent with it."""
    with in_place(sent):
        before = {
            (id(owner), variable): (value, _digest(value))
            for _, owner in (*sent, *_imported())
            for variable, value in list(_variables(owner).items())
            if not _is_internal(owner, variable)
        }
        known = {id(owner) for _, owner in (*sent, *_imported())}
        yield
    _of_initializer.extend(sent)
    for name, owner in (*sent, *_imported()):
        for variable, value in list(_variables(owner).items()):
            old, digest = before.get((id(owner), variable), (_MISSING, None))
            is_assigned = old is not value and id(owner) in known
            if not _is_internal(owner, variable) and (is_assigned or _may_have_changed(value, digest)):
                kept.setdefault(name, {})[variable] = value


def _may_have_changed(value: Any, digest_before: bytes | None) -> bool:
    """Return whether the contents of an object may differ from those that had a digest."""
    if not _may_change(value):
        return False
    return digest_before is None or digest_before != _digest(value)


def _digest(value: Any) -> bytes | None:
    """Return what changes with the contents of an object; None if that is unknown."""
    # Pickles have nothing of a function's cache.
    return digests.Hash().of(value) if _may_change(value) and not callable(value) else None


@contextmanager
def in_place(sent: list[Owner]) -> Iterator[None]:
    """Give what was sent with a task the process's variables, and keep what the task assigns."""
    loaded = [(name, owner) for name in kept if (owner := _loaded(name)) is not None]
    owners = [(name, owner) for name, owner in (*_of_initializer, *sent, *loaded) if name in kept]
    given = {name: dict(values) for name, values in kept.items()}
    for name, owner in owners:
        if isinstance(owner, dict):
            owner.update(given[name], __pymw_kept__=given[name].keys())
        else:
            for variable, value in given[name].items():
                setattr(owner, variable, value)
    try:
        yield
    finally:
        for name, owner in owners:
            now = _variables(owner)
            for variable, value in given[name].items():
                if now.get(variable, value) is not value:
                    kept[name][variable] = now[variable]


class HandedOn:
    """Gives a function what earlier ones have left in variables: programs use a single worker like an object.

    That holds for variables that the program has given the same number or text, an empty container, or no
    value. If it changes them, its own values count.
    """

    def __init__(self, sent: list[Owner]) -> None:
        """Note the variables that were sent with the function, before its first call."""
        self._starts = [
            (module, names, {variable: _start(value) for variable, value in names.items()})
            for (module, path), names in sent
            if not path
        ]

    def __enter__(self) -> None:
        for module, names, starts in self._starts:
            for (its_module, variable, start), value in list(_left.items()):
                if its_module != module:
                    continue
                if starts.get(variable, ()) == start:
                    names[variable] = value
                elif variable in starts:  # the program has assigned it since, and may go back to `start`
                    del _left[its_module, variable, start]

    def __exit__(self, *error: object) -> None:
        for module, names, starts in self._starts:
            for variable, value in list(names.items()):
                start = starts.get(variable, ())
                key = module, variable, start
                if start is None or _is_internal(names, variable):
                    continue
                is_argument = not start and isinstance(value, type | FunctionType)  # the loader names these
                if key in _left or (_start(value) != start and not is_argument):
                    _left[key] = value


def _start(value: Any) -> tuple[Any, ...] | None:
    """Return what tells a simple value from others; None if it is not simple."""
    kind = type(value)
    if kind in immutable.ATOMS:
        return (kind, value) if value == value else None  # noqa: PLR0124  not a number
    return (kind,) if kind in (list, dict, set) and not value else None


def _variables(owner: Any) -> Mapping[str, Any]:
    return owner if isinstance(owner, dict) else vars(owner)


def _loaded(name: Name) -> Any:
    """Return what has this name in the modules of the process; None if nothing has."""
    module, path = name
    owner: Any = sys.modules.get(module)
    if not path:
        return None if owner is None else vars(owner)
    for step in path.split("."):
        owner = getattr(owner, "__dict__", {}).get(step)
    return owner if isinstance(owner, type | FunctionType) else None


def _imported() -> Iterator[Owner]:
    """Yield the program's loaded modules, and their own classes and functions."""
    for module, _ in imported.own_modules():
        if module != "__main__" and (names := _loaded((module, ""))) is not None:
            yield (module, ""), names
            for value in list(names.values()):
                if isinstance(value, type | FunctionType) and value.__module__ == module:
                    yield (module, value.__qualname__), value


def _is_internal(owner: Any, variable: str) -> bool:
    return variable.endswith("__") or variable == "_abc_impl" or isinstance(owner, EnumMeta)


def _may_change(value: Any) -> bool:
    """Return whether code can change an object without an assignment; a function may fill a cache."""
    return any(_has_state(*part) for part in immutable.walk(value))


def _has_state(value: Any, is_immutable: bool) -> bool:
    if isinstance(value, FunctionType):
        return value.__closure__ is not None and value.__code__.co_freevars != ("__class__",)
    return not isinstance(value, type | ModuleType) and (not is_immutable or hasattr(value, "cache_clear"))
