"""Starts the interpreter of a worker process."""

from __future__ import annotations

import itertools
import marshal
import os
import platform
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any

from pymw.interfaces.pool import logged
from pymw.interfaces.pool.process import BOOT
from pymw.system import forks, shared_tables

if TYPE_CHECKING:
    from pymw.interfaces.multicore.inheriting import Inheriting
    from pymw.interfaces.multicore.initializer import Initializer

Started = tuple["subprocess.Popen[bytes]", dict[str, Any]]

_numbers = itertools.count(1)


@dataclass
class ProcessOptions:
    """How worker processes behave.

    Attributes:
        shows_output: Whether the program shows the output of tasks while they run.
        max_tasks: How many tasks a process runs before it is replaced; None: unlimited.
        initializer: The function that each process calls first.
        warns_of_leaks: Whether to warn when the next process is replaced because it has grown.
        hands_on: Whether a function gets the variables that others have left (WhatStays.has_one_process).
        has_run: Whether a run saves the values, so that tasks must sync their files.
    """

    shows_output: bool = False
    max_tasks: int | None = None
    initializer: Initializer | None = None
    warns_of_leaks: bool = False
    hands_on: bool = False
    has_run: bool = False


def start(
    shared: IO[bytes],
    crash: IO[bytes],
    connection: socket.socket,
    closed: list[int],
    environment: dict[str, str],
    settings: ProcessOptions,
    ours: socket.socket,
) -> subprocess.Popen[bytes] | Inheriting:
    """Start a process, and send it its setup (pymw.interfaces.pool.process.main).

    Raises OSError, or any exception from pickling an argument of the initializer.

    Args:
        shared, crash, connection: The files that it inherits.
        closed: The standard streams that this program lacks.
        ours: The master's end of the connection.
    """
    setup = _setup(settings)
    initializer = settings.initializer
    if initializer is not None and initializer.context is not None:
        from pymw.interfaces.multicore.inheriting import Inheriting  # noqa: PLC0415  few programs need it

        descriptors = {"shared": shared.fileno(), "crash": crash.fileno(), "connection": connection.fileno()}
        setup.update(stderr=None, environment=environment)
        return Inheriting(initializer.context, descriptors, setup, initializer.inherited, (ours,))
    stdout = subprocess.DEVNULL if 1 in closed else None
    popen, inherited = _begin(shared, crash, connection, stdout, 2 not in closed, environment)
    assert popen.stdin is not None
    with suppress(OSError):  # it is dead, which will be detected later
        popen.stdin.write(marshal.dumps({**setup, **inherited}))
    return popen


def _setup(settings: ProcessOptions) -> dict[str, Any]:
    with forks.delayed:  # the first call starts `uname`
        system = platform.platform()
    setup: dict[str, Any] = {
        "path": _path(),
        "argv": ["".join((word,)) for word in sys.argv],
        "number": next(_numbers),
        "master": os.getpid(),
        "system": system,
        "hands_on": settings.hands_on,
        "has_run": settings.has_run,
        "shown": logged.levels() if settings.shows_output else None,
    }
    multiprocessing = shared_tables.imported_module("multiprocessing")
    if multiprocessing is not None:  # its managers and queues may be arguments
        setup["key"] = bytes(multiprocessing.current_process().authkey)
    if settings.initializer is not None:
        setup.update(settings.initializer.setup)
    return setup


if sys.platform == "win32":

    def _begin(
        shared: IO[bytes],
        crash: IO[bytes],
        connection: socket.socket,
        stdout: int | None,
        has_stderr: bool,
        environment: dict[str, str],
    ) -> Started:
        import msvcrt  # noqa: PLC0415

        handles = [msvcrt.get_osfhandle(file.fileno()) for file in (shared, crash)]
        for handle in handles:
            os.set_handle_inheritable(handle, True)
        # In a virtual environment python.exe starts another process, which would not get the socket;
        # multiprocessing solves it in the same way.
        python = getattr(sys, "_base_executable", sys.executable)
        if python != sys.executable:
            environment = {**environment, "__PYVENV_LAUNCHER__": sys.executable}
        popen = subprocess.Popen(
            [python, *interpreter_options(), "-c", BOOT],
            stdin=subprocess.PIPE,
            stdout=stdout,
            env=environment,
            bufsize=0,
            creationflags=subprocess.CREATE_NEW_PROCESS_GROUP,  # only the master should get Ctrl-C
            startupinfo=subprocess.STARTUPINFO(lpAttributeList={"handle_list": handles}),
        )
        return popen, {
            "shared": handles[0],
            "crash": handles[1],
            "connection": connection.share(popen.pid),
            "stderr": None,
        }

else:

    def _begin(
        shared: IO[bytes],
        crash: IO[bytes],
        connection: socket.socket,
        stdout: int | None,
        has_stderr: bool,
        environment: dict[str, str],
    ) -> Started:
        # Until the worker runs, errors are written to the crash file, and then to our stderr.
        stderr = os.dup(2) if has_stderr else os.open(os.devnull, os.O_RDWR)
        setup = {
            "shared": shared.fileno(),
            "crash": crash.fileno(),
            "connection": connection.fileno(),
            "stderr": stderr,
        }
        try:
            # A worker's own tracker would remove the program's SharedMemory when that worker ends.
            if shared_tables.imported_module("multiprocessing.shared_memory"):
                setup["tracker"] = sys.modules["multiprocessing.resource_tracker"].getfd()
            with forks.delayed:
                popen = subprocess.Popen(
                    [sys.executable, *interpreter_options(), "-c", BOOT],
                    stdin=subprocess.PIPE,
                    stdout=stdout,
                    stderr=crash,
                    env=environment,
                    bufsize=0,
                    pass_fds=tuple(setup.values()),
                    start_new_session=True,  # Ctrl-C is for the master; and we can kill the task's processes
                )
        finally:
            os.close(stderr)
        return popen, setup


def _path() -> list[str]:
    """Return sys.path for another process, which may change its current folder."""
    current = ""
    with suppress(OSError):
        current = str(Path.cwd())
    entries = [entry for entry in sys.path if isinstance(entry, str)]
    return [os.path.join(current, entry) if entry else current for entry in entries]  # noqa: PTH118


def interpreter_options() -> list[str]:
    """Return the interpreter options, such as -O, that this program was started with."""
    flags = {"no_user_site": "-s", "no_site": "-S", "bytes_warning": "-b"}
    options = [flag for name, flag in flags.items() if getattr(sys.flags, name)]
    options += ["-B"] * sys.dont_write_bytecode  # a program may also set this itself
    options += ["-O"] * sys.flags.optimize
    options += [f"-W{option}" for option in sys.warnoptions]
    for name, value in sys._xoptions.items():
        if name not in ("importtime", "showrefcount"):  # these print
            options += ["-X", name if value is True else f"{name}={value}"]
    return options


@contextmanager
def no_standard_descriptors() -> Iterator[list[int]]:
    """Keep new files from becoming stdin, stdout or stderr; yield the numbers of the closed ones."""
    closed: list[int] = []
    while (number := os.open(os.devnull, os.O_RDWR)) <= 2:
        closed.append(number)
    os.close(number)
    try:
        yield closed
    finally:
        for number in closed:
            os.close(number)
