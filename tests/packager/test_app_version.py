"""App versions: real launchers, put into their folders."""

import filecmp
import gzip
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest
from pymw_packager import (
    app_version,
    cache,
    launcher_config,
    native_programs,
    payload,
    side_by_side,
    version_xml,
    worker_archive,
)
from pymw_packager.app_version import AppVersion, Recipe
from pymw_packager.check import check
from pymw_packager.errors import FormatError, ImmutableError, InterpreterError, StorageError, UsageError
from pymw_packager.interpreters import runtime
from pymw_packager.progress import Progress
from pymw_platforms import Platform, load

from tests.packager.programs import native_program
from tests.support.packages import LEVEL

pytestmark = pytest.mark.slow

LINUX, MAC = load("x86_64-pc-linux-gnu"), load("i686-apple-darwin")
SMALL = Recipe(platform=LINUX, version="1.04", interpreter="none")


@pytest.fixture(autouse=True)
def _quick_compression(monkeypatch: pytest.MonkeyPatch) -> None:
    """test_payload.py has the usual level, which is slow even for a few bytes."""
    monkeypatch.setattr(payload, "LEVEL", LEVEL)


def build(output: Path, recipe: Recipe = SMALL) -> AppVersion:
    return app_version.build(recipe, output, Progress())


def names(folder: Path) -> set[str]:
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*")}


@pytest.mark.usual
def test_an_app_version_is_laid_out_as_documented(tmp_path: Path) -> None:
    built = build(tmp_path)
    assert built.folder == tmp_path / "pymw" / "1.04" / "x86_64-pc-linux-gnu"
    (worker,) = built.folder.glob("pymw_worker_*.zip")
    launcher = "pymw_1.04_x86_64-pc-linux-gnu"
    assert names(built.folder) == {launcher, worker.name, "version.xml"}
    assert version_xml.read(built.folder / "version.xml").files == (launcher, worker.name)
    assert launcher_config.of_app_version(built.folder).worker == worker.name
    assert os.access(built.folder / launcher, os.X_OK)
    assert check(built.folder).faults == ()
    assert names(tmp_path / "pymw") == {"1.04", "1.04/x86_64-pc-linux-gnu"} | {
        f"1.04/x86_64-pc-linux-gnu/{name}" for name in names(built.folder)
    }


def test_what_a_volunteer_downloads_is_all_but_version_xml(tmp_path: Path) -> None:
    built = build(tmp_path)
    sizes = {path.name: path.stat().st_size for path in built.folder.iterdir()}
    del sizes["version.xml"]
    assert {file.name: file.size for file in built.files} == sizes
    gzipped = [gzip.compress((built.folder / name).read_bytes(), 6) for name in sizes]
    assert built.download == sum(map(len, gzipped)) < sum(sizes.values()) / 2


def test_same_inputs_give_same_bytes_in_any_folder(tmp_path: Path) -> None:
    one, other = build(tmp_path / "one"), build(tmp_path / "two" / "deep")
    assert one.files == other.files
    same, differing, odd = filecmp.cmpfiles(one.folder, other.folder, names(one.folder), shallow=False)
    assert (set(same), differing, odd) == (names(other.folder), [], [])


@pytest.mark.usual
def test_building_the_same_again_changes_nothing(tmp_path: Path) -> None:
    first = build(tmp_path)
    (first.folder / "version.xml.sig").write_text("signed by the project")
    before = {path: path.stat().st_mtime_ns for path in first.folder.iterdir()}
    again = build(tmp_path)
    assert (first.unchanged, again.unchanged) == (False, True)
    assert again.files == first.files
    assert {path: path.stat().st_mtime_ns for path in first.folder.iterdir()} == before


@pytest.mark.parametrize("change", ["other bytes", "one more", "one less"])
def test_another_build_of_the_same_version_is_refused_with_the_remedy(change: str, tmp_path: Path) -> None:
    folder = build(tmp_path).folder
    changed = folder / ("extra" if change == "one more" else "pymw_1.04_x86_64-pc-linux-gnu")
    if change == "one less":
        changed.unlink()
    else:
        changed.write_text("# by hand\n")
    before = names(tmp_path)
    with pytest.raises(ImmutableError, match=rf"differs in {changed.name}\).*give a higher --app-version"):
        build(tmp_path)
    assert names(tmp_path) == before
    assert build(tmp_path, Recipe(platform=LINUX, version="1.05", interpreter="none")).folder.is_dir()


