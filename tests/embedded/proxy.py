"""An unreliable network: forwards bytes between clients and a server, until it cuts a connection."""

import re
import socket
import threading
import time
from contextlib import suppress


class Proxy:
    """Listens on its own port. The first upload of more bytes than `cut` is cut there.

    offsets: with which each upload began, as the client said.
    uplink: bytes a second that all connections to the server share; 0 for no limit.
    largest_body: bytes of a request, above which it answers as nginx does; 0 for no limit.
    may_cut: until it is set, the connection that is to be cut only stalls.
    stalled_file: part of a name. The download of such a file stalls until `may_download` is set.
    failing_file: part of a name. The next request for such a file gets an error page, as during a restart.
    """

    def __init__(self, target: int, cut: int, blocked: bytes = b"", largest_body: int = 0) -> None:
        self.largest_body = largest_body
        self._blocked = blocked  # it ends the connection of a request that begins so
        self.refused = self.uplink = 0
        self._line_free_at, self._line = 0.0, threading.Lock()
        self.target = target
        self._cut = cut
        self._has_cut = False
        self.may_cut = threading.Event()
        self.stalled_file = self.failing_file = b""
        self.may_download = threading.Event()
        self.offsets: list[int] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._thread = threading.Thread(target=self._listen, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop listening."""
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._thread.join(10)

    def _listen(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        client.settimeout(60)
        with client, suppress(OSError), socket.create_connection(("127.0.0.1", self.target), 10) as server:
            server.settimeout(120)  # an upload through a slow uplink is answered late
            is_stalled = threading.Event()
            back = threading.Thread(target=self._pass_back, args=(server, client, is_stalled), daemon=True)
            back.start()
            seen, uploading, size = b"", False, 0
            while data := client.recv(4096 if self.uplink else 65_536):
                self._await_line(len(data))
                if self._blocked and data.startswith(self._blocked):
                    self.refused += 1
                    break
                if self._refuses(data, client) or self._fails(data, client):
                    break
                if self.stalled_file and re.match(rb"GET \S*" + re.escape(self.stalled_file), data):
                    is_stalled.set()
                seen = (seen + data)[-70_000:]
                size += len(data)
                if match := re.search(rb"<offset>([0-9]+)</offset>\n<data>\n", seen):
                    self.offsets.append(int(match[1]))
                    seen, uploading = b"", True
                server.sendall(data)
                if uploading and not self._has_cut and size > self._cut:
                    self._has_cut = True
                    self.may_cut.wait(120)
                    break
            with suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)
            back.join(10)

    def _refuses(self, data: bytes, client: socket.socket) -> bool:
        """Answer a request that is too large, and drop the rest of it."""
        length = re.match(rb"POST .*?\r\ncontent-length: ([0-9]+)\r\n", data, re.IGNORECASE | re.DOTALL)
        if not length or not 0 < self.largest_body < int(length[1]):
            return False
        self.refused += 1
        client.sendall(b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        while client.recv(65_536):
            pass
        return True

    def _fails(self, data: bytes, client: socket.socket) -> bool:
        """Answer the request for `failing_file`."""
        if not self.failing_file or not re.match(rb"GET \S*" + re.escape(self.failing_file), data):
            return False
        self.failing_file = b""
        page = b"<html><h1>502 Bad Gateway</h1></html>"
        head = b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: %d\r\nConnection: close\r\n\r\n" % len(page)
        client.sendall(head + page)
        return True

    def _await_line(self, nbytes: int) -> None:
        if self.uplink:
            with self._line:
                self._line_free_at = until = max(self._line_free_at, time.monotonic()) + nbytes / self.uplink
            time.sleep(max(0.0, until - time.monotonic()))

    def _pass_back(self, server: socket.socket, client: socket.socket, is_stalled: threading.Event) -> None:
        with suppress(OSError):
            while data := server.recv(65_536):
                if is_stalled.is_set():
                    self.may_download.wait(280)  # a client gives up after 300 s
                client.sendall(data)
        with suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)
