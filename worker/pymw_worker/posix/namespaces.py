"""Linux: the part of the sandbox that a task's own namespaces give (mount_namespaces(7), user_namespaces(7)).

* All mounts but the slot are read-only. Landlock does not protect a file's mode, times and attributes, and
  before its version 3 not even its length.
* Where Landlock is unusable, the task sees only its allowed paths (view.py).
* It can get a network without any device, which also has none of the computer's abstract sockets.
* Some programs ignore TMPDIR, such as Java and C's tmpfile(). The real /tmp has other programs' files, so the
  task's folder for temporary files is mounted there. /dev/shm becomes a new file system in memory. It and the
  task's System V objects vanish with the task's last process, however that ends.

The slot is a single mount, because a file cannot be renamed from one mount to another.
"""

import os

from pymw_worker import text
from pymw_worker.posix import allowed_paths, mounts
from pymw_worker.system import durable

TMP, SHARED_MEMORY = "/tmp", allowed_paths.SHARED_MEMORY

# linux/sched.h
_NEW_MOUNTS, _NEW_IPC, _NEW_USERS, _NEW_NETWORK = 0x20000, 0x8000000, 0x10000000, 0x40000000


def enter(with_users):
    """Give this process its own mounts; return whether that has worked. The other functions need that.

    Many systems refuse it. Ubuntu refuses only after a step that cannot be undone, so try it in a fork first.

    Args:
        with_users: whether to enter a user namespace, in which the process then has all capabilities.
    """
    user, group = os.geteuid(), os.getegid()
    if mounts.libc.unshare(_NEW_MOUNTS | _NEW_USERS if with_users else _NEW_MOUNTS) != 0:
        return False
    if with_users:
        for name, line in (("setgroups", "deny"), ("uid_map", _same(user)), ("gid_map", _same(group))):
            durable.write_in_place("/proc/self/" + name, text.to_bytes(line))
    # Otherwise the next mounts could spread to the computer.
    return _succeeds(mounts.set_propagation, "/", mounts.SLAVE | mounts.RECURSIVE)


def leave_network():
    """Take away all of the computer's network; return whether that has worked."""
    return mounts.libc.unshare(_NEW_NETWORK) == 0


def replaceable(needed):
    """Return those of TMP and SHARED_MEMORY on which a mount would hide none of these paths."""
    paths = list(needed) + [os.path.realpath(path) for path in needed]
    return [top for top in (TMP, SHARED_MEMORY) if not any([mounts.is_within(path, top) for path in paths])]


def show_only(rules, writable, empty, scratch):
    """Enter a view, as view.enter does; return whether that has worked."""
    from pymw_worker.posix import view

    return _succeeds(view.enter, rules, _real_folders(writable), empty, os.path.realpath(scratch))


def make_read_only(writable):
    """Make all mounts read-only, except these folders; return whether that has worked."""
    writable = _real_folders(writable)
    are_mounts = all([_succeeds(mounts.bind, path, path) for path in writable])
    return are_mounts and _succeeds(mounts.make_read_only, "/", writable)


def refuse_later_mounts():
    """Keep out what the computer mounts from now on, which would be writable; return whether that holds."""
    return _succeeds(mounts.set_propagation, "/", mounts.PRIVATE | mounts.RECURSIVE)


def replace(folders, scratch):
    """Replace the folders from `replaceable`; return those that are the task's own now.

    Args:
        scratch: the folder to mount on TMP.
    """
    mounts.libc.unshare(_NEW_IPC)  # a kernel may lack these namespaces
    replaced = []
    if TMP in folders and _succeeds(mounts.bind, scratch, TMP):
        replaced.append(TMP)
    flags = mounts.NO_SETUID | mounts.NO_DEVICES
    if SHARED_MEMORY in folders and _succeeds(mounts.new, "tmpfs", SHARED_MEMORY, flags):
        replaced.append(SHARED_MEMORY)
    return replaced


def _real_folders(paths):
    return sorted([os.path.realpath(path) for path in paths if os.path.isdir(path)])


def _succeeds(function, *values):
    try:
        function(*values)
    except EnvironmentError:
        return False
    return True


def _same(number):
    return "%d %d 1" % (number, number)
