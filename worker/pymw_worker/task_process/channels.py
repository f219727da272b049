"""Tells whether a process has a file, a socket or shared memory open, to which a call could write unseen."""

import os
import sys

# Taken now, because a task may replace them, and files/ watches their calls.
from os import fstat, listdir

from pymw_worker import names

_WITHOUT_EFFECT = ("anon_inode:[event", "/dev/null")  # eventfd and epoll only wake this process's threads
_IS_LINUX = sys.platform == "linux"
_DESCRIPTORS = _IS_LINUX and "/proc/self/fd" or "/dev/fd"
_F_GETPATH = 50  # of macOS
# Only Linux lists a process's mappings. Elsewhere a mapped file stays open, and these make all other ones.
_SHARING_MEMORY = ("multiprocessing.heap", "multiprocessing.shared_memory")

_own_files = set()  # the identities of those that belong to PyMW


def disregard(*descriptors):
    """Take note that only PyMW writes to these open files or sockets."""
    _own_files.update(map(_identity, descriptors))


def disregard_shared_memory():
    """Take note that only PyMW writes to the memory that this process shares now."""
    try:
        _own_files.update([identity for _, identity in _shared_mappings()])
    except EnvironmentError:  # this system has no /proc
        pass


def are_open():
    """Return whether there is one besides stdout, stderr and those of PyMW. Doubt counts as one."""
    try:
        if _IS_LINUX:
            files = _shared_mappings()
        else:
            files = [(name, name) for name in _SHARING_MEMORY if name in sys.modules]
        own_files = _own_files.union(map(_identity, (1, 2)))
        slot = os.environ.get(names.SLOT_VARIABLE)
        slot = slot and os.path.normcase(os.path.realpath(slot))
        for path, identity in files + _writable_files():
            is_ours = identity in own_files or os.path.dirname(os.path.normcase(path)) == slot
            if not (is_ours or path.startswith(_WITHOUT_EFFECT)):
                return True
    except Exception:
        return True
    return False


def _identity(descriptor):
    if os.name == "nt":
        from pymw_worker.windows import open_files

        return open_files.identity_of(descriptor)
    status = fstat(descriptor)
    if not status.st_ino:  # as for some sockets of macOS
        return descriptor
    return status.st_dev, status.st_ino


def _writable_files():
    """Return the path and the identity of each."""
    if os.name == "nt":
        from pymw_worker.windows import open_files

        return open_files.writable()
    import fcntl

    files = []
    for descriptor in map(int, listdir(_DESCRIPTORS)):
        try:
            flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
        except EnvironmentError:
            if _is_open(descriptor):
                raise
            continue  # the descriptor of the listing itself
        if flags & (os.O_WRONLY | os.O_RDWR):
            files.append((_path_of(descriptor), _identity(descriptor)))
    return files


def _is_open(descriptor):
    try:
        fstat(descriptor)
    except EnvironmentError:
        return False
    return True


def _path_of(descriptor):
    if _IS_LINUX:
        return os.readlink("%s/%d" % (_DESCRIPTORS, descriptor))
    import fcntl

    try:
        path = fcntl.fcntl(descriptor, _F_GETPATH, bytes(1024))  # novm
    except EnvironmentError:  # a pipe or a socket
        return ""
    return os.fsdecode(path).partition("\0")[0]  # novm


def _shared_mappings():
    """Return the path and the identity of each writable one in proc_pid_maps(5)."""
    from io import FileIO  # novm

    stream = FileIO("/proc/self/maps")
    try:
        mappings = os.fsdecode(stream.readall()).splitlines()  # novm
    finally:
        stream.close()
    files = []
    for line in [line for line in mappings if " rw-s " in line]:
        _, _, _, device, inode, path = line.split(None, 5)
        major, minor = [int(number, 16) for number in device.split(":")]
        files.append((path, (os.makedev(major, minor), int(inode))))
    return files
