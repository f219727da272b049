"""A build imports its packages where this computer can run its Python."""

import shutil
import zipfile
from dataclasses import replace
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager.errors import InterpreterError
from pymw_packager.interpreters import Runtime, runtime, trying

from tests.packager.interpreters import small_wheels

LINUX = pymw_platforms.load("x86_64-pc-linux-gnu")


def test_a_package_that_cannot_be_imported_is_refused_unless_it_only_came_along(
    x86_64_runtime: Runtime, tmp_path: Path
) -> None:
    python = replace(x86_64_runtime, folder=shutil.copytree(x86_64_runtime.folder, tmp_path / "runtime"))

    def install(name: str, code: str, *needs: str) -> None:
        files = {f"{name}/__init__.py": code, "setup.py": "raise SystemExit"}
        with zipfile.ZipFile(small_wheels.make(tmp_path, name, needs=needs, files=files)) as wheel:
            wheel.extractall(runtime.prefix(python.folder, LINUX, python.minor).packages)

    install("wanted", "print('hello')", "optional>=1")
    install("optional", "import absent")
    (note,) = trying.import_packages(python, LINUX)
    assert note.startswith("note: optional cannot be imported") and "No module named 'absent'" in note
    # Debian installs many modules without metadata.
    (runtime.prefix(python.folder, LINUX, python.minor).packages / "bare.py").write_text("import _bare")
    assert "note: bare cannot be imported" in "".join(trying.import_packages(python, LINUX))
    install("broken", "open('/usr/share/broken/data')")
    with pytest.raises(InterpreterError, match=r"^broken cannot be imported on x86_64.*FileNotFoundError"):
        list(trying.import_packages(python, LINUX))
    assert list(trying.import_packages(python, pymw_platforms.load("arm64-apple-darwin"))) == []
