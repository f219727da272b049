"""Asks pip's main index what it gives to anyone: no request has a login, from wherever pip would take one.

Extra indexes and `find-links` are never asked. They are how private packages are installed, and within an
institute's network they often need no login.
"""

from __future__ import annotations

import hashlib
import html
import io
import json
import os
import re
import tarfile
import threading
import zipfile
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote, urldefrag, urljoin, urlsplit

from packaging.tags import Tag
from packaging.utils import parse_sdist_filename, parse_wheel_filename
from packaging.version import InvalidVersion, Version

from pymw_packager import downloads
from pymw_packager.downloader import Downloader, on_disk
from pymw_packager.errors import FetchError, NotOfferedError
from pymw_packager.interpreters import pip, wheel_files
from pymw_packager.layers import workshop
from pymw_packager.layers.outage import Outage

MIRROR_VARIABLE = "PYMW_PYPI_MIRROR"

_ACCEPT = {"Accept": "application/vnd.pypi.simple.v1+json, text/html;q=0.1"}
_ANCHOR = re.compile(r"""<a\s(?:"[^"]*"|'[^']*'|[^'">])*""", re.IGNORECASE)
_ATTRIBUTE = re.compile(r"""([\w-]+)(?:\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s"']+)))?""")
_LOGIN = re.compile(r"(?<=://)[^/]*@")
_FILE_NAME = re.compile(r"\w[\w.+!-]*")
_WINDOW = 1 << 18  # bytes that one request reads of a wheel; its list of files and its RECORD mostly fit


class IndexFile(NamedTuple):
    """A wheel, or an archive of sources, which has no `tags`. `sha256` is "" if the index lists none."""

    name: str
    url: str
    sha256: str
    tags: frozenset[Tag]
    is_yanked: bool = False


class _Link(NamedTuple):
    """A file on a project's page. Its hash follows the URL after `#sha256=`. Yanked means withdrawn."""

    url: str
    is_yanked: bool


class PublicIndex:
    """The main index. Threads may share it. Its methods raise FetchError if it does not answer.

    Args:
        address: of another index to ask instead, with pip's settings for the network.
    """

    def __init__(self, address: str = "") -> None:
        self._instead = address
        self._lock = threading.Lock()
        self._address = ""
        self._downloader: Downloader | None = None
        self._releases: dict[tuple[str, str], list[IndexFile]] = {}
        self._outage = Outage()

    def close(self) -> None:
        """Close the connections."""
        if self._downloader is not None:
            self._downloader.close()

    def release(self, name: str, version: str) -> list[IndexFile]:
        """Return the files of a release; none if the index lacks it, or wants a login."""
        if (name, version) not in self._releases:
            with self._outage.watching():
                self._releases[name, version] = list(_of_version(self._links(name), version))
        return self._releases[name, version]

    def versions_with_wheel(self, name: str, accepted: Collection[Tag]) -> set[Version]:
        """Return the final releases of a project that have a wheel with one of these tags."""
        return {
            version
            for version, tags in self._wheels(name)
            if not version.is_prerelease and any(tag in accepted for tag in tags)
        }

    def compiled_versions(self, name: str) -> set[Version]:
        """Return the releases of a project that have a wheel for a certain platform."""
        return {version for version, tags in self._wheels(name) if any(tag.platform != "any" for tag in tags)}

    def _wheels(self, name: str) -> Iterator[tuple[Version, frozenset[Tag]]]:
        for link in self._links(name):
            with suppress(ValueError):  # an archive of sources
                _, version, _, tags = parse_wheel_filename(_file_name(link.url))
                if not link.is_yanked:
                    yield version, tags

    def hashes(self, file: IndexFile) -> dict[str, str]:
        """Return the SHA-256 of each member of a file, by name; none if it is damaged, or needs a login."""
        with suppress(NotOfferedError, zipfile.BadZipFile, tarfile.TarError, EOFError):
            if file.tags:
                return self._hashes_in_wheel(file)
            return self._hashes_in_sources(file)
        return {}

    def download(self, file: IndexFile) -> Path:
        """Download a wheel into the cache, and return its path there."""
        with workshop.folder() as work:
            self._connected().save(file.url, work / file.name, file.sha256)
            return workshop.keep_wheel(work / file.name)

    def _connected(self) -> Downloader:
        """Read pip's settings on first use: that takes a process."""
        with self._lock:
            if self._downloader is None:
                settings = pip.settings()
                address = self._instead or main_address()
                has_index = settings.get("PIP_NO_INDEX", "0").lower() in ("0", "false", "no", "off")
                self._address = address if has_index else ""
                trusted_hosts = set(settings.get("PIP_TRUSTED_HOST", "").split())
                self._downloader = Downloader(
                    downloads.FOR_PIP,
                    certificates=[settings.get("PIP_CERT", "")],
                    verifies=trusted_hosts.isdisjoint([urlsplit(address).netloc, urlsplit(address).hostname]),
                    proxy=settings.get("PIP_PROXY") or None,
                    timeout=settings.get("PIP_TIMEOUT") or settings.get("PIP_DEFAULT_TIMEOUT"),
                )
            return self._downloader

    def _links(self, name: str) -> list[_Link]:
        """Return the files on a project's page (PEP 503, 592 and 691)."""
        downloader = self._connected()
        if not self._address:
            return []
        url = f"{self._address}/{name}/"
        if folder := on_disk(url):
            page = folder / "index.html"
            return _links_in_html(url, page.read_text("utf-8", "replace")) if page.is_file() else []
        try:
            with downloader.open(url, _ACCEPT) as response:
                response.read()
        except NotOfferedError:
            return []
        if "json" in response.headers.get("Content-Type", ""):
            return _links_in_json(str(response.url), response.text)
        return _links_in_html(str(response.url), response.text)

    def _hashes_in_wheel(self, file: IndexFile) -> dict[str, str]:
        if not on_disk(file.url):
            with (
                suppress(_NoRangesError),
                zipfile.ZipFile(_RemoteFile(self._connected(), file.url)) as archive,
            ):
                return wheel_files.hashes(archive)
        with zipfile.ZipFile(self.download(file)) as archive:
            return wheel_files.hashes(archive)

    def _hashes_in_sources(self, file: IndexFile) -> dict[str, str]:
        """Read an archive of sources. Nothing in it runs."""
        with workshop.folder() as work:
            path = work / file.name
            self._connected().save(file.url, path, file.sha256)
            if path.suffix == ".zip":
                with zipfile.ZipFile(path) as archive:
                    return {
                        name: hashlib.sha256(archive.read(name)).hexdigest() for name in archive.namelist()
                    }
            hashes = {}
            with tarfile.open(path) as tar:
                for member in tar:
                    if member.isreg() and (content := tar.extractfile(member)):
                        hashes[member.name] = hashlib.sha256(content.read()).hexdigest()
            return hashes


