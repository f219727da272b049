"""Linux: lets a task use only its allowed paths (allowed_paths.py).

Landlock (Documentation/userspace-api/landlock.rst of the kernel) needs no privileges. On newer kernels it
also prevents a task from using TCP and other programs' sockets, and from sending signals to these programs.
"""

import os
import stat
import struct
import sys

from pymw_worker.posix import allowed_paths, trials

# The same numbers on all processors (asm-generic/unistd.h).
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_VERSION = 1  # flag: return the version of the interface
_BENEATH = 1  # the only kind of rule that we use
_NO_NEW_PRIVILEGES = 38  # prctl
_O_PATH = 0x200000 | 0x80000  # with O_CLOEXEC; Python 2 has no names for them
_OLDEST = 2  # version 1 refuses to move a file to another folder

# linux/landlock.h
_EXECUTE, _WRITE_FILE, _READ_FILE, _READ_FOLDER = 1, 2, 4, 8
_REMOVE_FILE, _MAKE_FILE = 1 << 5, 1 << 8
_MAKE_SPECIAL = sum([1 << bit for bit in (6, 9, 10, 11, 12)])  # devices, sockets, pipes, symbolic links
_TRUNCATE = 1 << 14  # from version 3 on
_OF_VERSION_2 = (1 << 14) - 1  # all operations on files and folders, except truncating
_READ = _EXECUTE | _READ_FILE | _READ_FOLDER
_CONNECT_TO_PATHS = 1 << 16  # since version 9: other programs' sockets in the file system
_OF_FILES = _EXECUTE | _WRITE_FILE | _READ_FILE | _TRUNCATE | _CONNECT_TO_PATHS
_ALL = _OF_VERSION_2 | _TRUNCATE | _CONNECT_TO_PATHS
_TCP = 3  # bind, connect
_UDP = 12  # bind; connect and send
# From these versions on.
FORBIDS_TRUNCATING, FORBIDS_TCP, FORBIDS_ABSTRACT_SOCKETS, FORBIDS_UDP = 3, 4, 6, 10
_OUTSIDE_SOCKETS_AND_SIGNALS = 3  # the scopes of version 6

_RIGHTS = {
    allowed_paths.READ: _READ,
    allowed_paths.LIST: _READ_FOLDER,
    allowed_paths.DEVICE: _ALL & ~_EXECUTE,
    allowed_paths.CONNECT: _CONNECT_TO_PATHS,
    allowed_paths.OVERWRITE: _WRITE_FILE | _TRUNCATE,
    allowed_paths.PLAIN_FILES: _READ_FILE
    | _READ_FOLDER
    | _WRITE_FILE
    | _TRUNCATE
    | _MAKE_FILE
    | _REMOVE_FILE,
    allowed_paths.SLOT: _ALL & ~_MAKE_SPECIAL,
    allowed_paths.OWN: _ALL,
}

_usable = []  # the answer of usable_version, which may cost a fork
_system = []  # libc's function for system calls without a wrapper


def version():
    """Return the newest version of Landlock whose rules this kernel accepts, 0 if we can use none.

    Some kernels of RHEL 9 claim version 6, but refuse its scope of signals.
    """
    if not sys.platform.startswith("linux"):
        return 0
    try:
        claimed = _call(_CREATE_RULESET, None, 0, _VERSION)
    except ImportError:  # a Python without ctypes
        return 0
    for interface in range(claimed, _OLDEST - 1, -1):
        ruleset = _create(interface, False)
        if ruleset >= 0:
            os.close(ruleset)
            return interface
    return 0


def usable_version():
    """Return what `version` does, and 0 where the question would kill this process."""
    if not _usable:
        _usable.append(trials.attempt(version) or 0)
    return _usable[0]


def enter(rules, network):
    """Restrict this process and its future children. Return the version in force, 0 for none.

    Args:
        rules: as from allowed_paths.of_task.
        network: whether it may use the network.
    """
    import ctypes

    interface = version()
    ruleset = _create(interface, network) if interface else -1
    if ruleset < 0:
        return 0
    try:
        known = _files_rights(interface)
        for path, access in rules:
            is_allowed = _allow(ruleset, path, _RIGHTS[access] & known)
            if access == allowed_paths.SLOT and not is_allowed:
                return 0
        if ctypes.CDLL(None).prctl(_NO_NEW_PRIVILEGES, 1, 0, 0, 0) != 0:
            return 0
        if _call(_RESTRICT_SELF, ruleset, 0) != 0:
            return 0
        return interface
    finally:
        os.close(ruleset)


def _create(interface, network):
    """Return the descriptor of a ruleset that forbids all that a version can; -1 if the kernel refuses it."""
    forbidden = _ruleset(interface, _files_rights(interface), network)
    return _call(_CREATE_RULESET, forbidden, len(forbidden), 0)


def _files_rights(interface):
    """Return all operations on files and folders that this version can forbid."""
    rights = _OF_VERSION_2
    if interface >= FORBIDS_TRUNCATING:
        rights |= _TRUNCATE
    if interface >= 9:
        rights |= _CONNECT_TO_PATHS
    return rights


def _ruleset(interface, rights, network):
    """Return the kernel's structure of forbidden operations, in the length that this version expects."""
    sockets = 0
    if not network:
        sockets = _TCP | _UDP if interface >= FORBIDS_UDP else _TCP
    if interface >= FORBIDS_ABSTRACT_SOCKETS:
        return struct.pack("=QQQ", rights, sockets, _OUTSIDE_SOCKETS_AND_SIGNALS)
    if interface >= FORBIDS_TCP:
        return struct.pack("=QQ", rights, sockets)
    return struct.pack("=Q", rights)


def _call(number, *values):
    """Make a system call without a wrapper in libc; return -1 if the kernel refuses it."""
    import ctypes

    if not _system:
        call = ctypes.CDLL(None).syscall
        call.restype = ctypes.c_long
        _system.append(call)
    words = [ctypes.c_long(value) if isinstance(value, int) else value for value in values]
    return _system[0](ctypes.c_long(number), *words)


def _allow(rules, path, rights):
    """Allow operations on a file, or on everything in a folder; return whether the path exists."""
    try:
        descriptor = os.open(path, _O_PATH)
    except EnvironmentError:
        return False
    try:
        if not stat.S_ISDIR(os.fstat(descriptor).st_mode):
            rights &= _OF_FILES
        return _call(_ADD_RULE, rules, _BENEATH, struct.pack("=Qi", rights, descriptor), 0) == 0
    finally:
        os.close(descriptor)
