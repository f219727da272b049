"""Runs the server: one process for a project, until it is told to stop."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import gc
import ipaddress
import logging
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

import uvicorn
from pymw.errors import ProjectError
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Receive, Scope, Send
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware

from pymw_server.embedded import settings as settings_file
from pymw_server.embedded.http import connections, request_limits
from pymw_server.embedded.http.app import Application
from pymw_server.embedded.http.connections import Admission
from pymw_server.embedded.http.file_server import FileServer
from pymw_server.embedded.http.reply_ends import EndsWithLastByte
from pymw_server.embedded.http.request_limits import Broken, TooLarge
from pymw_server.embedded.http.rounds import regularly
from pymw_server.embedded.http.tls import Certificate, SecureListener
from pymw_server.embedded.layout import Layout, held
from pymw_server.embedded.on_demand import Awaited, nothing_awaited
from pymw_server.embedded.settings import Settings, is_loopback

if sys.platform != "win32":
    import resource

log = logging.getLogger("pymw.server")

STOP_SECONDS = 10  # for running requests to end
CONNECTIONS = 5000  # of all clients together
_KEPT = 4500  # above this number, idle connections are closed
RENEWAL_SECONDS = 60.0  # between checks of the certificate's files
_SWITCH_SECONDS = 0.0005
_OBJECTS = 5_000  # new objects between two garbage collections


_LARGEST_BODY = 10_000_000_000  # bytes of a body, which clients send before they follow


class PortInUse(ProjectError):
    """Another program listens at the server's port."""


@dataclass(frozen=True, slots=True)
class Listening:
    """The address of a server, and its files for TLS (None for http)."""

    host: str
    port: int
    certificate: Path | None = None
    key: Path | None = None


class Server(uvicorn.Server):
    """A server that exits with status 0 after a signal; uvicorn's would raise the signal again.

    SIGHUP does not end it, but reloads the certificate, which is also checked once a minute.
    """

    certificate: Certificate | None = None
    admission: Admission
    note: Callable[[str, str], Awaitable[None]] | None = None  # see Application.note
    stop_holding: Callable[[], None] | None = None  # see IdleClients.stop
    beside: contextlib.ExitStack  # what must end while the server still answers

    async def serve(self, sockets: list[socket.socket] | None = None) -> None:
        """Serve until it is told to stop."""
        loop = asyncio.get_running_loop()
        if hasattr(signal, "SIGHUP") and threading.current_thread() is threading.main_thread():
            has_terminal = _has_terminal()
            loop.add_signal_handler(signal.SIGHUP, self._hang_up, has_terminal)
        look = regularly("cannot check the certificate", lambda: RENEWAL_SECONDS, self._renew)
        renewing = asyncio.create_task(look)
        try:
            await super().serve(sockets)
        finally:
            renewing.cancel()

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Begin to accept connections."""
        # On Windows asyncio's server closes its socket when a client resets early (CPython issue 93821).
        if self.config.ssl is None and sys.platform != "win32":
            await super().startup(sockets)
            return
        await super().startup([])
        protocol: Any = self.config.http_protocol_class
        make = partial(
            protocol,
            config=self.config,
            server_state=self.server_state,
            app_state=self.lifespan.state,
        )
        self.servers: list[Any] = [
            SecureListener(listener, self.config.ssl, make, self.admission) for listener in sockets or ()
        ]

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop accepting connections, and let running requests end."""
        await asyncio.to_thread(self.beside.close)
        if self.stop_holding is not None:
            self.stop_holding()
        await super().shutdown(sockets)

    def _hang_up(self, had_terminal: bool) -> None:
        if had_terminal and not _has_terminal():  # its window was closed
            self.should_exit = True
        elif self.certificate is None:
            log.info("SIGHUP: no certificate to reload")
        else:
            self._read_certificate(always=True)

    async def _renew(self) -> None:
        """Reload a renewed certificate, and warn the owner if its renewal is overdue."""
        self._read_certificate()
        if self.certificate is not None and self.note is not None:
            await self.note("certificate", self.certificate.warning(time.time()))

    def _read_certificate(self, *, always: bool = False) -> None:
        if self.certificate is not None and self.config.ssl is not None:
            self.certificate.renew(self.config.ssl, always=always)

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Let SIGTERM and Ctrl-C end the server, while it runs."""
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        before = {
            number: signal.signal(number, self.handle_exit) for number in (signal.SIGINT, signal.SIGTERM)
        }
        try:
            yield
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)


def serve(
    layout: Layout,
    listening: Listening,
    browsers: bool = True,
    awaited: Awaited = nothing_awaited,
    beside: AbstractContextManager[object] | None = None,
) -> None:
    """Serve a project until SIGTERM or Ctrl-C. Raises ProjectError.

    Args:
        browsers, awaited: As for Scheduler.
        beside: Is entered when the server is ready, and left while it still answers.
    """
    settings = settings_file.read(layout.settings)
    with only_server(layout), _all_bound(listening) as listeners:
        server = make(layout, settings, listening, browsers, awaited)
        log.info("serving %s at %s port %d", settings.url, *listeners[0].getsockname()[:2])
        with _quick_switches(), _fewer_collections(), server.beside:
            if beside is not None:
                server.beside.enter_context(beside)
            server.run(listeners)


def serve_files(layout: Layout, listening: Listening) -> None:
    """Serve a project's files until SIGTERM or Ctrl-C, beside its server. Raises ProjectError."""
    settings = settings_file.read(layout.settings)
    with _all_bound(listening) as listeners:
        server = _server(FileServer(layout, settings).asgi(), settings, listening)
        log.info("serving the files of %s at %s port %d", settings.url, *listeners[0].getsockname()[:2])
        with _fewer_collections():
            server.run(listeners)


