"""Folders and archives of portable Pythons."""

import gzip
import io
import shutil
import subprocess
import tarfile
import zipfile
from pathlib import Path

import pymw_platforms
import pytest
import zstandard
from pymw_packager import interpreters
from pymw_packager.errors import FormatError, InterpreterError, PackagerError, UsageError
from pymw_packager.interpreters import Runtime

from tests.support.soak import more
from tests.support.wine import Wine

pytestmark = pytest.mark.slow

LINUX = "x86_64-pc-linux-gnu"


def build(name: str, source: Path, folder: Path, minor: str | None = None) -> Runtime:
    return interpreters.build(pymw_platforms.load(name), str(source), minor, [], folder, lambda step: None)


@pytest.fixture
def standalone(x86_64_runtime: Runtime, tmp_path: Path) -> Path:
    """A folder like python-build-standalone's: python/bin/python3 is a link, the library lies loose."""
    home = tmp_path / "standalone" / "python"
    old, minor = x86_64_runtime.folder, x86_64_runtime.minor
    shutil.copytree(old / "lib" / f"python{minor}", home / "lib" / f"python{minor}")
    with zipfile.ZipFile(old / "lib" / f"python{minor.replace('.', '')}.zip") as library:
        library.extractall(home / "lib" / f"python{minor}")
    (home / "bin").mkdir()
    shutil.copy(old / "bin" / "python", home / "bin" / f"python{minor}")
    (home / "bin" / "python3").symlink_to(f"python{minor}")
    (home / "bin" / "pip").write_text("#!/build/python3")
    (home / "include").mkdir()
    (home / "include" / "Python.h").touch()
    (home / "lib" / "libnew.so.1").write_bytes(b"library")
    (home / "lib" / "libnew.so").symlink_to("libnew.so.1")
    (home / "lib" / "libgcc_s.so").write_text("/* GNU ld script */\nGROUP ( libgcc_s.so.1 )")  # as in conda's
    return home.parent


def pack(folder: Path, archive: Path) -> Path:
    """Write a folder as the kind of archive that the name says."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        tar.add(folder, ".")
    content = buffer.getvalue()
    if archive.suffix == ".gz":
        content = gzip.compress(content, compresslevel=0)
    archive.write_bytes(zstandard.compress(content) if archive.suffix == ".zst" else content)
    return archive


def without_filters(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let tarfile trust every member and say nothing, as it did before it had filters."""
    monkeypatch.delattr(tarfile, "data_filter", raising=False)
    monkeypatch.setattr(tarfile.TarFile, "extraction_filter", lambda _, member, path: member, raising=False)


