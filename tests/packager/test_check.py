"""--check finds no faults in a good app version, and has a message for each kind of damage."""

import dataclasses
import hashlib
import os
import re
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from pymw_packager import in_launcher, launcher_config, payload, version_xml, worker_archive
from pymw_packager.check import app_versions, check
from pymw_packager.errors import StorageError
from pymw_packager.interpreters import Runtime
from pymw_packager.launcher_config import MODULES, LauncherConfig, PayloadEntry
from pymw_packager.names import launcher_name
from pymw_packager.progress import Progress
from pymw_packager.version_xml import VersionXml
from pymw_platforms import Platform, all_platforms, load

from tests.packager.programs import linked, native_program
from tests.support.packages import LEVEL

pytestmark = pytest.mark.slow

LINUX, WINDOWS, MAC = load("i686-pc-linux-gnu"), load("windows_intelx86"), load("i686-apple-darwin")


def plant_runtime(folder: Path, platform: Platform) -> Path:
    """The least that --check takes for a runtime."""
    (folder / "lib").mkdir(parents=True)
    (folder / platform.python).write_bytes(native_program(platform))
    (folder / platform.python).chmod(0o755)
    (folder / "lib" / "zlib.so.1").write_bytes(native_program(platform))
    (folder / "lib" / "t64.exe").write_bytes(native_program(load("windows_x86_64")))
    return folder


def plant(output: Path, platform: Platform, runtime: Path | None) -> Path:
    """Write an app version 1.04 by hand, with headers for programs."""
    folder = output / "pymw" / "1.04" / platform.name
    folder.mkdir(parents=True)
    launcher = launcher_name("1.04", platform)
    worker, archive = worker_archive.build()
    (folder / worker).write_bytes(archive)
    entry = None
    if runtime:
        packed = payload.pack(runtime, "pymw_python3.11.9", folder, platform, Progress(), level=LEVEL)
        entry = PayloadEntry(
            name=packed.path.name,
            sha256=packed.sha256,
            size=packed.size,
            python=platform.python,
            version="3.11",
        )
    modules = MODULES[platform.system]
    sha256 = hashlib.sha256(archive).hexdigest()
    config = LauncherConfig(
        worker=worker, worker_sha256=sha256, python_min="2.5", modules=modules, payload=entry
    )
    others = (worker, *((entry.name,) if entry else ()))
    program = native_program(platform)
    room = in_launcher.BEGIN + bytes(2000) + in_launcher.END
    program = in_launcher.put(program + room, config.text().encode())
    (folder / launcher).write_bytes(program)
    (folder / launcher).chmod(0o755)
    (folder / "version.xml").write_text(VersionXml(launcher, others).text())
    return folder


@pytest.fixture(scope="module")
def planted(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("planted")
    return plant(folder, WINDOWS, plant_runtime(folder / "runtime", WINDOWS))


@pytest.fixture
def windows(planted: Path, tmp_path: Path) -> Path:
    """An app version that a test may damage."""
    return Path(shutil.copytree(planted, tmp_path / "pymw" / "1.04" / "windows_intelx86"))


def test_files_that_a_mac_leaves_in_folders_are_ignored(windows: Path) -> None:
    for name in (".DS_Store", "._version.xml"):
        (windows / name).touch()
    assert check(windows).faults == ()


def only(folder: Path, pattern: str) -> Path:
    (path,) = folder.glob(pattern)
    return path


def configure(folder: Path, **changes: Any) -> None:
    """Change entries of the launcher's configuration; those of the payload have its prefix."""
    config = launcher_config.of_app_version(folder)
    assert config.payload
    entry = {name.removeprefix("payload_"): value for name, value in changes.items() if "payload_" in name}
    plain = {name: value for name, value in changes.items() if "payload_" not in name}
    changed = dataclasses.replace(config.payload, **entry)
    set_text(folder, dataclasses.replace(config, payload=changed, **plain).text())


def set_text(folder: Path, text: str) -> None:
    """Put another configuration into the launcher."""
    launcher = only(folder, "*.exe")
    launcher.write_bytes(in_launcher.put(launcher.read_bytes(), text.encode()))


def rewrite(path: Path, old: str, new: str) -> None:
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new))


