"""Linux: shows a check's guard the system calls on files, and lets it refuse locks and connections.

Python's audit events miss os.path.exists, compiled code and other programs, and all of these may catch a
refusal. So seccomp stops each such system call until the guard has answered (seccomp_unotify(2)). Only the
sandbox protects the user's files: a call can change a path after the guard has read it.
"""

from __future__ import annotations

import errno
import fcntl
import os
import re
import struct
import sys
from collections.abc import Sequence
from contextlib import suppress
from enum import Enum, auto
from pathlib import Path
from typing import NamedTuple

from pymw.spot_checks import inherited, reasons, uses


class _Action(Enum):
    OPEN = auto()  # its flags follow the path
    ASK = auto()
    CREATE = auto()
    CHANGE = auto()
    LIST = auto()
    LOCK = auto()
    CONNECT = auto()
    # On a descriptor, which is the first argument. Only those that a fork has inherited are shown.
    TRANSFER = auto()
    MEASURE = auto()


class _Call(NamedTuple):
    """A system call, its numbers, and the positions of its path and its directory among its arguments."""

    action: _Action
    x86_64: int
    aarch64: int | None
    path: int = 0
    directory: int | None = None


_CALLS = {
    "open": _Call(_Action.OPEN, 2, None),
    "openat": _Call(_Action.OPEN, 257, 56, path=1, directory=0),
    "openat2": _Call(_Action.ASK, 437, 437, path=1, directory=0),
    "stat": _Call(_Action.ASK, 4, None),
    "lstat": _Call(_Action.ASK, 6, None),
    "newfstatat": _Call(_Action.ASK, 262, 79, path=1, directory=0),
    "statx": _Call(_Action.ASK, 332, 291, path=1, directory=0),
    "access": _Call(_Action.ASK, 21, None),
    "faccessat": _Call(_Action.ASK, 269, 48, path=1, directory=0),  # the sandbox refuses faccessat2
    "execve": _Call(_Action.ASK, 59, 221),
    "chdir": _Call(_Action.ASK, 80, 49),
    "mkdir": _Call(_Action.CREATE, 83, None),
    "mkdirat": _Call(_Action.CREATE, 258, 34, path=1, directory=0),
    "mknodat": _Call(_Action.CREATE, 259, 33, path=1, directory=0),
    "link": _Call(_Action.CREATE, 86, None, path=1),
    "linkat": _Call(_Action.CREATE, 265, 37, path=3, directory=2),
    "symlink": _Call(_Action.CREATE, 88, None, path=1),
    "symlinkat": _Call(_Action.CREATE, 266, 36, path=2, directory=1),
    "creat": _Call(_Action.CHANGE, 85, None),
    "truncate": _Call(_Action.CHANGE, 76, 45),
    "rename": _Call(_Action.CHANGE, 82, None, path=1),
    "renameat": _Call(_Action.CHANGE, 264, 38, path=3, directory=2),
    "renameat2": _Call(_Action.CHANGE, 316, 276, path=3, directory=2),
    "rmdir": _Call(_Action.CHANGE, 84, None),
    "unlink": _Call(_Action.CHANGE, 87, None),
    "unlinkat": _Call(_Action.CHANGE, 263, 35, path=1, directory=0),
    "chmod": _Call(_Action.CHANGE, 90, None),
    "fchmodat": _Call(_Action.CHANGE, 268, 53, path=1, directory=0),
    "getdents64": _Call(_Action.LIST, 217, 61),
    "flock": _Call(_Action.LOCK, 73, 32),
    "fcntl": _Call(_Action.LOCK, 72, 25),  # only with one of _LOCKING
    "connect": _Call(_Action.CONNECT, 42, 203),
    "read": _Call(_Action.TRANSFER, 0, 63),
    "readv": _Call(_Action.TRANSFER, 19, 65),
    "pread64": _Call(_Action.TRANSFER, 17, 67),
    "preadv": _Call(_Action.TRANSFER, 295, 69),
    "preadv2": _Call(_Action.TRANSFER, 327, 286),
    "recvfrom": _Call(_Action.TRANSFER, 45, 207),
    "recvmsg": _Call(_Action.TRANSFER, 47, 212),
    "sendto": _Call(_Action.TRANSFER, 44, 206),  # it would fail, and the call might catch that
    "sendmsg": _Call(_Action.TRANSFER, 46, 211),
    "lseek": _Call(_Action.MEASURE, 8, 62),
    "fstat": _Call(_Action.MEASURE, 5, 80),
}
_ON_DESCRIPTORS = (_Action.TRANSFER, _Action.MEASURE)
_LOCKING = (6, 7, 37, 38, 1024)  # F_SETLK, F_SETLKW, F_OFD_SETLK, F_OFD_SETLKW, F_SETLEASE
_ARCHITECTURES = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}  # linux/audit.h
_SECCOMP = {"x86_64": 317, "aarch64": 277}
_OLDEST_KERNEL = (5, 5)  # before it, a listener cannot let a call continue