@pytest.mark.parametrize("form", ["python.tar.gz", "python.tar.zst", *more("folder")])
def test_a_standalone_python_becomes_a_runtime(
    form: str, standalone: Path, x86_64_runtime: Runtime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if form == "python.tar.zst":  # as Debian 12's Python is
        without_filters(monkeypatch)
    source = standalone if form == "folder" else pack(standalone, tmp_path / form)
    made = build(LINUX, source, tmp_path / "runtime")
    assert made.version == x86_64_runtime.version
    code = "import os, sys; print(sys.executable, sys.prefix, os.path.exists(sys.prefix + '/lib/libnew.so'))"
    command: list[str | Path] = [made.folder / "python", "-E", "-c", code]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout == f"{made.folder}/python {made.folder} True\n", done.stderr
    names = {path.name for path in made.folder.rglob("*")}
    assert not names & {"include", "Python.h", "pip", "python3", "libgcc_s.so"}
    assert not [path for path in made.folder.rglob("*") if path.is_symlink()]


def test_an_embeddable_zip_becomes_a_runtime(windows_runtime: Runtime, wine: Wine, tmp_path: Path) -> None:
    minor = windows_runtime.minor.replace(".", "")
    source = tmp_path / "embeddable.zip"
    with zipfile.ZipFile(source, "w") as archive:
        for path in windows_runtime.folder.rglob("*"):
            archive.write(
                path,
                path.name if path.suffix in (".pyd", ".dll") else path.relative_to(windows_runtime.folder),
            )
        archive.writestr(f"python{minor}._pth", f"python{minor}.zip\n.\n")
    made = build("windows_intelx86", source, wine.c / "runtime")
    assert made.version == windows_runtime.version
    code = "import sys, ssl, json; print(sys.path[0] == '', sys.flags.isolated)"
    done = wine.run([wine.path(made.folder / "python.exe"), "-E", "-c", code])
    assert done.stdout.split() == ["True", "0"], done.stderr


def test_a_runtime_of_ours_is_taken_as_it_is(x86_64_runtime: Runtime, tmp_path: Path) -> None:
    made = build(LINUX, x86_64_runtime.folder, tmp_path / "runtime")
    assert made.version == x86_64_runtime.version
    names = [{p.relative_to(f) for p in f.rglob("*")} for f in (made.folder, x86_64_runtime.folder)]
    assert names[0] == names[1]


def test_an_unsuitable_interpreter_is_refused_in_one_sentence(
    standalone: Path, x86_64_runtime: Runtime, tmp_path: Path
) -> None:
    (tmp_path / "empty").mkdir()
    (tmp_path / "text.zip").write_text("no archive")
    (tmp_path / "venv").mkdir()
    (tmp_path / "venv/pyvenv.cfg").touch()
    broken = pack(standalone / "python/bin", tmp_path / "broken.tar.gz")
    broken.write_bytes(broken.read_bytes()[:-100_000])
    cases: list[tuple[str, Path, str | None, type[PackagerError], str]] = [
        (
            "windows_intelx86",
            standalone,
            None,
            InterpreterError,
            "ELF for Linux, 64-bit x86, but one for Windows",
        ),
        (LINUX, tmp_path / "empty", None, InterpreterError, "holds no Python"),
        (LINUX, tmp_path / "missing", None, UsageError, "this directory or archive does not exist"),
        (LINUX, tmp_path / "venv", None, UsageError, "is a virtual environment.*; leave out"),
        (LINUX, standalone / "python/bin/python3", None, UsageError, "is a program; name the directory"),
        (LINUX, tmp_path / "text.zip", None, FormatError, r"cannot be unpacked \(.*\); fetch it again"),
        (LINUX, broken, None, FormatError, "cannot be unpacked"),
        (LINUX, standalone, "3.2", InterpreterError, rf"use --python-version {x86_64_runtime.minor}"),
    ]
    for name, source, minor, kind, sentence in cases:
        with pytest.raises(kind, match=sentence):
            build(name, source, tmp_path / "runtime", minor)
        assert not (tmp_path / "runtime").exists()


@pytest.mark.parametrize("old", [False, True], ids=["this Python", "a Python without tarfile's filters"])
@pytest.mark.parametrize(
    ("name", "kind", "link"),
    [
        ("../out", tarfile.REGTYPE, ""),
        ("/tmp/out", tarfile.REGTYPE, ""),
        ("a/link", tarfile.SYMTYPE, "../../out"),
        ("a/link", tarfile.LNKTYPE, "../out"),
        ("a/device", tarfile.CHRTYPE, ""),
    ],
)
def test_an_archive_that_leaves_its_folder_is_refused(
    name: str, kind: bytes, link: str, old: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if old:
        without_filters(monkeypatch)
    member = tarfile.TarInfo(name)
    member.type, member.linkname = kind, link
    with tarfile.open(tmp_path / "evil.tar", "w") as archive:
        archive.addfile(member)
    with pytest.raises((FormatError, InterpreterError)):
        build(LINUX, tmp_path / "evil.tar", tmp_path / "runtime")
    assert {path.name for path in tmp_path.iterdir()} == {"evil.tar"}


def test_links_that_lead_out_are_refused(standalone: Path, tmp_path: Path) -> None:
    link = standalone / "python" / "lib" / "passwords"
    link.symlink_to("/etc/passwd")
    with pytest.raises(InterpreterError, match="is a link out of"):
        build(LINUX, standalone, tmp_path / "runtime")
    with pytest.raises(FormatError, match="cannot be unpacked"):
        build(LINUX, pack(standalone, tmp_path / "out.tar"), tmp_path / "runtime")


def test_a_python_that_does_not_run_here_is_refused(standalone: Path, tmp_path: Path) -> None:
    shutil.rmtree(next((standalone / "python" / "lib").glob("python3*")) / "encodings")
    with pytest.raises(InterpreterError, match=r"does not run here: .*; name a portable one\.$"):
        build(LINUX, standalone, tmp_path / "runtime")


def test_installed_packages_travel_whole(standalone: Path, x86_64_runtime: Runtime, tmp_path: Path) -> None:
    home, packages = standalone / "python", f"lib/python{x86_64_runtime.minor}/site-packages"
    inside = ["share/proj.db", "bin/tool", "libs/a.lib", "test/__init__.py", "include/a.h", "turtle.py"]
    files = [*(f"{packages}/geo/{name}" for name in inside), "share/geo/grid"]
    record = {f"{packages}/geo-1.0.dist-info/RECORD": "../../../share/geo/grid,,\n"}
    for name, text in (dict.fromkeys([*files, "share/man/python.1"], "") | record).items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)
    (home / packages / "geo/data").symlink_to("share")
    (home / packages / "geo/share/up").symlink_to("..")
    made = build(LINUX, standalone, tmp_path / "runtime").folder
    assert [name for name in [*files, f"{packages}/geo/data/proj.db"] if not (made / name).is_file()] == []
    assert not (made / "share/man").exists()
