"""The native programs: for each platform, small, the same bytes wherever they are built, for old machines."""

import hashlib
import re
import shutil
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_packager import in_launcher, native_programs
from pymw_packager.errors import PackagerError
from pymw_packager.executables import machine_types
from pymw_packager.files import sha256_of
from pymw_platforms import Platform, all_platforms, load

from platforms.launcher import build
from tests.support.chroot import Chroot
from tests.support.require import require
from tests.support.soak import SOAKING, only_soaking

pytestmark = pytest.mark.slow

CODE_SIGNATURE, OLDEST_SYSTEM = 0x1D, 0x24  # LC_CODE_SIGNATURE, LC_VERSION_MIN_MACOSX of <mach-o/loader.h>
OUTDATED = build.outdated()


@pytest.mark.parametrize("platform", all_platforms(), ids=lambda platform: platform.name)
def test_each_platform_has_a_small_launcher_and_interpreter_host(platform: Platform) -> None:
    for path in (native_programs.launcher(platform.name), native_programs.interpreter_host(platform.name)):
        assert machine_types.fits(machine_types.machines(path), platform)
        assert path.stat().st_size <= 500_000
        assert path.stat().st_mode & 0o111


@pytest.mark.parametrize("platform", all_platforms(), ids=lambda platform: platform.name)
def test_the_launcher_tells_boinc_s_tools_which_protocol_it_speaks(platform: Platform) -> None:
    found = re.findall(rb"API_VERSION_[\d.]+", native_programs.launcher(platform.name).read_bytes())
    assert found == [b"API_VERSION_7.20.0"]


def test_the_repository_has_the_programs_that_were_built_and_no_others() -> None:
    built = build.read_built()
    assert set(built) == set(build.commands()) == {path.name for path in native_programs.PROGRAMS.iterdir()}
    assert {name: sha256_of(native_programs.PROGRAMS / name) for name in built} == {
        name: line.sha256 for name, line in built.items()
    }


