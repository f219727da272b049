"""Linux: gives a task its own /tmp, for programs that ignore TMPDIR, such as Java and C's tmpfile().

The sandbox cannot open the real /tmp, which has other programs' files. So the task's folder for temporary
files is mounted there, in a namespace that only the task has (mount_namespaces(7), user_namespaces(7)).
"""

import os
import struct

from pymw_worker import durable, text

_FOLDER = "/tmp"

_NEW_MOUNTS, _NEW_USERS = 0x20000, 0x10000000  # linux/sched.h
_BIND, _ALL_SLAVES = 0x1000, 0x4000 | 0x80000  # linux/mount.h
_CAPABILITIES_3 = 0x20080522  # linux/capability.h


def hides(paths):
    """Return whether a private /tmp would hide one of these paths."""
    paths = list(paths) + [os.path.realpath(path) for path in paths]
    return bool([path for path in paths if (path + "/").startswith(_FOLDER + "/")])


def enter(scratch):
    """Mount a folder on /tmp; return whether that has worked.

    Many systems refuse it. Ubuntu refuses only after a step that cannot be undone, so try it in a fork first.
    """
    try:
        import ctypes
    except ImportError:
        return False
    libc, user, group = ctypes.CDLL(None), os.geteuid(), os.getegid()
    if libc.unshare(user and _NEW_MOUNTS | _NEW_USERS or _NEW_MOUNTS) != 0:
        return False
    if user:
        for name, line in (("setgroups", "deny"), ("uid_map", _same(user)), ("gid_map", _same(group))):
            durable.write_in_place("/proc/self/" + name, text.to_bytes(line))

    def mount(source, target, flags):
        return (
            libc.mount(text.to_bytes(source), text.to_bytes(target), None, ctypes.c_ulong(flags), None) == 0
        )

    if not mount("none", "/", _ALL_SLAVES):  # otherwise the next mount could spread to the whole computer
        return False
    descriptor = os.open(scratch, os.O_RDONLY)  # its path may be in any encoding
    is_mounted = mount("/proc/self/fd/%d" % descriptor, _FOLDER, _BIND)
    os.close(descriptor)
    # A new namespace gives its creator all capabilities in it.
    nothing = struct.pack("6I", 0, 0, 0, 0, 0, 0)
    return is_mounted and (not user or libc.capset(struct.pack("Ii", _CAPABILITIES_3, 0), nothing) == 0)


def _same(number):
    return "%d %d 1" % (number, number)
