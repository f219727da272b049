"""Tells whether a function may report, or save checkpoints. A submit of such a function gets its own job."""

from __future__ import annotations

from collections.abc import Iterable

from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.own_modules.source_imports import Import

_FUNCTIONS = (b"report", b"every")
_OF_PICKLES = ("pymw_worker.task_process", "pymw_worker.pickling")  # which tasks don't import themselves


def in_sources(sources: Iterable[bytes]) -> bool:
    """Return whether the text of a function or of its modules may call `report` or `checkpoint.every`."""
    importing = (source for source in sources if b"pymw_worker" in source)
    return any(name in source for source in importing for name in _FUNCTIONS)


def in_imports(imports: Iterable[Import]) -> bool:
    """Return whether a pickled function with these imports may call them."""
    for statement in imports:
        if top_of(statement.module) == "pymw_worker" and not statement.module.startswith(_OF_PICKLES):
            return True
    return False
