"""Finds out whether a memmap's name still leads to the file that it has mapped.

    old = numpy.load("state.npy", mmap_mode="r")
    os.replace("next.npy", "state.npy")            # `old` keeps its numbers, but its name leads to others
    master.submit(numpy.sum, old)

Linux lists the file of each mapping. Windows replaces no mapped file, and other systems go unchecked.
"""

from __future__ import annotations

import mmap
import os
import stat
from contextlib import suppress
from pathlib import Path
from weakref import WeakKeyDictionary

_MAPPINGS = Path("/proc/self/maps")

# Reading that list takes long, and a map may have thousands of slices of one array.
_confirmed: WeakKeyDictionary[mmap.mmap, os.stat_result] = WeakKeyDictionary()


def is_mapped_from(path: Path, mapping: mmap.mmap, address: int) -> bool:
    """Return whether a path leads to the file of a mapping, given an address in it."""
    try:
        status = path.stat()
    except OSError:
        return False
    if mapping in _confirmed and os.path.samestat(_confirmed[mapping], status):
        return True
    if not stat.S_ISREG(status.st_mode) or _is_of_other_file(address, status):
        return False
    _confirmed[mapping] = status
    return True


def _is_of_other_file(address: int, status: os.stat_result) -> bool:
    """Judge by the listed name, because the listed inode differs on layered file systems."""
    with suppress(OSError):
        for line in os.fsdecode(_MAPPINGS.read_bytes()).split("\n")[:-1]:
            first, _, end = line.partition(" ")[0].partition("-")
            if int(first, 16) <= address < int(end, 16):
                name = line.split(None, 5)[-1]
                return name.endswith(" (deleted)") or not os.path.samestat(Path(name).stat(), status)
    return False