# linux/bpf_common.h and linux/seccomp.h
_LOAD, _IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_NUMBER, _ARCHITECTURE, _FIRST_ARGUMENT, _SECOND_ARGUMENT = 0, 4, 16, 24
_ALLOW, _NOTIFY = 0x7FFF0000, 0x7FC00000
_SET_FILTER, _NEW_LISTENER, _CONTINUE = 1, 8, 1
_RECEIVE, _SEND, _IS_WAITING = 0xC0502100, 0xC0182101, 0x80082102
_NOTICE = struct.Struct("=QI4xiI8x6Q")  # id, thread, number, architecture, arguments
_ANSWER = struct.Struct("=Q8xiI")  # id, negative error, flags

_CURRENT_DIRECTORY, _INT = 0xFFFFFF9C, 0xFFFFFFFF  # AT_FDCWD, and the bits of an argument that is an int
_STDIN = 0
_MAX_PATH = 4096
_SOCKET_PATH = 2  # its offset in a sockaddr_un
# The C library asks these for a user's name, as in each start of a shell, and does without them.
_NAME_SERVICES = re.compile(r"/(var|run)/(.*/)?(nscd|nslcd|userdb|sss|winbindd)/")


def listen(replaced: Sequence[int] = ()) -> int | None:
    """Filter this process and its children; return a Listener's descriptor, or None if that fails.

    `replaced` has the descriptors that a fork of the program must not read (inherited.py).
    """
    system = os.uname()
    version = tuple(map(int, re.findall(r"\d+", system.release)[:2]))
    is_known = system.sysname == "Linux" and system.machine in _SECCOMP and sys.maxsize > 2**32
    if not is_known or version < _OLDEST_KERNEL:
        return None
    import ctypes  # noqa: PLC0415  a Python may lack it, and then has no sandbox

    rules = _filter(system.machine, replaced)
    code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *rule) for rule in rules))
    program = struct.pack("HP", len(rules), ctypes.addressof(code))
    numbers = map(ctypes.c_long, (_SECCOMP[system.machine], _SET_FILTER, _NEW_LISTENER))
    descriptor: int = ctypes.CDLL(None).syscall(*numbers, program)
    return descriptor if descriptor >= 0 else None  # a container may have the one listener that Linux allows


def _calls_of(machine: str) -> dict[int, _Call]:
    return {getattr(call, machine): call for call in _CALLS.values() if getattr(call, machine) is not None}


def _filter(machine: str, replaced: Sequence[int]) -> list[tuple[int, int, int, int]]:
    """Return the filter's instructions. Jumps count the instructions to skip."""
    allow, notify = (_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _NOTIFY)
    of_fcntl = getattr(_CALLS["fcntl"], machine)
    rules = [(_LOAD, 0, 0, _ARCHITECTURE), (_IF_EQUAL, 1, 0, _ARCHITECTURES[machine]), notify]
    rules.append((_LOAD, 0, 0, _NUMBER))
    calls = _calls_of(machine)
    on_descriptors = [number for number, call in calls.items() if call.action in _ON_DESCRIPTORS]
    rules += _notify_for(sorted(calls.keys() - {of_fcntl, *on_descriptors}))
    for_fcntl = [(_LOAD, 0, 0, _SECOND_ARGUMENT), *_notify_for(_LOCKING), allow]
    rules += [(_IF_EQUAL, 0, len(for_fcntl), of_fcntl), *for_fcntl]
    if replaced:  # another program's stdin may be one of them
        for position, number in enumerate(on_descriptors):
            rules.append((_IF_EQUAL, len(on_descriptors) - position, 0, number))  # to the line after `allow`
        rules += [allow, (_LOAD, 0, 0, _FIRST_ARGUMENT), *_notify_for(sorted({_STDIN, *replaced}))]
    return [*rules, allow]


def _notify_for(values: Sequence[int]) -> list[tuple[int, int, int, int]]:
    """Return instructions that show the system call to the guard if one of these values is loaded."""
    return [rule for value in values for rule in ((_IF_EQUAL, 0, 1, value), (_RETURN, 0, 0, _NOTIFY))]


