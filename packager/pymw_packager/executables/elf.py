"""Reads which libraries a Linux program or library is linked to, and strips it (System V ABI, `elf.h`)."""

from __future__ import annotations

import struct
import sys
from dataclasses import dataclass
from types import ModuleType
from typing import TYPE_CHECKING

from pymw_packager.executables.reading import damage_context, stream_of

if TYPE_CHECKING:
    from elftools.elf.elffile import ELFFile

MAGIC = b"\x7fELF"


@dataclass(frozen=True)
class Links:
    """The libraries and the loader that a dynamic ELF file is linked to.

    Attributes:
        needed: the sonames of the libraries that are loaded with it.
        loader: the path of the dynamic loader that starts it; empty for a library.
    """

    needed: tuple[str, ...]
    loader: str


def links(content: bytes, name: str) -> Links:
    """Return what an ELF file is linked to.

    Args:
        content: the file's bytes.
        name: the file's name, for the error.

    Raises:
        FormatError: it is another kind of file, or damaged.
    """
    with damage_context(name, "ELF file"):
        file = _parsed(content)
        from elftools.elf.dynamic import DynamicSegment  # noqa: PLC0415
        from elftools.elf.segments import InterpSegment  # noqa: PLC0415

        loader = ""
        needed: list[str] = []
        for segment in file.iter_segments():
            if segment["p_filesz"] and segment["p_offset"] + segment["p_filesz"] > len(content):
                raise ValueError("it is cut off")
            if isinstance(segment, InterpSegment):
                loader = segment.get_interp_name()
            elif isinstance(segment, DynamicSegment):
                needed = [vars(tag)["needed"] for tag in segment.iter_tags("DT_NEEDED")]
        return Links(tuple(needed), loader)


def aligned(content: bytes, alignment: int, name: str) -> bytes:
    """Return a 32-bit library that asks to be loaded at a multiple of `alignment`. Raises FormatError."""
    with damage_context(name, "ELF file"):
        file = _parsed(content)
        kinds = [segment["p_type"] for segment in file.iter_segments()]
        header = file["e_phoff"] + kinds.index("PT_LOAD") * file["e_phentsize"]
    changed = bytearray(content)
    struct.pack_into("<I", changed, header + 28, alignment)  # p_align
    return bytes(changed)


def stripped(content: bytes, name: str) -> bytes:
    """Return a 64-bit program or library without what is never loaded: symbols, debugging data, sections.

    Raises FormatError.
    """
    with damage_context(name, "ELF file"):
        file = _parsed(content)
        ends = [segment["p_offset"] + segment["p_filesz"] for segment in file.iter_segments()]
    end_of_headers = file["e_phoff"] + file["e_phnum"] * file["e_phentsize"]
    loaded = bytearray(content[: max([end_of_headers, *ends])])
    loaded[40:48] = bytes(8)  # e_shoff
    loaded[60:64] = bytes(4)  # e_shnum and e_shstrndx
    return bytes(loaded)


def _parsed(content: bytes) -> ELFFile:
    # pyelftools' debugging aids import pdb, and pdb imports `code` and `cmd`. That would run a scientist's
    # script of such a name, because its folder comes first on sys.path.
    debugging = ModuleType("elftools.construct.debug")
    vars(debugging).update(Probe=None, Debugger=None)
    sys.modules.setdefault(debugging.__name__, debugging)
    from elftools.elf.elffile import ELFFile  # noqa: PLC0415  slow to import

    return ELFFile(stream_of(content))
