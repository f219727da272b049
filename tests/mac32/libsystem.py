"""libSystem of Mac OS X 10.5, as far as our programs call it: on the files and processes of this computer.

The functions take and return numbers, as in C, and structures are laid out as for 32-bit programs there.
"""

import errno
import fcntl
import os
import select
import signal
import struct
import sys
import time
from collections import Counter
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any

import darwin
from machine import BlockedError, Machine
from macholib.MachO import MachO
from macholib.SymbolTable import SymbolTable

MACH_O_32 = b"\xce\xfa\xed\xfe"
PROGRAM = Path(__file__).with_name("run.py")
STAT = struct.Struct("<iIHHIIi6iqqiIIiqq")
FOLDER_ENTRY = struct.Struct("<IHBB256s")
POLL = struct.Struct("<ihh")
BROKEN_DOWN = struct.Struct("<9i")
FD_CLOEXEC, F_SETFD, F_FULLFSYNC = 1, 2, 51
CPU_X86, LIBRARY = 7, 6  # CPU_TYPE_I386, MH_DYLIB


def signed(number: int) -> int:
    """An `int`, which the machine hands over as 32 bits."""
    return number - (1 << 32) if number >> 31 else number


def system_call(function: Callable[..., int | None]) -> Callable[..., int | None]:
    """An OSError becomes -1 and an error number."""

    @wraps(function)
    def call(self: "LibSystem", *arguments: Any) -> int | None:
        try:
            return function(self, *arguments)
        except OSError as error:
            self.fail(error.errno or 0)
            return -1

    return call