class Listener:
    """Answers the system calls of a check's processes, and records them."""

    def __init__(self, descriptor: int, first_process: int, journal: uses.Journal) -> None:
        self._descriptor, self._first_process, self._journal = descriptor, first_process, journal
        machine = os.uname().machine
        self._calls, self._architecture = _calls_of(machine), _ARCHITECTURES[machine]

    def answer(self) -> None:
        """Answer the system call that waits. Raises UncheckedError if the check must end instead."""
        notice = bytearray(_NOTICE.size)
        with suppress(FileNotFoundError, InterruptedError):  # a signal has ended its wait
            fcntl.ioctl(self._descriptor, _RECEIVE, notice)
            identity, thread, number, architecture, *arguments = _NOTICE.unpack(notice)
            if architecture != self._architecture:  # a program with 32 bits
                raise reasons.UncheckedError(reasons.UNWATCHED)
            call = self._calls[number]
            try:
                self._record(call, thread, arguments)
            except PermissionError:  # as with kernel.yama.ptrace_scope=2
                fcntl.ioctl(self._descriptor, _IS_WAITING, struct.pack("=Q", identity))
                raise reasons.UncheckedError(reasons.UNWATCHED) from None
            except (OSError, OverflowError):
                pass  # the pointer or descriptor is invalid, so the system call fails by itself
            if call.action is _Action.CONNECT:
                answer = _ANSWER.pack(identity, -errno.ENOENT, 0)
            else:
                answer = _ANSWER.pack(identity, 0, _CONTINUE)
            fcntl.ioctl(self._descriptor, _SEND, answer)

    def _record(self, call: _Call, thread: int, arguments: list[int]) -> None:
        if call.action is _Action.LOCK:
            raise reasons.UncheckedError(reasons.LOCKS)
        if _uses_replacement(call, thread, arguments):
            raise reasons.UncheckedError(reasons.INHERITED)
        if call.action in _ON_DESCRIPTORS:  # another file has that number now
            return
        if call.action is _Action.CONNECT:
            if not _NAME_SERVICES.match(_string_at(thread, arguments[1] + _SOCKET_PATH)):
                raise reasons.UncheckedError(reasons.CONNECTS)
        elif call.action is _Action.LIST:
            # The first process records its listings itself, because it can leave out those of `import`.
            if not Path(f"/proc/{self._first_process}/task/{thread}").exists():
                self._journal.add(uses.LISTED, _directory(thread, arguments[0]))
        elif path := _path(call, thread, arguments):
            self._record_path(call, path, arguments)

    def _record_path(self, call: _Call, path: str, arguments: list[int]) -> None:
        if call.action is _Action.OPEN:
            # Reading from a named pipe would take its bytes away from the program.
            if self._journal.is_users(path) and _is_pipe(path):
                raise reasons.UncheckedError(reasons.CONNECTS)
            self._journal.add_opening(path, arguments[call.path + 1])
        elif call.action is _Action.CREATE:
            self._journal.add_creation(path)
        elif call.action is _Action.CHANGE:
            self._journal.add(uses.WRITTEN, path)
        # The user may edit a module: `import` asks for its file, but takes the text that was sent.
        elif not (path.endswith(".py") and os.access(path, os.F_OK)):
            self._journal.add_reading(path)


def _uses_replacement(call: _Call, thread: int, arguments: list[int]) -> bool:
    """Return whether a system call would have used a file or a directory that the program has open."""
    position = 0 if call.action in _ON_DESCRIPTORS or call.action is _Action.LIST else call.directory
    if position is None:
        return False
    descriptor = arguments[position] & _INT
    # Each Python that a call starts asks for the size and the position of its stdin.
    if descriptor == _CURRENT_DIRECTORY or (descriptor == _STDIN and call.action is not _Action.TRANSFER):
        return False
    with suppress(FileNotFoundError):  # beside an absolute path, a descriptor may be invalid
        return inherited.is_replacement(thread, descriptor)
    return False


def _is_pipe(path: str) -> bool:
    return os.access(path, os.F_OK) and Path(path).is_fifo()


def _path(call: _Call, thread: int, arguments: list[int]) -> str:
    """Return the absolute path that a system call names; "" if it concerns an open file."""
    name = _string_at(thread, arguments[call.path])
    if not name or name.startswith("/"):
        return name
    descriptor = _CURRENT_DIRECTORY if call.directory is None else arguments[call.directory]
    return f"{_directory(thread, descriptor)}/{name}"


def _directory(thread: int, argument: int) -> str:
    descriptor = argument & _INT
    link = "cwd" if descriptor == _CURRENT_DIRECTORY else f"fd/{descriptor}"
    return str(Path(f"/proc/{thread}/{link}").readlink())


def _string_at(thread: int, address: int) -> str:
    memory = os.open(f"/proc/{thread}/mem", os.O_RDONLY)
    try:
        return os.fsdecode(os.pread(memory, _MAX_PATH, address).partition(b"\0")[0])
    finally:
        os.close(memory)
