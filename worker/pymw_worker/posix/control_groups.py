"""Linux: finds the control groups that limit this process, as a container, a service or a batch job does."""

import os

from pymw_worker.system import durable

_MOST_BYTES = 1 << 16


def directories(controller, root="/"):
    """Return the directories of this process's groups for a controller, and of the groups above them.

    Args:
        root: the directory that has `proc` and `sys`.
    """
    groups = []
    for line in read(os.path.join(root, "proc/self/cgroup")).splitlines():
        controllers, _, path = line.partition(":")[2].partition(":")
        if controllers and controller not in controllers.split(","):  # version 2 names no controllers
            continue
        groups.append(os.path.join(root, "sys/fs/cgroup", controllers))
        for name in filter(None, path.split("/")):
            groups.append(os.path.join(groups[-1], name))
    return groups


def read(path):
    """Return the text of one of the kernel's files; "" if it cannot be read."""
    try:
        return durable.read_bytes(path, _MOST_BYTES).decode("latin-1")
    except EnvironmentError:
        return ""
