"""A worker process of MulticoreInterface: sets it up, and receives its batches."""

from __future__ import annotations

import contextlib
import faulthandler
import gc
import importlib
import multiprocessing
import os
import signal
import socket
import sys
import threading
from functools import partial
from typing import IO, Any

from pymw_worker import names
from pymw_worker.system import durable
from pymw_worker.task_api import series, written_files
from pymw_worker.task_process import channels, effects

from pymw.interfaces.pool import batch, frames, logged, reading, variables
from pymw.interfaces.pool.live import TaskFeedback
from pymw.interfaces.pool.shared import SharedState
from pymw.interfaces.pool.streams import Streams
from pymw.interfaces.pool.surroundings import Surroundings
from pymw.programs.large_data import shared_memory
from pymw.programs.own_modules import import_hook

# Import only built-in modules before sys.path is the program's own: the current folder may contain an
# unrelated random.py. These imports make no garbage, so the collector rests until `boot`.
BOOT = (
    "import gc,sys,marshal;gc.disable();setup=marshal.load(sys.stdin.buffer);sys.path[:]=setup['path'];"
    "from pymw.interfaces.pool import process;process.boot(setup)"
)

_kept: list[IO[bytes]] = []  # must stay open


def boot(setup: dict[str, Any]) -> None:
    """Start in a new interpreter."""
    gc.freeze()
    gc.unfreeze()  # now the modules are in the oldest generation, without having been looked through
    gc.enable()
    for name in ("gc", "sys", "marshal", "setup", "process"):  # set by BOOT, in the module that tasks see
        vars(sys.modules["__main__"]).pop(name, None)
    main(setup)


def main(setup: dict[str, Any], initargs: tuple[Any, ...] = ()) -> None:
    """Run batches until the master closes the socket.

    Args:
        setup: A dictionary with these entries; files are descriptors.
            path, argv: The master's sys.path and sys.argv.
            shared, connection: The shared memory, and the socket to the master.
            crash: A file for Python's traceback of a crash. It has been stderr so far.
            stderr: The terminal's; None if this process already has that.
            life: A pipe that ends with the master, if stdin does not.
            master, number: The master's process id, and the number of this worker.
            system: The master's platform.platform().
            key: multiprocessing's authkey, if the master has loaded that.
            tracker: The pipe to the master's resource tracker, if it uses shared memory.
            shown: The levels of the master's loggers; None if it does not show tasks' output at once.
            initializer: The arguments of `Runner.initialize`.
            shared objects: The objects that a fork shares with the program, by id.
            variables: The variables with such objects that cannot be sent, which a fork keeps whole.
            hands_on: Whether a function gets the variables that others have left.
            has_run: Whether a run saves the values, so that tasks must sync and report their files.
        initargs: The initializer's arguments, if they are inherited.
    """
    import_hook.end()
    sys.argv[:] = setup["argv"]
    durable.do_without_sync()  # files written here are deleted with the master
    life = setup["life"] if "life" in setup else os.dup(0)
    _die_with(life)
    _be_child(setup["number"], setup["master"], life)
    _point(0, os.open(os.devnull, os.O_RDWR))
    if setup["stderr"] is not None:
        _point(2, _descriptor(setup["stderr"]))
    if hasattr(signal, "SIGCHLD"):
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # the master may ignore it, but tasks start processes
    _join_multiprocessing(setup)
    os.environ.pop(names.SLOT_VARIABLE, None)
    _trace_crashes(_descriptor(setup["crash"]))
    handle = _descriptor(setup["shared"])
    to_master = _socket(setup["connection"])
    channels.disregard(life, handle, to_master.fileno())
    shared = SharedState(handle)
    os.close(handle)
    heard = TaskFeedback(shared)
    heard.hear_process()
    connection = frames.WorkerEnd(to_master)
    streams = _streams(shared, connection, setup["shown"])
    runner = batch.Runner(connection, shared, streams, Surroundings(), heard, setup["system"])
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=runner.is_copied)
    _inherit_variables(setup)
    if setup["has_run"]:
        _watch_files()
    if "initializer" in setup and not runner.initialize(initargs, *setup["initializer"]):
        connection.close()  # the master then waits only a moment for threads of the initializer
        return
    while (message := connection.receive()) is not None:
        runner.run(message)
        del message
    streams.pass_on()  # threads of tasks, and exit handlers, may still print


