"""Keeps layers, and notes about them, in the user's cache until two weeks after their last use."""

import json
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from pymw_worker.layers import listing
from pymw_worker.system import durable

from pymw_packager import cache
from pymw_packager.files import error_context, sha256_of

KEPT_SECONDS = 14 * 86_400
_COMPILED = 1.5  # compiled modules add less than half to a layer on the volunteer's disk


class Layer(NamedTuple):
    """An archive in the cache. `size` and `unpacked` are its bytes before and after unpacking."""

    sha256: str
    size: int
    unpacked: int

    @property
    def name(self) -> str:
        """The name by which a job opens it."""
        return str(listing.file_name(self.sha256))

    @property
    def path(self) -> Path:
        """Its file."""
        return folder() / self.name

    @property
    def disk(self) -> int:
        """The most bytes that it takes on a volunteer's computer, which copies the archive to unpack it."""
        return int(2 * self.size + _COMPILED * self.unpacked)

    def use(self) -> bool:
        """Return whether the cache has it undamaged; then it stays for two more weeks."""
        return cache.use(self.path, self.sha256)


def folder() -> Path:
    """Return the folder of all layers. The interface generic also unpacks them there."""
    return cache.root() / "layers"


@contextmanager
def new_file() -> Iterator[Path]:
    """Yield a path in the cache, to be written and renamed. Raises StorageError."""
    with error_context(folder(), "written"), cache.new_file(folder()) as file:
        yield file


def keep(file: Path, unpacked: int) -> Layer:
    """Rename an archive from `new_file` after its hash, and return it as a layer."""
    layer = Layer(sha256_of(file), file.stat().st_size, unpacked)
    durable.rename(file, layer.path)
    return layer


def remember(key: str, value: Any) -> None:
    """Cache a JSON value under a hash of all that it depends on. Raises StorageError."""
    with new_file() as file:
        file.write_text(json.dumps(value), encoding="utf-8")
        durable.rename(file, folder() / f"{key}.json")


def recall(key: str) -> Any:
    """Return a remembered value; None if there is none."""
    path = folder() / f"{key}.json"
    try:
        os.utime(path)
        return json.loads(path.read_bytes())
    except (OSError, ValueError):
        return None


def sweep() -> None:
    """Remove what has not been used for two weeks, and the unpacked folders of such layers."""
    for path in sorted(folder().glob("*")):
        with suppress(OSError):  # another program is sweeping
            archive, is_unpacked, _ = path.name.partition(".layer")
            if is_unpacked and path.with_name(archive).exists():
                continue
            if is_unpacked or time.time() - path.lstat().st_mtime > KEPT_SECONDS:
                shutil.rmtree(path) if path.is_dir() else path.unlink()
