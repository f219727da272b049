"""Keeps `pymw retry` from running a call with the option shared_disk in another call's directory or Python.

A run saves only the options of a function's first call, and these have its Place.
"""

from __future__ import annotations

from pathlib import Path

from pymw.runs.store import Store
from pymw.tasks.shared_disk import Place

_SETTING = "place of function {}"  # the digest of its calls' Place, or _SEVERAL
_SEVERAL = "several"


def note(store: Store, function: int, place: Place) -> None:
    """Save that a call of the function with this number has this place. Raises RunError."""
    name = _SETTING.format(function)
    is_only = store.setting(name) in ("", place.digest)
    store.set(name, place.digest if is_only else _SEVERAL)


def is_certain(store: Store, function: int, saved: Place | None) -> bool:
    """Return whether the place in a function's saved options holds for all its calls. Raises RunError."""
    noted = store.setting(_SETTING.format(function))
    if saved is None:
        return not noted
    # The copy of a study must not write into the original.
    has_moved = bool(saved.checkpoints) and Path(saved.checkpoints).parent.resolve() != store.folder.resolve()
    return noted == saved.digest and not has_moved
