"""Lets a master detect that a worker process on its computer has died, for engines that do not report it.

Each worker keeps a socket open, which the system closes when the process ends in any way.
"""

from __future__ import annotations

import os
import selectors
import socket
import threading
from collections.abc import Callable
from contextlib import suppress

from pymw_packager.temporary_folder import TemporaryFolder
from pymw_worker.posix import short_path

_PAUSE = 0.5  # seconds between checks whether to stop

_sockets: list[socket.socket] = []


def hold(address: str) -> None:
    """In a worker: keep a socket to the master open, unless it is on another computer."""
    if hasattr(socket, "AF_UNIX"):
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        with suppress(OSError):
            connection.connect(address)
            _sockets.append(connection)


class Lifelines:
    """In the master: calls `died` once, in a separate thread, when a worker's socket is closed.

    Attributes:
        address: The argument that workers pass to `hold`.
    """

    def __init__(self) -> None:
        self._folder = TemporaryFolder()
        # A socket's path is limited to about a hundred characters.
        self._short = short_path.of(str(self._folder.path)) if os.name == "posix" else str(self._folder.path)
        self.address = f"{self._short}{os.sep}life"
        self._stopped = threading.Event()
        self._thread: threading.Thread | None = None

    def watch(self, died: Callable[[], None]) -> None:
        """Start watching, before the workers start."""
        if not hasattr(socket, "AF_UNIX"):
            return
        server = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        server.bind(self.address)
        server.listen(128)
        self._thread = threading.Thread(
            target=self._watch, args=(server, died), name="pymw lifelines", daemon=True
        )
        self._thread.start()

    def _watch(self, server: socket.socket, died: Callable[[], None]) -> None:
        sockets: list[socket.socket] = []
        with selectors.DefaultSelector() as selector, server:
            selector.register(server, selectors.EVENT_READ)
            cut = False
            while not cut and not self._stopped.is_set():
                for key, _ in selector.select(_PAUSE):
                    if key.fileobj is server:
                        sockets.append(server.accept()[0])
                        selector.register(sockets[-1], selectors.EVENT_READ)
                    else:
                        cut = True
        for connection in sockets:
            connection.close()
        if cut and not self._stopped.is_set():
            died()

    def stop(self) -> None:
        """Stop watching: the workers may end now."""
        self._stopped.set()

    def close(self) -> None:
        """Remove its files."""
        self.stop()
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join()
        if os.name == "posix":
            short_path.remove(self._short)
        self._folder.remove()
