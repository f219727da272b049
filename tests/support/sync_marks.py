"""Shows in a file's own times whether it was synced after its last change, by any process that has begun."""

import os
import posix
import stat

FOLDER_VARIABLE = (
    "PYMW_MARKED_FOLDER"  # folders are marked only in this one: those above it are not the test's
)
_MARK = 1_000_000_000  # a time of modification, which the next write replaces


def fsync(descriptor):
    posix.fsync(descriptor)
    folder = os.environ.get(FOLDER_VARIABLE)
    is_inside = folder and posix.readlink(f"/proc/self/fd/{descriptor}").startswith(folder)
    if is_inside or stat.S_ISREG(os.fstat(descriptor).st_mode):
        os.utime(descriptor, (_MARK, _MARK))


def begin():
    os.fsync = fsync


def is_synced(path):
    return posix.stat(path).st_mtime == _MARK
