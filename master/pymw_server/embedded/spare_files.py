"""Keeps room for some files on a project's disk, as the setting disk_reserve does for bytes.

A disk may take only so many files, and under a quota no call says how many are left. If programs used the
last ones for their inputs, no result could arrive, and so no input would ever be removed. So the project
holds small files in reserve. Results and the database may use their room, and programs submit nothing until
the reserve is whole again.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from pymw.errors import ProjectError
from pymw.system import files, full_disks

from pymw_server.embedded.layout import PRIVATE_FOLDER, Layout

T = TypeVar("T")
FILES = 128
_AT_ONCE = 4  # enough for the outputs of a job, or for a connection to the database


def restore(layout: Layout) -> None:
    """Make the spare files that are missing. Raises DiskFull."""
    # Any other failure is reported by what the caller writes next.
    with contextlib.suppress(OSError), layout.room_context():
        layout.spare.mkdir(mode=PRIVATE_FOLDER, exist_ok=True)
        present = set(os.listdir(layout.spare))  # noqa: PTH208  each submission asks, and paths are slow
        for number in range(FILES):
            if str(number) not in present:
                _make(_path(layout, number))


def drawing_on(layout: Layout, create: Callable[[], T]) -> T:
    """Call create(), and again with the room of some spare files if the disk is full."""
    try:
        return create()
    except (OSError, ProjectError) as error:
        if not (full_disks.is_cause(error) and _give_up_some(layout)):
            raise
    return create()


def _make(path: Path) -> None:
    try:
        path.touch(mode=files.PRIVATE)
        path.write_bytes(b"\n")  # with a block, which a quota of bytes counts too
    except OSError:
        path.unlink(missing_ok=True)
        raise


def _give_up_some(layout: Layout) -> bool:
    """Remove the last spare files; return whether there were any."""
    removed = 0
    for number in reversed(range(FILES)):
        with contextlib.suppress(OSError):  # it is gone already
            _path(layout, number).unlink()
            removed += 1
        if removed == _AT_ONCE:
            break
    return removed > 0


def _path(layout: Layout, number: int) -> Path:
    return layout.spare / str(number)
