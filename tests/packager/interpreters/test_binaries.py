"""What ELF, Mach-O and PE files are linked to, and the parts of universal files."""

import io
import shutil
import struct
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw_packager import native_programs
from pymw_packager.errors import FormatError
from pymw_packager.executables import elf, machine_types, macho, pe
from pymw_packager.interpreters import Runtime
from pymw_platforms import load

from tests.packager.programs import linked
from tests.support.require import require

pytestmark = pytest.mark.slow

X86_64, ARM64 = 0x01000007, 0x0100000C


@pytest.mark.parametrize("fixture", ["i686_runtime", "x86_64_runtime"])
def test_links_are_those_that_readelf_sees(fixture: str, request: pytest.FixtureRequest) -> None:
    require(shutil.which("readelf"), "readelf (apt-get install binutils)")
    runtime: Runtime = request.getfixturevalue(fixture)
    for file in [runtime.folder / "bin/python", *sorted((runtime.folder / "lib").glob("lib*.so*"))]:
        command: list[str | Path] = ["readelf", "--dynamic", "--wide", file]
        said = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        needed = [line.split("[")[1].rstrip("]") for line in said.splitlines() if "(NEEDED)" in line]
        assert list(elf.links(file.read_bytes(), file.name).needed) == needed


def test_only_programs_name_a_loader(i686_runtime: Runtime) -> None:
    program = elf.links((i686_runtime.folder / "bin/python").read_bytes(), "python")
    assert program.loader == "/lib/ld-linux.so.2"
    assert elf.links((i686_runtime.folder / "lib/libz.so.1").read_bytes(), "libz").loader == ""


def test_a_damaged_elf_file_is_one_sentence(x86_64_runtime: Runtime) -> None:
    content = (x86_64_runtime.folder / "lib/libz.so.1").read_bytes()
    for damaged in (b"", b"text", content[:40], content[:100], content[:2000]):
        with pytest.raises(FormatError, match=r"^libz is not a readable ELF file .*; fetch it again\.$"):
            elf.links(damaged, "libz")


def universal(*slices: tuple[int, bytes], large: bool = False) -> bytes:
    """Return a universal Mach-O file of these slices. large: as `fat_arch_64` of <mach-o/fat.h>."""
    head, body, place = struct.pack(">II", 0xCAFEBABF if large else 0xCAFEBABE, len(slices)), b"", 4096
    for cputype, content in slices:
        where = place + len(body), len(content), 12
        head += struct.pack(">ii", cputype, 3) + struct.pack(*(">QQI4x" if large else ">III", *where))
        body += content.ljust(4096, b"\0")
    return head.ljust(place, b"\0") + body


@pytest.mark.parametrize("large", [False, True])
def test_a_universal_file_is_cut_down_to_one_processor(large: bool) -> None:
    content = universal((X86_64, b"intel" * 10), (ARM64, b"apple" * 9), large=large)
    assert machine_types.machines_of(io.BytesIO(content)) == {("Mach-O", X86_64), ("Mach-O", ARM64)}
    assert macho.thin(content, X86_64, "some.dylib") == b"intel" * 10
    assert macho.thin(content, ARM64, "some.dylib") == b"apple" * 9


def test_other_files_stay_as_they_are() -> None:
    for content in (b"", b"\xca\xfe", b"\xcf\xfa\xed\xfe" + bytes(100), b"text of some length"):
        assert macho.thin(content, ARM64, "file") == content


def test_a_universal_file_without_the_processor_or_damaged_is_one_sentence() -> None:
    content = universal((X86_64, b"intel" * 10))
    with pytest.raises(FormatError, match=r"some\.dylib has no program for CPU type 0x100000c"):
        macho.thin(content, ARM64, "some.dylib")
    with pytest.raises(FormatError, match="truncated"):
        macho.thin(content[:4100], X86_64, "some.dylib")
    with pytest.raises(FormatError, match="not a readable universal"):
        macho.thin(content[:20], X86_64, "some.dylib")


NAMES = st.lists(st.text(st.characters(min_codepoint=33, max_codepoint=0x2FF), min_size=1), max_size=5)
SYSTEMS = ["i686-pc-linux-gnu", "x86_64-pc-linux-gnu", "x86_64-apple-darwin", "i686-apple-darwin"]


def needed(platform: str, content: bytes) -> tuple[str, ...]:
    if "linux" in platform:
        return elf.links(content, "library").needed
    return macho.needed(content, "library")


@pytest.mark.parametrize("platform", SYSTEMS)
@settings(max_examples=50, deadline=None, derandomize=True)
@given(names=NAMES)
def test_a_library_says_what_it_was_linked_to(platform: str, names: list[str]) -> None:
    assert needed(platform, linked(load(platform), *names)) == tuple(names)


@pytest.mark.parametrize("platform", [*SYSTEMS, "windows_x86_64"])
@settings(max_examples=150, deadline=None, derandomize=True)
@given(
    changes=st.lists(st.tuples(st.integers(0, 600), st.integers(0, 255)), max_size=8), end=st.integers(0, 600)
)
def test_a_damaged_library_is_read_or_is_one_sentence(
    platform: str, changes: list[tuple[int, int]], end: int
) -> None:
    windows = platform.startswith("windows")
    whole = native_programs.launcher(platform).read_bytes() if windows else linked(load(platform), "a", "bc")
    damaged = bytearray(whole)
    for place, value in changes:
        damaged[place % len(whole)] = value
    for content in (bytes(damaged), bytes(damaged[:end])):
        try:
            pe.needed(content, "library") if windows else needed(platform, content)
        except FormatError as error:
            assert str(error).startswith("library is not a readable ")
            assert str(error).endswith("; fetch it again.") and "\n" not in str(error)


def test_a_file_that_is_cut_off_is_damaged() -> None:
    for platform in SYSTEMS:
        content = linked(load(platform), "libz")
        with pytest.raises(FormatError):
            needed(platform, content[:-2])
    with pytest.raises(FormatError, match="cut off"):
        pe.needed(native_programs.launcher("windows_x86_64").read_bytes()[:5000], "library")


def test_reading_a_library_runs_no_script_of_the_user(tmp_path: Path) -> None:
    for name in ("code.py", "cmd.py"):
        (tmp_path / name).write_text("raise SystemExit('it ran')")
    (tmp_path / "library").write_bytes(linked(load("x86_64-pc-linux-gnu"), "libz"))
    program = "from pymw_packager.executables import elf; print(elf.links(open('library', 'rb').read(), ''))"
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, check=False)
    assert b"libz" in done.stdout, done.stderr
