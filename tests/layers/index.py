"""Package indexes in folders, and packages that are installed in a folder."""

import base64
import contextlib
import functools
import hashlib
import http.server
import io
import json
import lzma
import os
import random
import shutil
import ssl
import tarfile
import threading
import zipfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from pymw_packager import tools
from pymw_packager.layers import archives, store, workshop
from pymw_packager.layers.package import Package
from pymw_packager.layers.store import Layer
from pymw_packager.progress import Progress
from pymw_platforms import Platform

from tests.packager.interpreters import small_wheels

# So large that a wheel with it gets its own layer.
BALLAST = {"ballast.txt": random.Random(1).randbytes(archives.SMALL // 2).hex()}


@dataclass(frozen=True)
class Index:
    """An index as in PEP 503."""

    folder: Path

    def add(
        self,
        name: str,
        version: str = "1.0",
        files: Mapping[str, str] | None = None,
        **wheel: Any,
    ) -> Path:
        """Publish a wheel whose package has the attribute VERSION. wheel: as in `small_wheels.make`."""
        own = {f"{name}/__init__.py": f"VERSION = {version!r}\n"}
        self.folder.mkdir(exist_ok=True)
        path = small_wheels.make(self.folder / name, name, version, files={**own, **(files or {})}, **wheel)
        self.list(name)
        return path

    def list(self, name: str, with_hashes: bool = False) -> None:
        """Write a project's page."""
        links = ""
        for file in sorted((self.folder / name).glob("*-*")):
            fragment = f"#sha256={hashlib.sha256(file.read_bytes()).hexdigest()}" if with_hashes else ""
            links += f'<a href="{file.name}{fragment}">{file.name}</a>\n'
        (self.folder / name / "index.html").write_text(f"<!DOCTYPE html>\n<html><body>{links}</body></html>")


def as_only_index(folder: Path, monkeypatch: pytest.MonkeyPatch) -> Index:
    """Return an empty index that is all that pip knows, and let layers have an empty cache."""
    for tool in ("uv", "py-rattler", "packageurl-python"):  # installs them while pip has its usual index
        tools.folder(tool)
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.setenv("PIP_INDEX_URL", (folder / "index").as_uri())
    monkeypatch.setenv("PYMW_PYPI_MIRROR", (folder / "index").as_uri())
    of_uv = [name for name in os.environ if name.startswith("UV_")]
    for name in ("PIP_FIND_LINKS", "PIP_EXTRA_INDEX_URL", "PIP_CONSTRAINT", *of_uv):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("UV_CACHE_DIR", str(folder / "uv"))
    monkeypatch.setenv("UV_OFFLINE", "1")  # PyPI has strangers' packages with the names that tests make up
    monkeypatch.setattr(store, "folder", lambda: folder / "cache")
    return Index(folder / "index")


def install(site: Path, *wheels: Path) -> None:
    """Put wheels into a folder of packages, as pip does."""
    for wheel in wheels:
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(site)
            digests = {name: hashlib.sha256(archive.read(name)).digest() for name in archive.namelist()}
        (record,) = (site / name for name in digests if name.endswith("/RECORD"))
        hashes = {name: base64.urlsafe_b64encode(digest).decode()[:43] for name, digest in digests.items()}
        record.write_text("".join(f"{name},sha256={text},\n" for name, text in hashes.items()))


def note_conda(
    prefix: Path,
    name: str,
    file: str = "",
    depends: Sequence[str] = (),
    channel: str = "conda-forge",
    version: str = "1.0",
) -> None:
    """Write conda's record of an installed package. file: one of its files below site-packages."""
    files = [f"lib/python3/site-packages/{file}" if file else f"bin/{name}"]
    about = {"name": name, "version": version, "channel": channel, "depends": depends, "files": files}
    (prefix / "conda-meta").mkdir(exist_ok=True)
    (prefix / "conda-meta" / f"{name}.json").write_text(json.dumps(about))


def layers_of(wheels: Sequence[Path], platform: Platform) -> list[Layer]:
    """Return the layers with these wheels."""
    packages = []
    for wheel in wheels:
        with workshop.folder() as work:
            kept = workshop.keep_wheel(Path(shutil.copy(wheel, work)))
        packages.append(Package(wheel.name.partition("-")[0], kept, is_public=True))
    return archives.of_packages(packages, platform, Progress())


def files_in(layers: Iterable[Layer]) -> dict[str, bytes]:
    """Return the content of layers by path."""
    files = {}
    for layer in layers:
        with tarfile.open(fileobj=io.BytesIO(lzma.decompress(layer.path.read_bytes()))) as archive:
            for member in archive:
                content = archive.extractfile(member) if member.isreg() else None
                files[member.name] = content.read() if content else member.linkname.encode()
    return files


def came_from(site: Path, name: str, **origin: object) -> None:
    """Note where an installed package is from, as pip does for anything but an index."""
    (folder,) = site.glob(f"{name}-*.dist-info")
    (folder / "direct_url.json").write_text(json.dumps(origin))


class _Handler(http.server.SimpleHTTPRequestHandler):
    """Serves a folder. Paths below /private need the login me:secret; /moved redirects there."""

    server: "Server"

    def do_GET(self) -> None:
        login = self.headers.get("Authorization", "")
        self.server.requests.append((self.path, login))
        if self.server.drops:
            self.server.drops -= 1
            self.close_connection = True
        elif self.path.startswith("/moved"):
            self.send_response(302)
            self.send_header("Location", self.path.replace("/moved", "/intranet", 1))
            self.end_headers()
        elif self.path.startswith("/private") and login != "Basic " + base64.b64encode(b"me:secret").decode():
            self.send_error(401)
        elif self.server.has_ranges and "Range" in self.headers:
            self._send_range(Path(self.translate_path(self.path)).read_bytes())
        else:
            super().do_GET()

    def _send_range(self, content: bytes) -> None:
        first, last = self.headers["Range"].removeprefix("bytes=").split("-")
        start = int(first) if first else max(0, len(content) - int(last))
        part = content[start : int(last) + 1] if first else content[start:]
        self.send_response(206)
        self.send_header("Content-Range", f"bytes {start}-{start + len(part) - 1}/{len(content)}")
        self.send_header("Content-Length", str(len(part)))
        self.end_headers()
        self.wfile.write(part)
        self.server.ranged_bytes += len(part)

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    """A server of indexes and mirrors on loopback. It drops the next `drops` connections."""

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), functools.partial(_Handler, directory=str(folder)))
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.requests: list[tuple[str, str]] = []  # paths and logins
        self.drops = 0
        self.has_ranges = True
        self.ranged_bytes = 0


@contextlib.contextmanager
def served(folder: Path, tls: tuple[Path, Path] | None = None) -> Iterator[Server]:
    """Serve a folder. tls: the files of a certificate and its key, for HTTPS."""
    with Server(folder) as server:
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            server.socket = context.wrap_socket(server.socket, server_side=True)
            server.url = server.url.replace("http:", "https:")
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