@pytest.fixture(scope="module")
def another_cache(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Empty at first. The programs share it, because those of a platform have the same C library."""
    return tmp_path_factory.mktemp("cache")


@pytest.mark.soak
@pytest.mark.parametrize(
    "name",
    [  # built.txt says which programs these sources and this compiler have made
        pytest.param(name, marks=[] if name in OUTDATED else only_soaking("it is up to date"))
        for name in build.commands()
    ],
)
def test_the_sources_make_the_same_program_in_another_folder_and_cache(
    name: str, another_cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    elsewhere = tmp_path / "another folder"
    shutil.copytree(build.SOURCES, elsewhere)
    if SOAKING:
        monkeypatch.setenv("XDG_CACHE_HOME", str(another_cache))
    program = build.build(name, elsewhere)
    assert str(tmp_path).encode() not in program
    assert str(another_cache).encode() not in program
    assert program == (native_programs.PROGRAMS / name).read_bytes(), "run make programs"


@pytest.fixture
def copied(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Sources and programs that a test may change."""
    shutil.copytree(build.SOURCES, tmp_path / "sources")
    shutil.copytree(native_programs.PROGRAMS, tmp_path / "programs")
    monkeypatch.setattr(build, "SOURCES", tmp_path / "sources")
    monkeypatch.setattr(build, "BUILT", tmp_path / "sources" / build.BUILT.name)
    monkeypatch.setattr(build, "PROGRAMS", tmp_path / "programs")
    return tmp_path


def test_programs_are_built_when_their_sources_have_changed(
    copied: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(build, "build", lambda name: name.encode())
    build.main()
    capsys.readouterr()
    build.main()
    assert capsys.readouterr().out == ""
    with (copied / "sources" / "os" / "folder_tree.zig").open("a", encoding="utf-8") as source:
        source.write("// changed\n")
    assert set(build.outdated()) == set(build.commands())
    build.main()
    assert len(capsys.readouterr().out.splitlines()) == len(build.commands())
    assert build.outdated() == {}
    for name in build.commands():
        assert (copied / "programs" / name).read_bytes() == name.encode()


def test_a_source_that_does_not_compile_is_an_error_that_names_it(copied: Path) -> None:
    (copied / "sources" / "os" / "folder_tree.zig").write_text("nonsense", encoding="utf-8")
    with pytest.raises(PackagerError, match=r"python-windows_intelx86\.exe could not be built"):
        build.build("python-windows_intelx86.exe", copied / "sources")


def objdump(option: str, path: Path) -> str:
    """What binutils' objdump prints about a program."""
    require(shutil.which("objdump"), "objdump (apt-get install binutils)")
    return subprocess.run(["objdump", option, path], capture_output=True, text=True, check=True).stdout


def pe_field(data: bytes, offset: int, form: str) -> tuple[int, ...]:
    """Fields of a PE file, counted from its signature."""
    (start,) = struct.unpack_from("<I", data, 0x3C)
    return struct.unpack_from(form, data, start + offset)


@pytest.mark.parametrize(("name", "version"), [("windows_intelx86", (5, 1)), ("windows_x86_64", (5, 2))])
def test_windows_programs_ask_for_windows_xp(name: str, version: tuple[int, int]) -> None:
    for path in (native_programs.launcher(name), native_programs.interpreter_host(name)):
        data = path.read_bytes()
        assert pe_field(data, 24 + 40, "<HH") == version
        assert pe_field(data, 24 + 48, "<HH") == version


def test_windows_programs_use_only_the_declared_calls_of_windows_xp() -> None:
    named = set(re.findall(r'extern "\w+" fn (\w+)', (build.SOURCES / "os" / "windows_api.zig").read_text()))
    for path in (
        native_programs.launcher("windows_intelx86"),
        native_programs.interpreter_host("windows_intelx86"),
    ):
        imported = set(re.findall(r"^\s+[0-9a-f]+\s+\d+  (\w+)$", objdump("-p", path), re.MULTILINE))
        assert "CreateFileW" in imported or "LoadLibraryExW" in imported
        # These two are the std's allocator; they have been there since Windows NT.
        assert imported - named <= {"NtAllocateVirtualMemory", "NtFreeVirtualMemory"}


@pytest.mark.parametrize("name", ["i686-pc-linux-gnu", "windows_intelx86"])
def test_32_bit_x86_programs_need_no_sse(name: str) -> None:
    for path in (native_programs.launcher(name), native_programs.interpreter_host(name)):
        code = objdump("-d", path)
        assert len(code) > 10_000
        assert "%xmm" not in code


@pytest.mark.parametrize("name", ["windows_intelx86", "windows_x86_64"])
def test_windows_launchers_load_only_libraries_that_windows_never_takes_from_the_project_folder(
    name: str,
) -> None:
    libraries = set(re.findall(r"DLL Name: (\S+)", objdump("-p", native_programs.launcher(name))))
    # All of them are in the system's list of known DLLs, or loaded before any search.
    assert "kernel32.dll" in {library.lower() for library in libraries}
    assert {library.lower() for library in libraries} <= {"kernel32.dll", "advapi32.dll", "ntdll.dll"}


def load_commands(data: bytes) -> Iterator[tuple[int, int]]:
    """Kind and offset of each load command of a 64-bit Mach-O file."""
    (count,) = struct.unpack_from("<I", data, 16)
    offset = 32
    for _ in range(count):
        kind, size = struct.unpack_from("<II", data, offset)
        yield kind, offset
        offset += size


def test_programs_for_arm64_macs_are_signed() -> None:
    name = "arm64-apple-darwin"
    for path in (native_programs.launcher(name), native_programs.interpreter_host(name)):
        data = path.read_bytes()
        signed = [offset for kind, offset in load_commands(data) if kind == CODE_SIGNATURE]
        (start, size) = struct.unpack_from("<II", data, signed[0] + 8)
        # CSMAGIC_EMBEDDED_SIGNATURE, big-endian.
        assert struct.unpack_from(">I", data, start) == (0xFADE0CC0,)
        assert start + size == len(data)


def test_programs_for_intel_macs_ask_for_no_newer_system_than_current_boinc_clients() -> None:
    name = "x86_64-apple-darwin"
    for path in (native_programs.launcher(name), native_programs.interpreter_host(name)):
        data = path.read_bytes()
        oldest = [offset for kind, offset in load_commands(data) if kind == OLDEST_SYSTEM]
        assert struct.unpack_from("<I", data, oldest[0] + 8) == (10 << 16 | 13 << 8,)


@pytest.mark.parametrize("name", ["i686-pc-linux-gnu", "x86_64-pc-linux-gnu"])
def test_linux_programs_need_nothing_of_the_system(name: str, empty_chroot: Chroot) -> None:
    require(load(name).bits == 32 or struct.calcsize("P") == 8, "a 64-bit machine")
    shutil.copy2(native_programs.launcher(name), empty_chroot.path / "tmp" / "launcher")
    launcher = empty_chroot.path / "tmp" / "launcher"
    text = f"format = 1\nworker = w.zip\nworker_sha256 = {hashlib.sha256(b'').hexdigest()}\n"
    launcher.write_bytes(in_launcher.put(launcher.read_bytes(), text.encode()))
    done = empty_chroot.run(["/tmp/launcher", "--explain"])
    assert "failed to read the worker archive /tmp/w.zip" in done.stderr
    (empty_chroot.path / "tmp" / "w.zip").write_bytes(b"")
    done = empty_chroot.run(["/tmp/launcher", "--explain"])
    assert (done.returncode, done.stdout.splitlines()[-1]) == (206, "choice: none fits")
    shutil.copy2(native_programs.interpreter_host(name), empty_chroot.path / "tmp" / "python")
    done = empty_chroot.run(["/tmp/python"])
    assert done.returncode == 126
    assert "failed to start the embedded Python" in done.stderr
