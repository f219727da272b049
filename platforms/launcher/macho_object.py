"""Reads an object file (`.o`) for 32-bit Intel Macs, as `macho_linker` needs it.

Layouts and numbers are those of `<mach-o/loader.h>`, `<mach-o/nlist.h>` and `<mach-o/reloc.h>`.
"""

import struct
from collections.abc import Iterator
from dataclasses import dataclass, field

from pymw_packager.errors import FormatError

HEADER = struct.Struct("<7I")
MAGIC, CPU_X86, OBJECT = 0xFEEDFACE, 7, 1  # MH_MAGIC, CPU_TYPE_I386, MH_OBJECT
SEGMENT_COMMAND, SYMBOLS_COMMAND, DYNAMIC_SYMBOLS_COMMAND = 0x1, 0x2, 0xB
SEGMENT = struct.Struct("<II16s8I")
SECTION = struct.Struct("<16s16s9I")
SYMBOL = struct.Struct("<IBBhI")
RELOCATION = struct.Struct("<II")

SECTION_TYPE = 0xFF
ZERO_FILL, SYMBOL_POINTERS = 0x1, 0x6  # S_ZEROFILL, S_NON_LAZY_SYMBOL_POINTERS
SCATTERED = 0x80000000
KIND_OF_SYMBOL, IN_SECTION = 0x0E, 0xE  # N_TYPE, N_SECT


@dataclass(frozen=True)
class Relocation:
    """A relocation: the location in a section of an address that the linker sets.

    Attributes:
        offset: of the address in its section.
        kind: one of ``GENERIC_RELOC_*``.
        size: in bytes.
        relative: whether the address is stored as the distance from its own end.
        symbol: index of the target, if that is a symbol.
        section: index of the target's section, if the target is not a symbol.
        target: the target's address, if neither is given.
    """

    offset: int
    kind: int
    size: int
    relative: bool
    symbol: int | None = None
    section: int | None = None
    target: int = 0


@dataclass
class Section:
    """A section of the object file, or of the program that is linked from it.

    Attributes:
        segment: such as ``__TEXT``.
        name: such as ``__const``.
        size: in memory, in bytes.
        alignment: in bytes.
        content: its bytes; none if it begins as zeros.
        flags: its type and attributes.
        address: in the object file.
        place: its address in the program; `macho_program` sets it.
        pointers: for a section of `SYMBOL_POINTERS`, the name of each pointer's symbol.
    """

    segment: str
    name: str
    size: int
    alignment: int
    content: bytearray
    flags: int = 0
    address: int = 0
    place: int = 0
    relocations: list[Relocation] = field(default_factory=list)
    pointers: list[str] = field(default_factory=list)

    @property
    def type(self) -> int:
        """One of ``S_*``."""
        return self.flags & SECTION_TYPE


@dataclass(frozen=True)
class Symbol:
    """A symbol of the object file; ``section`` is None if a library defines it."""

    name: str
    address: int
    section: int | None


@dataclass(frozen=True)
class ObjectFile:
    """The contents of an object file that a linker needs; relocations name symbols and sections by index."""

    sections: list[Section]
    symbols: list[Symbol]


def read(content: bytes) -> ObjectFile:
    """Return the sections and symbols of an object file.

    Raises:
        FormatError: it is not an object file for 32-bit Intel Macs, or is damaged.
    """
    try:
        return _read(content)
    except (struct.error, ValueError, IndexError) as error:
        raise FormatError(f"this is not a readable object file for 32-bit Intel Macs ({error}).") from error


def _read(content: bytes) -> ObjectFile:
    magic, processor, _, kind, *_ = HEADER.unpack_from(content)
    if (magic, processor, kind) != (MAGIC, CPU_X86, OBJECT):
        raise ValueError("other magic numbers")
    sections: list[Section] = []
    symbols: list[Symbol] = []
    indirect: tuple[int, ...] = ()
    first_pointers = []
    for command, offset in _commands(content):
        if command == SEGMENT_COMMAND:
            count = SEGMENT.unpack_from(content, offset)[9]
            for index in range(count):
                start = offset + SEGMENT.size + index * SECTION.size
                sections.append(_section(content, start))
                first_pointers.append(SECTION.unpack_from(content, start)[9])
        elif command == SYMBOLS_COMMAND:
            symbols = list(_symbols(content, *struct.unpack_from("<4I", content, offset + 8)))
        elif command == DYNAMIC_SYMBOLS_COMMAND:
            start, count = struct.unpack_from("<2I", content, offset + 56)
            indirect = struct.unpack_from(f"<{count}I", content, start)
    for section, first in zip(sections, first_pointers, strict=True):
        if section.type == SYMBOL_POINTERS:
            section.pointers = [symbols[i].name for i in indirect[first : first + section.size // 4]]
    return ObjectFile(sections, symbols)


def _commands(content: bytes) -> Iterator[tuple[int, int]]:
    """Yield kind and offset of each load command."""
    offset = HEADER.size
    for _ in range(HEADER.unpack_from(content)[4]):
        command, size = struct.unpack_from("<II", content, offset)
        yield command, offset
        offset += size


def _section(content: bytes, start: int) -> Section:
    fields = SECTION.unpack_from(content, start)
    name, segment, address, size, offset, alignment, first, count, flags, *_ = fields
    return Section(
        segment=segment.rstrip(b"\0").decode(),
        name=name.rstrip(b"\0").decode(),
        size=size,
        alignment=1 << alignment,
        content=bytearray(b"" if flags & SECTION_TYPE == ZERO_FILL else content[offset : offset + size]),
        flags=flags,
        address=address,
        relocations=list(_relocations(content, first, count)),
    )


def _relocations(content: bytes, start: int, count: int) -> Iterator[Relocation]:
    for index in range(count):
        place, meant = RELOCATION.unpack_from(content, start + index * RELOCATION.size)
        if place & SCATTERED:
            yield Relocation(
                offset=place & 0xFFFFFF,
                kind=place >> 24 & 15,
                size=1 << (place >> 28 & 3),
                relative=bool(place >> 30 & 1),
                target=meant,
            )
        else:
            number, names_symbol = meant & 0xFFFFFF, bool(meant >> 27 & 1)
            if not names_symbol and not number:
                raise ValueError("an address that is the same everywhere")
            yield Relocation(
                offset=place,
                kind=meant >> 28,
                size=1 << (meant >> 25 & 3),
                relative=bool(meant >> 24 & 1),
                symbol=number if names_symbol else None,
                section=None if names_symbol else number - 1,
            )


def _symbols(content: bytes, start: int, count: int, texts: int, _: int) -> Iterator[Symbol]:
    for index in range(count):
        text, kind, section, _, address = SYMBOL.unpack_from(content, start + index * SYMBOL.size)
        name = content[texts + text : content.index(b"\0", texts + text)].decode()
        is_defined = kind & KIND_OF_SYMBOL == IN_SECTION
        yield Symbol(name, address, section - 1 if is_defined else None)