def _watch_files() -> None:
    written_files.begin()
    reading.begin()


def _join_multiprocessing(setup: dict[str, Any]) -> None:
    """Use the master's authkey and resource tracker, if it has any."""
    if "key" in setup:
        multiprocessing.current_process().authkey = setup["key"]
    if "tracker" in setup:
        _use_tracker(_descriptor(setup["tracker"]))


def _use_tracker(descriptor: int) -> None:
    """Report shared memory to the master's resource tracker, as multiprocessing.spawn does."""
    tracking: Any = importlib.import_module("multiprocessing.resource_tracker")
    tracking._resource_tracker._fd = descriptor
    channels.disregard(descriptor)


def _trace_crashes(descriptor: int) -> None:
    """Let Python write the traceback of a crash to this file."""
    # It stays open to the end, of which Python would warn if the program's filters show that.
    crash = os.fdopen(descriptor, "r+b", buffering=0, closefd=False)
    crash.truncate(0)
    channels.disregard(descriptor)
    _kept.append(crash)
    faulthandler.enable(crash)


def _inherit_variables(setup: dict[str, Any]) -> None:
    """Note the variables that belong to this process instead of being sent with each function."""
    variables.kept.update(setup.get("variables", {}))
    shared_memory.inherited.update(setup.get("shared objects", {}))
    variables.process.hands_on = setup["hands_on"]


def _be_child(number: int, master: int, life: int) -> None:
    """Give this process the identity that a worker of multiprocessing has.

    Programs choose a GPU or a log file by the number, and modules ask whether they are in the main process
    before they start a pool. Only private attributes hold the number and the parent.
    """
    module: Any = multiprocessing.process
    current = module.current_process()
    current.name, current._identity = f"SpawnProcess-{number}", (number,)
    if module.parent_process() is None:
        module._parent_process = module._ParentProcess("MainProcess", master, life)


def _streams(shared: SharedState, connection: frames.WorkerEnd, shown: dict[str, int] | None) -> Streams:
    if shown is None:
        streams = Streams(shared)
    else:
        streams = Streams(shared, lambda number, data: connection.send(batch.PRINTED[number], data))

    def send(record: bytes) -> None:
        series.hold(partial(connection.send, batch.LOGGED, record), len(record))

    logged.forward(shown, send, partial(streams.keep, 1))
    return streams


def _point(number: int, descriptor: int) -> None:
    """Redirect a standard stream."""
    os.dup2(descriptor, number)
    if descriptor != number:
        os.close(descriptor)


def _socket(given: Any) -> socket.socket:
    """Return a socket that was inherited, or shared on Windows."""
    if sys.platform == "win32":
        return socket.fromshare(given)
    return socket.socket(fileno=given)


def _descriptor(given: int) -> int:
    """Return the descriptor of an inherited file: on Windows, processes inherit handles instead."""
    if sys.platform == "win32":
        import msvcrt  # noqa: PLC0415

        return msvcrt.open_osfhandle(given, os.O_RDWR)
    os.set_inheritable(given, False)
    return given


def _die_with(life: int) -> None:
    """End with the master in any case, when the pipe `life` closes."""
    if sys.platform == "linux":
        # The kernel kills the whole group, even during C code that does not let our threads run.
        import fcntl  # noqa: PLC0415
        import select  # noqa: PLC0415

        fcntl.fcntl(life, fcntl.F_SETOWN, -os.getpgrp())
        fcntl.fcntl(life, fcntl.F_SETSIG, signal.SIGKILL)
        flags = fcntl.fcntl(life, fcntl.F_GETFL)
        fcntl.fcntl(life, fcntl.F_SETFL, flags | os.O_ASYNC)
        watch = select.poll()
        watch.register(life)
        if watch.poll(0):  # the master ended before the kernel started watching
            os.killpg(0, signal.SIGKILL)
    else:
        if sys.platform == "win32":
            from pymw_worker.windows.process import own_job  # noqa: PLC0415

            own_job(-1)  # -1 is this process; what its tasks start ends with it, as a group does on Unix
        threading.Thread(target=_watch, args=(life,), name="pymw watches its master", daemon=True).start()
        effects.disregard_thread()


def _watch(life: int) -> None:
    with contextlib.suppress(OSError):
        os.read(life, 1)
    if hasattr(os, "killpg"):
        os.killpg(0, signal.SIGKILL)
    os._exit(1)
