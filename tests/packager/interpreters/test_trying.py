"""A build imports its packages where this computer can run its Python."""

import json
import shutil
import subprocess
import sys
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


@pytest.mark.parametrize("code", ["", "import absent"], ids=["good", "broken"])
@pytest.mark.parametrize(
    ("module", "others"),
    [
        ("single.py", {}),
        ("space/inner/__init__.py", {}),
        ("space/cloud/inner/__init__.py", {"space/cloud/inner/data/more/__init__.py": ""}),
        ("other/__init__.py", {"tests/__init__.py": "", "docs/conf.py": ""}),
        ("other/__init__.py", {"a_script.py": "raise SystemExit"}),
        ("examples/__init__.py", {}),
    ],
)
def test_only_a_packages_own_code_decides_whether_it_works(module, others, code, tmp_path):
    folder = tmp_path / "site-packages"
    files = {module: code, **others, "wanted-1.dist-info/METADATA": "Name: wanted\n"}
    files["wanted-1.dist-info/RECORD"] = "".join(f"{name},,\n" for name in files)
    for name, text in files.items():
        runtime.write(folder / name, text.encode())
    (folder / "modules").write_text(json.dumps(trying.built_in(tmp_path).modules))
    subprocess.run([sys.executable, "-ES", "-c", trying.PROGRAM], cwd=folder, check=True, timeout=60)
    assert list(json.loads((folder / "failures").read_text())) == (["wanted"] if code else [])
