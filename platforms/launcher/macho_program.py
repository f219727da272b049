"""Writes a program for 32-bit Intel Macs: its sections, and the load commands that the system reads.

    __PAGEZERO   nothing, so that the program crashes when it uses a null pointer
    __TEXT       a page with the header and the load commands; code and constants
    __DATA       variables; the pointers that the loader, dyld, fills in before the program begins
    __LINKEDIT   the names of the symbols that these pointers refer to

Layouts and numbers are those of `<mach-o/loader.h>` and `<mach-o/nlist.h>`. dyld's published source shows
what it expects of a program; all versions from Mac OS X 10.5 to 10.14 load such programs.
"""

import struct
from collections.abc import Sequence
from dataclasses import dataclass

from launcher.macho_object import (
    CPU_X86,
    DYNAMIC_SYMBOLS_COMMAND,
    HEADER,
    MAGIC,
    SECTION,
    SEGMENT,
    SEGMENT_COMMAND,
    SYMBOL,
    SYMBOLS_COMMAND,
    ZERO_FILL,
    Section,
)
from pymw_packager.errors import FormatError

PAGE = 0x1000
BASE = PAGE

LOADER = b"/usr/lib/dyld"
LIBRARY = b"/usr/lib/libSystem.B.dylib"
LIBRARY_VERSIONS = (0x6F0000, 0x10000)  # 111.0, of Mac OS X 10.5; compatible with 1.0
OLDEST_SYSTEM = 10 << 16 | 5 << 8

ANY_X86, EXECUTABLE = 3, 2  # CPU_SUBTYPE_I386_ALL, MH_EXECUTE
BOUND_BY_LIBRARY = 0x85  # MH_NOUNDEFS, MH_DYLDLINK, MH_TWOLEVEL
LIBRARY_COMMAND, LOADER_COMMAND, THREAD_COMMAND, OLDEST_COMMAND = 0xC, 0xE, 0x5, 0x24
REGISTERS, COUNT, INSTRUCTION_POINTER = 1, 16, 10  # x86_THREAD_STATE32: eip is the 11th of 16
READABLE, WRITABLE, EXECUTABLE_PAGES = 1, 2, 4
FROM_FIRST_LIBRARY = 0x100  # the library's ordinal, in the high byte of n_desc
UNDEFINED_EXTERNAL = 0x01  # N_UNDF, N_EXT
FILLED_IN = 0x80000000  # INDIRECT_SYMBOL_LOCAL


@dataclass
class Layout:
    """Sections in the order of their addresses, which are set here.

    Attributes:
        text: read-only sections.
        data: writable sections.
        zeros: writable sections that begin as zeros, and are not in the file.
    """

    text: Sequence[Section]
    data: Sequence[Section]
    zeros: Sequence[Section]

    def __post_init__(self) -> None:
        self.data_start = _up(_place(self.text, BASE + PAGE), PAGE)
        self.zeros_start = _place(self.data, self.data_start)
        self.end = _up(_place(self.zeros, self.zeros_start), PAGE)


def _place(sections: Sequence[Section], address: int) -> int:
    """Put sections one after another and return where the last one ends."""
    for section in sections:
        section.place = _up(address, section.alignment)
        address = section.place + section.size
    return address