def redirect(old: str, new: str, listening: Listening) -> None:
    """Send the clients of a project from an earlier URL to its URL, until SIGTERM or Ctrl-C.

    Raises ProjectError.
    """
    with _all_bound(listening) as listeners:
        log.info("sending clients from %s to %s", old, new)
        _server(Redirect(old, new), Settings(name="redirect", url=old), listening).run(listeners)


def make(
    layout: Layout,
    settings: Settings,
    listening: Listening,
    browsers: bool = True,
    awaited: Awaited = nothing_awaited,
) -> Server:
    """Return the server of a project, which does not run yet. Raises ProjectError."""
    application = Application(layout, settings, browsers, awaited)
    server = _server(application.asgi(), settings, listening)
    server.note, server.stop_holding = application.note, application.idle_clients.stop
    server.admission.on_refusal = application.refusals.add
    return server


def _server(application: ASGIApp, settings: Settings, listening: Listening) -> Server:
    # Uvicorn applies this setting only to requests; the limit on connections needs it too.
    trusted = os.environ.get("FORWARDED_ALLOW_IPS", "127.0.0.1")
    proxies = ProxyHeadersMiddleware(application, trusted).trusted_hosts  # type: ignore[arg-type]
    admission = Admission(settings.connections_per_address, _KEPT, proxies.__contains__)
    certificate = None
    if listening.certificate is not None and listening.key is not None:
        certificate = Certificate(listening.certificate, listening.key)
    config = uvicorn.Config(
        EndsWithLastByte(application),
        http=connections.limited(admission, settings.path),
        ws="none",
        lifespan="off" if isinstance(application, Redirect) else "on",
        access_log=False,
        forwarded_allow_ips=trusted,
        log_config=None,
        server_header=False,
        limit_concurrency=CONNECTIONS,
        timeout_graceful_shutdown=STOP_SECONDS,
        ssl_certfile=listening.certificate,
        ssl_keyfile=listening.key,
    )
    server = Server(config)
    server.certificate, server.admission = certificate, admission
    server.beside = contextlib.ExitStack()
    return server


def _allow_connections() -> None:
    """Raise the limit on open files, usually 1024, to fit all connections."""
    if sys.platform == "win32":
        return
    needed = 2 * CONNECTIONS
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != resource.RLIM_INFINITY and soft < needed:
        most = needed if hard == resource.RLIM_INFINITY else min(needed, hard)
        with contextlib.suppress(ValueError, OSError):  # macOS has another limit beside it
            resource.setrlimit(resource.RLIMIT_NOFILE, (most, hard))


