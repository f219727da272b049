"""Fetches pinned files of conda-forge, from the mirror that the user has set for conda, mamba or pixi."""

# Each program with packages reads the pins, and should not wait for httpx to be imported.
# ruff: noqa: PLC0415

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

from pymw_worker.system import durable

from pymw_packager import cache, downloads, tools
from pymw_packager.errors import FetchError
from pymw_packager.files import error_context
from pymw_packager.interpreters.conda import condarc
from pymw_packager.plurals import counted
from pymw_packager.threads import in_parallel

NAME = "conda-forge"
PINS = Path(__file__).with_name("pins.txt")
KIND = "conda"  # the cache's folder

Say = Callable[[str], None]


class Pin(NamedTuple):
    """A file of the channel, with a path such as ``linux-64/libzlib-1.3.2-h25fd6f3_3.conda``."""

    path: str
    sha256: str

    @property
    def file(self) -> str:
        """The file's name."""
        return self.path.partition("/")[2]

    @property
    def package(self) -> str:
        """The package's name."""
        return self.file.rsplit("-", 2)[0]

    @property
    def version(self) -> str:
        """The package's version."""
        return self.file.rsplit("-", 2)[1]


def pinned(platform: str) -> dict[str, list[Pin]]:
    """Return the files of each minor version of Python for a BOINC platform."""
    pins: dict[str, list[Pin]] = {}
    for line in PINS.read_text(encoding="utf-8").splitlines():
        if line.startswith(f"{platform} "):
            _, minors, path, sha256 = line.split()
            for minor in minors.split(","):
                pins.setdefault(minor, []).append(Pin(path, sha256))
    return dict(sorted(pins.items()))


def glibc_in(pins: Sequence[Pin]) -> str | None:
    """Return the version of the C library among the files of a Python; None if they have none."""
    return next((pin.version for pin in pins if pin.package.startswith("sysroot_")), None)


def fetch(pins: Sequence[Pin], say: Say) -> list[Path]:
    """Return the files, from the cache or downloaded.

    Raises:
        FetchError: one cannot be downloaded, or has another hash.
        StorageError: the cache cannot be written.
    """
    if missing := [pin for pin in pins if not cache.find(KIND, pin.file, pin.sha256)]:
        say(f"fetching {counted(len(missing), 'package')} from {NAME}")
        with Mirror(say) as mirror:
            in_parallel(mirror.keep, missing)
    return [cache.folder(KIND) / pin.sha256 / pin.file for pin in pins]


class Mirror:
    """The channel at the user's addresses, with the user's certificates and logins. Use it in `with`.

    All downloads from conda-forge go through it, also the lists of packages for the solver.
    """

    def __init__(self, say: Say, *, only_https: bool = False) -> None:
        from pymw_packager.downloader import Downloader

        self.only_https = only_https
        settings = condarc.settings()
        self.addresses = addresses(settings, say)
        verify = os.environ.get("CONDA_SSL_VERIFY", settings.get("ssl_verify"))
        self._downloader = Downloader(
            downloads.FOR_CONDA,
            certificates=[str(verify)],
            verifies=str(verify).lower() not in ("false", "no", "0", "<false>"),
            uses_netrc=True,
            only_https=only_https,
            timeout=os.environ.get(
                "CONDA_REMOTE_READ_TIMEOUT_SECS", settings.get("remote_read_timeout_secs")
            ),
        )

    def __enter__(self) -> "Mirror":
        return self

    def __exit__(self, *_: object) -> None:
        self._downloader.close()

    def save(self, path: str, file: Path, sha256: str = "") -> None:
        """Download a file of the channel from the first address that has it. Raises FetchError."""
        *others, last = self.addresses
        for address in others:
            with suppress(FetchError):
                self._downloader.save(downloads.url_of(address, path), file, sha256)
                return
        self._downloader.save(downloads.url_of(last, path), file, sha256)

    def keep(self, pin: Pin) -> None:
        """Download a file into the cache. Raises FetchError, StorageError."""
        with error_context(cache.root(), "written"), cache.new_file(cache.folder(KIND)) as file:
            self.save(pin.path, file, pin.sha256)
            place = cache.folder(KIND) / pin.sha256
            place.mkdir(exist_ok=True)
            durable.rename(file, place / pin.file)


def addresses(settings: dict[str, Any], say: Say) -> list[str]:
    """Return the addresses of the channel, in the order in which they are tried."""
    if mirrors := (settings.get("mirrored_channels") or {}).get(NAME):  # mamba's
        return [str(mirror).rstrip("/") for mirror in mirrors]
    if server := (settings.get("custom_channels") or {}).get(NAME):
        return [f"{str(server).rstrip('/')}/{NAME}"]
    listed = [str(channel).rstrip("/") for channel in settings.get("channels") or ()]
    if named := [address for address in listed if "://" in address and address.endswith(f"/{NAME}")]:
        return named
    if server := settings.get("channel_alias"):
        return [f"{str(server).rstrip('/')}/{NAME}"]
    has_pixi_settings = any(map(os.path.exists, pixi_files()))  # Path.exists may raise PermissionError
    if not has_pixi_settings and (usual := _usual_address(say)):
        return [usual]
    return _addresses_by_solver(say)


def _usual_address(say: Say) -> str:
    """Return the channel's own address. A small library knows it, so that builds do without the solver.

    Returns "" if the program has imported an old release of that library, which does not know conda.
    """
    tools.load("packageurl-python", "packageurl", say)
    purl2url = import_module("packageurl.contrib.purl2url")
    of_a_file: str = purl2url.get_download_url(f"pkg:conda/any@1?channel={NAME}&subdir=noarch") or ""
    return of_a_file.rpartition("/noarch/")[0]


def pixi_files() -> list[Path]:
    """Return the paths at which the solver may find pixi's settings, on any system."""
    home = Path.home()
    parents = [Path("/etc"), Path("C:/ProgramData"), home / ".config", home / "Library/Application Support"]
    parents += condarc.folders_in("PROGRAMDATA", "APPDATA", "XDG_CONFIG_HOME")
    folders = [parent / tool for parent in parents for tool in ("pixi", "rattler")]
    folders += [home / ".pixi", home / ".rattler", *condarc.folders_in("PIXI_HOME", "RATTLER_HOME")]
    return [folder / "config.toml" for folder in folders]


def _addresses_by_solver(say: Say) -> list[str]:
    """Return the mirrors that pixi's settings name for the channel, or else its own address."""
    rattler = tools.load("py-rattler", "rattler", say)
    usual = rattler.Channel(NAME).base_url.rstrip("/")
    for original, mirrors in rattler.Config.load_from_default_locations("pixi").mirrors.items():
        if f"{usual}/".startswith(original := f"{original.rstrip('/')}/"):
            return [f"{mirror.rstrip('/')}/{usual[len(original) :]}".rstrip("/") for mirror in mirrors]
    return [usual]
