"""Records what a repeated call uses outside of its processes. inputs.py decides what follows from that."""

from __future__ import annotations

import errno
import os
import socket
import sys
import traceback
from contextlib import suppress
from pathlib import Path
from typing import Any

from pymw.spot_checks import reasons

# The kinds of use. The subject of REFUSED is a reason, and that of the others an absolute path.
FOUND, MISSED, LISTED, WRITTEN, REFUSED = "found", "missed", "listed", "written", "refused"

FILE = "uses"  # the name of the Journal in a slot

_NOT_FILES = ("/dev/", "/proc/", "/sys/")

# Audit events. The first argument of those about a file is its path, and the changes end with a dir_fd.
_CHANGES = frozenset(["os.mkdir", "os.remove", "os.rename", "os.rmdir"])
_CHANGES_OF_METADATA = frozenset(["os.chmod", "os.chown", "os.utime", "os.setxattr", "os.removexattr"])
_LISTINGS = frozenset(["os.listdir", "os.scandir"])
_BEYOND_PYTHON = {
    **dict.fromkeys(["fcntl.flock", "fcntl.lockf", "sqlite3.connect"], reasons.LOCKS),
    **dict.fromkeys(["subprocess.Popen", "os.system", "os.exec", "os.posix_spawn"], reasons.UNWATCHED),
    "socket.connect": reasons.CONNECTS,
}
_PASSING_ON = frozenset(["os", "glob", "pathlib", "shutil"])  # these list directories for their callers
_ROUTINE = ("importlib", "_frozen_importlib", "pkgutil", "pkg_resources", "pymw")


class Journal:
    """The file to which all processes of a check append their uses."""

    def __init__(self, path: Path) -> None:
        self._descriptor = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        self._slot = f"{path.parent}/"
        self._known: set[tuple[str, str]] = set()

    def add(self, kind: str, subject: str) -> None:
        """Record a use. If that fails, end the process: the call must not catch the error, and then count."""
        if (kind, subject) not in self._known and not subject.startswith(_NOT_FILES):
            self._known.add((kind, subject))
            try:
                os.write(self._descriptor, os.fsencode(f"{kind} {subject}\0"))
            except OSError:
                os._exit(1)

    def add_reading(self, path: str) -> None:
        """Record that the call reads a file, or asks about it."""
        self.add(FOUND if os.access(path, os.F_OK) else MISSED, path)

    def add_opening(self, path: str, flags: int) -> None:
        """Record that the call opens a file."""
        if flags & (os.O_WRONLY | os.O_RDWR | os.O_CREAT):
            self.add(WRITTEN, path)
        if not flags & (os.O_WRONLY | os.O_TRUNC):
            self.add_reading(path)

    def add_creation(self, path: str) -> None:
        """Record that the call makes a directory or a link, which changes nothing if the path exists."""
        if not os.path.lexists(path):
            self.add(WRITTEN, path)

    def is_users(self, path: str) -> bool:
        """Return whether a path is that of a file outside of the check's slot."""
        return not path.startswith((self._slot, *_NOT_FILES))


def read(path: Path) -> dict[str, list[str]]:
    """Return the subjects in a Journal, by their kinds."""
    subjects: dict[str, list[str]] = {kind: [] for kind in (FOUND, MISSED, LISTED, WRITTEN, REFUSED)}
    for record in os.fsdecode(path.read_bytes()).split("\0")[:-1]:
        kind, _, subject = record.partition(" ")
        subjects[kind].append(subject)
    return subjects


class AuditHook:
    """Records the uses for which Python's stack matters, and all others if the guard has no listener."""

    def __init__(self, journal: Journal, has_listener: bool) -> None:
        self._journal, self._has_listener = journal, has_listener

    def note(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Look at an audit event. Raises PermissionError for what the sandbox may not stop."""
        if event in _LISTINGS:
            path = _absolute(arguments[0] or os.curdir)
            if path and not _is_routine():
                self._journal.add(LISTED, path)
        elif event in _CHANGES_OF_METADATA:
            path = _absolute(arguments[0])
            if path and self._journal.is_users(path):
                self._refuse(WRITTEN, path)
        elif _is_for_network(event, arguments):  # the sandbox refuses that before any `connect`
            if not is_importing_library():  # urllib3 tries whether the computer has IPv6
                self._journal.add(REFUSED, reasons.CONNECTS)
                os._exit(1)  # its value cannot count any more, and a library might try again for minutes
        elif not self._has_listener:
            self._note_without_listener(event, arguments)

    def _note_without_listener(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in _BEYOND_PYTHON:
            self._refuse(REFUSED, _BEYOND_PYTHON[event])
        elif event == "open" and (path := _absolute(arguments[0])):
            self._journal.add_opening(path, arguments[2])
        elif event in _CHANGES and arguments[-1] == -1 and (path := _absolute(arguments[0])):
            if event == "os.mkdir":
                self._journal.add_creation(path)
            else:
                self._journal.add(WRITTEN, path)

    def _refuse(self, kind: str, subject: str) -> None:
        self._journal.add(kind, subject)
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))


def _is_for_network(event: str, arguments: tuple[Any, ...]) -> bool:
    if event == "socket.__new__":
        return arguments[1] in (socket.AF_INET, socket.AF_INET6)
    return event == "socket.getaddrinfo"


def _absolute(name: Any) -> str:
    with suppress(OSError, TypeError, ValueError):  # such as a descriptor
        return str(Path(os.fsdecode(name)).absolute()).partition("\0")[0]
    return ""


def _is_routine() -> bool:
    """Return whether a listing is PyMW's own or a search for modules, which the call does not see."""
    for frame, _ in traceback.walk_stack(sys._getframe(2)):
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        if package not in _PASSING_ON and "file_functions" not in frame.f_code.co_filename:
            return package.startswith(_ROUTINE)
    return False


def is_importing_library() -> bool:
    """Return whether this thread runs the top level of an installed or standard module."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_code.co_name == "<module>":
            package = str(frame.f_globals.get("__name__")).partition(".")[0]
            return "-packages/" in frame.f_code.co_filename or package in sys.stdlib_module_names
    return False
