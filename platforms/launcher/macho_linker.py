"""Links an object file into a program for 32-bit Intel Macs with Mac OS X 10.5 to 10.14.

Zig's compiler still creates such object files, but its linker no longer such programs. This linker does only
what ours need: all code in one object, libSystem as the only library, a fixed address. `macho_program`
writes the result.
"""

import struct

from launcher import macho_program
from launcher.macho_object import (
    SYMBOL_POINTERS,
    ZERO_FILL,
    ObjectFile,
    Relocation,
    Section,
    read,
)
from pymw_packager.errors import FormatError

ENTRY = "_start"
# The linker itself defines it: the address of the program's header in memory.
OWN_HEADER = "_program_header"

# GENERIC_RELOC_VANILLA, _SECTDIFF, _LOCAL_SECTDIFF. A difference takes two: the second is subtracted.
ADDRESS, DIFFERENCE, LOCAL_DIFFERENCE = 0, 2, 4
CODE = 0x80000400  # S_ATTR_PURE_INSTRUCTIONS, S_ATTR_SOME_INSTRUCTIONS
WORD = struct.Struct("<I")
JUMP = struct.Struct("<2sI")
JUMP_BY_POINTER = b"\xff\x25"


def link(content: bytes) -> bytes:
    """Link an object file and return the program, which begins at the symbol ``_start``.

    Raises:
        FormatError: the object file is damaged, or has something that this linker does not support.
    """
    return _Linker(read(content)).program()


class _Linker:
    """Gives each section an address, then writes the addresses into the sections that refer to them."""

    def __init__(self, source: ObjectFile) -> None:
        self._source = source
        self._imports = sorted({s.name for s in source.symbols if s.section is None} - {OWN_HEADER})
        count = len(self._imports)
        self._jumps = Section("__TEXT", "__stubs", JUMP.size * count, 4, bytearray(), CODE)
        pointers = Section("__DATA", "__nl_symbol_ptr", 4 * count, 4, bytearray(4 * count), SYMBOL_POINTERS)
        pointers.pointers = self._imports
        used = [section for section in source.sections if section.size]
        data = [section for section in used if section.segment in ("__DATA", "__IMPORT")]
        self._layout = macho_program.Layout(
            text=[*(s for s in used if s.segment == "__TEXT"), self._jumps],
            data=[*(s for s in data if s.type != ZERO_FILL), pointers],
            zeros=[s for s in data if s.type == ZERO_FILL],
        )
        for index in range(count):
            self._jumps.content += JUMP.pack(JUMP_BY_POINTER, pointers.place + 4 * index)

    def program(self) -> bytes:
        """Return the program's bytes."""
        entry = next((s for s in self._source.symbols if s.name == ENTRY), None)
        if entry is None:
            raise FormatError(f"the object file has no symbol {ENTRY!r}, where the program would begin.")
        for section in (*self._layout.text, *self._layout.data):
            for index, name in enumerate(section.pointers):
                if name not in self._imports:
                    WORD.pack_into(section.content, 4 * index, self._place_of_name(name))
            self._relocate(section)
        return macho_program.write(self._layout, self._imports, self._place_of_name(ENTRY))

    def _place_of_name(self, name: str) -> int:
        """Return a symbol's address; for a function of a library, that of the jump to it."""
        if name == OWN_HEADER:
            return macho_program.BASE
        if name in self._imports:
            return self._jumps.place + JUMP.size * self._imports.index(name)
        symbol = next(s for s in self._source.symbols if s.name == name)
        assert symbol.section is not None, name
        return symbol.address + _shift(self._source.sections[symbol.section])

    def _relocate(self, section: Section) -> None:
        """Write the addresses to which a section refers into it."""
        relocations = iter(section.relocations)
        for relocation in relocations:
            if relocation.kind in (DIFFERENCE, LOCAL_DIFFERENCE):
                change = self._change(section, relocation) - self._change(section, next(relocations))
            elif relocation.kind == ADDRESS:
                change = self._change(section, relocation)
                if relocation.relative:
                    change -= _shift(section)
            else:
                raise FormatError(
                    f"{section.name} of the object file has a relocation of kind {relocation.kind}, "
                    "which this linker does not support."
                )
            if relocation.size != WORD.size:
                raise FormatError(
                    f"{section.name} of the object file has an address of {relocation.size} bytes, not 4."
                )
            (before,) = WORD.unpack_from(section.content, relocation.offset)
            WORD.pack_into(section.content, relocation.offset, (before + change) & 0xFFFFFFFF)

    def _change(self, section: Section, relocation: Relocation) -> int:
        """Return by how much a relocation's target has moved since the object file was written."""
        if relocation.symbol is not None:
            symbol = self._source.symbols[relocation.symbol]
            return self._place_of_name(symbol.name)
        if relocation.section is not None:
            return _shift(self._source.sections[relocation.section])
        for candidate in self._source.sections:
            if candidate.address <= relocation.target < candidate.address + candidate.size:
                return _shift(candidate)
        raise FormatError(f"{section.name} of the object file refers to an address outside of all sections.")


def _shift(section: Section) -> int:
    """Return by how much a section has moved.

    Raises:
        FormatError: it is a section that is not part of a program.
    """
    if not section.place:
        raise FormatError(f"the object file refers to its section {section.segment},{section.name}.")
    return section.place - section.address
