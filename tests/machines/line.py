"""The line between a guest and its project, which can stop a transfer at a chosen byte."""

import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress


class Direction:
    """Counts the bytes of downloads, or those of uploads."""

    def __init__(self) -> None:
        self.is_stalled = threading.Event()
        self._allowance = float("inf")

    def allow(self, nbytes: float) -> None:
        """Pass on this many further bytes, and then lose all others."""
        self._allowance = nbytes
        self.is_stalled.clear()

    def carry(self, source: socket.socket, target: socket.socket) -> None:
        """Pass on the bytes of one connection, until it ends."""
        has_gap = False
        with suppress(OSError):
            while data := source.recv(16_384):
                if has_gap:
                    continue
                self._allowance -= len(data)
                has_gap = self._allowance < 0
                if has_gap:
                    self.is_stalled.set()
                else:
                    target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_WR)


class Line(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, target: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.port = self.server_address[1]
        self.downloads = Direction()
        self.uploads = Direction()
        self._target = target

    def finish_request(self, request: socket.socket, client_address: object) -> None:
        with suppress(OSError), socket.create_connection(("127.0.0.1", self._target)) as server:
            threading.Thread(target=self.uploads.carry, args=(request, server), daemon=True).start()
            self.downloads.carry(server, request)


@contextmanager
def line_to(port: int) -> Iterator[Line]:
    with Line(port) as line:
        threading.Thread(target=line.serve_forever, daemon=True).start()
        try:
            yield line
        finally:
            line.shutdown()
