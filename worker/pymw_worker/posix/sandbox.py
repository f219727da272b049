"""Unix: isolates a task from the rest of the volunteer's computer, as far as the system can."""

import os
import sys

from pymw_worker import names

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
    return _enter_linux(slot, readable, network, gpu)


def enter_read_only(slot, needed):
    """Let this process read all files, write only in a slot, and use no network; return whether that holds.

    This is for the spot checks on a program's own computer. Change into the slot only afterwards.

    Args:
        needed: paths that the process's own /dev/shm must not hide.
    """
    if not sys.platform.startswith("linux"):
        return enter(slot, ["/"], False).endswith(", no network")
    from pymw_worker.posix import call_filter, capabilities, landlock, private_tmp

    # Landlock does not protect a file's mode and times, but read-only mounts do. Inputs may be in /tmp.
    mounts = (slot, [slot, private_tmp.TMP] + needed, slot)
    writable = [slot]
    if _works_in_fork(private_tmp.enter, *mounts):
        writable += private_tmp.enter(*mounts)
    version = landlock.enter(slot, ["/"], False, writable, shares_memory=False)
    if capabilities.held():
        capabilities.drop(slot, needed)
    protection = _description(version, call_filter.enter(False), False, False)
    return version >= landlock.FORBIDS_TRUNCATING and protection.endswith(", no network")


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


def _enter_linux(slot, readable, network, gpu):
    from pymw_worker.posix import call_filter, capabilities, landlock, private_tmp, short_path

    def attempt(enter, *values):
        # A service may run under a filter that kills it for unknown calls (SystemCallFilter in systemd.exec).
        return (not is_filtered or _works_in_fork(enter, *values) is not False) and enter(*values)

    is_filtered = call_filter.is_active()
    scratch, temporary = os.path.join(slot, names.SCRATCH), os.environ.get("TMPDIR")
    needed, own_folders = [slot] + readable, []
    if _works_in_fork(private_tmp.enter, scratch, needed):
        own_folders = private_tmp.enter(scratch, needed)
    if private_tmp.TMP in own_folders:
        # A link in /tmp is hidden now. Not /tmp itself: files cannot be renamed from one mount to another.
        short_path.replace(temporary, scratch)
    short_path.mend_variables()
    writable = [scratch] + own_folders + _current_folder_in(slot)
    landlock_version = attempt(landlock.enter, slot, readable, network, writable, gpu)
    if capabilities.held():
        attempt(capabilities.drop, slot, readable)
    has_seccomp = attempt(call_filter.enter, network, gpu)
    return _description(landlock_version, has_seccomp, network, gpu)


def _current_folder_in(slot):
    """Return a list with the current folder, if it is in the slot.

    That is the task's folder; for a warm process it is the guests' whole slot, in which no client looks.
    """
    folder = os.getcwd()
    return [folder] if os.path.realpath(slot) in (folder, os.path.dirname(folder)) else []


def _description(landlock_version, has_seccomp, network, gpu):
    """Describe a sandbox on Linux for the task's log."""
    from pymw_worker.posix import call_filter, landlock

    parts = []
    if landlock_version:
        parts.append("landlock %d" % landlock_version)
    if has_seccomp:
        parts.append("seccomp")
    if not parts:
        return "none"
    if gpu:
        parts.append("gpu")
    if network:
        parts.append("network")
    elif (has_seccomp and call_filter.sees_all_sockets()) or landlock_version >= landlock.FORBIDS_UDP:
        parts.append("no network")
    elif landlock_version >= landlock.FORBIDS_TCP:
        parts.append("no TCP")
    else:
        parts.append("network")
    return ", ".join(parts)


def _works_in_fork(function, *values):
    """Return whether a function returns something true in a copy of this process, and is not killed.

    Returns None if there can be no more processes.
    """
    try:
        child = os.fork()
    except EnvironmentError:
        return None
    if not child:
        try:
            os._exit(int(not function(*values)))
        finally:
            os._exit(1)
    return os.waitpid(child, 0)[1] == 0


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
