"""Downloads from package indexes, conda's channels and Debian's mirrors, over HTTP or from a disk."""

import functools
import hashlib
import netrc
import os
import ssl
import urllib.request
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

from pymw_packager import downloads, hashing, proxies
from pymw_packager.errors import FetchError, NotOfferedError
from pymw_packager.quiet_http import hide_own_requests, httpx

SILENCE = 20.0  # seconds without a byte after which a download fails
LARGEST = 5_000_000_000  # bytes; the largest packages, for GPUs, have a third of it

# A server answers so if it lacks the file, or wants a login for it.
_NOT_OFFERED = (401, 403, 404, 410)


class Downloader:
    """A pool of connections. Threads may share it. Its methods raise FetchError.

    Args:
        mirror: `downloads.FOR_PIP`, `FOR_CONDA` or `FOR_DEBIAN`, for messages.
        certificates: paths of certificates to trust, besides the system's; what is not a file is skipped.
        verifies: whether the server's certificate is checked.
        uses_netrc: whether to send the logins of the user's `.netrc`. A login in a URL is always sent.
        proxy: its URL; None takes the one of the environment.
        timeout: the user's setting for the seconds of silence to wait for. It only counts above SILENCE.
        only_https: whether to refuse plain HTTP, also after a redirect. Certificates are then always checked.
    """

    def __init__(
        self,
        mirror: str,
        *,
        certificates: Iterable[str] = (),
        verifies: bool = True,
        uses_netrc: bool = False,
        proxy: str | None = None,
        timeout: object = None,
        only_https: bool = False,
    ) -> None:
        self._mirror = mirror
        self._logins = _netrc() if uses_netrc else None
        files = [*certificates, os.environ.get("REQUESTS_CA_BUNDLE", ""), os.environ.get("SSL_CERT_FILE", "")]
        verify = _trusted(frozenset(filter(os.path.isfile, files))) if verifies or only_https else False
        silence = SILENCE
        with suppress(ValueError):
            silence = max(silence, float(str(timeout)))
        hide_own_requests()
        transport = proxies.Transport(proxy, verify=verify)
        self._http = httpx.Client(transport=transport, follow_redirects=True, timeout=silence)
        if only_https:
            self._http.event_hooks = {"request": [self._require_https]}

    def _require_https(self, request: httpx.Request) -> None:
        if request.url.scheme != "https":
            refusal = FetchError(
                f"{downloads.without_passwords(str(request.url))} is refused, because only HTTPS protects a "
                f"file that is not pinned; name an HTTPS mirror {self._mirror}."
            )
            refusal.can_pass = False
            raise refusal

    def close(self) -> None:
        """Close the connections."""
        self._http.close()

    @contextmanager
    def open(self, url: str, headers: Mapping[str, str] | None = None) -> Iterator[httpx.Response]:
        """Yield a successful response, whose body has not been read yet."""
        login = None if "@" in urlsplit(url).netloc else self._logins
        try:
            with self._http.stream("GET", url, headers=headers, auth=login) as response:
                if not response.is_success:
                    reason = f"it answered with status {response.status_code}"
                    error = downloads.failed(url, reason, self._mirror)
                    raise NotOfferedError(str(error)) if response.status_code in _NOT_OFFERED else error
                yield response
        except proxies.UnusableProxy as error:
            raise FetchError(downloads.without_passwords(f"{url} cannot be downloaded: {error}.")) from error
        except (httpx.HTTPError, httpx.InvalidURL) as error:
            raise downloads.failed(url, f"{type(error).__name__}: {error}", self._mirror) from error

    def save(self, url: str, file: Path, sha256: str = "", largest: int | None = None) -> None:
        """Download a file, and check its hash and its largest size if they are given. Also raises OSError."""
        digest = hashlib.sha256()
        with file.open("wb") as stream:
            for piece in self._pieces(url):
                digest.update(piece)
                stream.write(piece)
                if stream.tell() > (largest or LARGEST):
                    raise downloads.failed(url, "it is too large", self._mirror)
        if sha256 and digest.hexdigest() != sha256:
            reason = f"it has SHA-256 {digest.hexdigest()} instead of {sha256}"
            raise downloads.failed(url, reason, self._mirror)

    def _pieces(self, url: str) -> Iterator[bytes]:
        if file := on_disk(url):
            if not file.is_file():
                raise NotOfferedError(str(downloads.failed(url, "it has no such file", self._mirror)))
            yield from hashing.pieces(file)
            return
        with self.open(url) as response:
            yield from response.iter_bytes()


def on_disk(url: str) -> Path | None:
    """Return the path of a `file:` URL; None for other URLs."""
    if not url.startswith("file:"):
        return None
    return Path(urllib.request.url2pathname(urlsplit(url).path))


def _netrc() -> httpx.Auth | None:
    names = [os.environ.get("NETRC"), Path.home() / ".netrc", Path.home() / "_netrc"]
    for name in filter(None, names):
        with suppress(OSError, netrc.NetrcParseError):
            return httpx.NetRCAuth(str(name))
    return None


@functools.cache  # reading the system's certificates takes a tenth of a second
def _trusted(certificates: frozenset[str]) -> ssl.SSLContext:
    context = httpx.create_ssl_context()
    context.load_default_certs()
    for file in certificates:
        context.load_verify_locations(file)
    return context
