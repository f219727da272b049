"""The process of one check: enters the sandbox, makes a packed call, and writes a Reply.

It starts in its slot, and loads the call as a worker does with the option shared_disk.
"""

from __future__ import annotations

import errno
import json
import os
import reprlib
import signal
import stat
import sys
import threading
import time
import traceback
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from pymw_worker.pickling import values
from pymw_worker.task_process import function
from pymw_worker.wrappers import calls

# Names in the slot.
FOLDER, REPLY, VALUE = "task", "reply.json", "value"

# The forms of a task: one call, the calls of `chunksize=`, or a batch of joblib.
SINGLE, CHUNK, BATCH = "single", "chunk", "batch"

# Why a call is unchecked.
NO_SANDBOX = "this computer has no sandbox that would protect your files"
WRITES = "it writes files"
CHANGED = "its input files have changed"

# Audit events that change a file. Their first argument is its path, and most end with a dir_fd.
_CHANGES = frozenset(["os.mkdir", "os.remove", "os.rename", "os.rmdir"])
_CHANGES_OF_METADATA = frozenset(["os.chmod", "os.chown", "os.utime", "os.setxattr", "os.removexattr"])
_LISTINGS = frozenset(["os.listdir", "os.scandir"])
_MODULE_FINDERS = ("importlib", "_frozen_importlib", "pkgutil")
_NOT_FILES = ("/dev/", "/proc/", "/sys/")
_MAX_ARGUMENTS = 120  # characters


class Request(NamedTuple):
    """The instructions for the process.

    Attributes:
        bundle, arguments: Paths of the worker's files.
        directory: The program's.
        submitted: The unix time of the call. A younger file is not the one that its worker had.
        probes_writing: Whether the call is made with copies of its files, to see whether it writes there.
    """

    bundle: str
    arguments: str
    directory: str
    form: str
    submitted: float
    probes_writing: bool


@dataclass
class Reply:
    """The findings of the process. The value is in the file VALUE, unless there is a `failure`.

    Attributes:
        arguments: Those of each call, for messages.
        failure: Why there is no value.
        obstacle: Why another value than the volunteer's proves nothing.
    """

    arguments: list[str] = field(default_factory=list)
    seconds: float = 0.0
    failure: str = ""
    obstacle: str = ""


def main() -> None:
    """Serve the Request in the command line."""
    from pymw_worker.posix import sandbox  # noqa: PLC0415  programs on Windows import this module, too

    request = Request(*json.loads(sys.argv[1]))
    del sys.argv[1:]
    slot, reply = Path.cwd(), Reply()
    _leave_guard_behind()
    with suppress(OSError):  # if memory runs out, Linux must end this process and not the program
        Path("/proc/self/oom_score_adj").write_bytes(b"1000")
    try:
        if sandbox.enter_read_only(str(slot), [request.directory, *sys.path]):
            _call(request, slot, reply)
        else:
            reply.failure = NO_SANDBOX
    except BaseException as error:
        reply.failure = reply.obstacle or f"it raises {type(error).__name__} here"
    (slot / REPLY).write_text(json.dumps(vars(reply)), "ascii")
    os._exit(0)  # without waiting for the call's threads


def _leave_guard_behind() -> None:
    """Continue in a fork. This process kills its whole group when that fork or the program has ended."""
    child = os.fork()
    if not child:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        return

    def end_with_program() -> None:
        os.read(0, 1)
        os.killpg(os.getpid(), signal.SIGKILL)

    try:
        threading.Thread(target=end_with_program).start()
        os.waitpid(child, 0)
    finally:
        os.killpg(os.getpid(), signal.SIGKILL)


def _call(request: Request, slot: Path, reply: Reply) -> None:
    os.chdir(slot / FOLDER)
    sys.path[0] = str(slot)  # the worker's archive has this place in a task
    watch = _FileWatch(slot.parent, request.submitted, reply)
    sys.addaudithook(watch.note)
    called, args, kwargs = function.load(request.bundle, request.arguments, str(slot / FOLDER))
    with suppress(Exception):  # from the user's __repr__
        reply.arguments = [_shown(*call) for call in _calls_in(request.form, args, kwargs)]
    probed = [slot / FOLDER, *(slot / FOLDER).rglob("*")] if request.probes_writing else []
    for path in probed:
        os.utime(path, (0, 0), follow_symlinks=False)
    began = time.monotonic()
    try:
        value = function.call(called, args, kwargs)
    finally:
        if any(not os.path.lexists(path) or path.lstat().st_mtime for path in probed):
            reply.obstacle = WRITES
    reply.seconds = time.monotonic() - began
    watch.examine_listings()
    (slot / VALUE).write_bytes(values.dumps(value))


def _calls_in(form: str, args: Any, kwargs: Any) -> Any:
    """Return the args and kwargs of each call that a task makes."""
    if form == CHUNK:
        return map(calls.load, args[0])
    if form == BATCH:
        return [call for _, *call in args[0].items]
    return [(args, kwargs)]


def _shown(args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    keywords = [f"{name}={reprlib.repr(value)}" for name, value in kwargs.items()]
    text = ", ".join([*map(reprlib.repr, args), *keywords])
    return text if len(text) <= _MAX_ARGUMENTS else text[:_MAX_ARGUMENTS] + "..."


def _is_finding_modules() -> bool:
    """Return whether this thread looks for modules, which lists the directory of the program's results."""
    frames = traceback.walk_stack(sys._getframe())
    return any(str(frame.f_globals.get("__name__")).startswith(_MODULE_FINDERS) for frame, _ in frames)


class _FileWatch:
    """Notices refused writes, which the call may catch, and files that are younger than the call."""

    def __init__(self, own_folder: Path, submitted: float, reply: Reply) -> None:
        self._ignored = (f"{own_folder}/", *_NOT_FILES)
        self._submitted = submitted
        self._reply = reply
        self._listed: set[Path] = set()

    def note(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Look at an audit event. Raises PermissionError for the changes that Landlock does not stop."""
        if event == "open":
            name, _, flags = arguments
            if path := self._users_path(name):
                self._note_opening(path, flags)
        elif event in _LISTINGS:
            path = self._users_path(arguments[0] or os.curdir)
            if path and not _is_finding_modules():
                self._listed.add(path)
        elif event in _CHANGES:
            path = arguments[-1] == -1 and self._users_path(arguments[0])
            if path and not (event == "os.mkdir" and path.exists()):
                self._reply.obstacle = WRITES
        elif event in _CHANGES_OF_METADATA and self._users_path(arguments[0]):
            self._reply.obstacle = WRITES
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))

    def examine_listings(self) -> None:
        """Treat the files of each listed directory as inputs, if it has changed since the call."""
        for directory in list(self._listed):
            with suppress(OSError, ValueError):
                if not self._reply.obstacle and directory.stat().st_mtime > self._submitted:
                    for path in directory.iterdir():
                        self._note_opening(path, os.O_RDONLY)

    def _users_path(self, name: Any) -> Path | None:
        with suppress(OSError, TypeError, ValueError):  # such as a descriptor
            path = Path(os.fsdecode(name)).absolute()
            return None if str(path).startswith(self._ignored) else path
        return None

    def _note_opening(self, path: Path, flags: int) -> None:
        if flags & (os.O_WRONLY | os.O_RDWR):
            self._reply.obstacle = WRITES
        elif path.suffix != ".pyc":  # the program writes these when it imports
            with suppress(OSError, ValueError):
                status = path.stat()
                if stat.S_ISREG(status.st_mode) and status.st_mtime > self._submitted:
                    self._reply.obstacle = CHANGED
