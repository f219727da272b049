"""A conda channel in a directory."""

import hashlib
import io
import json
import tarfile
from pathlib import Path

from tests.layers.planning import LINUX, MAC, WINDOWS

BUILT_IN = "/build" + "_placehold" * 25
SUBDIRS = {
    LINUX.platform: "linux-64",
    "aarch64-unknown-linux-gnu": "linux-aarch64",
    WINDOWS.platform: "win-64",
    "x86_64-apple-darwin": "osx-64",
    MAC.platform: "osx-arm64",
}


class Channel:
    """A mirror of conda-forge in a folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.records = {subdir: {} for subdir in ("noarch", *SUBDIRS.values())}

    def add(self, subdir, name, version, files, links=None, depends=(), build="0"):
        """Publish a package, and return its record."""
        placeholders = [
            {"_path": path, "prefix_placeholder": BUILT_IN, "file_mode": "binary" if "\0" in text else "text"}
            for path, text in files.items()
            if BUILT_IN in text
        ]
        info = {"info/paths.json": json.dumps({"paths": placeholders})}
        if subdir == "noarch":
            info["info/link.json"] = json.dumps({"noarch": {"entry_points": [f"run = {name}:main"]}})
        path = self.folder / subdir / f"{name}-{version}-{build}.tar.bz2"
        path.parent.mkdir(parents=True, exist_ok=True)
        with tarfile.open(path, "w:bz2") as archive:
            for member, text in {**files, **info}.items():
                entry = tarfile.TarInfo(member)
                entry.size = len(text)
                archive.addfile(entry, io.BytesIO(text.encode()))
            for member, target in (links or {}).items():
                entry = tarfile.TarInfo(member)
                entry.type, entry.linkname = tarfile.SYMTYPE, target
                archive.addfile(entry)
        record = {"name": name, "version": version, "build": build, "build_number": 0, "subdir": subdir}
        record |= {"depends": list(depends), "sha256": hashlib.sha256(path.read_bytes()).hexdigest()}
        self.records[subdir][path.name] = record
        for each, packages in self.records.items():
            (self.folder / each).mkdir(exist_ok=True)
            (self.folder / each / "repodata.json").write_text(json.dumps({"packages": packages}))
        return {**record, "fn": path.name, "channel": "conda-forge", "files": list(files)}


def pure(version):
    notes = f"site-packages/fitter-{version}.dist-info/METADATA"
    return {"site-packages/fitter/__init__.py": f"VERSION = {version!r}\n", notes: f"Version: {version}\n"}


def in_folder(folder, usual):
    """Keep conda's archives in the test's folder, but tools in the usual cache."""
    (folder / "archives").mkdir()
    return lambda kind: folder / "archives" if kind == "conda" else usual(kind)
