"""Counts the bytes between computers and their server."""

import socket
import threading
from contextlib import ExitStack, suppress

from benchmarks.pools import Bench, Volunteers

_ASK = b"POST /pymw/stay "


class Relay:
    """Forwards connections to a port, and counts their bytes.

    Attributes:
        port: Its own.
        requests, replies: The bytes to that port, and from it.
        of_workers: The part of both on the connections of workers that stay.
    """

    def __init__(self, target: int, running: ExitStack) -> None:
        self.requests = self.replies = self.of_workers = 0
        self._target = target
        self._lock = threading.Lock()
        self._listener = running.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port = self._listener.getsockname()[1]
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()
        running.callback(self._stop_accepting)

    def _stop_accepting(self) -> None:
        """End the thread, which closing its socket would not do.

        After a signal it would wait on whichever socket has that descriptor's number then, usually the next
        Relay's, and drop a connection. A client repeats a failed download only after two to four minutes.
        """
        self._listener.shutdown(socket.SHUT_RDWR)
        self._accepting.join()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                outer, _ = self._listener.accept()
                threading.Thread(target=self._connect, args=(outer,), daemon=True).start()

    def _connect(self, outer: socket.socket) -> None:
        with suppress(OSError), outer, socket.create_connection(("127.0.0.1", self._target)) as inner:
            is_worker = threading.Event()
            back = threading.Thread(target=self._forward, args=(inner, outer, True, is_worker), daemon=True)
            back.start()
            self._forward(outer, inner, False, is_worker)
            back.join()

    def _forward(
        self, source: socket.socket, target: socket.socket, is_reply: bool, is_worker: threading.Event
    ) -> None:
        buffer = memoryview(bytearray(1 << 20))
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while size := source.recv_into(buffer):
                if buffer[: len(_ASK)] == _ASK:
                    is_worker.set()
                with self._lock:
                    if is_worker.is_set():
                        self.of_workers += size
                    if is_reply:
                        self.replies += size
                    else:
                        self.requests += size
                target.sendall(buffer[:size])
        with suppress(OSError):
            target.shutdown(socket.SHUT_WR)


class CountedVolunteers(Volunteers):
    """Clients whose connections go through a Relay."""

    def public_port(self, bench: Bench, port: int) -> int:
        self.relay = Relay(port, bench.running)
        return self.relay.port
