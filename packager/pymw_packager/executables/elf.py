"""Reads which libraries a Linux program or library is linked to, and strips it (System V ABI, `elf.h`)."""

import struct
from dataclasses import dataclass
from typing import NamedTuple

from pymw_packager.errors import FormatError

MAGIC = b"\x7fELF"
PT_LOAD, PT_DYNAMIC, PT_INTERP = 1, 2, 3
DT_NULL, DT_NEEDED, DT_STRTAB = 0, 1, 5


@dataclass(frozen=True)
class Links:
    """The libraries and the loader that a dynamic ELF file is linked to.

    Attributes:
        machine: ``e_machine``, such as 3 for i386.
        needed: the sonames of the libraries that are loaded with it.
        loader: the path of the dynamic loader that starts it; empty for a library.
    """

    machine: int
    needed: tuple[str, ...]
    loader: str


class _Segment(NamedTuple):
    """A program header; sizes and offsets are bytes in the file."""

    kind: int
    offset: int
    address: int
    size: int


def links(content: bytes, name: str) -> Links:
    """Return what a little-endian ELF file is linked to.

    Args:
        content: the file's bytes.
        name: the file's name, for the error.

    Raises:
        FormatError: it is another kind of file, or damaged.
    """
    try:
        return _links(content)
    except (struct.error, ValueError, IndexError, OverflowError) as error:
        raise FormatError(f"{name} is not a readable ELF file ({error}); fetch it again.") from error


def _links(content: bytes) -> Links:
    if content[:4] != MAGIC or content[5] != 1:
        raise ValueError("not little-endian ELF")
    is_64_bit = content[4] == 2
    (machine,) = struct.unpack_from("<H", content, 18)
    (table,) = struct.unpack_from("<Q" if is_64_bit else "<I", content, 32 if is_64_bit else 28)
    size, count = struct.unpack_from("<HH", content, 54 if is_64_bit else 42)
    segments = [_segment(content, table + index * size, is_64_bit) for index in range(count)]
    loader = ""
    needed: tuple[str, ...] = ()
    for segment in segments:
        if segment.kind == PT_INTERP:
            loader = content[segment.offset : segment.offset + segment.size].rstrip(b"\0").decode()
        elif segment.kind == PT_DYNAMIC:
            needed = _needed(content, segment, segments, is_64_bit)
    return Links(machine, needed, loader)


def _segment(content: bytes, offset: int, is_64_bit: bool) -> _Segment:
    """Read the program header at an offset."""
    if is_64_bit:
        kind, _, start, address, _, size = struct.unpack_from("<IIQQQQ", content, offset)
    else:
        kind, start, address, _, size = struct.unpack_from("<IIIII", content, offset)
    return _Segment(kind, start, address, size)


def _needed(content: bytes, dynamic: _Segment, segments: list[_Segment], is_64_bit: bool) -> tuple[str, ...]:
    """Return the strings that the DT_NEEDED entries of the dynamic section point to."""
    entry = struct.Struct("<qQ" if is_64_bit else "<iI")
    names, strings = [], 0
    for offset in range(dynamic.offset, dynamic.offset + dynamic.size, entry.size):
        tag, value = entry.unpack_from(content, offset)
        if tag == DT_NULL:
            break
        if tag == DT_NEEDED:
            names.append(value)
        elif tag == DT_STRTAB:
            strings = _file_offset(value, segments)
    return tuple(_text(content, strings + name) for name in names)


def _file_offset(address: int, segments: list[_Segment]) -> int:
    """Return the offset in the file of the byte that is loaded at an address."""
    for segment in segments:
        if segment.kind == PT_LOAD and segment.address <= address < segment.address + segment.size:
            return segment.offset + address - segment.address
    raise ValueError(f"nothing is loaded at address {address:#x}")


def _text(content: bytes, offset: int) -> str:
    """Return the text that ends with a zero byte."""
    return content[offset : content.index(b"\0", offset)].decode()


def aligned(content: bytes, alignment: int) -> bytes:
    """Return a 32-bit library that asks to be loaded at a multiple of `alignment`."""
    (table,) = struct.unpack_from("<I", content, 28)
    size, count = struct.unpack_from("<HH", content, 42)
    headers = range(table, table + count * size, size)
    first = next(header for header in headers if _segment(content, header, False).kind == PT_LOAD)
    changed = bytearray(content)
    struct.pack_into("<I", changed, first + 28, alignment)  # p_align
    return bytes(changed)


def stripped(content: bytes) -> bytes:
    """Return a 64-bit program or library without what is never loaded: symbols, debugging data, sections."""
    (table,) = struct.unpack_from("<Q", content, 32)
    size, count = struct.unpack_from("<HH", content, 54)
    segments = [_segment(content, table + index * size, True) for index in range(count)]
    ends = [segment.offset + segment.size for segment in segments]
    loaded = bytearray(content[: max(table + count * size, *ends)])
    loaded[40:48] = bytes(8)  # e_shoff
    loaded[60:64] = bytes(4)  # e_shnum and e_shstrndx
    return bytes(loaded)
