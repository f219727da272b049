"""Stores Windows programs (PE: .exe, .dll, .pyd) in a payload in a form that compresses better.

A stored image has the same size and bytes as the original, except for three changes. `restored` and the
launcher's `pe_filter.zig` undo them exactly, so that signatures stay valid:

* It begins with `mz` instead of `MZ`.
* Near calls and jumps in code (E8, E9) hold their target instead of the distance to it, so that all calls of
  one function are the same bytes.
* The relocation table, which lists the location of each address in the image, is replaced. Every value that
  could be an address in the image is a candidate. In the table's place are numbers (LEB128, then zeros): the
  count of addresses that are not candidates, and the location of each; then, repeatedly, the count of
  candidates that are addresses before the next one that is not.

Offsets and numbers are those of Microsoft's PE format.
"""

import re
import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import islice

from pymw_packager.errors import FormatError

STORED, PLAIN = b"mz", b"MZ"
I386, AMD64 = 0x14C, 0x8664
CODE = 0x20
PAGE = 0x1000
LARGEST = 0x7FFFFFFF  # bytes of an image: a call can't reach farther
NEAR = re.compile(rb"[\xe8\xe9]")


@dataclass(frozen=True)
class Section:
    """A part of an image: its offset in memory (from the base) and in the file, and its size there."""

    address: int
    offset: int
    size: int
    is_code: bool

    def of(self, content: bytes | bytearray) -> bytes:
        """Return its bytes."""
        return bytes(content[self.offset : self.offset + self.size])


@dataclass(frozen=True)
class Image:
    """The facts in an image's headers.

    Attributes:
        base: the address for which it is linked.
        size: in memory, in bytes.
        width: of an address, 4 or 8 bytes.
        sections: all except the relocation table's, in the order of the headers, which is that in memory.
        table: the section with the relocations, or None.
    """

    base: int
    size: int
    width: int
    sections: tuple[Section, ...]
    table: Section | None


def stored(content: bytes) -> bytes:
    """Return a file as a payload stores it: always as long, and unchanged unless it is a suitable image.

    Raises:
        FormatError: it looks like a stored image, but was not made here.
    """
    image = _image(content)
    if image is None:
        return content
    if content.startswith(STORED):
        raise FormatError(
            "a program begins with 'mz', which marks programs changed by the packager; leave it out."
        )
    changed = bytearray(content)
    if (table := image.table) is not None:
        numbers = _numbers(image, content, _relocations(table.of(content), image.width))
        if len(numbers) > table.size:
            return content
        changed[table.offset : table.offset + table.size] = numbers.ljust(table.size, b"\0")
    _turn_calls(image, changed, to_targets=True)
    changed[: len(STORED)] = STORED
    return bytes(changed) if restored(bytes(changed)) == content else content


def restored(content: bytes) -> bytes:
    """Return the original of a stored file."""
    image = _image(content) if content.startswith(STORED) else None
    if image is None:
        return content
    changed = bytearray(content)
    changed[: len(PLAIN)] = PLAIN
    _turn_calls(image, changed, to_targets=False)
    if (table := image.table) is not None:
        places = sorted(_places(image, changed, table.of(content)))
        changed[table.offset : table.offset + table.size] = _blocks(places, image.width).ljust(
            table.size, b"\0"
        )
    return bytes(changed)


def _image(content: bytes) -> Image | None:
    """Read the headers; return None for other files, other machines, and sections outside of the file."""
    if content[:2] not in (STORED, PLAIN):
        return None
    try:
        (start,) = struct.unpack_from("<I", content, 0x3C)
        signature, machine, count = struct.unpack_from("<4sHH", content, start)
        if signature != b"PE\0\0" or machine not in (I386, AMD64):
            return None
        (optional,) = struct.unpack_from("<H", content, start + 20)
        if machine == AMD64:
            width = 8
            (base,) = struct.unpack_from("<Q", content, start + 48)
            (relocations,) = struct.unpack_from("<I", content, start + 176)
        else:
            width = 4
            (base,) = struct.unpack_from("<I", content, start + 52)
            (relocations,) = struct.unpack_from("<I", content, start + 160)
        (size,) = struct.unpack_from("<I", content, start + 80)
        sections = [_section(content, start + 24 + optional + 40 * number) for number in range(count)]
    except struct.error:
        return None
    if any(section.offset + section.size > len(content) for section in sections):
        return None
    if max(size, *(section.address + section.size for section in sections), 0) > LARGEST:
        return None
    others = tuple(section for section in sections if section.address != relocations)
    table = next((section for section in sections if section.address == relocations), None)
    return Image(base, size, width, others, table)


