"""The steps of a traversal for the program's modules that only the task imports (own_modules/unloaded.py).

    # model.py, which the program has not imported
    import config
    def steps():
        return config.STEPS

The traversal has no functions to follow there. So the names in the whole source count as read: they decide
which of config's variables are part of a run's key, and cause warnings.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.names import names_of
from pymw.programs.graph.search import Search
from pymw.programs.own_modules import module_origin, unloaded
from pymw.programs.own_modules.shipped_modules import can_travel


def note_names(search: Search, name: str) -> None:
    """Add the names that an unloaded module reads, and watch its file."""
    snapshot = search.snapshot
    snapshot.watch.result(partial(_stamp_of_file, name))
    source = unloaded.source_of(name)
    if source is None:
        return
    names = names_of(source.code)
    snapshot.code.late_names |= names.all
    if Lookup.MODULE in names.lookups:
        snapshot.code.lookups.add(Lookup.MODULE)
    computes_names = not names.lookups.isdisjoint((Lookup.ATTRIBUTE, Lookup.GLOBAL))
    for bound_name, module in source.bindings:
        is_read_whole = computes_names or bound_name in names.passed_on
        if is_read_whole and module in sys.modules and can_travel(module):
            snapshot.code.late_names |= vars(sys.modules[module]).keys()


def _stamp_of_file(name: str) -> Any:
    """Return what changes if a module is edited, or if its folder gets an `__init__.py`."""
    origin = getattr(module_origin.spec_of(name), "origin", None)
    if origin is not None:
        with suppress(OSError):  # it is in an archive
            status = Path(origin).stat()
            return origin, status.st_mtime_ns, status.st_size
    return None
