"""An HTTP client for one project: keeps connections, checks certificates, and limits the size of replies."""

from __future__ import annotations

import ipaddress
import logging
import os
import ssl
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import IO, Any
from urllib.parse import SplitResult, urlsplit

from pymw_packager import proxies
from pymw_packager.quiet_http import hide_own_requests, httpx

from pymw.boinc.protocol.backend import DiskFull, Unreachable
from pymw.boinc.protocol.rpc_format import DISK_FULL
from pymw.boinc.remote import contents
from pymw.boinc.remote.contents import Content
from pymw.errors import ProjectError

log = logging.getLogger(__name__)

PLAIN_HTTP = "PYMW_PLAIN_HTTP"  # environment variable: allows sending the account key unencrypted
_TIMEOUT = 60.0  # seconds without data from the server
_BYTES_PER_SECOND = 1000  # minimum average speed of a reply, after _TIMEOUT
_FRESH = 4.0  # seconds for which an unused connection is expected to stay open: Apache closes it after 5
_CHUNK = 1 << 16
_LARGEST = 16 << 20  # bytes of a reply that is read into memory
_MOVED = (301, 308)
_PASSING = (408, 429, 502, 503, 504)  # statuses of a server that may recover

Advance = Callable[[int], None]
_Body = bytes | Iterable[bytes] | None


class ReplyTooLarge(ProjectError):
    """The project's reply is larger than expected."""


class ForeignAnswer(ProjectError):
    """An answer does not come from the project, but for example from a proxy or a hotel's login page.

    `finding` is the message without its advice, which helps only if the user's URL is wrong.
    """

    def __init__(self, finding: str, advice: str = "is that the project's master URL?") -> None:
        super().__init__(f"{finding}: {advice}")
        self.finding = finding


@dataclass(frozen=True)
class Reply:
    """A project's answer; `type` is its media type without parameters."""

    status: int
    type: str
    body: bytes


@dataclass(frozen=True)
class _Counted:
    """A request's body that reports its progress."""

    parts: Iterable[bytes]
    advance: Advance
    silence: Silence

    def __iter__(self) -> Iterator[bytes]:
        for part in self.parts:
            yield part
            self.advance(len(part))
            self.silence.note_progress()


class Silence:
    """Measures for how long a project has left requests unanswered. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._requests = 0  # that are under way
        self._since: float | None = None

    def seconds(self) -> float:
        """Return the time without any progress of a request; 0 if the last one has succeeded."""
        since = self._since
        return 0.0 if since is None else time.monotonic() - since

    @contextmanager
    def request(self) -> Iterator[None]:
        """Enclose a request. The silence lasts if it raises Unreachable."""
        with self._lock:
            self._requests += 1
            self._since = self._since or time.monotonic()
        is_answered = True
        try:
            yield
        except Unreachable:
            is_answered = False
            raise
        finally:
            with self._lock:
                self._requests -= 1
                if is_answered:
                    self._since = time.monotonic() if self._requests else None

    def note_progress(self) -> None:
        """Record that a part of a request or of its answer has been transferred."""
        self._since = time.monotonic()


class HttpClient:
    """Sends requests to the project at a master URL. Any thread may use it."""

    has_worked = False
    """Whether the project has answered at the user's URL. Only then is a move to a new URL followed."""

    def __init__(self, url: str) -> None:
        """Check the URL: http(s)://HOST/PATH/. This does not send anything yet.

        Raises ProjectError for an invalid URL, and for one that would expose the account key on the network.
        """
        self.url = url.rstrip("/") + "/"
        host = _check_url(self.url).hostname or ""
        self.silence = Silence()
        self._client = new_client(host, _TIMEOUT)

    def __enter__(self) -> HttpClient:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def ask(
        self, method: str, path: str, body: _Body = None, headers: Mapping[str, str] | None = None
    ) -> Reply:
        """Send one request to a path below the master URL, without retries.

        Raises Unreachable, ProjectError.
        """
        with self.silence.request(), self._request(method, path, body, headers) as response:
            return Reply(response.status_code, _media_type(response), b"".join(_read(response, _LARGEST)))

    def upload(
        self, path: str, fields: Mapping[str, str], files: Mapping[str, Content], advance: Advance
    ) -> Reply:
        """Post a form's fields, and then files in their order, without holding large ones in memory.

        `advance` is called with the size of each part that has been sent. Raises Unreachable, ProjectError.
        """
        with ExitStack() as opened:
            parts: dict[str, Any] = {name: (None, text.encode()) for name, text in fields.items()}
            for number, (name, content) in enumerate(files.items()):
                parts[f"file_{number}"] = name, opened.enter_context(contents.opened(content))
            form = httpx.Request("POST", "", files=parts)
            headers = {key: form.headers[key] for key in ("Content-Type", "Content-Length")}
            assert isinstance(form.stream, httpx.SyncByteStream)
            return self.ask("POST", path, _Counted(form.stream, advance, self.silence), headers)

    def download(self, path: str, file: IO[bytes], max_nbytes: int) -> Reply:
        """Write one of the project's files into `file`. Raises Unreachable, ProjectError.

        The reply has a body only if the project did not send the file but, for example, an error message.
        """
        with self.silence.request(), self._request("GET", path, None, None) as response:
            status, media_type = response.status_code, _media_type(response)
            if status != 200 or media_type != "application/octet-stream":
                return Reply(status, media_type, b"".join(_read(response, _LARGEST)))
            for piece in _read(response, max_nbytes):
                self.silence.note_progress()
                file.write(piece)
            return Reply(status, media_type, b"")

    def close(self) -> None:
        """Close the connections."""
        self._client.close()

    @contextmanager
    def _request(
        self, method: str, path: str, body: _Body, headers: Mapping[str, str] | None
    ) -> Iterator[httpx.Response]:
        try:
            with self._client.stream(method, self.url + path, content=body, headers=headers) as response:
                self._check_status(response, path)
                yield response
        except proxies.UnusableProxy as error:
            raise ProjectError(f"{self.url} cannot be reached: {error}") from error
        except httpx.HTTPError as error:
            certificate_error = _certificate_error(error)
            if certificate_error is not None:
                raise ForeignAnswer(
                    f"{self.url} has no valid certificate ({certificate_error.verify_message})",
                    "set SSL_CERT_FILE to trust certificates besides the system's",
                ) from error
            raise Unreachable(f"{self.url} cannot be reached: {_reason(error)}") from error

    def _check_status(self, response: httpx.Response, path: str) -> None:
        """Raise Unreachable if a later request may succeed, and ForeignAnswer for other redirects."""
        if response.status_code in _PASSING and DISK_FULL in response.headers:
            raise DiskFull(f"the disk of {self.url} is full: ask the project's owner to make room")
        if response.status_code in _PASSING:
            raise Unreachable(f"{self.url} answers {response.status_code} {response.reason_phrase}")
        if 300 <= response.status_code < 400:
            location = response.headers.get("Location", "")
            if self.has_worked and response.status_code in _MOVED and location.endswith(f"/{path}"):
                self._move(location.removesuffix(path))
            # Following it would give the account key to the other server.
            target = urlsplit(location)
            raise ForeignAnswer(
                f"{self.url} redirects to {target.scheme}://{target.netloc}{target.path}",
                "use that URL if it is the project that you want",
            )

    def _move(self, url: str) -> None:
        """Use another URL from now on. Raises Unreachable, so that the caller repeats the call there."""
        if _check_url(url).scheme == "http" and self.url.startswith("https:"):
            return
        old, self.url = self.url, url
        log.warning("the project %s has moved: from now on its URL is %s", old, url)
        raise Unreachable(f"{old} has moved to {url}")