@contextlib.contextmanager
def _quick_switches() -> Iterator[None]:
    """Switch threads sooner: a request does that about ten times, and each could wait the default 5 ms."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(_SWITCH_SECONDS)
    try:
        yield
    finally:
        sys.setswitchinterval(before)


@contextlib.contextmanager
def _fewer_collections() -> Iterator[None]:
    """Collect garbage less often, and skip the modules: the server creates few reference cycles."""
    before = gc.get_threshold()
    gc.freeze()
    gc.set_threshold(_OBJECTS, 20, 20)
    try:
        yield
    finally:
        gc.set_threshold(*before)
        gc.unfreeze()


def _has_terminal() -> bool:
    return sys.stdin is not None and sys.stdin.isatty()


def default_port(url: str) -> int:
    """Return the port of a URL, or the usual one of its scheme."""
    parts = urlsplit(url)
    return parts.port or (443 if parts.scheme == "https" else 80)


def default_host(url: str, port: int) -> str:
    """Return the address to listen on for a project's URL; "" for all of this computer's.

    That is the URL's own, unless it is a name (which may stand for several addresses), a router's address, or
    has another port, which means that a proxy serves it.
    """
    host = urlsplit(url).hostname or ""
    if is_loopback(url) or (port == default_port(url) and _is_of_this_computer(host)):
        return host
    return ""


def _is_of_this_computer(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
        with socket.socket() as probe:
            probe.bind((host, 0))
    except (ValueError, OSError):
        return False
    return True


def check_start(layout: Layout, listening: Listening) -> None:
    """Raise the ProjectError with which `serve` would refuse to start now.

    It neither listens nor keeps the lock, because clients and programs would take that for a server.
    """
    if layout.is_served():
        raise ProjectError(_served_already(layout))
    with _explained(listening), socket.socket(_family(listening)) as probe:
        if sys.platform != "win32":  # as socket.create_server does: a port is free again at once
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((listening.host, listening.port))
    if listening.certificate is not None and listening.key is not None:
        Certificate(listening.certificate, listening.key)


@contextlib.contextmanager
def only_server(layout: Layout) -> Iterator[None]:
    """Prevent other servers from serving a project while this block runs. Raises ProjectError if one runs."""
    with held(layout.lock, _served_already(layout)):
        yield


def _served_already(layout: Layout) -> str:
    return f"another server serves {layout.folder}: stop it first"


@contextlib.contextmanager
def bound(listening: Listening) -> Iterator[socket.socket]:
    """Open a socket that listens at an address; "" for all IPv4 addresses. Raises ProjectError."""
    with _explained(listening):
        address = (listening.host, listening.port)
        listener = socket.create_server(address, family=_family(listening), backlog=1024)
        # Connections inherit it. Without it, each reply waits 40 ms for the client's acknowledgement.
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    _allow_connections()
    with listener:
        yield listener


def _family(listening: Listening) -> socket.AddressFamily:
    if not listening.host:
        return socket.AF_INET
    return socket.getaddrinfo(listening.host, None, type=socket.SOCK_STREAM)[0][0]


@contextlib.contextmanager
def _explained(listening: Listening) -> Iterator[None]:
    """Turn the block's OSError into the ProjectError that the server cannot listen."""
    try:
        yield
    except OSError as error:
        address = f"{listening.host} port {listening.port}".strip()
        kind = PortInUse if error.errno == errno.EADDRINUSE else ProjectError
        raise kind(
            f"the server cannot listen at {address}: {error.strerror}. Stop what listens there, or choose "
            "another --host or --port"
        ) from error


@contextlib.contextmanager
def _all_bound(listening: Listening) -> Iterator[list[socket.socket]]:
    """Open the sockets of a server: without a host, one for IPv4 and one for IPv6. Raises ProjectError.

    With one socket for both, a client's IPv4 address would look like an IPv6 one, even to the limits.
    """
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(bound(listening))]
        if not listening.host and socket.has_ipv6:
            try:
                listeners.append(stack.enter_context(bound(replace(listening, host="::"))))
            except ProjectError as error:  # as where the system has no IPv6
                log.info("IPv4 only: %s", error)
        yield listeners


class Redirect:
    """The web application at an earlier URL of a project."""

    def __init__(self, old: str, new: str) -> None:
        self._path = urlsplit(old).path
        self._new = new

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request (ASGI)."""
        if scope["type"] == "http":
            response = await self._answer(Request(scope, receive))
            await response(scope, receive, send)

    async def _answer(self, http: Request) -> Response:
        try:
            async for _ in request_limits.pieces(http, _LARGEST_BODY):
                pass
        except (Broken, TooLarge) as error:
            log.info("%s", error)
            return PlainTextResponse("too slow or too large\n", 408, {"Connection": "close"})
        path = http.scope["path"]
        if not f"{path}/".startswith(self._path):
            return PlainTextResponse("nothing is here\n", 404)
        query = f"?{http.url.query}" if http.url.query else ""
        # Clients keep their old URL, and follow a redirect for every request. 308 preserves a POST.
        return PlainTextResponse("", 308, {"Location": self._new + quote(path[len(self._path) :]) + query})
