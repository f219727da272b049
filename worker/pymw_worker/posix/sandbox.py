"""Unix: isolates a task from the rest of the volunteer's computer, as far as the system can."""

import os
import sys

_DRIVER_PATHS = ("OCL_ICD_VENDORS", "OCL_ICD_FILENAMES", "VK_ICD_FILENAMES", "VK_DRIVER_FILES")


def enter(slot, readable, network, gpu=False):
    """Restrict this process and its future children; return a description for the task's log.

    Returns text such as "landlock 7, seccomp, no network", or "none".

    Args:
        slot: absolute path of the slot folder.
        readable: paths of files and folders that the task needs.
        network: whether it may use the network.
        gpu: whether it may use graphics cards.
    """
    readable = list(readable) + python_folders()
    if sys.platform == "darwin":
        from pymw_worker.posix import seatbelt

        if not seatbelt.enter(slot, readable, network):
            return "none"
        return "seatbelt, " + ("network" if network else "no network")
    if not sys.platform.startswith("linux"):
        return "none"
    if gpu:  # the volunteer may keep drivers outside the system's folders
        for name in _DRIVER_PATHS:
            readable += _absolute_paths(name)
        for folder in _absolute_paths("LD_LIBRARY_PATH"):
            readable += _libraries_in(folder)
    try:
        from pymw_worker.posix import linux_sandbox
    except ImportError:  # a Python without ctypes
        from pymw_worker.posix import short_path

        short_path.mend_variables()
        return "none"
    return linux_sandbox.enter(slot, readable + [sys.executable or slot], network, gpu)


def allows_links():
    """Return whether the sandbox lets a task make links and pipes wherever it may write."""
    if not sys.platform.startswith("linux"):
        return sys.platform == "darwin"
    from pymw_worker.posix import landlock

    return not landlock.usable_version()


def enter_read_only(slot, needed):
    """Let this process read all files, write only in a slot, and use no network, as far as the system can.

    This is for the spot checks on a program's own computer. Change into the slot only afterwards.
    Returns whether all disks have the same protection, so that a decoy on one can show how good it is.

    Args:
        needed: paths that the process's own /dev/shm must not hide.
    """
    if not sys.platform.startswith("linux"):
        return enter(slot, ["/"], False) != "none"
    from pymw_worker.posix import linux_sandbox

    return linux_sandbox.enter_read_only(slot, needed)


def _absolute_paths(variable):
    """Return the absolute paths among those that an environment variable lists."""
    return [path for path in os.environ.get(variable, "").split(os.pathsep) if os.path.isabs(path)]


def _libraries_in(folder):
    """Return the shared libraries in a folder. The folder itself stays closed: it may be a user's home."""
    try:
        listed = os.listdir(folder)
    except EnvironmentError:
        return []
    return [os.path.join(folder, name) for name in listed if name.endswith(".so") or ".so." in name]


def python_folders():
    """Return the paths of this Python and its packages."""
    program = os.path.realpath(sys.executable or "/")
    names = ("prefix", "exec_prefix", "base_prefix", "base_exec_prefix")
    folders = [getattr(sys, name, "") for name in names]
    folders += [os.path.dirname(sys.executable or ""), os.path.dirname(program)] + sys.path
    distinct = []
    for folder in folders:
        if os.path.isabs(folder) and os.path.dirname(folder) != folder and folder not in distinct:
            distinct.append(folder)
    return distinct
