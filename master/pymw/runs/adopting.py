"""`pymw.adopt` and `pymw adopt`: let a run's next start keep the values of a function that has changed."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable
from os import PathLike
from pathlib import Path
from typing import Any

from pymw.errors import PyMWError, RunError
from pymw.programs.changes import traits
from pymw.runs import collecting, declarations, run_folder, store
from pymw.runs.store import Store
from pymw.runs.versions import JOBLIB, Versions
from pymw.terminal import visible

log = logging.getLogger("pymw")

_PARTIAL = "partial"
_MOST_NAMES = 10  # in a message


def adopt(run: str | PathLike[str], function: str | Callable[..., Any]) -> None:
    """Let the next start use a function's finished values, although it or its inputs have changed.

        pymw.adopt("sweep-7", simulate)

    That start computes only the failed and the missing calls. It holds once: after another change, the calls
    are computed again. If a master of this process has the run open, as in a notebook, it holds for that
    master's next calls of the function. Otherwise this first collects what a project has finished.

    Args:
        run: The run's name or directory, as in Master's run=.
        function: The function, or its name. For a `functools.partial`, the function inside it counts.

    Raises:
        RunError: The run does not exist, another program uses it, or it does not have exactly one function
            with that name.
    """
    folder = run_folder.find(run)
    if (of_master := declarations.of_open_run(folder)) is not None:
        of_master.add(_name_in(of_master.store, function))
        return
    store.open_to_read(folder).close()  # otherwise a missing run would be created
    with contextlib.closing(Store(folder, adopts=True, is_program=False)) as kept:
        declarations.save(kept, _name_in(kept, function))
    _collect(folder)


def _collect(folder: Path) -> None:
    try:
        collecting.collect(folder)
    except (PyMWError, OSError) as error:
        log.warning("%s", visible(f"values that only the project has cannot be adopted yet: {error}"))


def _name_in(kept: Store, function: str | Callable[..., Any]) -> str:
    """Return a name that only the meant function has in a run. Raises RunError."""
    versions = Versions(kept)
    if isinstance(function, str):
        name = function
        full_names = versions.full_names(name)
    else:
        wrapped = traits.wrapped_in(function)
        name = wrapped.name
        full_names = versions.full_names(wrapped.full_name)
    where = f"the run {kept.shown_folder}"
    if len(full_names) > 1:
        raise RunError(f"{where} has several functions {name}: name one of {', '.join(full_names)}")
    if full_names:
        return full_names[0]
    undescribed = {entry for entry, rows in versions.undescribed.items() if rows}
    # Only a start can tell which functions the batches of an earlier release have called.
    if name not in (_PARTIAL, JOBLIB) and undescribed & {name, JOBLIB}:
        return name
    if _PARTIAL in undescribed:
        raise RunError(
            f"{where} cannot tell which of its partials, which an earlier release has saved, call {name}: "
            "undo your change, start the program once, and then change it again"
        )
    names = ", ".join(sorted({*versions.names(), *undescribed})[:_MOST_NAMES])
    raise RunError(f"{where} has no function {name}: " + (f"it has {names}" if names else "it is empty"))