def new_client(host: str, timeout: float) -> httpx.Client:
    """Return the connections to a project's host; `timeout` is in seconds without progress."""
    hide_own_requests()
    connections = httpx.HTTPTransport if _is_loopback(host) else proxies.Transport
    transport = connections(
        verify=ssl.create_default_context(),  # the system's certificates, and SSL_CERT_FILE
        limits=httpx.Limits(keepalive_expiry=_FRESH),
    )
    # A small compressed reply could expand beyond the available memory.
    headers = {"Accept-Encoding": "identity"}
    return httpx.Client(transport=transport, timeout=timeout, headers=headers)


def _is_loopback(host: str) -> bool:
    """Return whether a host is this computer, by a name that cannot mean another computer."""
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _check_url(url: str) -> SplitResult:
    if not url.lower().lstrip().startswith(("http://", "https://")):
        raise ProjectError("the URL of a project must begin with http:// or https://")
    parts = urlsplit(url)
    try:
        host, _ = parts.hostname or "", parts.port
    except ValueError as error:
        raise ProjectError(f"{url!r} is not a URL: {error}") from error
    if parts.username is not None or parts.query or parts.fragment or not host or not url.isascii():
        raise ProjectError("the URL of a project is http(s)://HOST/PATH/, without a user, a query or a #")
    if parts.scheme == "https" or _is_loopback(host) or os.environ.get(PLAIN_HTTP) == "1":
        return parts
    raise ProjectError(
        f"{url} is not encrypted, so anybody on the way could read the account key: use https, or set "
        f"{PLAIN_HTTP}=1 if the network is safe"
    )


def _read(response: httpx.Response, max_nbytes: int) -> Iterator[bytes]:
    """Yield a body in pieces. Raises ReplyTooLarge, httpx.HTTPError."""
    started, size = time.monotonic(), 0
    for piece in response.iter_raw(_CHUNK):
        size += len(piece)
        if size > max_nbytes:
            raise ReplyTooLarge(f"the project's answer exceeds {max_nbytes} bytes")
        if time.monotonic() - started > _TIMEOUT + size / _BYTES_PER_SECOND:
            raise httpx.ReadTimeout("the answer is too slow")
        yield piece


def _media_type(response: httpx.Response) -> str:
    return str(response.headers.get("Content-Type", "text/plain")).partition(";")[0].strip().lower()


def _certificate_error(error: BaseException | None) -> ssl.SSLCertVerificationError | None:
    """Return the certificate error that caused an error; None if the cause was another one."""
    while error is not None and not isinstance(error, ssl.SSLCertVerificationError):
        error = error.__cause__ or error.__context__
    return error


def _reason(error: httpx.HTTPError) -> str:
    if isinstance(error, httpx.TimeoutException):
        return "it does not answer in time"
    if isinstance(error, httpx.ProtocolError):
        return "the connection was interrupted"
    return str(error) or type(error).__name__
