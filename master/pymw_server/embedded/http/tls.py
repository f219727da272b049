"""HTTPS: accepts encrypted connections, and reloads a renewed certificate without a restart."""

from __future__ import annotations

import asyncio
import getpass
import logging
import os
import socket
import ssl
from collections.abc import Callable
from functools import partial
from pathlib import Path

from pymw.durations import ago
from pymw.errors import ProjectError

from pymw_server.embedded.http.connections import Admission

log = logging.getLogger("pymw.server")


_HANDSHAKE_SECONDS = 30.0
_NETNAME_DELETED = 64  # Windows' error for a connection that was reset before it was accepted
_PAUSE = 1.0  # seconds after which we try again to accept connections, if there are too many open files
# Programs such as certbot renew a certificate when a third of its lifetime is left, or a month of a long one.
_WARNED_PART = 1 / 4
_LONGEST_WARNING = 21 * 86_400.0  # seconds


class Certificate:
    """The files of a certificate chain and its private key."""

    def __init__(self, chain: Path, key: Path) -> None:
        """Check the files. Raises ProjectError, which names the bad one."""
        self._chain = chain
        self._key = key
        self._seen = self._marks()
        self._load(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
        self._validity = self._read_validity()

    def renew(self, context: ssl.SSLContext, *, always: bool = False) -> None:
        """Reload the files if they have changed, or with `always`.

        If they are unusable, keep the old ones.
        """
        marks = self._marks()
        if marks == self._seen and not always:
            return
        try:
            # First into a spare context: a failed load would damage the one in use.
            self._load(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
            self._load(context)
        except (ProjectError, OSError) as error:  # it may be half written; the next check reads it again
            log.warning("the earlier certificate stays in use: %s", error)
        else:
            self._seen = marks
            self._validity = self._read_validity()
            log.info("the certificate was read again: %s", self._chain)

    def warning(self, now: float) -> str:
        """Return what the owner must know if the certificate in use is overdue for renewal; otherwise ""."""
        if self._validity is None:
            return ""
        start, end = self._validity
        if end - now >= min(_LONGEST_WARNING, _WARNED_PART * (end - start)):
            return ""
        verb = "expires" if now < end else "expired"
        return f"The server's certificate {verb} {ago(end, now)}, and has not been renewed."

    def _read_validity(self) -> tuple[float, float] | None:
        """Return the unix times at which the certificate begins and ends; None if they cannot be read."""
        from cryptography import x509  # noqa: PLC0415  slow to import, and most servers have no certificate

        try:
            certificate = x509.load_pem_x509_certificate(self._chain.read_bytes())
        except (OSError, ValueError):
            return None
        return certificate.not_valid_before_utc.timestamp(), certificate.not_valid_after_utc.timestamp()

    def _marks(self) -> tuple[object, ...]:
        """Return values that change with the files, also when certbot redirects their symbolic links."""
        marks = list[object]()
        for path in (self._chain, self._key):
            try:
                status = path.stat()
                marks += [status.st_ino, status.st_size, status.st_mtime_ns]
            except OSError as error:
                marks.append(error.errno)
        return tuple(marks)

    def _load(self, context: ssl.SSLContext) -> None:
        for path, marker in ((self._chain, "CERTIFICATE-----"), (self._key, "PRIVATE KEY-----")):
            try:
                content = path.read_bytes()
            except OSError as error:
                user = f" by the user {getpass.getuser()}" if isinstance(error, PermissionError) else ""
                raise ProjectError(f"{path} cannot be read{user}: {error.strerror}") from error
            if marker.encode() not in content:
                raise ProjectError(f"{path} is not in PEM form: it has no line with {marker}")
        try:
            context.load_cert_chain(self._chain, self._key, password=self._refuse_passphrase)
        except ssl.SSLError as error:
            cause = "does not belong to" if "MISMATCH" in (error.reason or "") else "cannot be used with"
            raise ProjectError(
                f"the key {self._key} {cause} the certificate {self._chain}: {error}"
            ) from error

    def _refuse_passphrase(self) -> str:
        raise ProjectError(
            f"the key {self._key} needs a passphrase, which the server cannot ask for: remove it with "
            f"`openssl pkey -in {os.fspath(self._key)} -out NEW`"
        )


class SecureListener:
    """Accepts connections with TLS; has the methods of an asyncio.Server that uvicorn calls.

    asyncio's server reports a connection only after the handshake, so no limit would apply until then.
    """

    def __init__(
        self,
        listener: socket.socket,
        context: ssl.SSLContext | None,
        protocol: Callable[[], asyncio.Protocol],
        admission: Admission,
    ) -> None:
        """Begin to accept connections, without TLS if `context` is None."""
        listener.setblocking(False)
        self._listener, self._context = listener, context
        self._protocol, self._admission = protocol, admission
        self._tasks = {asyncio.create_task(self._accept())}

    async def _accept(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, (address, *_) = await loop.sock_accept(self._listener)
                protocol = self._protocol()
            except Exception as error:
                if isinstance(error, ConnectionError) or getattr(error, "winerror", 0) == _NETNAME_DELETED:
                    continue  # this client has left already
                log.error("no new connections for a moment: %s", error)
                await asyncio.sleep(_PAUSE)
                continue
            if not self._admission.admit(protocol, address):
                connection.close()
                continue
            task = loop.create_task(self._encrypt(connection, protocol, address))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _encrypt(self, connection: socket.socket, protocol: asyncio.Protocol, address: str) -> None:
        encrypt = partial(
            asyncio.get_running_loop().connect_accepted_socket,
            ssl=self._context,
            ssl_handshake_timeout=_HANDSHAKE_SECONDS if self._context else None,
        )
        try:
            await encrypt(lambda: protocol, connection)
        except OSError as error:
            log.debug("%s: no TLS: %s", address, error)
            self._admission.leave(protocol, address)

    def close(self) -> None:
        """Accept no more, and end all handshakes."""
        for task in self._tasks:
            task.cancel()

    async def wait_closed(self) -> None:
        """Wait until the handshakes have ended."""
        await asyncio.gather(*self._tasks, return_exceptions=True)
