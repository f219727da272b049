"""Linux and Windows make the same layers of real wheels and of conda-forge's packages, for each platform."""

import hashlib
import json
import re
import shutil
import subprocess
import sys
from importlib import metadata

import pymw_platforms
import pytest
from pymw.tasks.options import HERE
from pymw_packager.executables import missing_libraries
from pymw_packager.layers import store
from pymw_packager.layers.store import Layer

from tests.layers import five_platforms
from tests.layers.index import files_in
from tests.reach import roots
from tests.reach.first_hour import CERTIFICATES
from tests.support.soak import only_soaking
from tests.windows.scientist import scientist

SECONDS = 3000
pytestmark = [only_soaking("downloads and packs ten Pythons"), pytest.mark.timeout(2 * SECONDS)]

PYTHON = rf"python\.exe|bin/python{HERE}"
# How each platform names an extension module.
SUFFIXES = {
    "x86_64-pc-linux-gnu": "x86_64-linux-gnu.so",
    "aarch64-unknown-linux-gnu": "aarch64-linux-gnu.so",
    "windows_x86_64": "win_amd64.pyd",
    "x86_64-apple-darwin": "darwin.so",
    "arm64-apple-darwin": "darwin.so",
}


def checked_hashes(folder, monkeypatch):
    """Check that each layer has its platform's machine code, and return the hashes of all files."""
    monkeypatch.setattr(store, "folder", lambda: folder)
    hashes = {}
    for kind, platforms in json.loads((folder / "layers.json").read_bytes()).items():
        assert set(platforms) == set(five_platforms.PLATFORMS)
        for name, layers in platforms.items():
            platform = pymw_platforms.load(name)
            files = files_in(Layer(*layer) for layer in layers)
            assert any(path.endswith("/markupsafe/__init__.py") for path in files)
            assert (platform.python in files) == (kind == "conda")
            # conda-forge also has a markupsafe without its compiled module, so look at its Python instead.
            pattern = rf".*/_speedups\..*{SUFFIXES[name]}" if kind == "wheels" else PYTHON
            (compiled,) = (path for path in files if re.fullmatch(pattern, path))
            missing_libraries.needed(files[compiled], compiled, platform)  # raises for another system's file
            for path, content in files.items():
                hashes[kind, name, path] = hashlib.sha256(content).hexdigest()
    return hashes


def test_linux_and_windows_make_the_same_layers_for_the_five_usual_platforms(wheel, tmp_path, monkeypatch):
    system = roots.wine("trixie", "amd64")
    for name in (CERTIFICATES, "etc/resolv.conf", "etc/hosts"):
        (system.path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(f"/{name}", system.path / name)
    with scientist(system, wheel, [f"markupsafe=={metadata.version('markupsafe')}"]) as laptop:
        shutil.copy(five_platforms.__file__, laptop.folder)
        certificates = laptop.wine.path(system.path / CERTIFICATES)
        variables = {"SSL_CERT_FILE": certificates, "PIP_CERT": certificates}
        command = ["C:\\python\\python.exe", "five_platforms.py", "layers"]
        done = laptop.wine.run(command, laptop.folder, variables, SECONDS)
        assert done.returncode == 0, done.stdout + done.stderr
        from_windows = checked_hashes(laptop.folder / "layers", monkeypatch)
    subprocess.run(
        [sys.executable, five_platforms.__file__, tmp_path / "layers"], check=True, timeout=SECONDS
    )
    from_linux = checked_hashes(tmp_path / "layers", monkeypatch)
    assert {file for file, _ in from_windows.items() ^ from_linux.items()} == set()
