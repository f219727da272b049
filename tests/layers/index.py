"""Package indexes in folders, and packages that are installed in a folder."""

import base64
import hashlib
import json
import random
import zipfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from pymw_packager.layers import archives, store

from tests.packager.interpreters import small_wheels

MIT = "Permission is hereby granted, free of charge"
# So large when compressed that a wheel with it gets its own layer.
BALLAST = {"ballast.txt": random.Random(1).randbytes(archives.SMALL).hex()}


@dataclass(frozen=True)
class Index:
    """An index as in PEP 503."""

    folder: Path

    def add(
        self,
        name: str,
        version: str = "1.0",
        licence: str = MIT,
        files: Mapping[str, str] | None = None,
        **wheel: Any,
    ) -> Path:
        """Publish a wheel whose package has the attribute VERSION. wheel: as in `small_wheels.make`."""
        own = {
            f"{name}/__init__.py": f"VERSION = {version!r}\n",
            f"{name}-{version}.dist-info/LICENSE": licence,
        }
        self.folder.mkdir(exist_ok=True)
        path = small_wheels.make(self.folder / name, name, version, files={**own, **(files or {})}, **wheel)
        links = "".join(f'<a href="{file.name}">{file.name}</a>\n' for file in path.parent.glob("*.whl"))
        (path.parent / "index.html").write_text(f"<!DOCTYPE html>\n<html><body>{links}</body></html>")
        return path


def as_only_index(folder: Path, monkeypatch: pytest.MonkeyPatch) -> Index:
    """Return an empty index that is all that pip knows, and let layers have an empty cache."""
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.setenv("PIP_INDEX_URL", (folder / "index").as_uri())
    for name in ("PIP_FIND_LINKS", "PIP_EXTRA_INDEX_URL", "PIP_CONSTRAINT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(store, "folder", lambda: folder / "cache")
    return Index(folder / "index")


def install(site: Path, *wheels: Path) -> None:
    """Put wheels into a folder of packages."""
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
