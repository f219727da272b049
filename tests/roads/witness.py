"""A server to which a program and its calls report, and which can hold a call back.

So a test decides the order of events instead of the clock. Files would not do: PyMW watches those.
"""

import json
import select
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from pymw_worker import names

# The start of each program. The witness answers with the number of that call's executions so far.
# A spot check has no network, and does not count.
PRELUDE = """
import os, socket, sys
import driver

def begin(number):
    if "pymw.spot_checks.protection" in sys.modules:
        return 0
    with socket.create_connection({address}) as connection:
        connection.sendall(b'["call", %d, "%s"]\\n' % (number, os.getenv("PYMW_SLOT", "").encode()))
        return int(connection.recv(9))
"""
_PAUSE = 0.05  # seconds between two looks at a held call


class Outcome(NamedTuple):
    """A call's outcome in the program: its repr, and for an exception its class and its traceback."""

    text: str
    raised: str = ""
    shown: str = ""


@dataclass
class Execution:
    """A call that has begun, for the `count`th time.

    Attributes:
        is_grouped: Whether it is one of several in a worker's job.
        is_kept: Whether its process may get further jobs.
        slot: The folder in which its worker leaves files for it.
        has_died: Whether its process ended while it was held.
    """

    number: int
    count: int
    is_grouped: bool
    is_kept: bool
    slot: Path
    has_died: bool = False


class Witness(socketserver.ThreadingTCPServer):
    """Has all executions, and the outcomes of the program's latest start. A call waits while it `is_held`."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.executions: list[Execution] = []
        self.outcomes: list[Outcome] = []
        self.has_loop_ended = self.is_closing = False
        self.is_held: Callable[[Execution], bool] = lambda _: False

    def count(self, number: int) -> int:
        return sum(execution.number == number for execution in self.executions)


class _Handler(socketserver.StreamRequestHandler):
    server: Witness
    connection: socket.socket

    def handle(self) -> None:
        witness = self.server
        with suppress(ConnectionError):  # calls are killed
            match json.loads(self.rfile.readline() or "null"):
                case ["call", number, slot]:
                    is_grouped = Path(slot, names.CALL_NUMBER).exists()
                    is_kept = slot.endswith(names.KEPT_FOLDER)
                    execution = Execution(number, witness.count(number) + 1, is_grouped, is_kept, Path(slot))
                    witness.executions.append(execution)
                    execution.has_died = not self._hold(lambda: witness.is_held(execution))
                    self.wfile.write(b"%d" % execution.count)
                case ["outcome", *details]:
                    witness.outcomes.append(Outcome(*details))
                case ["wait_for_call"]:
                    self._hold(lambda: not witness.executions)
                case ["loop_ended"]:
                    witness.has_loop_ended = True

    def _hold(self, condition: Callable[[], bool]) -> bool:
        """Wait while a condition holds; return False if the other process ends first."""
        watch = select.poll()
        watch.register(self.connection, select.POLLIN)
        while not self.server.is_closing and condition():
            if watch.poll(1000 * _PAUSE):
                return False
        return True


@contextmanager
def listening() -> Iterator[Witness]:
    with Witness() as witness:
        threading.Thread(target=witness.serve_forever, args=(_PAUSE,)).start()
        try:
            yield witness
        finally:
            witness.is_closing = True
            witness.shutdown()
