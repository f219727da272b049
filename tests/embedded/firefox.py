"""Headless Firefox, driven by Marionette, which it speaks itself: JSON behind its length.

Debian has no driver for it.
"""

import json
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from pymw_packager.client_process import dies_with_us, free_port

from tests.support.waiting import wait_for

# Nothing in it contacts anybody by itself.
_SETTINGS = {
    "app.normandy.enabled": False,
    "app.update.disabledForTesting": True,
    "browser.aboutConfig.showWarning": False,
    "browser.safebrowsing.downloads.enabled": False,
    "browser.safebrowsing.malware.enabled": False,
    "browser.safebrowsing.phishing.enabled": False,
    "browser.shell.checkDefaultBrowser": False,
    "browser.startup.page": 0,
    "datareporting.policy.dataSubmissionEnabled": False,
    "extensions.getAddons.cache.enabled": False,
    "extensions.update.enabled": False,
    "media.gmp-manager.updateEnabled": False,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "network.proxy.type": 0,
    "services.settings.server": "http://127.0.0.1:9/",
    "toolkit.telemetry.enabled": False,
}


class Firefox:
    """A window."""

    def __init__(self, connection: socket.socket) -> None:
        self._stream = connection.makefile("rwb")
        self._number = 0
        self._receive()  # its greeting
        self._call("WebDriver:NewSession")

    def open(self, url: str) -> None:
        """Open a page."""
        self._call("WebDriver:Navigate", url=url)

    def script(self, text: str) -> Any:
        """Run a function's body in the page; returns what it returns."""
        return self._call("WebDriver:ExecuteScript", script=text, args=[])["value"]

    def _call(self, command: str, **parameters: object) -> Any:
        self._number += 1
        message = json.dumps([0, self._number, command, parameters]).encode()
        self._stream.write(b"%d:%b" % (len(message), message))
        self._stream.flush()
        _, _, error, value = self._receive()
        assert error is None, f"{command}: {error}"
        return value

    def _receive(self) -> Any:
        length = b""
        while (byte := self._stream.read(1)) != b":":
            assert byte, "Firefox has closed the connection"
            length += byte
        return json.loads(self._stream.read(int(length)))


@contextmanager
def firefox() -> Iterator[Firefox]:
    """A browser that ends with the block. Skips the test where there is none."""
    program = shutil.which("firefox-esr") or shutil.which("firefox") or ""
    if not program:
        pytest.skip("needs firefox-esr (scripts/apt-packages)")
    port = free_port()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        settings = {**_SETTINGS, "marionette.port": port}
        lines = [f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in settings.items()]
        Path(profile, "user.js").write_text("".join(lines))
        command = [program, "--headless", "--marionette", "--no-remote", "--profile", profile]
        process = subprocess.Popen(
            [*dies_with_us(), *command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )
        try:
            connections: list[socket.socket] = []
            wait_for(lambda: _connect(port, connections), "Firefox", 120, str)
            with closing(connections[0]) as connection:
                yield Firefox(connection)
        finally:
            process.terminate()
            process.wait(30)


def _connect(port: int, connections: list[socket.socket]) -> bool:
    with suppress(OSError):
        connections.append(socket.create_connection(("127.0.0.1", port), 300))
    return bool(connections)