def exchange(path: Path, old: bytes, new: bytes) -> None:
    content = path.read_bytes()
    assert old in content
    path.write_bytes(content.replace(old, new))


def flip(path: Path, place: int) -> None:
    content = bytearray(path.read_bytes())
    content[place] ^= 1
    path.write_bytes(content)


@pytest.mark.parametrize("platform", all_platforms(), ids=lambda platform: platform.name)
def test_a_good_app_version_has_no_faults(platform: Platform, tmp_path: Path) -> None:
    folder = plant(tmp_path, platform, plant_runtime(tmp_path / "runtime", platform))
    verdict = check(folder)
    assert verdict.faults == ()
    assert {file.name for file in verdict.files} == {path.name for path in folder.iterdir()}


def test_signatures_beside_the_files_are_no_fault(windows: Path) -> None:
    for name in version_xml.read(windows / "version.xml").files:
        (windows / f"{name}.sig").write_bytes(b"...")
    assert check(windows).faults == ()


DAMAGES: list[tuple[str, Callable[[Path], object]]] = [
    (r"tar\.zst is damaged: its SHA-256 is", lambda f: flip(only(f, "*.zst"), -9)),
    (r"where the configuration says", lambda f: configure(f, payload_sha256="0" * 64)),
    (r"unpacks to \d+ bytes, where the configuration says 5", lambda f: configure(f, payload_size=5)),
    (r"lacks the interpreter pythonw\.exe", lambda f: configure(f, payload_python="pythonw.exe")),
    (r"tar\.zst is listed in version\.xml and missing", lambda f: only(f, "*.zst").unlink()),
    (r"zip is damaged: its SHA-256 is", lambda f: flip(only(f, "*.zip"), 5000)),
    (r"zip holds a damaged", lambda f: flip(only(f, "*.zip"), 5000)),
    (r"readme is not listed in version\.xml", lambda f: (f / "readme").write_text("")),
    (r"exe is no native program, not for Windows, 32-bit", lambda f: flip(only(f, "*.exe"), 0)),
    (
        r"exe is PE for Windows, 64-bit x86, not for Windows, 32-bit x86",
        lambda f: exchange(only(f, "*.exe"), native_program(WINDOWS), native_program(load("windows_x86_64"))),
    ),
    (r"does not hold the text API_VERSION_7\.20\.0", lambda f: flip(only(f, "*.exe"), 316)),
    (r"exe has no execute permission", lambda f: only(f, "*.exe").chmod(0o644)),
    (r"has api_version '7\.2' instead of 7\.20\.0", lambda f: rewrite(f / "version.xml", "7.20.0", "7.2")),
    (
        r"starts pymw_1\.04_x\.exe instead",
        lambda f: rewrite(f / "version.xml", "windows_intelx86.e", "x.e"),
    ),
    (r"does not ask for the module ctypes", lambda f: configure(f, modules=("zlib",))),
    (r"python_min 3\.8 instead of 2\.5", lambda f: configure(f, python_min="3.8")),
    (r"version\.xml cannot be read", lambda f: (f / "version.xml").unlink()),
    (r"version\.xml is not XML", lambda f: (f / "version.xml").write_text("<version>")),
    (r"exe cannot be read", lambda f: only(f, "*.exe").unlink()),
    (r"in pymw_1\.04_windows_intelx86\.exe does not begin with format = 1", lambda f: set_text(f, "")),
    (r"unknown entry 'colour'", lambda f: set_text(f, "format = 1\ncolour = red\n")),
    (r"zip has the SHA-256 .*, where the configuration", lambda f: configure(f, worker_sha256="0" * 64)),
]


