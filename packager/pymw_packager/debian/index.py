"""Reads one suite of a mirror of Debian, which is not trusted.

Debian's key signs `InRelease`, which has the hash of the index, which has the hash of each package. Nothing
is parsed or unpacked before it is verified, and the files in the cache are verified at each use.
"""

import lzma
import re
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path, PurePosixPath

from pymw_worker.system import durable

from pymw_packager import cache, downloads
from pymw_packager.debian import release_file
from pymw_packager.debian.release_file import InRelease, ListedFile
from pymw_packager.debian.releases import Release
from pymw_packager.debian.source import fields_of, is_fresh
from pymw_packager.errors import FetchError, FormatError, NetworkError, NotOfferedError
from pymw_packager.files import sha256_of
from pymw_packager.locks import locked
from pymw_packager.temporary_folder import work_folder

_LARGEST_IN_RELEASE = 2_000_000  # bytes; Debian's have less than a tenth of it

# Saves a URL in a file. It may give up after the given number of bytes. Raises FetchError.
Download = Callable[[str, Path, int], None]


class NoSuchSuiteError(NotOfferedError):
    """The mirror answers, but lacks this suite or this architecture."""

    can_pass = False


class Index:
    """The component `main` of one suite, such as trixie or trixie-security, for one architecture."""

    def __init__(
        self, url: str, release: Release, architecture: str, say: Callable[[str], None], download: Download
    ) -> None:
        """Read the index, as fresh as the network allows. Raises PackagerError, OSError."""
        self._architecture = architecture
        self._url = url
        self._release = release
        self._say = say
        self._download = download
        self._index_name = f"main/binary-{architecture}/Packages"
        self._state = cache.folder(f"apt/{release.codename}-{architecture}-{cache.digest([url])[:12]}")
        with locked(self._state):
            self.in_release = self._refresh()
            index = (self._state / "Packages").read_bytes()
        # Of tens of thousands of paragraphs, only the few that are looked up are parsed.
        name = re.compile(rb"Package: (\S+)")
        self._paragraphs: dict[str, list[bytes]] = {}
        for match in filter(None, map(name.match, index.split(b"\n\n"))):
            self._paragraphs.setdefault(match[1].decode(), []).append(match.string)

    def entries(self, name: str) -> list[dict[str, str]]:
        """Return the fields of each version of a package."""
        return [fields_of(text.decode(errors="replace")) for text in self._paragraphs.get(name, ())]

    def fetch(self, fields: dict[str, str]) -> Path:
        """Return the verified file of one of the `entries`, in the cache. Raises FetchError."""
        listed = ListedFile(fields["Filename"], int(fields["Size"]), fields["SHA256"])
        name = PurePosixPath(listed.path).name
        if cached := cache.find("debs", name, listed.sha256):
            return cached
        with work_folder() as work:
            self._save(listed, work / name)
            return cache.keep(work / name, "debs", listed.sha256)

    def _refresh(self) -> InRelease:
        """Update the cached index unless it is fresh. While the mirror is away, an older one will do."""
        cached = self._cached()
        if cached and is_fresh(self._state / "InRelease"):
            return cached
        try:
            with work_folder(self._state) as work:
                return self._update(work)
        except NotOfferedError as error:
            raise self._no_such_suite(error) from error
        except NetworkError:
            if cached is None:
                raise
        return cached

    def _cached(self) -> InRelease | None:
        """Return the cache's `InRelease`, if both it and its index are intact."""
        with suppress(FileNotFoundError, FormatError):
            in_release = self._verified(self._state / "InRelease")
            if self._has_index(in_release):
                return in_release
        return None

    def _no_such_suite(self, error: NotOfferedError) -> NoSuchSuiteError:
        reason = downloads.without_advice(error)
        return NoSuchSuiteError(
            f"the mirror does not offer Debian {self._release.codename} for {self._architecture} ({reason}); "
            f"{downloads.OLD_RELEASES}. Name that, or another directory that contains dists and pool, as the "
            f"mirror {downloads.FOR_DEBIAN}."
        )

    def _update(self, work: Path) -> InRelease:
        """Download `InRelease`, and the index if it has changed; then move both into the cache."""
        url = f"{self._url}/dists/{self._release.codename}/InRelease"
        self._download(url, work / "InRelease", _LARGEST_IN_RELEASE)
        try:
            in_release = self._verified(work / "InRelease")
        except FormatError as error:
            raise _refusal(url, str(error)) from error
        if not self._has_index(in_release):
            self._save_index(in_release, work / "Packages.xz")
            with lzma.open(work / "Packages.xz") as packed, (work / "Packages").open("wb") as index:
                shutil.copyfileobj(packed, index)
            durable.rename(work / "Packages", self._state / "Packages")
        durable.rename(work / "InRelease", self._state / "InRelease")
        return in_release

    def _verified(self, file: Path) -> InRelease:
        with file.open("rb") as stream:
            in_release = release_file.verified(stream.read(_LARGEST_IN_RELEASE), self._release, self._say)
        if self._index_name not in in_release.files:  # long-term support is for fewer architectures
            raise NotOfferedError("its InRelease lacks that architecture")
        return in_release

    def _has_index(self, in_release: InRelease) -> bool:
        """Return whether the cache has the index that an `InRelease` lists."""
        index = self._state / "Packages"
        return index.is_file() and sha256_of(index) == in_release.files[self._index_name].sha256

    def _save_index(self, in_release: InRelease, file: Path) -> None:
        """Download the index, first by its hash as apt does: under its name, a proxy may have another one."""
        listed = in_release.files[f"{self._index_name}.xz"]
        if in_release.is_by_hash:
            path = f"{PurePosixPath(listed.path).parent}/by-hash/SHA256/{listed.sha256}"
            with suppress(FetchError):
                self._save(listed._replace(path=path), file)
                return
        self._save(listed, file)

    def _save(self, listed: ListedFile, file: Path) -> None:
        """Download a file, and check its hash. Raises FetchError."""
        url = downloads.url_of(self._url, listed.path)
        self._download(url, file, listed.nbytes)
        if sha256_of(file) != listed.sha256:
            raise _refusal(url, "its SHA-256 is not the one that Debian has signed")


def _refusal(url: str, reason: str) -> FetchError:
    return FetchError(
        f"{downloads.without_passwords(url)} is refused: {reason}; try again later, or name another mirror "
        f"{downloads.FOR_DEBIAN}."
    )
