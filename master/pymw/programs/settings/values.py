"""Reads the values of the program's settings, and notices cheaply whether any has changed.

    for digits in (10, 50):
        decimal.getcontext().prec = digits
        master.submit(root, 2)     # each task has the precision of its own turn

Reading all settings takes too long for each `submit`. So they are read again only after a change.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import BuiltinFunctionType, FunctionType
from typing import Any

from pymw_packager import process_environment
from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.place import Place
from pymw_worker.task_process.library_settings.watch import SettingWatch

from pymw.programs import notices
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.graph import call_arguments
from pymw.programs.graph.traversal import take_snapshot
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.settings import in_text, statements
from pymw.programs.settings.in_text import TextSearch
from pymw.programs.settings.statements import Repeated
from pymw.system import doubts, shared_tables, thread_state

# Pairs of a place and its value. The places are plain tuples, because the keys of runs are made of these.
Settings = tuple[tuple[tuple[str, ...], Any], ...]

REDUCERS = Place(("copyreg", "dispatch_table", "additions"))  # those of the program, by copyreg.pickle
# The kinds and names of settings that cannot change a value, so that a run continues with others. Libraries
# add filters of warnings whenever they are imported, so only those count that make a warning an error.
_WITHOUT_EFFECT = ("logging", "warnings", "variables", "backend", "setrecursionlimit", "setdefaulttimeout")


class _Reading:
    """The settings at one moment, and how to tell that they are still the same.

    Attributes:
        settings: Their values.
    """

    def __init__(self, search: TextSearch) -> None:
        self._searched = search.result()  # first, so that an import in another thread outdates this reading
        places_in_text = [place for place in search.places() if not table.has(place)]
        places_in_table = [place for place in table.PLACES if place.module in sys.modules]
        places = [*places_in_text, *places_in_table, REDUCERS, table.ENVIRONMENT]
        # Most settings are compared all at once, as two lists. The others may raise, or hold arrays.
        self._peeks: list[Callable[[], Any]] = []
        self._peeked: list[Any] = []
        self._checks: list[Callable[[], bool]] = []
        for place in (*places, *in_text.accessor_lists()):
            if place.kind != statements.KIND:
                self._watch(place, is_simple=place not in places_in_text)
        self.settings = _read_all(places)
        self._watch_objects({*places_in_text, REDUCERS})

    def _watch(self, place: Place, is_simple: bool) -> None:
        watch = SettingWatch(place)
        if is_simple and watch.is_readable():
            self._peeks.append(watch.peek)
            self._peeked.append(watch.snapshot)
        else:
            self._checks.append(watch.is_unchanged)

    def _watch_objects(self, places: set[Place]) -> None:
        """Also notice changes inside the program's functions and objects that are in these places."""
        objects = []
        for place, value in self.settings:
            if place in places and type(value) not in ATOMS and not is_default(place, value):
                objects.append(value)
        if objects:
            self._checks.append(take_snapshot(tuple(objects)).watch.is_unchanged)

    def is_unchanged(self) -> bool:
        """Return whether it is certain that no setting has changed since."""
        if not self._searched.is_current():
            return False
        try:
            peeked = [peek() for peek in self._peeks]
            if peeked != self._peeked:
                return False
            return not self._checks or all(check() for check in self._checks)
        except Exception:
            return False


class SettingsReader:
    """Reads the settings of this process.

    Attributes:
        search: Knows the places in the program's text.
    """

    def __init__(self) -> None:
        self.search = TextSearch()
        self._last: _Reading | None = None

    def current(self) -> Settings:
        """Return the program's settings; the same object as before if none has changed."""
        reading = self._last
        if reading is None or not reading.is_unchanged():
            reading = _Reading(self.search)
            self._last = reading
        return reading.settings


reader = SettingsReader()  # libraries belong to the process, so all masters share it


def current() -> Settings:
    """Return the settings for the call that is being submitted; the same object if none has changed."""
    return thread_state.read(reader, reader.current)


def environment_in(settings: Settings) -> dict[str, str] | None:
    """Return all environment variables that the program had with these settings; None for no settings."""
    return dict(settings).get(table.ENVIRONMENT)


def _read_all(places: list[Place]) -> Settings:
    settings = []
    for place in places:
        try:
            value = read(place)
        except LookupError:
            continue
        if not _is_original(place, value):
            settings.append((tuple(place), value))
    return tuple(settings)


def read(place: Place) -> Any:
    """Return a setting's value. Raises LookupError if that fails, with a doubt unless it is absent."""
    if place.kind == statements.KIND:
        return Repeated.at(place).function()
    if place == table.ENVIRONMENT:
        return process_environment.copy()
    try:
        value = table.read(place)
    except Exception as error:
        name = statements.describe(place)
        if not _is_absent(place, error):
            doubts.warn(
                f"the setting {name} cannot be read ({call_arguments.reason(error)}), so tasks may lack it: "
                "make it in the function that the task calls"
            )
        raise LookupError(name) from error
    if place == REDUCERS:  # libraries add theirs when a task imports them
        return {
            cls: reducer for cls, reducer in value.items() if is_own(getattr(reducer, "__module__", None))
        }
    return value


def _is_absent(place: Place, error: Exception) -> bool:
    """Return whether an error only means that a library lacks a setting, as yet or in this version."""
    if isinstance(error, AttributeError | LookupError | NameError | ImportError):
        return True
    return shared_tables.imported_module(place.module) is None  # its import has not ended


def _is_original(place: Place, value: Any) -> bool:
    """Return whether a place has the library's own function or class, although some text assigns to it."""
    if place.kind != "attribute" or not isinstance(value, FunctionType | BuiltinFunctionType | type):
        return False
    if hasattr(value, "__wrapped__"):
        return False
    # A replacement made with functools.wraps has the original's names, but not its globals.
    module = value.__globals__.get("__name__") if isinstance(value, FunctionType) else value.__module__
    return bool(module == place.module and value.__qualname__ == ".".join(place.steps))


def is_default(place: tuple[str, ...], value: Any) -> bool:
    """Return whether a new process is known to have this value."""
    if place == REDUCERS:
        return not value
    return bool(table.is_default(place, value))


def that_matter(settings: Settings) -> Settings:
    """Return the settings that may affect values, for the keys of runs."""
    mattering = [(place, value) for place, value in settings if _matters(Place(place), value)]
    filters = next((value for place, value in settings if place == table.WARNING_FILTERS), ())
    if errors := [entry for entry in filters if entry[0] == "error"]:
        mattering.append((tuple(table.WARNING_FILTERS), errors))
    return tuple(mattering)


def _matters(place: Place, value: Any) -> bool:
    if place.kind in _WITHOUT_EFFECT or place.steps[0] in _WITHOUT_EFFECT or is_default(place, value):
        return False
    # Runs do not get secrets. The name of a registration is its text.
    return table.has(place) or not notices.names_secret(place.name)
