"""Unix: the parent of a check's processes, which watches them, and ends them as a worker ends a task's."""

from __future__ import annotations

import json
import os
import select
import signal
import socket
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple, NoReturn

from pymw_worker.posix import call_filter, census, control_groups, process
from pymw_worker.posix.guard import Guard
from pymw_worker.posix.memory_watch import MemoryWatch

from pymw.spot_checks import hangs, inherited, reasons, system_calls, uses
from pymw.spot_checks.reasons import UncheckedError

_STDIN = 0
_PAUSE = 0.05  # seconds between two looks at the call's process, at most


class Request(NamedTuple):
    """The instructions for the guard of a program's fork, which is its child already.

    Attributes:
        program: A descriptor that becomes readable when the program ends or stops the check.
        channel: The descriptor of a connection to the child.
    """

    program: int
    channel: int
    child: int
    slot: str


def main() -> None:
    """Serve the Request in the command line."""
    request = Request(*json.loads(sys.argv[1]))
    process.adopt_orphans()
    journal = uses.Journal(Path(request.slot, uses.FILE))
    channel = socket.socket(fileno=request.channel)
    channel.setblocking(True)
    watch = _Watch(request.child, channel, journal, Guard(), hangs.Watch())
    with suppress(OSError):  # it has ended already
        channel.send(b".")  # it may begin
    watch.run(request.program)


def leave_behind(journal: uses.Journal) -> socket.socket:
    """Continue in a fork, and return its channel to this process, which becomes its guard."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if the program ignores it, no child could be waited for
    process.adopt_orphans()
    last_resort = Guard()
    own_end, childs_end = socket.socketpair()
    child = os.fork()
    if not child:
        os.setsid()
        os.dup2(os.open(os.devnull, os.O_RDONLY), _STDIN)
        own_end.close()
        os.close(last_resort._write_end)  # or it would not notice that the guard is killed
        return childs_end
    childs_end.close()
    _Watch(child, own_end, journal, last_resort, None).run(_STDIN)


def show_system_calls(channel: socket.socket, replaced: Sequence[int] = ()) -> bool:
    """In the sandbox: refuse locks and connections; return whether the guard sees the system calls.

    `replaced` is for system_calls.listen. Raises UncheckedError.
    """
    with channel:
        descriptor = system_calls.listen(replaced)
        if descriptor is None:
            if os.uname().sysname == "Linux" and not call_filter.refuse_locks_and_connections():
                raise UncheckedError(reasons.NO_SANDBOX)
            return False
        # Until the guard has it, any use of a file would wait forever. socket.send_fds may import a module.
        channel.sendmsg([b"."], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, descriptor.to_bytes(4, "little"))])
        os.close(descriptor)
        return True


def _processes_of_all_checks() -> list[int]:
    """Return those of all of the program's guards. Many small forks can use up the memory together."""
    siblings = census.children_of(os.getppid())
    guards = {pid for pid in siblings if __package__ in control_groups.read(f"/proc/{pid}/cmdline")}
    calls = [call for guard in guards | {os.getpid()} for call in census.children_of(guard)]
    return list(census.with_descendants(calls))


class _Watch:
    """Watches the call's process and its descendants."""

    def __init__(
        self,
        child: int,
        channel: socket.socket,
        journal: uses.Journal,
        last_resort: Guard,
        of_fork: hangs.Watch | None,
    ) -> None:
        """`last_resort` ends them if this process is killed. `of_fork` is None for a new Python."""
        self._child, self._channel, self._journal, self._hangs = child, channel, journal, of_fork
        started = SimpleNamespace(pid=child, stdout=None, stderr=None)
        self._tree = process.Tree(started, last_resort, last_resort.dismiss)
        self._memory = MemoryWatch(_processes_of_all_checks)

    def run(self, program: int) -> NoReturn:
        """End all processes, and this one, when the call's has ended or the program's descriptor says so."""
        status = 1
        try:
            self._answer_until_end(program)
            if self._hangs and self._tree.status == inherited.USED_SHARED_MEMORY:
                raise UncheckedError(reasons.SHARED_MEMORY)
            status = 0
        except UncheckedError as error:
            self._journal.add(uses.REFUSED, str(error))
        finally:
            self._tree.kill(0)
            os._exit(status)

    def _processes(self) -> list[int]:
        return list(census.with_descendants([self._child]))

    def _answer_until_end(self, program: int) -> None:
        """Raises UncheckedError."""
        poll = select.poll()
        poll.register(program, select.POLLIN)
        poll.register(self._channel, select.POLLIN)
        listener = None
        while self._tree.poll() is None:
            self._look()
            for descriptor, events in poll.poll(1000 * min(_PAUSE, self._memory.pause())):
                if descriptor == program:
                    return
                if descriptor != self._channel.fileno() and listener and events & select.POLLIN:
                    listener.answer()
                    continue
                poll.unregister(descriptor)
                if descriptor == self._channel.fileno():
                    for received in self._received():
                        listener = system_calls.Listener(received, self._child, self._journal)
                        poll.register(received, select.POLLIN)

    def _received(self) -> list[int]:
        """Return the listener's descriptor, unless the child has ended without one."""
        with suppress(ConnectionError):
            return socket.recv_fds(self._channel, 1, 1)[1]
        return []

    def _look(self) -> None:
        """Raise UncheckedError if the processes must end."""
        if self._memory.look():  # before Linux stalls the program, or ends it
            raise UncheckedError(reasons.NO_MEMORY)
        if self._hangs and self._hangs.is_due() and self._hangs.look(self._processes()):
            raise UncheckedError(reasons.HANGS)
