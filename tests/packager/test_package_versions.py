"""Platforms of one app version have the same versions of packages, unless the user allows others."""

import sys
import types
from pathlib import Path

import pytest
from pymw_packager import earlier_builds, interpreters
from pymw_packager.interpreters import library
from pymw_platforms import load

from tests.packager.command import run
from tests.packager.programs import native_program

pytestmark = pytest.mark.slow


def python(folder: Path, platform: str, numpy: str, version: str = "3.11.9") -> Path:
    """A Python as far as the packager can tell, with numpy's metadata."""
    minor = "".join(version.split(".")[:2])
    folder.mkdir()
    (folder / "python.exe").write_bytes(native_program(load(platform)))
    (folder / f"python{minor}.dll").write_bytes(native_program(load(platform)) + version.encode() + b"\0")
    metadata = folder / "Lib" / "site-packages" / f"numpy-{numpy}.dist-info" / "METADATA"
    metadata.parent.mkdir(parents=True)
    metadata.write_text(f"Name: numpy\nVersion: {numpy}\n")
    metadata.parent.with_name("tzdata").mkdir()  # or each build would add its hundreds of files
    return folder


def test_the_summary_names_versions_and_other_ones_must_be_allowed(tmp_path: Path) -> None:
    old = python(tmp_path / "old", "windows_intelx86", "1.24.2")
    new = python(tmp_path / "new", "windows_x86_64", "2.4.1")
    output = ["--output", tmp_path / "apps"]
    done = run("--platform", "windows_intelx86", "--interpreter", old, *output)
    assert "Packages: numpy 1.24.2.\n" in done.stdout, done.stderr

    other = ["--platform", "windows_x86_64", "--interpreter", new, *output]
    done = run(*other)
    assert done.returncode == 2
    assert "numpy would be 2.4.1 for windows_x86_64, but is 1.24.2 for windows_intelx86" in done.stderr
    assert not (tmp_path / "apps" / "pymw" / "1.00" / "windows_x86_64").exists()
    assert run(*other, "--app-version", "1.01").returncode == 0

    done = run(*other, "--allow-different-versions")
    assert (done.returncode, "Packages: numpy 2.4.1.\n" in done.stdout) == (0, True), done.stderr
    assert "was there already, unchanged" in run(*other).stdout


def test_versions_are_read_from_wheels_and_from_debian_s_packages(tmp_path: Path) -> None:
    for name in (
        "lib/python3.11/site-packages/Some_Name-1.0rc1.dist-info",
        "lib/python3.11/dist-packages/numpy-1.24.2.egg-info",
        "Lib/site-packages/old-2.0-py3.11.egg-info",
        "Lib/site-packages/numpy/core/lib/pkg-info",
    ):
        (tmp_path / name).mkdir(parents=True)
    assert earlier_builds.versions_in_runtime(tmp_path) == {
        "numpy": "1.24.2",
        "old": "2.0",
        "some-name": "1.0rc1",
    }


def test_a_python_of_another_version_than_this_one_is_said_unless_it_was_asked_for(tmp_path: Path) -> None:
    source = python(tmp_path / "python", "windows_intelx86", "1.0", version="3.8.10")
    steps: list[str] = []
    platform = load("windows_intelx86")
    interpreters.build(platform, str(source), None, [], tmp_path / "one", steps.append)
    (note,) = [step for step in steps if step.startswith("note: ")]
    assert f"gets Python 3.8, but this is Python {library.RUNNING}" in note
    steps.clear()
    interpreters.build(platform, str(source), "3.8", [], tmp_path / "other", steps.append)
    assert not [step for step in steps if step.startswith("note: ")]


def test_a_lean_hashlib_says_what_it_lacks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "_hashlib", None)
    source = library.lean(library.running())["hashlib.py"]
    hashlib = types.ModuleType("hashlib")
    exec(source, hashlib.__dict__)
    assert hashlib.sha256(b"").hexdigest().startswith("e3b0c442")
    assert not hasattr(hashlib, "scrypt")
    with pytest.raises(AttributeError, match=r"has no hashlib\.scrypt; build it without --lean"):
        hashlib.scrypt  # noqa: B018
    with pytest.raises(AttributeError, match="module 'hashlib' has no attribute 'sha0'"):
        hashlib.sha0  # noqa: B018
