"""Writes an xz file on all cores.

The format allows several streams one after the other, and `lzma.open` reads them as one. So each block of the
input becomes a separate stream. Blocks that don't shrink, such as the weights of a model, are only framed:
xz would spend longer on them than on any others. https://tukaani.org/xz/xz-file-format.txt has the format.
"""

import lzma
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path

from pymw_packager.threads import on_all_cores

BLOCK = 1 << 22  # bytes

_SAMPLES, _SAMPLE = 16, 1 << 12  # how many parts of a block are tried, and their bytes
_WORTHWHILE = 0.85  # of its size; floating-point numbers stay above it
# Two thirds of the time of xz's lowest level, for a sixth more bytes: still fewer than the wheels have.
_QUICKEST = {"id": lzma.FILTER_LZMA2, "preset": 0, "dict_size": 1 << 16, "depth": 1, "nice_len": 3}
_LZMA2_CHUNK = 1 << 16
_NO_CHECK = b"\0\0"  # the flags of a stream; the worker checks the SHA-256 of the whole file
_BLOCK_HEADER = b"\x02\x00\x21\x01\x08\0\0\0"  # 12 bytes with its CRC; one filter, LZMA2; 64 kB of dictionary


def write(path: Path, pieces: Iterable[bytes], for_x86: bool, advance: Callable[[int], None]) -> None:
    """Compress bytes into a file. The result does not depend on the number of cores.

    Args:
        path: the new file.
        pieces: its content.
        for_x86: whether to use the filter that makes x86 code smaller.
        advance: called with the number of bytes that have been read since its last call.
    """
    with path.open("wb") as file:
        for stream in on_all_cores(partial(_stream, for_x86=for_x86), _blocks(pieces, advance)):
            file.write(stream)


def _blocks(pieces: Iterable[bytes], advance: Callable[[int], None]) -> Iterator[bytes]:
    pending = bytearray()
    for piece in pieces:
        pending += piece
        while len(pending) >= BLOCK:
            yield bytes(pending[:BLOCK])
            del pending[:BLOCK]
            advance(BLOCK)
    if pending:
        yield bytes(pending)


def _stream(block: bytes, for_x86: bool) -> bytes:
    if not _shrinks(block):
        return _stored(block)
    filters = [_QUICKEST]
    if for_x86:
        filters.insert(0, {"id": lzma.FILTER_X86})
    return lzma.compress(block, check=lzma.CHECK_NONE, filters=filters)


def _shrinks(block: bytes) -> bool:
    step = max(_SAMPLE, len(block) // _SAMPLES)
    sample = b"".join(block[start : start + _SAMPLE] for start in range(0, len(block), step))
    return len(zlib.compress(sample, 1)) < _WORTHWHILE * len(sample)


def _stored(block: bytes) -> bytes:
    """Return an xz stream with one block of uncompressed LZMA2 chunks."""
    body = bytearray(_with_crc(_BLOCK_HEADER))
    for start in range(0, len(block), _LZMA2_CHUNK):
        chunk = block[start : start + _LZMA2_CHUNK]
        body += struct.pack(">BH", 1, len(chunk) - 1)  # 1: uncompressed, and the dictionary starts again
        body += chunk
    body += b"\0"  # no more chunks
    index = _with_crc(_padded(b"\0\x01" + _varint(len(body)) + _varint(len(block))))
    footer = struct.pack("<I", len(index) // 4 - 1) + _NO_CHECK
    header = b"\xfd7zXZ\0" + _with_crc(_NO_CHECK)
    return header + _padded(bytes(body)) + index + _crc(footer) + footer + b"YZ"


def _crc(data: bytes) -> bytes:
    return struct.pack("<I", zlib.crc32(data))


def _with_crc(data: bytes) -> bytes:
    return data + _crc(data)


def _padded(data: bytes) -> bytes:
    return data + bytes(-len(data) % 4)


def _varint(number: int) -> bytes:
    digits = bytearray()
    while number >= 0x80:
        digits.append(number & 0x7F | 0x80)
        number >>= 7
    digits.append(number)
    return bytes(digits)
