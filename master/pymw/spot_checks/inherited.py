"""Linux: takes from a fork what it shares with the program, and what the sandbox does not cover.

Each descriptor is replaced by /dev/null. If it were closed, the call's next file would get its number, and
the program's file object would write into that. The guard ends a call that reads a replacement, because it
would get other bytes than the program does.
"""

from __future__ import annotations

import ctypes
import fcntl
import io
import logging
import mmap
import os
import re
import signal
import sys
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

USED_SHARED_MEMORY = int(signal.SIGBUS)  # the exit status of a fork that has touched a hidden mapping

_MARK = os.O_SYNC  # of readable replacements: it means nothing for /dev/null, and fcntl cannot change it
_MAP_FIXED = 0x10  # asm-generic/mman-common.h
_MAPPING = re.compile(r"(?m)^(\w+)-(\w+) .(.).(.) \w+ \S+ (\d+) *(.*)$")  # proc_pid_maps(5)
_FLAGS = re.compile(rb"flags:\s*(\d+)")  # proc_pid_fdinfo(5)


class Inherited(NamedTuple):
    """What a fork still has of the program's files.

    Attributes:
        readable: The replaced descriptors that the program can read.
        mapped: The paths of the files that are still in its memory, where it would see their changes.
    """

    readable: list[int]
    mapped: list[str]


class _Mapping(NamedTuple):
    start: int
    size: int
    is_shared_for_writing: bool
    inode: int
    path: str


def give_up(kept: Collection[int], empty_file: Path) -> Inherited:
    """Replace all other descriptors, and hide mappings that could affect the program. Raises OSError."""
    descriptors = [each for each in _open_descriptors() if each not in kept]
    # A mapping keeps its file open, and so its lock.
    locked = [each for each in descriptors if b"\nlock:" in _description("self", each)]
    hidden_inodes = {os.fstat(descriptor).st_ino for descriptor in locked}
    readable = _replace_descriptors(descriptors)
    mappings = _mappings()
    hidden_inodes.update(mapping.inode for mapping in mappings if mapping.is_shared_for_writing)
    hidden_inodes.discard(0)  # that of all private memory
    hidden = [each for each in mappings if each.is_shared_for_writing or each.inode in hidden_inodes]
    _hide(hidden, empty_file)
    paths = {mapping.path for mapping in mappings if mapping.inode not in hidden_inodes}
    return Inherited(readable, [path for path in paths if path.startswith("/") and Path(path).exists()])


def is_replacement(thread: int, descriptor: int) -> bool:
    """In the guard: return whether a descriptor stands for one that the program can read. Raises OSError."""
    if Path(f"/proc/{thread}/fd/{descriptor}").readlink() != Path(os.devnull):
        return False
    flags = _FLAGS.search(_description(str(thread), descriptor))
    return flags is None or int(flags[1], 8) & _MARK == _MARK


def discard_output() -> None:
    """Discard prints and log lines. A notebook's streams, and many handlers, need threads or the network."""
    sys.stdout = open(1, "w", encoding="utf-8", errors="replace", closefd=False)  # noqa: SIM115
    sys.stderr = open(2, "w", encoding="utf-8", errors="replace", closefd=False)  # noqa: SIM115
    for logger in [logging.root, *logging.root.manager.loggerDict.values()]:
        if isinstance(logger, logging.Logger) and logger.handlers:
            logger.handlers = list(filter(_writes_to_memory, logger.handlers)) or [logging.NullHandler()]


def _writes_to_memory(handler: logging.Handler) -> bool:
    """Return whether a handler only collects its lines, which the call may then return."""
    return isinstance(handler, logging.StreamHandler) and type(vars(handler).get("stream")) is io.StringIO


def _open_descriptors() -> list[int]:
    entries = list(Path("/proc/self/fd").iterdir())
    return [int(entry.name) for entry in entries if entry.is_symlink()]  # that of the listing is gone


def _description(process: str, descriptor: int) -> bytes:
    return Path(f"/proc/{process}/fdinfo/{descriptor}").read_bytes()


def _replace_descriptors(descriptors: list[int]) -> list[int]:
    """Return those that were readable."""
    for_writing = os.open(os.devnull, os.O_WRONLY)
    for_reading = os.open(os.devnull, os.O_RDWR | _MARK)
    readable = []
    for descriptor in descriptors:
        access = fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE
        is_output = access == os.O_WRONLY or descriptor in (1, 2)  # a terminal is open for both
        os.dup2(for_writing if is_output else for_reading, descriptor, os.get_inheritable(descriptor))
        if not is_output:
            readable.append(descriptor)
    for replacement in (for_writing, for_reading):
        if replacement > 2:  # otherwise it stands for a standard stream that the program has closed
            os.close(replacement)
    return readable


def _mappings() -> list[_Mapping]:
    mappings = []
    table = os.fsdecode(Path("/proc/self/maps").read_bytes())
    for start, end, writing, sharing, inode, path in _MAPPING.findall(table):
        size = int(end, 16) - int(start, 16)
        mappings.append(_Mapping(int(start, 16), size, (writing, sharing) == ("w", "s"), int(inode), path))
    return mappings


def _hide(mappings: list[_Mapping], empty_file: Path) -> None:
    """Map an empty file in their place. Any access then causes SIGBUS, which hardly anything else does."""
    libc = ctypes.CDLL(None, use_errno=True)
    libc.mmap.restype = ctypes.c_void_p
    libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, *[ctypes.c_int] * 3, ctypes.c_long]
    libc.signal(signal.SIGBUS, libc._exit)  # the usual handler would leave a core dump of the whole program
    access, flags = mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED | _MAP_FIXED
    with empty_file.open("w+b") as file:
        for mapping in mappings:
            if libc.mmap(mapping.start, mapping.size, access, flags, file.fileno(), 0) != mapping.start:
                raise OSError(ctypes.get_errno(), "a shared mapping cannot be replaced")
    with suppress(OSError):
        empty_file.unlink()