def _up(address: int, alignment: int) -> int:
    return -(-address // alignment) * alignment


def write(layout: Layout, imports: Sequence[str], entry: int) -> bytes:
    """Return the program's bytes.

    Args:
        layout: its sections.
        imports: the names that libSystem has, sorted; `Section.pointers` may name them.
        entry: where the program begins.

    Raises:
        FormatError: its sections' headers do not fit into the first page.
    """
    data_offset = layout.data_start - BASE
    links_offset = data_offset + _up(layout.zeros_start - layout.data_start, PAGE)
    indexes, symbols, texts = _links(layout, imports)
    links = symbols + indexes + texts
    commands = [
        _segment(b"__PAGEZERO", (0, BASE), (0, 0), 0, []),
        _segment(b"__TEXT", (BASE, data_offset), (0, data_offset), READABLE | EXECUTABLE_PAGES, layout.text),
        _segment(
            b"__DATA",
            (layout.data_start, layout.end - layout.data_start),
            (data_offset, links_offset - data_offset),
            READABLE | WRITABLE,
            [*layout.data, *layout.zeros],
        ),
        _segment(
            b"__LINKEDIT", (layout.end, _up(len(links), PAGE)), (links_offset, len(links)), READABLE, []
        ),
        _command(
            SYMBOLS_COMMAND,
            struct.pack(
                "<4I", links_offset, len(imports), links_offset + len(symbols) + len(indexes), len(texts)
            ),
        ),
        _command(
            DYNAMIC_SYMBOLS_COMMAND,
            struct.pack("<6I", 0, 0, 0, 0, 0, len(imports))
            + struct.pack("<12I", *[0] * 6, links_offset + len(symbols), len(indexes) // 4, *[0] * 4),
        ),
        _command(LOADER_COMMAND, struct.pack("<I", 12) + LOADER + b"\0"),
        _command(LIBRARY_COMMAND, struct.pack("<4I", 24, 2, *LIBRARY_VERSIONS) + LIBRARY + b"\0"),
        _command(OLDEST_COMMAND, struct.pack("<2I", OLDEST_SYSTEM, OLDEST_SYSTEM)),
        _thread(entry),
    ]
    head = HEADER.pack(
        MAGIC, CPU_X86, ANY_X86, EXECUTABLE, len(commands), sum(map(len, commands)), BOUND_BY_LIBRARY
    ) + b"".join(commands)
    if len(head) > PAGE:
        raise FormatError(f"the object file has too many sections: their names do not fit into {PAGE} bytes.")
    image = bytearray(links_offset)
    image[: len(head)] = head
    for section in (*layout.text, *layout.data):
        start = section.place - BASE
        image[start : start + section.size] = section.content
    return bytes(image + links)


def _links(layout: Layout, imports: Sequence[str]) -> tuple[bytes, bytes, bytes]:
    """Return the symbol of each pointer, the symbols, and their names."""
    indexes = b"".join(
        struct.pack("<I", imports.index(name) if name in imports else FILLED_IN)
        for section in layout.data
        for name in section.pointers
    )
    symbols, texts = b"", b"\0"
    for name in imports:
        symbols += SYMBOL.pack(len(texts), UNDEFINED_EXTERNAL, 0, FROM_FIRST_LIBRARY, 0)
        texts += name.encode() + b"\0"
    return indexes, symbols, texts


def _segment(
    name: bytes, memory: tuple[int, int], file: tuple[int, int], access: int, sections: Sequence[Section]
) -> bytes:
    """Return the command that maps a part of the file; ``memory`` and ``file`` are start and size."""
    length = SEGMENT.size + SECTION.size * len(sections)
    command = SEGMENT.pack(SEGMENT_COMMAND, length, name, *memory, *file, access, access, len(sections), 0)
    first_pointer = 0
    for section in sections:
        command += SECTION.pack(
            section.name.encode(),
            name,
            section.place,
            section.size,
            0 if section.type == ZERO_FILL else section.place - BASE,
            section.alignment.bit_length() - 1,
            0,
            0,
            section.flags,
            first_pointer if section.pointers else 0,
            0,
        )
        first_pointer += len(section.pointers)
    return command


def _thread(entry: int) -> bytes:
    """Return the command with the address at which the program begins."""
    registers = [0] * COUNT
    registers[INSTRUCTION_POINTER] = entry
    return _command(THREAD_COMMAND, struct.pack(f"<{2 + COUNT}I", REGISTERS, COUNT, *registers))


def _command(kind: int, content: bytes) -> bytes:
    padded = content + bytes(-len(content) % 4)
    return struct.pack("<II", kind, 8 + len(padded)) + padded
