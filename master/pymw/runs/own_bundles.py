"""Keeps `pymw retry` from sending volunteers a bundle that was made for the user's own workers.

Such a bundle has all variables of the program's modules, and only the program can make one without them.
"""

from __future__ import annotations

from pymw.programs.code_bundle import CodeBundle
from pymw.runs.store import Store

_SETTING = "unnamed variable of function {}"


def note(store: Store, function: int, bundle: CodeBundle) -> None:
    """Save whether the bundle of the function with this number must stay at home. Raises RunError."""
    if bundle.program is not None and bundle.program.only_for_own_workers:
        variable = min(bundle.program.only_for_own_workers, key=repr)
        store.set(_SETTING.format(function), ascii(variable.display_name()).strip("'"))


def unnamed_variable(store: Store, function: int) -> str:
    """Return a variable in a function's saved bundle that volunteers must not get; "" if there is none."""
    return store.setting(_SETTING.format(function))
