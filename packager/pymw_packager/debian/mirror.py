"""Reads a mirror of Debian, which is not trusted.

Debian's key signs `InRelease`, which has the hash of the index, which has the hash of each package. Nothing
is parsed or unpacked before it is verified, and the files in the cache are verified at each use.
"""

import lzma
import re
import shutil
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing, suppress
from pathlib import Path, PurePosixPath

from pymw_packager import cache, downloads
from pymw_packager.debian import releases
from pymw_packager.debian.releases import ListedFile, Release
from pymw_packager.debian.source import Package, Source, fields_of, is_fresh
from pymw_packager.errors import (
    FetchError,
    FormatError,
    InterpreterError,
    NetworkError,
    NotOfferedError,
    PackagerError,
)
from pymw_packager.files import sha256_of
from pymw_packager.locks import locked
from pymw_packager.temporary_folder import work_folder
from pymw_packager.threads import in_parallel

_LARGEST_IN_RELEASE = 2_000_000  # bytes; Debian's have less than a tenth of it

# Saves a URL in a file. It may give up after the given number of bytes. Raises FetchError.
Download = Callable[[str, Path, int], None]


def download_directly(url: str, file: Path, largest: int) -> None:
    """Download a file with the proxies of the environment and the logins of `.netrc`."""
    from pymw_packager.downloader import Downloader  # noqa: PLC0415  slow to import

    with closing(Downloader(downloads.FOR_DEBIAN, uses_netrc=True)) as downloader:
        downloader.save(url, file, largest=largest)


class Mirror(Source):
    """The component `main` of one release, for one architecture."""

    def __init__(
        self,
        url: str,
        release: Release,
        architecture: str,
        say: Callable[[str], None],
        download: Download = download_directly,
    ) -> None:
        """Read the index, as fresh as the network allows. Raises PackagerError, OSError."""
        self.architecture = architecture
        self._url = url
        self._release = release
        self._say = say
        self._download = download
        self._index_name = f"main/binary-{architecture}/Packages"
        self._state = cache.folder(f"apt/{release.codename}-{architecture}-{cache.digest([url])[:12]}")
        with locked(self._state):
            self._refresh()
            index = (self._state / "Packages").read_bytes()
        # Of tens of thousands of paragraphs, only the few that are looked up are parsed.
        name = re.compile(rb"Package: (\S+)")
        matches = filter(None, map(name.match, index.split(b"\n\n")))
        self._paragraphs = {match[1].decode(): match.string for match in matches}

    def available(self, names: Iterable[str]) -> list[Package]:
        return [Package.of(self._fields(name)) for name in names if name in self._paragraphs]

    def fetch(self, names: Sequence[str]) -> list[Path]:
        return in_parallel(self._fetch_package, self.show(names))

    def _lack(self, names: str) -> PackagerError:
        return InterpreterError(f"Debian {self._release.codename} lacks {names} for {self.architecture}.")

    def _fields(self, name: str) -> dict[str, str]:
        return fields_of(self._paragraphs[name].decode(errors="replace"))

    def _fetch_package(self, package: Package) -> Path:
        fields = self._fields(package.name)
        listed = ListedFile(fields["Filename"], int(fields["Size"]), fields["SHA256"])
        name = PurePosixPath(listed.path).name
        if cached := cache.find("debs", name, listed.sha256):
            return cached
        with work_folder() as work:
            self._save(listed, work / name)
            return cache.keep(work / name, "debs", listed.sha256)

    def _refresh(self) -> None:
        """Update the cached index unless it is fresh. While the mirror is away, an older one will do."""
        is_intact = False
        with suppress(FileNotFoundError, FormatError):
            is_intact = self._has_index(self._signed_files(self._state / "InRelease"))
        if is_intact and is_fresh(self._state / "InRelease"):
            return
        try:
            with work_folder(self._state) as work:
                self._update(work)
        except NetworkError:
            if not is_intact:
                raise

    def _update(self, work: Path) -> None:
        """Download `InRelease`, and the index if it has changed; then move both into the cache."""
        url = f"{self._url}/dists/{self._release.codename}/InRelease"
        try:
            self._download(url, work / "InRelease", _LARGEST_IN_RELEASE)
        except NotOfferedError as error:
            advice = "Name the mirror's directory that contains dists and pool, which is usually /debian."
            raise NotOfferedError(f"{error} {advice}") from error
        try:
            files = self._signed_files(work / "InRelease")
        except FormatError as error:
            raise _refusal(url, str(error)) from error
        if not self._has_index(files):
            self._save(files[f"{self._index_name}.xz"], work / "Packages.xz")
            with lzma.open(work / "Packages.xz") as packed, (work / "Packages").open("wb") as index:
                shutil.copyfileobj(packed, index)
            (work / "Packages").replace(self._state / "Packages")
        (work / "InRelease").replace(self._state / "InRelease")

    def _signed_files(self, in_release: Path) -> dict[str, ListedFile]:
        with in_release.open("rb") as stream:
            files = releases.signed_files(stream.read(_LARGEST_IN_RELEASE), self._release, self._say)
        if self._index_name not in files:
            raise self._lack("packages")
        return files

    def _has_index(self, files: dict[str, ListedFile]) -> bool:
        """Return whether the cache has the index that is listed among these files."""
        index = self._state / "Packages"
        return index.is_file() and sha256_of(index) == files[self._index_name].sha256

    def _save(self, listed: ListedFile, file: Path) -> None:
        """Download a file, and check its hash. Raises FetchError."""
        url = f"{self._url}/{listed.path}"
        self._download(url, file, listed.nbytes)
        if sha256_of(file) != listed.sha256:
            raise _refusal(url, "its SHA-256 is not the one that Debian has signed")


def _refusal(url: str, reason: str) -> FetchError:
    return FetchError(
        f"{downloads.without_passwords(url)} is refused: {reason}; try again later, or name another mirror "
        f"{downloads.FOR_DEBIAN}."
    )
