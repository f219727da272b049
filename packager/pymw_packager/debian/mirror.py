"""Takes the newest version of each package from a mirror of Debian and from its security archive."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from pymw_packager import downloads
from pymw_packager.debian import versions
from pymw_packager.debian.index import Download, Index
from pymw_packager.debian.releases import Release
from pymw_packager.debian.source import Package, Source
from pymw_packager.errors import FetchError, InterpreterError, PackagerError
from pymw_packager.threads import in_parallel


def download_directly(url: str, file: Path, largest: int) -> None:
    """Download a file with the proxies of the environment and the logins of `.netrc`."""
    from pymw_packager.downloader import Downloader  # noqa: PLC0415  slow to import

    with closing(Downloader(downloads.FOR_DEBIAN, uses_netrc=True)) as downloader:
        downloader.save(url, file, largest=largest)


class _Entry(NamedTuple):
    """One version of a package, and the index that lists it."""

    listed_in: Index
    fields: dict[str, str]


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
        self._indexes = [Index(url, release, architecture, say, download)]

    def add_security_updates(self, url: str | None = None) -> None:
        """Also read Debian's security archive, or say which updates are missing.

        Builds continue without it, because each release leaves that archive some day.

        Args:
            url: the archive's; by default it is beside the mirror, where most servers have it.
        """
        if url is None and urlsplit(self._url).path.endswith("/debian"):
            url = f"{self._url}-security"
        if url is None:
            self._note_missing_updates("no mirror of Debian's security archive is known")
            return
        try:
            updates = Index(url, self._release.security, self.architecture, self._say, self._download)
        except FetchError as error:
            self._note_missing_updates(downloads.without_advice(error))
            return
        self._indexes.append(updates)
        if updates.in_release.has_expired:
            self._note_missing_updates(f"nothing newer has come from {downloads.without_passwords(url)}")

    def _note_missing_updates(self, reason: str) -> None:
        published = max(index.in_release.published for index in self._indexes)
        self._say(
            f"note: Debian's packages for {self.architecture} lack the security updates since {published}, "
            f"because {reason}"
        )

    def available(self, names: Iterable[str]) -> list[Package]:
        return [Package.of(entry.fields) for entry in self._newest(names)]

    def fetch(self, names: Sequence[str]) -> list[Path]:
        self.check(names, self.available(names))
        return in_parallel(lambda entry: entry.listed_in.fetch(entry.fields), self._newest(names))

    def _lack(self, names: str) -> PackagerError:
        return InterpreterError(f"Debian {self._release.codename} lacks {names} for {self.architecture}.")

    def _newest(self, names: Iterable[str]) -> list[_Entry]:
        """Return each existing package's newest version. A point release may overtake a security update."""
        newest = []
        for name in names:
            entries = [_Entry(index, fields) for index in self._indexes for fields in index.entries(name)]
            if entries:
                newest.append(max(entries, key=lambda entry: versions.sort_key(entry.fields["Version"])))
        return newest
