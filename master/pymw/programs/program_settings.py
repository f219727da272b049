"""Sends along the settings that the program has made in libraries."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from operator import itemgetter
from typing import Any

from pymw_worker.task_process import settings

from pymw.programs import pickling
from pymw.programs.by_value import is_by_value
from pymw.programs.changes import registrations
from pymw.programs.changes.settings import ABSENT, Settings, is_kept_here
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickling import References

_MOST = 1 << 20  # bytes of a setting; larger values are data


def sendable(made: Settings) -> Settings:
    """Return the settings that can be sent; for others, such as an open file, tasks use the default."""
    found = [(place, _sent(place, value)) for place, value in made if value is not ABSENT]
    return tuple(sorted((one for one in found if _can_travel(one[1])), key=itemgetter(0)))


def _sent(place: tuple[str, ...], value: Any) -> Any:
    """Return the part of a setting that tasks need."""
    if place[-1] == registrations.KIND and not is_by_value(place[1]):
        return registrations.importing(place[1])
    if type(value) is not dict:
        return value
    if place[-1] == "additions":  # libraries make theirs when a task imports them
        return {key: entry for key, entry in value.items() if is_own(getattr(entry, "__module__", None))}
    # An `object()` means the value that the task's own module has.
    return {
        name: object() if type(entry) is str and is_kept_here(str(name)) else entry
        for name, entry in value.items()
    }


def _can_travel(value: Any) -> bool:
    try:
        return len(pickling.dumps(value)[0]) < _MOST
    except Exception:
        return False


def that_matter(made: Settings) -> Settings:
    """Return the settings that may affect values: a run can continue with another log level.

    Warnings do not count either: libraries add filters when they are imported, which may happen at another
    moment the next time, and the run would compute its tasks again.
    """
    return tuple(
        (place, value)
        for place, value in made
        if place[-1] not in ("logging", "warnings")
        and not (place[-1] == registrations.KIND and place[2].endswith("()"))  # which cannot have changed
    )


class WithSettings:
    """A function that is called with settings at the worker, even if their modules are missing there."""

    def __init__(self, function: Callable[..., Any], made: Settings, as_text: bool) -> None:
        """as_text: see pickling.dumps."""
        self.function = function
        self._settings = made
        self._as_text = as_text
        self._references: list[tuple[str, References]] = []  # with the settings' modules

    def __reduce__(self) -> Any:
        # A registration that cannot be loaded there must not take other settings with it.
        made = [
            (place, self._dumped(place[0], value) if place[-1] == registrations.KIND else value)
            for place, value in self._settings
        ]
        by_module = itertools.groupby(made, lambda setting: setting[0][0])
        packed = [(module, self._dumped(module, [*found])) for module, found in by_module]
        return settings.With, (self.function, packed)

    def _dumped(self, module: str, value: Any) -> bytes:
        data, references = pickling.dumps(value, as_text=self._as_text)
        self._references.append((module, references))
        return data

    def imports(self) -> dict[str, list[Import]]:
        """Return what loading the settings imports, by package; tasks can do without it.

        Known only after this was pickled.
        """
        found: dict[str, list[Import]] = {}
        for module, references in self._references:
            for imported in (*map(Import, references.modules), *references.imports()):
                found.setdefault(module, []).append(imported._replace(certain=False))
        return found


WithSettings.__module__ = "builtins"  # not part of the pickle, so that workers do not need this module
