"""Reads the program's settings, and pickles them for its tasks."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from types import BuiltinFunctionType, FunctionType
from typing import Any, NamedTuple

from pymw_worker.task_process import library_settings
from pymw_worker.task_process.library_settings import ARGV, ENVIRONMENT, TABLE, Glance

from pymw.programs import notices
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.graph import call_arguments
from pymw.programs.graph.reach import Reach
from pymw.programs.notices import Audience
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickles import pickling
from pymw.programs.settings import in_text, statements
from pymw.programs.settings.in_text import Place

Settings = tuple[tuple[Place, Any], ...]
_REDUCERS = "copyreg", "dispatch_table", "additions"
_IN_TABLE = {place for place, _ in TABLE}
# A run continues with other values of these. Libraries add filters of warnings whenever they are imported.
_WITHOUT_EFFECT = ("logging", "warnings", "variables", "backend", "setrecursionlimit", "setdefaulttimeout")


class _Look(NamedTuple):
    """The settings at one moment, and how to tell that they are still the same."""

    settings: Settings
    program: tuple[Any, ...]
    checks: list[Callable[[], bool]]
    peeks: list[Callable[[], Any]]  # of the table's settings, which are compared at once with `seen`
    seen: list[Any]

    def is_unchanged(self) -> bool:
        try:
            return [peek() for peek in self.peeks] == self.seen and all(check() for check in self.checks)
        except Exception:
            return False


_last = [_Look((), (), [], [], [])]
_made_by_workers: set[in_text.Dotted] = set()  # registrations that a task or an initializer makes itself


def current() -> Settings:
    """Return the program's settings; the same object as before if none has changed."""
    look, program = _last[0], in_text.progress()
    if look.program == program and look.is_unchanged():
        return look.settings
    written = [place for place in in_text.places() if place not in _IN_TABLE]
    places = [*written, *(place for place, _ in TABLE if place[0] in sys.modules), _REDUCERS, ENVIRONMENT]
    glanced = [place for place in places if place[-1] != statements.KIND]
    glances = [Glance(place, None) for place in (*glanced, *in_text.accessor_lists())]
    quick = [one for one in glances if one.place not in written and one.is_readable()]
    checks = [one.is_same for one in glances if one not in quick]
    found = tuple(
        (place, value) for place in places for value in read(place) if not _is_original(place, value)
    )
    # Their functions and objects may change in place.
    deep = [value for place, value in found if place in written and type(value) not in ATOMS]
    deep += [value for place, value in found if place == _REDUCERS and value]
    checks += [Reach(tuple(deep)).watch.is_unchanged] if deep else []
    _last[0] = _Look(
        found, in_text.progress(), checks, [one.peek for one in quick], [one.seen for one in quick]
    )
    return found


def read(place: Place) -> list[Any]:
    """Return a setting's value; [] if it does not exist, as yet or in this version of its library."""
    if place[-1] == statements.KIND:
        return [
            statements.function_of(*place[1:3]) if is_by_value(place[1]) else statements.importing(place[1])
        ]
    if place == ENVIRONMENT:
        return [dict(os.environ)]
    try:
        value = library_settings.read(place)
    except Exception:
        return []
    if place == _REDUCERS:  # libraries add theirs when a task imports them
        return [{kind: one for kind, one in value.items() if is_own(getattr(one, "__module__", None))}]
    return [value]


def _is_original(place: Place, value: Any) -> bool:
    """Return whether a place has the library's own function or class, although some text assigns to it."""
    if place[-1] != "attribute" or not isinstance(value, FunctionType | BuiltinFunctionType | type):
        return False
    # A replacement made with functools.wraps has the original's names, but not its globals.
    home = value.__globals__.get("__name__") if isinstance(value, FunctionType) else value.__module__
    is_named_so = (home, value.__qualname__) == (place[0], ".".join(place[1:-1]))
    return is_named_so and not hasattr(value, "__wrapped__")


def that_matter(settings: Settings) -> Settings:
    """Return the settings that may affect values, for the keys of runs."""
    return tuple(
        (place, value)
        for place, value in settings
        if not (place[-1] in _WITHOUT_EFFECT or place[1] in _WITHOUT_EFFECT or _is_default(place, value))
        and not _names_secret(place)
    )


