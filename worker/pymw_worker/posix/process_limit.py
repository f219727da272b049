"""Linux: tells how many more processes this one's user, container or service may have."""

import os
import resource

from pymw_worker.posix import control_groups


def room(root="/"):
    """Return the number of processes and threads that may still be started; None if nothing limits it.

    Args:
        root: the directory that has `proc` and `sys`.
    """
    rooms = [_room_in(group) for group in control_groups.directories("pids", root)]
    rooms = [each for each in rooms if each is not None]
    of_user = resource.getrlimit(resource.RLIMIT_NPROC)[0]
    if of_user != resource.RLIM_INFINITY:
        rooms.append(of_user)  # the kernel does not tell how many of them the user has
    return max(0, min(rooms)) if rooms else None


def _room_in(group):
    most, current = [control_groups.read(os.path.join(group, name)) for name in ("pids.max", "pids.current")]
    try:
        return int(most) - int(current)
    except ValueError:  # the limit is "max", or the group has none
        return None
