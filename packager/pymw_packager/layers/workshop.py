"""Where layers are made: beside the cache, so that finished files only need to be renamed."""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from pymw_worker.system import durable

from pymw_packager import cache
from pymw_packager.files import error_context, sha256_of
from pymw_packager.layers import store
from pymw_packager.layers.store import Layer
from pymw_packager.locks import locked
from pymw_packager.temporary_folder import TemporaryFolder


@contextmanager
def folder() -> Iterator[Path]:
    """Yield an empty folder, which is removed even if the program is killed. Raises StorageError."""
    with error_context(store.folder(), "written"):
        store.folder().mkdir(parents=True, exist_ok=True)
        temporary = TemporaryFolder(store.folder(), at_once=True)
        try:
            work = temporary.path / "w"  # short, for Windows' limit on paths
            work.mkdir()
            yield work
        finally:
            temporary.remove()


def made_once(key: str, make: Callable[[Path], tuple[Layer, Any]]) -> tuple[Layer, Any]:
    """Return a layer and facts about it, from the cache or made now. Raises StorageError.

    If another program is making the same layer, this one waits and takes the result.

    Args:
        key: a hash of all that the layer depends on.
        make: gets an empty folder. The facts that it returns must suit JSON.
    """
    if known := _recalled(key):
        return known
    store.sweep()
    lock = store.folder() / f"{key}.lock"
    with error_context(store.folder(), "written"):
        lock.mkdir(parents=True, exist_ok=True)
        with locked(lock):
            if known := _recalled(key):
                return known
            with folder() as work:
                layer, facts = make(work)
            store.remember(key, {"layer": layer, "facts": facts})
    return layer, facts


def _recalled(key: str) -> tuple[Layer, Any] | None:
    note = store.recall(key)
    if isinstance(note, dict) and Layer(*note["layer"]).use():
        return Layer(*note["layer"]), note["facts"]
    return None


def keep_wheel(wheel: Path) -> Path:
    """Move a wheel from a `folder` into the cache, where its parent is named after its hash."""
    kept = store.folder() / sha256_of(wheel) / wheel.name
    kept.parent.mkdir(exist_ok=True)
    if cache.use(kept, kept.parent.name):  # on Windows, another program may have it open
        return kept
    durable.rename(wheel, kept)
    return kept


def note_of(wheel: Path) -> str:
    """Return what to remember of a wheel in the cache, for `kept_wheel`."""
    return f"{wheel.parent.name}/{wheel.name}"


def kept_wheel(note: str) -> Path | None:
    """Return a wheel in the cache; None if it is gone or damaged."""
    wheel = store.folder() / note
    if not cache.use(wheel, wheel.parent.name):
        return None
    with suppress(OSError):
        os.utime(wheel.parent)  # the cache is swept by this time
    return wheel