def main_address() -> str:
    """Return the URL of pip's main index, without a login. Raises FetchError."""
    return _normal(pip.settings().get("PIP_INDEX_URL") or pip.default_index())


def address_of_pypi() -> str:
    """Return the URL of PyPI, or of the index that the user has declared to be its mirror."""
    return _normal(os.environ.get(MIRROR_VARIABLE) or pip.default_index())


def _normal(address: str) -> str:
    address = _LOGIN.sub("", address).rstrip("/")
    return address if "://" in address else Path(address).expanduser().absolute().as_uri()


def _links_in_html(page: str, text: str) -> list[_Link]:
    links = []
    for anchor in _ANCHOR.findall(text):
        attributes = {name.lower(): "".join(values) for name, *values in _ATTRIBUTE.findall(anchor)}
        if "href" in attributes:
            url = _joined(page, html.unescape(attributes["href"]))
            links.append(_Link(url, "data-yanked" in attributes))
    return links


def _links_in_json(page: str, text: str) -> list[_Link]:
    try:
        links = []
        for file in json.loads(text)["files"]:
            url = _joined(page, file["url"]).partition("#")[0]
            links.append(_Link(f"{url}#sha256={file['hashes'].get('sha256', '')}", bool(file.get("yanked"))))
        return links
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise downloads.failed(page, "its answer is not a list of files", downloads.FOR_PIP) from error


def _joined(page: str, link: str) -> str:
    """Return a link as an absolute URL; "" if it is invalid, or leads from a server to our disk."""
    try:
        url = link if link.startswith("https://") else urljoin(page, link)  # urljoin is slow
    except ValueError:
        return ""
    return "" if on_disk(url) and not on_disk(page) else url


def _file_name(link: str) -> str:
    return unquote(link.partition("#")[0].partition("?")[0].rpartition("/")[2])


def _of_version(links: list[_Link], version: str) -> Iterator[IndexFile]:
    try:
        wanted = Version(version)
    except InvalidVersion:
        return
    for link in links:
        name = _file_name(link.url)
        if not _FILE_NAME.fullmatch(name):
            continue
        tags = frozenset[Tag]()
        try:
            if name.endswith(".whl"):
                _, listed, _, tags = parse_wheel_filename(name)
            else:
                _, listed = parse_sdist_filename(name)
        except ValueError:  # an egg, or an installer for Windows
            continue
        if listed == wanted:
            url, fragment = urldefrag(link.url)
            sha256 = fragment.removeprefix("sha256=") if fragment.startswith("sha256=") else ""
            yield IndexFile(name, _LOGIN.sub("", url), sha256, tags, link.is_yanked)


class _NoRangesError(Exception):
    """The server only sends whole files."""


class _RemoteFile(io.RawIOBase):
    """A file on a server, of which only the parts that are read are downloaded."""

    def __init__(self, downloader: Downloader, url: str) -> None:
        self._downloader = downloader
        self._url = url
        self._position = 0
        self._size = 0
        self._start = 0
        self._window = b""
        self._fetch(f"-{_WINDOW}")  # a zip is read from its end

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        origins = {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: self._size}
        if origins[whence] + offset < 0:
            raise OSError("the file is too short")
        self._position = origins[whence] + offset
        return self._position

    def read(self, size: int = -1) -> bytes:
        start = self._position
        end = self._size if size < 0 else min(start + size, self._size)
        if end <= start:
            return b""
        if start < self._start or end > self._start + len(self._window):
            last = min(max(end, start + _WINDOW), self._size) - 1
            self._fetch(f"{start}-{last}")
        self._position = end
        return self._window[start - self._start : end - self._start]

    def _fetch(self, byte_range: str) -> None:
        headers = {"Range": f"bytes={byte_range}", "Accept-Encoding": "identity"}
        try:
            with self._downloader.open(self._url, headers) as response:
                sent = re.fullmatch(r"bytes (\d+)-\d+/(\d+)", response.headers.get("Content-Range", ""))
                if sent is None:
                    raise _NoRangesError
                self._window = response.read()
        except FetchError as error:
            # Some servers reject a range that counts from the end, with any status. If the network is down,
            # the download of the whole file says so.
            raise _NoRangesError from error
        self._start = int(sent[1])
        self._size = int(sent[2])