@pytest.mark.skipif(os.name == "nt", reason="Windows has no execute permission")
@pytest.mark.parametrize(("fault", "damage"), DAMAGES, ids=[fault for fault, _ in DAMAGES])
def test_each_damage_is_one_sentence(fault: str, damage: Callable[[Path], object], windows: Path) -> None:
    damage(windows)
    faults = check(windows).faults
    assert any(re.search(fault, sentence) for sentence in faults), faults
    assert all(sentence.endswith(".") and "\n" not in sentence for sentence in faults)


def test_a_library_of_another_machine_in_the_payload_is_named(tmp_path: Path) -> None:
    runtime = plant_runtime(tmp_path / "runtime", LINUX)
    (runtime / "lib" / "_ssl.so").write_bytes(native_program(load("x86_64-pc-linux-gnu")))
    (fault,) = check(plant(tmp_path, LINUX, runtime)).faults
    assert fault.endswith("lib/_ssl.so is ELF for Linux, 64-bit x86, not for Linux, 32-bit x86.")


def test_a_library_that_windows_lacks_and_the_payload_too_is_named(
    windows_runtime: Runtime, tmp_path: Path
) -> None:
    runtime = plant_runtime(tmp_path / "runtime", WINDOWS)
    (library,) = windows_runtime.folder.glob("python3*.dll")
    shutil.copy(library, runtime)
    (fault,) = check(plant(tmp_path / "without", WINDOWS, runtime)).faults
    assert f" lacks vcruntime140.dll, which {library.name} is linked to; build a new version" in fault
    shutil.copy(windows_runtime.folder / "VCRUNTIME140.dll", runtime)
    assert check(plant(tmp_path / "with", WINDOWS, runtime)).faults == ()


@pytest.mark.parametrize(
    ("name", "library", "system"),
    [
        ("i686-pc-linux-gnu", "libz.so.1", "libc.so.6"),
        ("x86_64-pc-linux-gnu", "libz.so.1", "ld-linux-x86-64.so.2"),
        ("arm64-apple-darwin", "@loader_path/libz.1.dylib", "/usr/lib/libSystem.B.dylib"),
    ],
)
def test_a_missing_library_of_python_or_a_package_is_reported(
    name: str, library: str, system: str, tmp_path: Path
) -> None:
    platform = load(name)
    runtime = plant_runtime(tmp_path / "runtime", platform)
    (runtime / "lib" / "zlib.so.1").write_bytes(linked(platform, system))
    (runtime / "lib" / "libc.so.6").write_bytes(linked(platform))
    package = runtime / "lib" / "python3.11" / "site-packages" / "fast.so"
    package.parent.mkdir(parents=True)
    package.write_bytes(linked(platform, library, system))
    verdict = check(plant(tmp_path / "package", platform, runtime))
    assert verdict.faults == ()
    (warning,) = verdict.warnings
    file = library.rpartition("/")[2]
    assert f"lacks {file}, which lib/python3.11/site-packages/fast.so is linked to; tasks that" in warning

    (runtime / "lib" / "zlib.so").write_bytes(linked(platform, system, library))
    verdict = check(plant(tmp_path / "python", platform, runtime))
    (fault,) = verdict.faults
    assert f"lacks {file}, which lib/zlib.so is linked to; build a new version" in fault
    assert verdict.warnings == ()

    (runtime / "lib" / file).write_bytes(linked(platform))
    verdict = check(plant(tmp_path / "whole", platform, runtime))
    assert (verdict.faults, verdict.warnings) == ((), ())