def test_a_platform_whose_python_must_be_named_is_packaged_without_one(tmp_path: Path) -> None:
    built = build(tmp_path, Recipe(platform=MAC, version="1.04"))
    assert built.python is None
    assert check(built.folder).faults == ()


@pytest.mark.parametrize(
    ("recipe", "error"),
    [
        (
            Recipe(platform=LINUX, version="1.04", interpreter="/no/such/python"),
            UsageError,
        ),
        (Recipe(platform=LINUX, version="1.04", interpreter="none", requirements=("numpy",)), UsageError),
        (Recipe(platform=LINUX, version="1.04", interpreter="none", prefer="embedded"), UsageError),
        (Recipe(platform=MAC, version="1.04", requirements=("numpy",)), UsageError),
    ],
)
def test_what_cannot_be_built_leaves_nothing(recipe: Recipe, error: type[Exception], tmp_path: Path) -> None:
    with pytest.raises(error):
        build(tmp_path / "new" / "output", recipe)
    assert not (tmp_path / "new" / "output").exists()
    built = build(tmp_path)
    before = names(tmp_path)
    with pytest.raises(error):
        build(tmp_path, recipe)
    assert names(tmp_path) == before
    assert check(built.folder).faults == ()


def plant_python(folder: Path, platform: Platform, machine: Platform) -> Path:
    """The least that passes for a portable Python 3.11.9 of a machine, laid out as the platform has it."""
    program = native_program(machine) + b"\x003.11.9\0"
    windows = {"python.exe": program, "python311.dll": program, "Lib/os.py": b""}
    unix = {"bin/python3.11": program, "lib/python3.11/os.py": b""}
    for name, content in (windows if platform.system == "windows" else unix).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
        (folder / name).chmod(0o755)
    return folder


def test_a_python_that_the_user_names_gives_the_same_bytes_each_time(tmp_path: Path) -> None:
    platform = load("i686-pc-linux-gnu")
    built = []
    for folder in (tmp_path / "one", tmp_path / "two"):
        python = plant_python(folder / "python", platform, platform)
        recipe = Recipe(platform=platform, version="1.04", interpreter=str(python), prefer="embedded")
        built.append(build(folder / "output", recipe))
    one, other = built
    assert one.python == "3.11.9"
    assert one.files == other.files
    config = launcher_config.of_app_version(one.folder)
    assert config.payload is not None
    assert (config.prefer, config.payload.version, config.payload.python) == (
        "embedded",
        "3.11",
        platform.python,
    )
    assert check(one.folder).faults == ()


def test_a_repeated_build_continues_after_this_machine_s_python_was_updated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker = worker_archive.build()
    monkeypatch.setattr(worker_archive, "build_for", lambda *_: worker)  # which would compile it each time
    windows = load("windows_intelx86")
    python = plant_python(tmp_path / "python", windows, windows)
    package = python / "Lib/site-packages/mine.py"
    package.with_name("tzdata").mkdir(parents=True)  # or each build would add its hundreds of files
    package.write_text("x = 1")
    recipe = Recipe(platform=windows, version="1.04", interpreter=str(python))
    first = build(tmp_path, recipe)
    with (python / "python311.dll").open("ab") as library:
        library.write(b"a security update")
    again = build(tmp_path, recipe)
    assert again.unchanged and again.files == first.files
    assert check(first.folder).faults == ()
    package.write_text("x = 2")
    with pytest.raises(ImmutableError, match="another build of this version"):
        build(tmp_path, recipe)


class Turns(Progress):
    """Notes the bars, of which there is one at a time."""

    def __init__(self) -> None:
        self.steps: list[str] = []
        self.is_busy = False

    def say(self, text: str) -> None:
        self.steps.append(text)

    @contextmanager
    def bar(self, text: str, total: int | None) -> Iterator[Callable[[int], None]]:
        assert not self.is_busy
        self.is_busy, done = True, list[int]()
        yield done.append
        assert sum(done) == total
        self.is_busy = False
        self.say(text)


