"""Measures the free space of a disk, and the space that files take."""

import errno
import os
import sys

from pymw_worker.system import durable, paths

# Bytes below which a disk counts as full. Some file systems refuse writes before they report zero.
ALMOST_NOTHING = 1 << 20

_FULL = [getattr(errno, name) for name in ("ENOSPC", "EDQUOT") if hasattr(errno, name)]
_PROBE = "\n".encode("ascii") * 4096  # some file systems keep a smaller file in its inode
_BLOCK = 512  # bytes; the unit of st_blocks


def is_refusal(error):
    """Return whether an exception is the system's own error for a full disk."""
    return issubclass(type(error), EnvironmentError) and error.errno in _FULL


def is_full(folder):
    """Return whether the disk refuses a new, small file in a folder.

    `free` knows neither quotas nor a lack of inodes, and some file systems always report no free inodes.
    """
    path = os.path.join(folder, "pymw_probe.%d%s" % (os.getpid(), durable.TEMPORARY))
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 384)  # 0600
        try:
            try:
                os.write(descriptor, _PROBE)
            finally:
                os.close(descriptor)  # NFS reports its refusal only now
        finally:
            os.remove(path)
    except EnvironmentError:
        return is_refusal(sys.exc_info()[1])
    return False


def room(folder):
    """Return what `free` does, but 0 if the disk `is_full`. That costs a small file."""
    return 0 if is_full(folder) else free(folder)


def free(folder):
    """Return the bytes that the system reports as free in a folder; None if it does not tell."""
    try:
        if hasattr(os, "statvfs"):
            status = os.statvfs(folder)
            return status.f_bavail * status.f_frsize if status.f_blocks else None
        if os.name == "nt":
            import shutil

            return shutil.disk_usage(folder).free  # novm
    except (AttributeError, EnvironmentError):  # Windows before Python 3.3
        pass
    return None


def taken_by(path):
    """Return the bytes that a file, or all files below a folder, take. It follows no link."""
    path = paths.whole(path)
    if os.path.islink(path) or not os.path.isdir(path):
        return _taken_by_file(path)
    total = 0
    for folder, _, files in os.walk(path):
        total += sum([_taken_by_file(os.path.join(folder, name)) for name in files])
    return total


def _taken_by_file(path):
    try:
        status = os.lstat(path)
    except EnvironmentError:  # it has just been removed
        return 0
    if hasattr(status, "st_blocks"):  # a file may have holes
        return min(status.st_size, status.st_blocks * _BLOCK)
    return status.st_size
