"""App versions with the runtime: what is in them, and runtimes that travel from one machine to another."""

import subprocess
import zipfile
from collections.abc import Sequence
from pathlib import Path
from unittest import mock

import pymw_platforms
import pytest
from pymw_packager import app_version, launcher_config, payload
from pymw_packager.app_version import AppVersion, Recipe
from pymw_packager.check import check
from pymw_packager.cli import main
from pymw_packager.errors import FormatError, UsageError
from pymw_packager.progress import Progress
from pymw_packager.wasi import runtime
from pymw_platforms import Platform

from tests.support.packages import LEVEL
from tests.support.require import require

WINDOWS = pymw_platforms.load("windows_intelx86")
LINUX = pymw_platforms.load("x86_64-pc-linux-gnu")


@pytest.fixture(scope="module")
def built(wasi_runtime: Path, tmp_path_factory: pytest.TempPathFactory) -> AppVersion:
    """A real app version for this computer, without a Python that runs the worker."""
    platform = pymw_platforms.this_host()
    require(platform is not None, "a host that BOINC has a name for")
    assert platform is not None
    recipe = Recipe(platform=platform, version="1.04", interpreter="none", runtime="wasi")
    with mock.patch.object(payload, "LEVEL", LEVEL):
        return app_version.build(recipe, tmp_path_factory.mktemp("apps"), Progress())


def unpacked(version: AppVersion, folder: Path) -> Path:
    """Unpack the payload, and return the program that tasks run in."""
    config = launcher_config.of_app_version(version.folder)
    assert config.payload and config.task_runtime
    for member, content in payload.read(version.folder / config.payload.name):
        path = folder / member.name
        path.parent.mkdir(parents=True, exist_ok=True)
        if content:
            path.write_bytes(content.read())
            path.chmod(0o755 if member.executable else 0o644)
    return folder / config.task_runtime


@pytest.mark.slow
def test_an_app_version_has_the_program_and_its_library(built: AppVersion, tmp_path: Path) -> None:
    assert built.folder.name == f"{built.recipe.platform.name}__wasi"
    assert check(built.folder).faults == ()
    program = unpacked(built, tmp_path)
    with subprocess.Popen(
        [
            program,
            "--library",
            program.with_name("library.zip"),
            "--",
            "-c",
            "import json; print(json.dumps(6 * 7))",
        ],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as process:
        assert process.stdout and process.stdout.read() == b"42\n"
    assert process.returncode == 0
    licence = program.with_name("LICENSE.txt").read_text("utf-8")
    inside = (
        "Clark Cooper",
        "Stefan Krah",
        "INRIA",
        "mimalloc",
        "musl as a whole",
        "zlib",
        "bzip2",
        "Zstandard",
    )
    assert [words for words in ("PYTHON SOFTWARE FOUNDATION LICENSE", *inside) if words not in licence] == []


@pytest.mark.slow
def test_nothing_in_it_names_this_machine(built: AppVersion, tmp_path: Path) -> None:
    program = unpacked(built, tmp_path)
    folders = [str(Path(__file__).parents[3]).encode(), str(Path.home()).encode() + b"/", b"/tmp/pymw"]
    for file in program.parent.iterdir():
        assert [folder for folder in folders if folder in file.read_bytes()] == [], file.name


@pytest.fixture
def small_runtimes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Fake runtimes that build instantly; their contents do not matter for the transfer."""

    def folder(platform: Platform, packages: Sequence[str], progress: Progress) -> Path:
        place = tmp_path / "built" / platform.name
        place.mkdir(parents=True, exist_ok=True)
        (place / f"pymw_task{platform.suffix}").write_bytes(platform.name.encode())
        (place / "LICENSE.txt").write_text("as you like")
        with zipfile.ZipFile(place / "library.zip", "w") as library:
            library.writestr(zipfile.ZipInfo("os.pyc"), b"code")
        return place

    monkeypatch.setattr(runtime, "folder", folder)


def test_a_runtime_goes_to_another_machine(small_runtimes: None, tmp_path: Path) -> None:
    archive = tmp_path / "runtimes.tar.zst"
    runtime.write([LINUX, WINDOWS], (), archive, Progress())
    for platform in (LINUX, WINDOWS):
        runtime.read(archive, platform, (), tmp_path / "read" / platform.name)
        files = {path.name: path.read_bytes() for path in (tmp_path / "read" / platform.name).iterdir()}
        assert files == {
            path.name: path.read_bytes() for path in runtime.folder(platform, (), Progress()).iterdir()
        }


def test_a_missing_platform_or_package_in_an_archive_is_named(small_runtimes: None, tmp_path: Path) -> None:
    archive = tmp_path / "runtimes.tar.zst"
    runtime.write([LINUX], (), archive, Progress())
    with pytest.raises(UsageError, match="has no runtime for windows_intelx86"):
        runtime.read(archive, WINDOWS, (), tmp_path / "read")
    with pytest.raises(UsageError, match="has no numpy: write it with --package numpy"):
        runtime.read(archive, LINUX, ("numpy",), tmp_path / "read")
    archive.write_bytes(archive.read_bytes()[:-40])
    with pytest.raises(FormatError, match="is damaged"):
        runtime.read(archive, LINUX, (), tmp_path / "read")


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        (
            ["--runtime", "wasi", "--network"],
            "tasks in the wasi runtime have no network: leave out --network",
        ),
        (["--runtime", "wasi", "--package", "scipy"], "the wasi runtime supports numpy, but not scipy"),
        (
            ["--runtime", "wasi", "--requirement", __file__],
            "--requirement cannot be combined with --runtime wasi",
        ),
        (["--runtime-from", "x"], "--runtime-from and --runtime-source need --runtime wasi: add it"),
        (
            ["--runtime", "wasi", "--platform", "i686-apple-darwin"],
            "the wasi runtime has no program for macOS",
        ),
    ],
)
def test_contradictory_options_are_refused(
    options: list[str], sentence: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    assert main(["--platform", "windows_intelx86", "--output", str(tmp_path / "apps"), *options]) == 2
    assert sentence in capsys.readouterr().err
    assert not (tmp_path / "apps").exists()
