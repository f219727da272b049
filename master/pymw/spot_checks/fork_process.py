"""Linux: the fork of the program, which makes one call with the program's own objects, and writes a Reply.

The program's child gives up what it has inherited, and forks again. It then becomes a new Python, the guard,
which so has none of the program's memory. Its child enters the sandbox of all checks, and makes the call.
"""

from __future__ import annotations

import gc
import json
import os
import signal
import socket
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple, NoReturn

from pymw_worker import names
from pymw_worker.errors import Unreturnable
from pymw_worker.pickling import values
from pymw_worker.task_process import confinement, function

from pymw.spot_checks import forking, guard, inherited, process, protection, reasons, uses
from pymw.spot_checks.process import Reply

READY = b"."  # for the program: the fork has a guard

_START = "import sys;sys.path[:]=sys.argv[2:];from pymw.spot_checks import guard;guard.main()"


class Program(NamedTuple):
    """The connection to the program, and what it has had to change for the fork."""

    connection: socket.socket
    hold: int  # the descriptor of its Hold
    blocked_signals: Iterable[int]
    collects_garbage: bool


def main(call: Callable[[], object], slot: Path, program: Program) -> NoReturn:
    """Run in a fork from forking.fork, in which all signals are blocked."""
    try:
        os.setsid()
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # the guard and the sandbox wait for their children
        shared = inherited.give_up([program.connection.fileno(), program.hold], slot / "empty")
        os.close(program.hold)
        guards_end, own_end = socket.socketpair()
        own_end.setblocking(True)  # whatever the program's socket.setdefaulttimeout says
        if child := os.fork():
            own_end.close()
            _become_guard(guard.Request(program.connection.fileno(), guards_end.fileno(), child, str(slot)))
        os.setsid()
        guards_end.close()
        program.connection.close()
        signal.pthread_sigmask(signal.SIG_SETMASK, program.blocked_signals)
        reply = _reply(call, slot, own_end, shared, program.collects_garbage)
        (slot / process.REPLY).write_text(json.dumps(vars(reply)), "ascii")
    finally:
        os._exit(0)  # never back into the program, nor through its exit handlers


def _become_guard(request: guard.Request) -> NoReturn:
    os.set_inheritable(request.program, True)
    os.set_inheritable(request.channel, True)
    paths = [str(Path(path).absolute()) for path in sys.path if isinstance(path, str)]
    os.chdir(request.slot)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    os.write(request.program, READY)
    os.execv(sys.executable, [sys.executable, "-B", "-c", _START, json.dumps(request), *paths])


def _reply(
    call: Callable[[], object],
    slot: Path,
    channel: socket.socket,
    shared: inherited.Inherited,
    collects_garbage: bool,
) -> Reply:
    reply = Reply()
    try:
        _enter_sandbox(slot, channel, shared)
        forking.run_handlers()
        inherited.discard_output()
        gc.freeze()  # the program's garbage is not the call's, and a collection would copy its memory
        if collects_garbage:
            gc.enable()
        began = time.monotonic()
        value = function.call(call, (), {})
        reply.seconds = time.monotonic() - began
        (slot / process.VALUE).write_bytes(values.dumps(value))
    except reasons.UncheckedError as error:
        reply.failure = str(error)
    except Unreturnable:
        reply.failure = "its value in the program cannot be pickled"
    except BaseException as error:
        reply.failure = f"it raises {type(error).__name__} in a fork of the program"
    return reply


def _enter_sandbox(slot: Path, channel: socket.socket, shared: inherited.Inherited) -> None:
    """Return when the guard watches this process. Raises UncheckedError."""
    sys.dont_write_bytecode = True
    journal = uses.Journal(slot / uses.FILE)
    for path in shared.mapped:
        journal.add(uses.FOUND, path)
    directory = str(Path.cwd())
    if not protection.enter(str(slot), [directory, *(path for path in sys.path if isinstance(path, str))]):
        raise reasons.UncheckedError(reasons.NO_SANDBOX)
    os.chdir(directory)  # until now it is that of the old mount
    tempfile.tempdir = str(slot / names.SCRATCH)
    os.environ.update(dict.fromkeys(process.SCRATCH_VARIABLES, tempfile.tempdir))
    os.environ.update(confinement.OFFLINE_VARIABLES | os.environ)
    _use_one_thread()
    if not channel.recv(1) or not guard.show_system_calls(channel, shared.readable):
        raise reasons.UncheckedError(reasons.UNWATCHED)
    sys.addaudithook(uses.AuditHook(journal, has_listener=True).note)


def _use_one_thread() -> None:
    """Keep BLAS and OpenMP from waiting for their threads, which have stayed in the program."""
    import threadpoolctl  # noqa: PLC0415  it sets an environment variable, which the program must not get

    threadpoolctl.threadpool_limits(1)
