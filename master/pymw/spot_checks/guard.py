"""Unix: the parent of a check's processes, which watches them, and ends them as a worker ends a task's."""

from __future__ import annotations

import os
import select
import socket
from types import SimpleNamespace

from pymw_worker.posix import call_filter, census, process
from pymw_worker.posix.guard import Guard
from pymw_worker.posix.memory_watch import MemoryWatch

from pymw.spot_checks import system_calls, uses
from pymw.spot_checks.reasons import NO_SANDBOX, UncheckedError

_PROGRAM = 0  # stdin, which becomes readable when the program ends or stops the check
_PAUSE = 50  # milliseconds between two looks at the call's process


def leave_behind(journal: uses.Journal) -> socket.socket:
    """Continue in a fork, and return its channel to this process, which becomes its guard."""
    process.adopt_orphans()
    last_resort = Guard()
    own_end, childs_end = socket.socketpair()
    child = os.fork()
    if not child:
        os.setsid()
        os.dup2(os.open(os.devnull, os.O_RDONLY), _PROGRAM)
        own_end.close()
        os.close(last_resort._write_end)  # or it would not notice that the guard is killed
        return childs_end
    childs_end.close()
    tree = process.Tree(
        SimpleNamespace(pid=child, stdout=None, stderr=None), last_resort, last_resort.dismiss
    )
    status = 1
    try:
        _watch(tree, child, own_end, journal)
        status = 0
    except UncheckedError as error:
        journal.add(uses.REFUSED, str(error))
    finally:
        tree.kill(0)
        os._exit(status)


def show_system_calls(channel: socket.socket) -> bool:
    """In the sandbox: refuse locks and connections; return whether the guard sees the system calls.

    Raises UncheckedError.
    """
    with channel:
        descriptor = system_calls.listen()
        if descriptor is None:
            if os.uname().sysname == "Linux" and not call_filter.refuse_locks_and_connections():
                raise UncheckedError(NO_SANDBOX)
            return False
        # Until the guard has it, any use of a file would wait forever. socket.send_fds may import a module.
        channel.sendmsg([b"."], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, descriptor.to_bytes(4, "little"))])
        os.close(descriptor)
        return True


def _watch(tree: process.Tree, child: int, channel: socket.socket, journal: uses.Journal) -> None:
    """Return when the call's process has ended, or the program wants it to. Raises UncheckedError."""
    poll = select.poll()
    poll.register(_PROGRAM, select.POLLIN)
    poll.register(channel, select.POLLIN)
    listener = None
    memory = MemoryWatch(lambda: census.with_descendants([child]))
    while tree.poll() is None:
        memory.look()  # if the call uses up the memory, Linux must end it and not the program
        for descriptor, events in poll.poll(_PAUSE):
            if descriptor == _PROGRAM:
                return
            if listener is not None and events & select.POLLIN:
                listener.answer()
                continue
            poll.unregister(descriptor)
            if descriptor == channel.fileno():
                for received in socket.recv_fds(channel, 1, 1)[1]:
                    listener = system_calls.Listener(received, child, journal)
                    poll.register(received, select.POLLIN)