def test_a_library_at_an_absolute_path_is_missing_even_if_the_payload_has_its_name(tmp_path: Path) -> None:
    platform = load("arm64-apple-darwin")
    runtime = plant_runtime(tmp_path / "runtime", platform)
    (runtime / "lib" / "libomp.dylib").write_bytes(linked(platform))
    package = runtime / "lib" / "python3.11" / "site-packages" / "fast.so"
    package.parent.mkdir(parents=True)
    package.write_bytes(linked(platform, "/opt/homebrew/lib/libomp.dylib"))
    (warning,) = check(plant(tmp_path, platform, runtime)).warnings
    assert "lacks /opt/homebrew/lib/libomp.dylib, which lib/python3.11/site-packages/fast.so" in warning


def test_a_python_for_linux_without_a_c_library_uses_the_system_s_libraries(tmp_path: Path) -> None:
    runtime = plant_runtime(tmp_path / "runtime", LINUX)
    (runtime / "lib" / "zlib.so").write_bytes(linked(LINUX, "libc.so.6", "libz.so.1"))
    verdict = check(plant(tmp_path, LINUX, runtime))
    assert (verdict.faults, verdict.warnings) == ((), ())


def test_an_interpreter_that_cannot_be_executed_is_a_fault_where_that_counts(tmp_path: Path) -> None:
    for platform in (LINUX, WINDOWS):
        runtime = plant_runtime(tmp_path / platform.name, platform)
        (runtime / platform.python).chmod(0o644)
        faults = check(plant(tmp_path, platform, runtime)).faults
        assert [fault.split(": ")[1] for fault in faults] == (
            ["python has no execute permission."] if platform is LINUX else []
        )


def test_a_stored_version_with_a_separate_configuration_gets_a_warning(windows: Path) -> None:
    listed = version_xml.read(windows / "version.xml")
    (windows / "a.conf").touch()
    with_file = dataclasses.replace(listed, others=(*listed.others, "a.conf"))
    (windows / "version.xml").write_text(with_file.text())
    verdict = check(windows)
    assert verdict.faults == () and "change the project's code signing key" in verdict.warnings[0]


def test_a_file_listed_twice_is_a_fault(windows: Path) -> None:
    listed = version_xml.read(windows / "version.xml")
    twice = dataclasses.replace(listed, others=(*listed.others, listed.others[0]))
    (windows / "version.xml").write_text(twice.text())
    assert check(windows).faults == ("version.xml lists a file twice.",)


def test_a_needed_file_that_is_not_listed_is_a_fault(windows: Path) -> None:
    listed = version_xml.read(windows / "version.xml")
    (windows / "version.xml").write_text(dataclasses.replace(listed, others=listed.others[:-1]).text())
    faults = check(windows).faults
    assert any("so that no volunteer would get it" in fault for fault in faults)
    assert any("which the launcher needs" in fault for fault in faults)


@pytest.mark.parametrize(
    ("place", "fault"),
    [
        ("pymw/1.04/windows_intel", "did you mean windows_intelx86"),
        ("pymw/latest/windows_intelx86", "'latest' is no"),
    ],
)
def test_a_folder_that_boinc_would_skip_is_a_fault(
    place: str, fault: str, windows: Path, tmp_path: Path
) -> None:
    (tmp_path / place).parent.mkdir(parents=True, exist_ok=True)
    windows.rename(tmp_path / place)
    (sentence,) = check(tmp_path / place).faults
    assert fault in sentence


def test_app_versions_are_found_from_the_output_and_by_themselves(windows: Path, tmp_path: Path) -> None:
    linux = plant(tmp_path, LINUX, None)
    (tmp_path / "pymw" / ".1.05-half.tmp").mkdir()
    assert app_versions(tmp_path) == [linux, windows]
    assert app_versions(windows) == [windows]


@pytest.mark.parametrize("name", ["absent", "file", "empty"])
def test_a_folder_without_app_versions_is_refused(name: str, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    (tmp_path / "empty").mkdir()
    with pytest.raises(
        StorageError, match=f"{name} (is not a directory|has no directory pymw/VERSION/PLATFORM)"
    ):
        app_versions(tmp_path / name)
