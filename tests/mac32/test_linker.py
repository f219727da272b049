"""Our linker for 32-bit Macs: what it makes of an object file runs, and is laid out as the system asks."""

import struct
import subprocess
import sys
from itertools import pairwise
from pathlib import Path

import pytest
from launcher import macho_linker, macho_object
from macholib.MachO import MachO
from pymw_packager import native_programs
from pymw_packager.errors import FormatError

from tests.mac32 import MAC

PLATFORM = "i686-apple-darwin"
CC = [sys.executable, "-m", "ziglang", "cc", "-target", "x86-macos.10.5-ilp32", "-c", "-fno-stack-protector"]
PAGE = 0x1000


@pytest.fixture(scope="module")
def compiled(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    """An object file with each kind of reference."""
    result = tmp_path_factory.mktemp("object") / "arithmetic.o"
    source = Path(__file__).with_name("arithmetic.c")
    subprocess.run([*CC, "-O1", "-fPIC", "-o", result, source], check=True)
    return result.read_bytes()


def test_every_kind_of_reference_leads_where_it_should(compiled: bytes, tmp_path: Path) -> None:
    kinds = {
        (relocation.kind, relocation.relative, relocation.symbol is None, bool(relocation.target))
        for section in macho_object.read(compiled).sections
        for relocation in section.relocations
    }
    assert {kind for kind, *_ in kinds} >= {0, 1, 4} and len(kinds) >= 5, kinds
    program = tmp_path / "program"
    program.write_bytes(macho_linker.link(compiled))
    done = subprocess.run([*MAC, program], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "zero one two three four "), done.stderr


def damaged(compiled: bytes, bits: int) -> bytes:
    """The object file with other bits in the second word of its code's first relocation."""
    first_section = macho_object.HEADER.size + macho_object.SEGMENT.size
    place = macho_object.SECTION.unpack_from(compiled, first_section)[6]
    while struct.unpack_from("<I", compiled, place)[0] & macho_object.SCATTERED:
        place += macho_object.RELOCATION.size
    content = bytearray(compiled)
    (word,) = struct.unpack_from("<I", content, place + 4)
    struct.pack_into("<I", content, place + 4, word ^ bits)
    return bytes(content)


@pytest.mark.parametrize(
    ("bits", "message"),
    [
        (5 << 28, "__text of the object file has a relocation of kind 5, which this linker does not support"),
        (1 << 25, "an address of 8 bytes, not 4"),
    ],
)
def test_a_reference_of_another_kind_is_an_error_that_names_it(
    compiled: bytes, bits: int, message: str
) -> None:
    with pytest.raises(FormatError, match=message):
        macho_linker.link(damaged(compiled, bits))


def test_what_is_no_object_file_for_32_bit_macs_is_refused(compiled: bytes) -> None:
    for content in (b"", b"#!/bin/sh\n" * 9, compiled[:-9000], macho_linker.link(compiled)):
        with pytest.raises(FormatError, match="not a readable object file for 32-bit Intel Macs"):
            macho_linker.link(content)
    with pytest.raises(FormatError, match="no symbol '_start'"):
        macho_linker.link(compiled.replace(b"_start\0", b"_begin\0"))


@pytest.fixture(
    params=[native_programs.launcher, native_programs.interpreter_host], ids=["launcher", "python"]
)
def program(request: pytest.FixtureRequest) -> Path:
    """Each of our programs."""
    made: Path = request.param("i686-apple-darwin")
    return made


def test_the_parts_of_a_program_lie_as_dyld_asks(program: Path) -> None:
    (header,) = MachO(str(program)).headers
    commands = {load.get_cmd_name(): command for load, command, _ in header.commands}
    segments = [command for load, command, _ in header.commands if load.get_cmd_name() == "LC_SEGMENT"]
    names = [segment.segname.rstrip(b"\0") for segment in segments]
    assert names == [b"__PAGEZERO", b"__TEXT", b"__DATA", b"__LINKEDIT"]
    for one, other in pairwise(segments):
        assert one.vmaddr + one.vmsize == other.vmaddr and not other.vmaddr % PAGE
        assert one.fileoff + one.filesize == other.fileoff
        assert one.filesize <= one.vmsize and one.initprot & 6 != 6
    for load, segment, sections in header.commands:
        for section in sections if load.get_cmd_name() == "LC_SEGMENT" else ():
            assert segment.vmaddr <= section.addr and not section.addr % (1 << section.align)
            assert section.addr + section.size <= segment.vmaddr + segment.vmsize
            if section.offset:
                assert section.offset - segment.fileoff == section.addr - segment.vmaddr
    symbols, pointers = commands["LC_SYMTAB"], commands["LC_DYSYMTAB"]
    assert segments[-1].fileoff == symbols.symoff
    assert symbols.symoff + 12 * symbols.nsyms == pointers.indirectsymoff
    assert pointers.indirectsymoff + 4 * pointers.nindirectsyms == symbols.stroff
    assert symbols.stroff + symbols.strsize == program.stat().st_size
    assert commands["LC_VERSION_MIN_MACOSX"].version == 10 << 16 | 5 << 8