def _is_default(place: Place, value: Any) -> bool:
    return not value if place == _REDUCERS else bool(library_settings.is_default(place, value))


def _names_secret(place: Place) -> bool:
    return place not in _IN_TABLE and notices.names_secret(
        place[2] if place[-1] == statements.KIND else place[-2]
    )


class Packed:
    """Settings as workers get them.

    Attributes:
        settings: Those that concern the function.
        pickles: The argument of library_settings.Settings.
        imports: The imports that loading them causes, by package.
    """

    def __init__(self, settings: Settings, audience: Audience, reach: Reach) -> None:
        """Pickle settings. The function's classes are only named: a copy would replace their methods."""
        self._audience, self._as_text = audience, reach.as_text
        self._classes = {id(one) for one in reach.named.values() if isinstance(one, type)}
        # Otherwise a run could not continue with another command line.
        reads_argv = not reach.names.isdisjoint(("argv", "parse_args", "parse_known_args"))
        self.settings = tuple(one for one in settings if reads_argv or one[0] != ARGV)
        self.imports: dict[str, list[Import]] = {}
        by_module: dict[str, list[tuple[Place, Any, bool]]] = {}
        for place, value in self.settings:
            for sent in self._sent(place, value):
                by_module.setdefault(place[0], []).append((place, sent, _is_default(place, value)))
        self.pickles = [(module, self._dumps(module, found)) for module, found in by_module.items()]
        self._say_of_unrepeated(reach)

    def _say_of_unrepeated(self, reach: Reach) -> None:
        """Warn of registrations in the task's libraries that neither the task nor its imports make."""
        for module, (called, is_imported) in in_text.unrepeated:
            _made_by_workers.update([called] if called[-1] in reach.names else [])
            is_made = called in _made_by_workers or (is_imported and module in reach.modules)
            if not is_made and top_of(called[0]) in map(top_of, reach.libraries):
                self._audience.say(
                    f"tasks lack what {'.'.join(called)} registers in {module}: make that call a statement "
                    "outside of functions, or move it into the function that the task calls"
                )

    def _sent(self, place: Place, value: Any) -> list[Any]:
        """Return the part of a setting that tasks get; [] for none."""
        audience, is_statement = self._audience, place[-1] == statements.KIND
        name = statements.describe(place)
        if place == ENVIRONMENT:
            first = audience.environment
            audience.changed.update(key for key in {*first, *value} if first.get(key) != value.get(key))
            names = sorted(audience.changed) if audience.gets_environment else []
            value = {key: value.get(key) for key in names if self._may_have(key, f"os.environ[{key!r}]")}
            return [value] if value else []
        if place == ARGV and not audience.gets_environment:
            audience.say("volunteers do not get sys.argv: read it in the program, and pass on its values")
            return []
        if place == ARGV and not self._may_have(" ".join(value[1:]), name):
            return []
        if place == _REDUCERS and not value:
            return []
        if place not in _IN_TABLE:
            is_text = is_statement or isinstance(value, str | bytes)
            if is_text and not self._may_have(statements.text_of(place) if is_statement else place[-2], name):
                return []
            if type(value) is dict:  # an `object()` means the value that the task's own module has
                value = {
                    key: one
                    if type(one) is not str or self._may_have(str(key), f"{name}[{key!r}]")
                    else object()
                    for key, one in value.items()
                }
        try:
            # A registration that cannot be loaded there must not take other settings with it.
            data = self._dumps(place[0], value) if is_statement or not _is_default(place, value) else b""
        except (Exception, SystemExit) as error:
            audience.say(
                f"the setting {name} cannot be sent ({call_arguments.reason(error)}), so tasks have its "
                "default: make it in the function that the task calls"
            )
            return []
        return [data if is_statement else value]

    def _may_have(self, text: str, name: str) -> bool:
        if self._audience.is_private or not notices.names_secret(text):
            return True
        self._audience.say_withheld(name)
        return False

    def _dumps(self, module: str, value: Any) -> bytes:
        data, met = pickling.dumps(value, as_text=self._as_text, known=self._classes)
        found = [one._replace(certain=False) for one in (*map(Import, met.modules), *met.imports())]
        self.imports.setdefault(top_of(module), []).extend(found)
        return bytes(data)
