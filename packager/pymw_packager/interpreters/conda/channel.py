"""Fetches pinned files of conda-forge, from the mirror that the user has set for conda, mamba or pixi."""

import os
import ssl
import sys
import tempfile
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import httpx

from pymw_packager import cache, downloads, tools
from pymw_packager.errors import FetchError, FormatError
from pymw_packager.files import error_context, read_text

NAME = "conda-forge"
PINS = Path(__file__).with_name("pins.txt")
KIND = "conda"  # the cache's folder
SILENCE = 60.0  # seconds without a byte after which a download fails
LARGEST = 200_000_000  # bytes; no pinned file has a quarter of it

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


def fetch(pins: list[Pin], say: Say) -> list[Path]:
    """Return the files, from the cache or downloaded.

    Raises:
        FetchError: one cannot be downloaded, or has another hash.
    """
    if missing := [pin for pin in pins if not cache.find(KIND, pin.file, pin.sha256)]:
        settings = conda_settings()
        sources = addresses(settings, say)
        say(f"fetching {len(missing)} packages from {NAME}")
        try:
            http = httpx.Client(verify=_trust(settings), follow_redirects=True, timeout=SILENCE)
        except (ImportError, ValueError, httpx.InvalidURL) as error:  # a proxy that httpx cannot use
            raise downloads.failed(sources[0], str(error).rstrip("."), downloads.FOR_CONDA) from error
        with http:
            for pin in missing:
                _fetch(http, sources, pin)
    return [cache.folder(KIND) / pin.sha256 / pin.file for pin in pins]


def _fetch(http: httpx.Client, sources: list[str], pin: Pin) -> None:
    """Put a file into the cache, from the first address that has it."""
    with tempfile.TemporaryDirectory(prefix="pymw-conda-") as work, error_context(Path(work), "written"):
        file = Path(work, pin.file)
        for source in sources:
            try:
                with file.open("wb") as stream:
                    for piece in _pieces(http, f"{source}/{pin.path}"):
                        if stream.tell() + stream.write(piece) > LARGEST:
                            raise FetchError("it is far too large")
                cache.keep(file, KIND, pin.sha256)
                return
            except (httpx.HTTPError, httpx.InvalidURL) as error:
                reason = f"{type(error).__name__}: {error}"
            except FetchError as error:
                reason = str(error).removesuffix("; try again.")
    raise downloads.failed(f"{source}/{pin.path}", reason, downloads.FOR_CONDA)


def _pieces(http: httpx.Client, url: str) -> Iterator[bytes]:
    if url.startswith("file:"):  # a mirror on a disk, for computers without a network
        file = Path(urllib.request.url2pathname(urlsplit(url).path))
        if not file.is_file():
            raise FetchError("it has no such file")
        yield file.read_bytes()
        return
    with http.stream("GET", url) as response:
        if not response.is_success:
            raise FetchError(f"it answered with status {response.status_code}")
        yield from response.iter_bytes()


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
    rattler = tools.load("py-rattler", "rattler", say)
    usual = rattler.Channel(NAME).base_url.rstrip("/")
    for original, mirrors in rattler.Config.load_from_default_locations("pixi").mirrors.items():
        if f"{usual}/".startswith(original := f"{original.rstrip('/')}/"):
            return [f"{mirror.rstrip('/')}/{usual[len(original) :]}".rstrip("/") for mirror in mirrors]
    return [usual]


def conda_settings() -> dict[str, Any]:
    """Return the settings of conda and mamba; later files override earlier ones, and variables all.

    Raises:
        FormatError: a file is not YAML.
    """
    system = Path(os.environ.get("PROGRAMDATA", "/etc"), "conda")
    home = Path.home()
    roots = [Path(os.environ[name]) for name in ("CONDA_ROOT", "MAMBA_ROOT_PREFIX") if os.environ.get(name)]
    folders = [system, *roots, home / ".config/conda", home / ".conda", home, Path(sys.prefix)]
    files = [folder / name for folder in folders for name in (".condarc", "condarc", ".mambarc")]
    files += [Path(os.environ[name]) for name in ("CONDARC", "MAMBARC") if os.environ.get(name)]
    settings: dict[str, Any] = {}
    for file in filter(Path.is_file, files):
        yaml = tools.load("pyyaml", "yaml")
        try:
            settings |= yaml.safe_load(os.path.expandvars(read_text(file))) or {}
        except (yaml.YAMLError, TypeError, ValueError) as error:
            raise FormatError(f"{file} is not a valid file of conda's settings; correct it.") from error
    if alias := os.environ.get("CONDA_CHANNEL_ALIAS") or os.environ.get("MAMBA_CHANNEL_ALIAS"):
        return {"channel_alias": alias, "ssl_verify": settings.get("ssl_verify")}
    return settings


def _trust(settings: dict[str, Any]) -> ssl.SSLContext:
    """Return the certificates that httpx trusts, with the system's and those of conda's settings."""
    context = httpx.create_ssl_context()
    context.load_default_certs()
    for file in (
        settings.get("ssl_verify"),
        *map(os.environ.get, ("CONDA_SSL_VERIFY", "REQUESTS_CA_BUNDLE")),
    ):
        if isinstance(file, str) and Path(file).is_file():
            context.load_verify_locations(file)
    return context
