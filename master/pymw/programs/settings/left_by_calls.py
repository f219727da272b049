"""Chooses the settings that a task checks because no worker restores them, so that the master can warn.

    def root(n):
        value = table()[n].sqrt()                  # `table` is cached, and later calls may need its settings
        decimal.getcontext().prec = 5              # so this stays too, and the next call has 5 digits
        return value

A setting that only a cache's loader, an import or the function's first statements make is the same in a new
process. So it may stay without a warning, until a call changes it again.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from pymw_worker.task_process import call_checks, pool_state
from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.place import Place

from pymw.programs.graph import call_parts
from pymw.programs.graph.call_parts import CallParts
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.notices import Workers
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import in_libraries, packing

# The settings of the process itself, each with the names by which code changes it.
_OF_PROCESS = {
    call_checks.DIRECTORY: {"chdir", "fchdir"},
    call_checks.ENVIRONMENT: {"environ" + call_parts.ASSIGNED, "environb"},
    call_checks.IMPORT_PATH: {call_parts.SYS_PATH, "addsitedir"},
    call_checks.UMASK: {"umask"},
}
_SIGNS = {"environ", "path", "seed"}.union(*_OF_PROCESS.values())
# How code changes those of decimal and mpmath. Other libraries have names such as set_option and rcParams.
_ATTRIBUTES = ("prec", "dps", "rounding", "Emin", "Emax", "capitals", "clamp", "pretty", "trap_complex")
_OTHER_SETTERS = {"traps", "field_size_limit", *(name + call_parts.ASSIGNED for name in _ATTRIBUTES)}
_WITHOUT_EFFECT = ("logging", "backend")  # kinds of settings
_ALWAYS_RESTORED = (table.ARGV, table.WARNING_FILTERS)


def checks(snapshot: Snapshot, workers: Workers) -> list[PickledCall]:
    """Return a call_checks.LeftSetting for each setting that one call may leave for the next.

    In the place of a pool, settings are meant to stay, and it is other functions' processes that lack them.
    """
    rule = workers.what_stays.settings
    if not (rule.warns or rule.is_tracked):
        return []
    libraries = set(map(top_of, snapshot.modules.libraries)) - packing.libraries_to_reset(snapshot, workers)
    places = [place for place in table.PLACES if top_of(place.module) in libraries and _may_matter(place)]
    if not places and _SIGNS.isdisjoint(snapshot.code.names):  # then its bytecode need not be read again
        return []
    parts = call_parts.of_task(snapshot)
    watched = [*_of_process(parts), *_of_libraries(parts, places)]
    if rule.is_tracked:
        return [PickledCall(pool_state.MadeSetting, *arguments) for arguments in watched]
    return [PickledCall(call_checks.LeftSetting, *arguments) for arguments in (*watched, *_seeds(parts))]


def _of_process(parts: CallParts) -> Iterator[tuple[str, bool]]:
    for name, setters in _OF_PROCESS.items():
        if setters & parts.all:
            yield name, setters.isdisjoint(parts.rest)


def _of_libraries(parts: CallParts, places: list[Place]) -> Iterator[tuple[str, bool, tuple[str, ...]]]:
    if not _has_setter(parts.all):
        return
    may_stay = not _has_setter(parts.rest)
    for place in places:
        yield table.KINDS[place.kind].describe(place).rstrip("."), may_stay, tuple(place)


def _seeds(parts: CallParts) -> Iterator[tuple[str, bool]]:
    """Yield the generators if only a loader seeds: later calls then continue where others have stopped."""
    if "seed" in parts.loading and "seed" not in parts.opening | parts.rest:
        yield call_checks.SEED, True
        yield call_checks.NUMPY_SEED, True


def _may_matter(place: Place) -> bool:
    return place.kind not in _WITHOUT_EFFECT and place not in _ALWAYS_RESTORED


def _has_setter(names: Collection[str]) -> bool:
    return not _OTHER_SETTERS.isdisjoint(names) or any(map(in_libraries.names_setter, names))