def _section(content: bytes, header: int) -> Section:
    """Read the header of a section at this offset. Raises struct.error."""
    address, length, offset, flags = struct.unpack_from("<12x3I12xI", content, header)
    return Section(address, offset, length, bool(flags & CODE))


def _turn_calls(image: Image, content: bytearray, *, to_targets: bool) -> None:
    """Turn the distances behind E8 and E9 into targets, or back.

    A distance that leads out of the image becomes negative, so that the conversion is unambiguous in both
    directions: numbers from 0 to the image's size are only mapped to each other; all others stay unchanged.
    """
    for section in image.sections:
        if not section.is_code:
            continue
        code, at = section.of(content), 0
        while (opcode := NEAR.search(code, at)) and opcode.end() + 4 <= len(code):
            at = opcode.end() + 4
            (value,) = struct.unpack_from("<i", code, at - 4)
            place = section.address + at
            if not -place <= value < image.size:
                continue
            if to_targets:
                new = value + place if value + place < image.size else value - image.size
            else:
                new = value - place if value >= 0 else value + image.size
            struct.pack_into("<i", content, section.offset + at - 4, new)


def _candidates(image: Image, content: bytes | bytearray) -> Iterator[int]:
    """Yield the location of each candidate for an address: anywhere in 32-bit code, otherwise aligned."""
    end = image.base + image.size
    tops = sorted({(address >> 24) & 0xFF for address in range(image.base, end + (1 << 24), 1 << 24)})
    top = re.compile(b"[%s]" % re.escape(bytes(tops)))
    address = struct.Struct("<I" if image.width == 4 else "<Q")
    for section in image.sections:
        part = section.of(content)
        step = 1 if section.is_code and image.width == 4 else image.width
        for top_byte in top.finditer(part):
            at = top_byte.start() - 3
            if at < 0 or at % step or at + image.width > len(part):
                continue
            if image.base <= address.unpack_from(part, at)[0] < end:
                yield section.address + at


def _relocations(table: bytes, width: int) -> set[int]:
    """Return the locations that a relocation table lists."""
    places: set[int] = set()
    at = 0
    while at + 8 <= len(table):
        page, size = struct.unpack_from("<II", table, at)
        if size < 8 or at + size > len(table):
            break
        entries = struct.unpack_from(f"<{(size - 8) // 2}H", table, at + 8)
        places |= {page + entry % PAGE for entry in entries if entry // PAGE == _kind(width)}
        at += size
    return places


def _blocks(places: Iterable[int], width: int) -> bytes:
    """Return the table that linkers write for locations in ascending order: a block for each page."""
    pages: dict[int, list[int]] = {}
    for place in places:
        pages.setdefault(place - place % PAGE, []).append(_kind(width) * PAGE + place % PAGE)
    blocks = []
    for page, entries in pages.items():
        padded = entries + [0] * (len(entries) % 2)
        blocks.append(struct.pack(f"<II{len(padded)}H", page, 8 + 2 * len(padded), *padded))
    return b"".join(blocks)


def _kind(width: int) -> int:
    """IMAGE_REL_BASED_HIGHLOW or _DIR64."""
    return 3 if width == 4 else 10


def _numbers(image: Image, content: bytes, places: set[int]) -> bytes:
    """Return the numbers that replace the table."""
    runs, others = [0], set(places)
    for candidate in _candidates(image, content):
        if candidate in places:
            runs[-1] += 1
            others.discard(candidate)
        else:
            runs.append(0)
    return b"".join(map(_leb128, [len(others), *sorted(others), *runs]))


def _places(image: Image, content: bytes | bytearray, numbers: bytes) -> Iterator[int]:
    """Yield the locations that these numbers encode."""
    number = _read_leb128(numbers)
    # A damaged table may end anywhere, and hold any value.
    yield from (place for place in islice(number, next(number, 0)) if place <= LARGEST)
    left = next(number, 0)
    for candidate in _candidates(image, content):
        if left:
            yield candidate
            left -= 1
        else:
            left = next(number, 0)


def _leb128(value: int) -> bytes:
    parts = [value & 0x7F]
    while value := value >> 7:
        parts[-1] |= 0x80
        parts.append(value & 0x7F)
    return bytes(parts)


def _read_leb128(content: bytes) -> Iterator[int]:
    value = shift = 0
    for byte in content:
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            yield value
            value = shift = 0