class LibSystem:
    """The functions, named without the underscores before their names."""

    def __init__(self, program: Path) -> None:
        self.machine = Machine(self)
        self._program = program
        self._error = self.machine.allocate(4)
        self._answer = self.machine.allocate(4096)
        self._folders: dict[int, list[bytes]] = {}
        self._threads = 0
        self._signals: Counter[int] = Counter()

    def fail(self, number: int) -> None:
        self.machine.write(self._error, struct.pack("<I", darwin.error(number)))

    def error(self) -> int:
        return self._error

    # Files

    @system_call
    def open(self, path: int, flags: int, mode: int) -> int:
        handle = os.open(self.machine.text(path), darwin.open_flags(flags), mode & 0o7777)
        os.set_inheritable(handle, True)
        return handle

    @system_call
    def close(self, handle: int) -> None:
        os.close(handle)

    @system_call
    def read(self, handle: int, buffer: int, size: int) -> int:
        content = os.read(handle, size)
        self.machine.write(buffer, content)
        return len(content)

    @system_call
    def write(self, handle: int, buffer: int, size: int) -> int:
        return os.write(handle, self.machine.read(buffer, size))

    @system_call
    def fsync(self, handle: int) -> None:
        os.fsync(handle)

    @system_call
    def ftruncate(self, handle: int, low: int, high: int) -> None:
        os.ftruncate(handle, low | high << 32)

    @system_call
    def fcntl(self, handle: int, command: int, argument: int) -> None:
        if command == F_FULLFSYNC:
            return os.fsync(handle)
        assert command == F_SETFD
        os.set_inheritable(handle, not argument & FD_CLOEXEC)

    @system_call
    def flock(self, handle: int, how: int) -> None:
        fcntl.flock(handle, how)

    @system_call
    def futimes(self, handle: int, times: int) -> None:
        assert not times
        os.utime(handle)

    @system_call
    def stat(self, path: int, found: int) -> None:
        self._tell(os.stat(self.machine.text(path)), found)

    @system_call
    def lstat(self, path: int, found: int) -> None:
        self._tell(os.lstat(self.machine.text(path)), found)

    @system_call
    def fstat(self, handle: int, found: int) -> None:
        self._tell(os.fstat(handle), found)

    def _tell(self, facts: os.stat_result, found: int) -> None:
        times = [divmod(t, 10**9) for t in (facts.st_atime_ns, facts.st_mtime_ns, facts.st_ctime_ns)]
        owner = (facts.st_uid, facts.st_gid, 0)
        content = STAT.pack(
            facts.st_dev & 0x7FFFFFFF,
            facts.st_ino & 0xFFFFFFFF,
            facts.st_mode,
            facts.st_nlink & 0xFFFF,
            *owner,
            *(number for time_of in times for number in time_of),
            *(facts.st_size, facts.st_blocks, facts.st_blksize, 0, 0, 0, 0, 0),
        )
        self.machine.write(found, content)

    @system_call
    def mkdir(self, path: int, mode: int) -> None:
        os.mkdir(self.machine.text(path), mode & 0o7777)

    @system_call
    def rename(self, old: int, new: int) -> None:
        os.rename(self.machine.text(old), self.machine.text(new))

    @system_call
    def unlink(self, path: int) -> None:
        os.unlink(self.machine.text(path))

    @system_call
    def symlink(self, text: int, path: int) -> None:
        os.symlink(self.machine.text(text), self.machine.text(path))

    @system_call
    def readlink(self, path: int, buffer: int, size: int) -> int:
        text = os.readlink(self.machine.text(path))[:size]
        self.machine.write(buffer, text)
        return len(text)

    @system_call
    def rmdir(self, path: int) -> None:
        os.rmdir(self.machine.text(path))

    def opendir(self, path: int) -> int:
        try:
            names = os.listdir(self.machine.text(path))
        except OSError as error:
            self.fail(error.errno or 0)
            return 0
        entry = self.machine.allocate(FOLDER_ENTRY.size)
        self._folders[entry] = [b".", b"..", *names]
        return entry

    def readdir(self, folder: int) -> int:
        if not self._folders[folder]:
            return 0
        name = self._folders[folder].pop()
        self.machine.write(folder, FOLDER_ENTRY.pack(1, FOLDER_ENTRY.size, 0, len(name), name))
        return folder

    def closedir(self, folder: int) -> None:
        del self._folders[folder]
        self.machine.free(folder, FOLDER_ENTRY.size)

    @system_call
    def statvfs(self, path: int, found: int) -> None:
        facts = os.statvfs(self.machine.text(path))
        blocks = [min(count, 0xFFFFFFFF) for count in (facts.f_blocks, facts.f_bfree, facts.f_bavail)]
        self.machine.write(found, struct.pack("<5I", facts.f_bsize, facts.f_frsize, *blocks))

    def realpath(self, path: int, resolved: int) -> int:
        try:
            found = os.path.realpath(self.machine.text(path), strict=True)
        except OSError as error:
            self.fail(error.errno or 0)
            return 0
        self.machine.write(resolved, found + b"\0")
        return resolved

    def NSGetExecutablePath(self, buffer: int, size: int) -> int:
        path = bytes(Path.cwd() / self._program) + b"\0"
        if len(path) > self.machine.words(size, 1)[0]:
            return -1
        self.machine.write(buffer, path)
        return 0

    # Memory

    def mmap(
        self, _near: int, size: int, _access: int, _flags: int, _file: int, _low: int, _high: int
    ) -> int:
        return self.machine.allocate(size)

    def munmap(self, address: int, size: int) -> None:
        self.machine.free(address, size)

    def strlen(self, text: int) -> int:
        return len(self.machine.text(text))

    # Variables

    def _variables(self) -> list[bytes]:
        return self.machine.texts(self.machine.words(self.machine.environment, 1)[0])

    def _set_variables(self, variables: list[bytes]) -> None:
        self.machine.write(self.machine.environment, struct.pack("<I", self.machine.keep_list(variables)))

    def getenv(self, name: int) -> int:
        start = self.machine.text(name) + b"="
        (entry,) = self.machine.words(self.machine.environment, 1)
        while address := self.machine.words(entry, 1)[0]:
            if self.machine.text(address).startswith(start):
                return address + len(start)
            entry += 4
        return 0

    def setenv(self, name: int, value: int, _overwrite: int) -> None:
        self.unsetenv(name)
        variable = self.machine.text(name) + b"=" + self.machine.text(value)
        self._set_variables([*self._variables(), variable])

    def unsetenv(self, name: int) -> None:
        start = self.machine.text(name) + b"="
        self._set_variables([variable for variable in self._variables() if not variable.startswith(start)])

    # Time

    def gettimeofday(self, found: int, _zone: int) -> None:
        seconds, rest = divmod(time.time_ns(), 10**9)
        self.machine.write(found, struct.pack("<ii", seconds, rest // 1000))

    def mach_absolute_time(self) -> int:
        return time.monotonic_ns()

    def nanosleep(self, duration: int, _rest: int) -> None:
        seconds, rest = self.machine.words(duration, 2)
        time.sleep(seconds + rest / 10**9)

    def localtime_r(self, seconds: int, found: int) -> int:
        now = time.localtime(self.machine.words(seconds, 1)[0])
        year, month, day = now.tm_year - 1900, now.tm_mon - 1, now.tm_mday
        clock = (now.tm_sec, now.tm_min, now.tm_hour)
        self.machine.write(found, BROKEN_DOWN.pack(*clock, day, month, year, now.tm_wday, now.tm_yday - 1, 0))
        return found

    def strftime(self, buffer: int, size: int, form: int, given: int) -> int:
        second, minute, hour, day, month, year, *_ = BROKEN_DOWN.unpack(
            self.machine.read(given, BROKEN_DOWN.size)
        )
        moment = (year + 1900, month + 1, day, hour, minute, second, 0, 1, 0)
        text = time.strftime(self.machine.text(form).decode(), moment).encode()
        assert len(text) < size
        self.machine.write(buffer, text + b"\0")
        return len(text)

    # Processes

    def getpid(self) -> int:
        return os.getpid()

    def geteuid(self) -> int:
        return os.geteuid()

    def umask(self, mask: int) -> int:
        return os.umask(mask & 0o777)

    def exit(self, status: int) -> None:
        os._exit(status & 0xFF)

    def signal(self, number: int, handler: int) -> int:
        before = signal.signal(darwin.signal_here(number), signal.Handlers(handler))
        return int(before) if isinstance(before, signal.Handlers) else 0

    @system_call
    def fork(self) -> int:
        return os.fork()

    @system_call
    def execve(self, path: int, arguments: int, variables: int) -> None:
        program, words = self.machine.text(path), self.machine.texts(arguments)
        environment = dict(variable.split(b"=", 1) for variable in self.machine.texts(variables))
        if not os.access(program, os.X_OK):
            raise OSError(errno.EACCES if os.path.exists(program) else errno.ENOENT, "")
        with Path(os.fsdecode(program)).open("rb") as file:
            is_ours = file.read(4) == MACH_O_32
        if is_ours:
            words = [os.fsencode(part) for part in (sys.executable, "-I", PROGRAM)] + [program, *words[1:]]
            program = words[0]
        os.execve(program, words, environment)

    @system_call
    def waitpid(self, process: int, found: int, options: int) -> int:
        ended, status = os.waitpid(signed(process), options)
        if ended and found:
            number = status & 0x7F
            self.machine.write(found, struct.pack("<I", status & ~0x7F | (number and darwin.signal(number))))
        return ended

    @system_call
    def kill(self, process: int, number: int) -> None:
        os.kill(signed(process), darwin.signal_here(number))

    @system_call
    def setpgid(self, process: int, group: int) -> None:
        os.setpgid(process, group)

    @system_call
    def dup2(self, handle: int, other: int) -> int:
        return os.dup2(handle, other)

    @system_call
    def pipe(self, ends: int) -> None:
        handles = os.pipe()
        for handle in handles:
            os.set_inheritable(handle, True)
        self.machine.write(ends, struct.pack("<ii", *handles))

    @system_call
    def poll(self, handles: int, count: int, timeout: int) -> int:
        assert count == 1
        handle, events, _ = POLL.unpack(self.machine.read(handles, POLL.size))
        waiting = select.poll()
        waiting.register(handle, events)
        found = waiting.poll(signed(timeout))
        self.machine.write(handles, POLL.pack(handle, events, found[0][1] if found else 0))
        return len(found)

    @system_call
    def sysctlbyname(self, _name: int, _value: int, _size: int, _new: int, _new_size: int) -> None:
        raise OSError(errno.ENOENT, "kern.bootsessionuuid came with later systems")

    # Threads, which never run at the same time

    def pthread_create(self, thread: int, _attributes: int, function: int, argument: int) -> None:
        self._threads += 1
        self.machine.write(thread, struct.pack("<I", self._threads))
        self.machine.start_thread(function, argument)

    def thread_end(self) -> None:
        self._threads -= 1
        self.machine.end_thread()

    def pthread_join(self, thread: int, _result: int) -> None:
        if self._threads >= thread:
            raise BlockedError

    def pthread_mutex_lock(self, _mutex: int) -> None: ...

    def pthread_mutex_unlock(self, _mutex: int) -> None: ...

    def pthread_cond_signal(self, condition: int) -> None:
        self._signals[condition] += 1

    def pthread_cond_wait(self, condition: int, _mutex: int) -> None:
        if not self._signals[condition]:
            raise BlockedError
        self._signals[condition] = 0

    # Texts

    def _say(self, text: str) -> int:
        self.machine.write(self._answer, text.encode() + b"\0")
        return self._answer

    def strerror(self, number: int) -> int:
        return self._say(os.strerror(darwin.error_here(number)))

    def strsignal(self, number: int) -> int:
        return self._say(signal.strsignal(darwin.signal_here(number)) or "")

    # Python's library

    def dlopen(self, path: int, _how: int) -> int:
        """Take note of the library; the file must be one for this processor."""
        self._library = Path(os.fsdecode(self.machine.text(path)))
        (image,) = MachO(str(self._library)).headers
        assert (image.header.cputype, image.header.filetype) == (CPU_X86, LIBRARY)
        self._exported = {name.lstrip(b"_") for _, name in SymbolTable(MachO(str(self._library))).extdefsyms}
        return 1

    def dlsym(self, _library: int, name: int) -> int:
        text = self.machine.text(name)
        return self.machine.function(f"_{text.decode()}") if text.lstrip(b"_") in self._exported else 0

    def Py_UnixMain(self, _count: int, arguments: int) -> None:
        """Python is that of this computer, which is told whose place it takes."""
        words = [sys.executable, *map(os.fsdecode, self.machine.texts(arguments)[1:])]
        environment = dict(variable.split(b"=", 1) for variable in self._variables())
        os.execve(sys.executable, words, {**environment, b"MAC32_LIBRARY": bytes(self._library)})

    def dlerror(self) -> int:
        return self._say("this library has no such name")
