"""Chooses the settings that hold while a task's variables and arguments are unpickled.

    jax.config.update("jax_enable_x64", True)
    BIG = jnp.array([2**40 + 5])                   # unpickling cuts it to 5 without that setting
    warnings.simplefilter("error")                 # a library may warn of its own pickle, which must load

These *early* settings are all that shape values. The others hold only once the call begins.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.kinds import MISSING
from pymw_worker.task_process.library_settings.place import Place

from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import pickling
from pymw.programs.settings import statements
from pymw.programs.settings.import_order import ImportSettings

# The kinds and names of settings that only decide what is reported or raised.
_OF_ERRORS = ("logging", "warnings", "special", "seterr", "seterrcall", "trap_complex", "setrecursionlimit")


class SettingPickles(NamedTuple):
    """The arguments of library_settings.Settings. Each pair has a module's name and its settings' pickle."""

    all: list[tuple[str, bytes]]
    early: list[tuple[str, bytes]]
    of_imports: ImportSettings


def part_of(place: Place, value: Any) -> Any:
    """Return the early part of a setting's value, which can be pickled; MISSING if it has none."""
    if place.kind in _OF_ERRORS or place.name in _OF_ERRORS:
        return MISSING
    if place.kind == statements.KIND or _may_need_variables(value):
        return MISSING
    if place.kind == "context":  # of decimal
        *numbers, traps = value
        return *numbers, [trap for trap in traps if trap in table.DECIMAL_TRAPS]
    return value


def _may_need_variables(value: Any) -> bool:
    """Return whether a value has the program's own code, which may read variables that are not loaded yet."""
    _, references = pickling.dumps(value)
    modules = references.modules.union(str(kind.__module__) for kind in references.types)
    return bool(references.functions) or any(map(is_own, modules))