def test_a_payload_is_compressed_again_only_if_it_would_differ(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    tree = tmp_path / "tree"
    tree.mkdir()
    file = tree / "file"

    def is_compressed() -> bool:
        turns = Turns()
        made = app_version._compressed(tree, "stem", tmp_path, LINUX, turns)
        content = made.path.read_bytes()
        plain = payload.pack(tree, "stem", tmp_path, LINUX, Progress())
        assert (made, content) == (plain, plain.path.read_bytes())
        return bool(turns.steps)

    for change in (
        lambda: file.write_bytes(b"one"),
        lambda: file.write_bytes(b"two"),
        lambda: file.chmod(0o755),
        lambda: file.rename(tree / "other"),
        (tree / "empty").mkdir,
        lambda: monkeypatch.setattr(payload, "LEVEL", 1),
    ):
        change()
        assert (is_compressed(), is_compressed()) == (True, False)
    assert len(list((tmp_path / "cache").rglob("stem.tar.zst"))) == cache.MOST_KEPT


def test_platforms_are_built_side_by_side_and_compressed_in_turn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))  # without their payloads
    recipes = []
    for name in ("windows_intelx86", "i686-pc-linux-gnu"):
        python = plant_python(tmp_path / name, load(name), load(name))
        (python / runtime.layout(load(name).system, "3.11").packages / "tzdata").mkdir(parents=True)
        recipes.append(Recipe(platform=load(name), version="1.04", interpreter=str(python)))
    recipes.append(replace(SMALL, prefer="embedded"))
    turns = Turns()
    *built, refused = side_by_side.build(recipes, tmp_path / "apps", turns)
    assert isinstance(refused, UsageError)
    for recipe, version in zip(recipes, built, strict=False):
        assert isinstance(version, AppVersion)
        assert (version.python, version.folder.is_dir()) == ("3.11.9", True)
        assert any(f"{recipe.platform.name}: compressing" in step for step in turns.steps)


def test_a_python_of_another_machine_is_refused(tmp_path: Path) -> None:
    windows = load("windows_intelx86")
    python = plant_python(tmp_path / "python", windows, load("windows_x86_64"))
    with pytest.raises(InterpreterError, match=r"PE for Windows, 64-bit x86.*32-bit x86 is needed"):
        build(tmp_path / "output", Recipe(platform=windows, version="1.04", interpreter=str(python)))
    assert not (tmp_path / "output").exists()


def test_an_output_that_is_not_a_folder_is_refused(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(StorageError, match=r"file/pymw cannot be written: Not a directory"):
        build(tmp_path / "file")


def test_a_damaged_launcher_is_not_packaged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    programs = tmp_path / "programs"
    shutil.copytree(native_programs.PROGRAMS, programs)
    monkeypatch.setattr(native_programs, "PROGRAMS", programs)
    launcher = native_programs.launcher(LINUX.name)
    content = bytearray(launcher.read_bytes())
    content[len(content) // 2] ^= 1
    launcher.write_bytes(content)
    with pytest.raises(FormatError, match="is damaged; install PyMW again"):
        build(tmp_path / "output")


def test_all_platforms_of_a_version_trust_the_same_keys(tmp_path: Path) -> None:
    build(tmp_path, replace(SMALL, trust=("ab" * 32,)))
    unsigned = replace(SMALL, platform=MAC)
    with pytest.raises(UsageError, match="has other keys: It runs tasks signed"):
        build(tmp_path, unsigned)
    assert build(tmp_path, replace(unsigned, trust=("ab" * 32,))).folder.is_dir()
    assert build(tmp_path, replace(unsigned, version="1.05")).folder.is_dir()


def test_an_app_version_that_a_server_would_refuse_is_not_written(tmp_path: Path) -> None:
    windows = load("windows_intelx86")
    python = plant_python(tmp_path / "python", windows, windows)
    (python / "other.dll").write_bytes(native_program(load("windows_x86_64")))
    with pytest.raises(InterpreterError, match=r"would not work: .*other\.dll is"):
        build(tmp_path / "output", Recipe(platform=windows, version="1.04", interpreter=str(python)))
    assert not (tmp_path / "output").exists()


def test_programs_get_their_execute_bit_where_files_have_none(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(payload, "HAS_EXECUTE_BIT", False)
    files = {"linux": native_program(LINUX), "mac": native_program(MAC), "script": b"#!/bin/sh", "text": b"x"}
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    assert [member.name for member in payload._members(tmp_path) if member.executable] == list(files)[:3]


def test_a_build_that_another_overtakes_at_the_last_moment_is_unchanged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settle = cache.settle

    def overtaken(new: Path, place: Path) -> None:
        shutil.copytree(new, place)
        settle(new, place)

    monkeypatch.setattr(cache, "settle", overtaken)
    assert build(tmp_path).unchanged
