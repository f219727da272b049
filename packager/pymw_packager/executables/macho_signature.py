"""Renews the ad-hoc signature of a Mach-O program after a change of its bytes.

Such a signature has no signer, only the hashes of the program's pages; Macs with Apple's processors start no
program without them. Layouts and numbers are those of `<mach-o/loader.h>` and of `cs_blobs.h` in Apple's
kernel; its own numbers are big-endian.
"""

import hashlib
import struct

from pymw_packager.errors import FormatError
from pymw_packager.executables.macho import HEADER_SIZES

CODE_SIGNATURE = 0x1D  # LC_CODE_SIGNATURE
EMBEDDED_SIGNATURE, CODE_DIRECTORY = 0xFADE0CC0, 0xFADE0C02
SHA256 = 2


def renewed(content: bytes) -> bytes:
    """Return a program with updated hashes; return other files, and unsigned programs, unchanged.

    Raises:
        FormatError: the signature is damaged, or not an ad-hoc one.
    """
    if len(content) < 32 or struct.unpack_from("<I", content)[0] not in HEADER_SIZES:
        return content
    try:
        start = _signature(content)
        return content if start is None else _with_new_hashes(content, start)
    except (struct.error, ValueError) as error:
        raise FormatError(f"the program's signature cannot be renewed: {error}.") from error


def _signature(content: bytes) -> int | None:
    """Return the offset of the signature."""
    magic, count = struct.unpack_from("<I12xI", content)
    offset = HEADER_SIZES[magic]
    for _ in range(count):
        command, size, start = struct.unpack_from("<III", content, offset)
        if command == CODE_SIGNATURE:
            return int(start)
        offset += size
    return None


def _with_new_hashes(content: bytes, signature: int) -> bytes:
    magic, _, count, _, directory = struct.unpack_from(">IIIII", content, signature)
    if (magic, count) != (EMBEDDED_SIGNATURE, 1):
        raise ValueError("it is not only an ad-hoc one")
    directory += signature
    (magic,) = struct.unpack_from(">I", content, directory)
    hashes, _, _, pages, end = struct.unpack_from(">IIIII", content, directory + 16)
    size, kind, _, page_bits = struct.unpack_from("BBBB", content, directory + 36)
    if (magic, size, kind) != (CODE_DIRECTORY, 32, SHA256):
        raise ValueError("it has no SHA-256 hashes")
    page = 1 << page_bits
    starts = range(0, end, page)
    if len(starts) != pages or end > signature:
        raise ValueError("it is damaged")
    digests = b"".join(hashlib.sha256(content[start : min(start + page, end)]).digest() for start in starts)
    offset = directory + hashes
    return content[:offset] + digests + content[offset + len(digests) :]
