"""Linux: changes the mounts of a process that has its own namespace. All functions raise EnvironmentError."""

import ctypes
import errno
import os
import re
import struct
import sys

from pymw_worker.posix import trials
from pymw_worker.system import durable

# linux/mount.h
NO_SETUID, NO_DEVICES = 0x2, 0x4
RECURSIVE, UNBINDABLE, PRIVATE, SLAVE = 0x4000, 0x20000, 0x40000, 0x80000
_READ_ONLY, _NO_PROGRAMS, _REMOUNT, _BIND = 0x1, 0x8, 0x20, 0x1000
_DETACH = 2
_MOUNT_SETATTR, _AT_RECURSIVE = 442, 0x8000  # the same on all processors
# A user's namespace may not drop these options. The kernel itself keeps those for access times.
_LOCKED = {"nosuid": NO_SETUID, "nodev": NO_DEVICES, "noexec": _NO_PROGRAMS}

libc = ctypes.CDLL(None)


def new(kind, target, flags, options=""):
    """Mount a new file system."""
    _mount("pymw", target, flags, kind, options)


def bind(source, target):
    """Show a file, or a folder with all mounts in it, at another path."""
    _mount(source, target, _BIND | RECURSIVE)


def set_propagation(target, flags):
    """Decide how a mount shares later mounts with its copies (mount_namespaces(7))."""
    _mount("none", target, flags)


def detach(target):
    """Remove a mount, and all mounts in it."""
    _check(libc.umount2(_encoded(target), _DETACH), target)


def change_root(folder):
    """Make a mount the root, and leave no way to the old one."""
    os.chdir(folder)
    here = _encoded(os.curdir)
    if libc.pivot_root(here, here) == 0:
        detach(os.curdir)  # the old root, which lies on top of the new one now (pivot_root(2))
    else:
        # A node without a disk runs in its first file system, which cannot move. To leave a chroot, a task
        # would need the capabilities of a new user namespace, and the kernel gives none to a chroot.
        os.chroot(os.curdir)


def make_read_only(top, writable):
    """Make all mounts from `top` down read-only, except some. All are real paths of mounts."""
    writable = [path for path in writable if not os.statvfs(path).f_flag & _READ_ONLY]
    if trials.attempt(lambda: _set_attributes(top, _AT_RECURSIVE, _READ_ONLY, 0) == 0):
        for path in writable:
            _check(_set_attributes(path, 0, 0, _READ_ONLY), path)
        return
    # Before Linux 5.12, each mount must be changed by itself.
    for path, options in listed(durable.read_bytes("/proc/self/mountinfo")):
        if is_within(path, top) and path not in writable and "ro" not in options:
            flags = sum([_LOCKED.get(option, 0) for option in options])
            _remount(path, flags)


def listed(table):
    """Return the path and the options of each mount in the bytes of /proc/self/mountinfo."""
    options = {}  # of several mounts on one path, the last is the visible one
    for line in _decoded(table).split("\n")[:-1]:
        fields = line.split(" ")
        path = re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape.group(1), 8)), fields[4])
        options[path] = fields[5].split(",")
    return sorted(options.items())


def is_within(path, folder):
    """Return whether a path is a folder's own, or lies below it."""
    return (path + "/").startswith(folder.rstrip("/") + "/")


def _remount(path, flags):
    try:
        _mount("none", path, _REMOUNT | _BIND | _READ_ONLY | flags)
    except EnvironmentError:
        # The table also has mounts that others cover, and those that this user cannot reach.
        if os.path.ismount(path) and not os.statvfs(path).f_flag & _READ_ONLY:  # novm
            raise


def _set_attributes(path, flags, added, removed):
    change = struct.pack("=4Q", added, removed, 0, 0)
    word = ctypes.c_long
    return libc.syscall(
        word(_MOUNT_SETATTR), word(-1), _encoded(path), word(flags), change, word(len(change))
    )


def _mount(source, target, flags, kind="none", options=""):
    words = [_encoded(word) for word in (source, target, kind)]
    _check(libc.mount(words[0], words[1], words[2], ctypes.c_ulong(flags), _encoded(options)), target)


def _check(status, path):
    if status != 0:
        raise OSError(errno.EPERM, "The mount cannot be changed", path)  # Python 2.5 cannot read errno


def _encoded(path):
    if sys.version_info >= (3,):
        return path.encode(sys.getfilesystemencoding(), "surrogateescape")
    return path if isinstance(path, str) else path.encode("utf-8")


def _decoded(data):
    if sys.version_info >= (3,):
        return data.decode(sys.getfilesystemencoding(), "surrogateescape")
    return data
