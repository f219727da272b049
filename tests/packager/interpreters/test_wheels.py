"""Runtimes for 32-bit Windows, made of wheels."""

import re
import sys
import sysconfig
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager import cache, interpreters
from pymw_packager.errors import FetchError, InterpreterError
from pymw_packager.files import sha256_of
from pymw_packager.interpreters import Runtime, library, wheels

from tests.packager.interpreters import probing
from tests.support.wine import Wine

pytestmark = pytest.mark.slow

MINOR = f"{sys.version_info.major}.{sys.version_info.minor}"


def contents(folder: Path) -> dict[str, str]:
    return {p.relative_to(folder).as_posix(): sha256_of(p) for p in folder.rglob("*") if p.is_file()}


def test_it_is_a_whole_python_under_32_bit_windows(windows_runtime: Runtime, wine: Wine) -> None:
    folder = probing.copy(windows_runtime, wine.c)
    python, probe = wine.path(folder / "python.exe"), wine.path(wine.c / "probe.py")
    facts = probing.check(
        lambda argv: wine.run(argv, timeout=180), python, probe, windows_runtime, system="windows", bits=32
    )
    assert facts["prefix"] == "C:\\a runtime"
    inside = [probing.relative(path, "C:\\a runtime") for path in facts["path"][1:]]
    assert inside == [f"python{MINOR.replace('.', '')}.zip", "DLLs", "Lib", ""]
    assert facts["path"][0] == "C:\\"


def test_the_registry_and_the_environment_of_the_volunteer_do_not_get_in(
    windows_runtime: Runtime, wine: Wine
) -> None:
    folder = probing.copy(windows_runtime, wine.c)
    key = f"HKCU\\Software\\Python\\PythonCore\\{MINOR}-32\\PythonPath"
    for name in (key, f"{key}\\Extra"):
        wine.set_registry(name, "", "C:\\elsewhere")
    code = "import sys, json; print(json.dumps(sys.path))"
    done = wine.run(
        [wine.path(folder / "python.exe"), "-E", "-c", code],
        environment={"PYTHONPATH": "C:\\elsewhere", "PYTHONHOME": "C:\\elsewhere"},
    )
    assert "python" in done.stdout, done.stderr
    assert "elsewhere" not in done.stdout


def test_only_cpythons_own_files_travel(windows_runtime: Runtime) -> None:
    names = [
        path.relative_to(windows_runtime.folder).as_posix() for path in windows_runtime.folder.rglob("*")
    ]
    dlls = {name.lower() for name in names if name.endswith(".dll")}
    known = r"(python3\d+|vcruntime140|msvcp140|dlls/(libcrypto|libssl|libffi|sqlite3)[-\d_]*)\.dll"
    assert dlls and all(re.fullmatch(known, name) for name in dlls), dlls
    assert not [name for name in names if re.search(r"panda|p3|_tkinter|_test|\.py$|\._pth$", name)]


def test_the_same_inputs_make_the_same_bytes_wherever_they_are_made(
    windows_runtime: Runtime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "another temporary folder").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "another temporary folder"))
    monkeypatch.setattr("tempfile.tempdir", None)
    monkeypatch.setenv("PYTHONHASHSEED", "4711")
    monkeypatch.setattr(cache, "BUILT", str(tmp_path / "built"))  # an empty folder: nothing is reused
    platform = pymw_platforms.load("windows_intelx86")
    again = interpreters.build(platform, "auto", MINOR, [], tmp_path / "again", lambda step: None)
    assert contents(again.folder) == contents(windows_runtime.folder)
    packed = next(windows_runtime.folder.glob("python3*.zip")).read_bytes()
    assert str(Path(library.__file__).parents[3]).encode() not in packed
    assert sysconfig.get_path("stdlib").encode() not in packed


def test_what_no_wheel_brings_is_one_sentence_and_leaves_nothing(tmp_path: Path) -> None:
    platform = pymw_platforms.load("windows_intelx86")
    with pytest.raises(
        InterpreterError, match=r"has Python 3\.10, .* for windows_intelx86, not 3\.8; choose one"
    ):
        interpreters.build(platform, "auto", "3.8", [], tmp_path / "runtime", lambda step: None)
    assert list(tmp_path.iterdir()) == []


def test_without_a_network_it_says_so_in_one_sentence(
    closed_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cache, "folder", lambda kind: tmp_path)
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.setenv("PIP_FIND_LINKS", "")
    monkeypatch.setenv("PIP_INDEX_URL", closed_url)
    monkeypatch.setenv("PIP_NO_CACHE_DIR", "1")
    with pytest.raises(FetchError, match=r"/panda3d/ failed: the connection was refused; .* PIP_INDEX_URL"):
        wheels.fetch_pinned("cpython", "win32", MINOR, lambda step: None)
    assert list(tmp_path.rglob("*.whl")) == []


@pytest.mark.parametrize(
    ("name", "travels"),
    [
        ("_ssl.pyd", True),
        ("_ssl.cp314-win_amd64.pyd", True),
        ("_ssl.cp314t-win_amd64.pyd", False),
        ("_ssl.cpython-314-darwin.so", True),
        ("_ssl.cpython-314t-darwin.so", False),
    ],
)
def test_modules_for_the_free_threaded_python_stay_behind(name: str, travels: bool) -> None:
    assert wheels._is_wanted(name, lean=False) == travels
