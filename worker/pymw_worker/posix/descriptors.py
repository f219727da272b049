"""Unix: the open files of this process, by number."""

import fcntl
import os
import sys

_FOLDERS = {"linux": "/proc/self/fd", "darwin": "/dev/fd"}
_MAX_OPEN = 4096  # enough for systems that cannot list the open files


def close_all_but(*kept):
    """Close all other open files, also those that the parent process has left open by mistake."""
    for descriptor in _open_descriptors():
        if descriptor not in kept:
            close(descriptor)


def close(descriptor):
    """Close the descriptor if it is open."""
    try:
        os.close(descriptor)
    except OSError:
        pass


def pipes(count):
    """Return `count` pipes as (reading end, writing end); closes them all if the system refuses one."""
    pairs = []
    try:
        for _ in range(count):
            pairs.append(os.pipe())
    except OSError:
        for descriptor in sum(pairs, ()):
            close(descriptor)
        raise
    return pairs


def keep_from_children(descriptor):
    """Close the descriptor in programs that this process starts."""
    fcntl.fcntl(descriptor, fcntl.F_SETFD, fcntl.fcntl(descriptor, fcntl.F_GETFD) | fcntl.FD_CLOEXEC)


def _open_descriptors():
    for system, folder in _FOLDERS.items():
        if sys.platform.startswith(system):
            try:
                return [int(name) for name in os.listdir(folder)]
            except EnvironmentError:
                pass  # a chroot without /proc
    return range(min(_MAX_OPEN, os.sysconf("SC_OPEN_MAX")))
