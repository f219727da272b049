"""Linux: tells how many more processes this one's user, container or service may have."""

import os
import resource

from pymw_worker.system import durable

_MOST_BYTES = 1 << 16


def room(root="/"):
    """Return the number of processes and threads that may still be started; None if nothing limits it.

    Args:
        root: the directory that has `proc` and `sys`.
    """
    rooms = [_room_in(group) for group in _control_groups(root)]
    rooms = [each for each in rooms if each is not None]
    of_user = resource.getrlimit(resource.RLIMIT_NPROC)[0]
    if of_user != resource.RLIM_INFINITY:
        rooms.append(of_user)  # the kernel does not tell how many of them the user has
    return max(0, min(rooms)) if rooms else None


def _control_groups(root):
    """Return the directories of this process's control groups for processes, and of those above them."""
    groups = []
    for line in _read(os.path.join(root, "proc/self/cgroup")).splitlines():
        controllers, _, path = line.partition(":")[2].partition(":")
        if controllers and "pids" not in controllers.split(","):  # version 2 names no controllers
            continue
        groups.append(os.path.join(root, "sys/fs/cgroup", controllers))
        for name in filter(None, path.split("/")):
            groups.append(os.path.join(groups[-1], name))
    return groups


def _room_in(group):
    try:
        return int(_read(os.path.join(group, "pids.max"))) - int(_read(os.path.join(group, "pids.current")))
    except ValueError:  # the limit is "max", or the group has none
        return None


def _read(path):
    """Return the text of a file; "" if it cannot be read."""
    try:
        return durable.read_bytes(path, _MOST_BYTES).decode("latin-1")
    except EnvironmentError:
        return ""
