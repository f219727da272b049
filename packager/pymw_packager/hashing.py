"""Hashes files of any size, piece by piece."""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

PIECE = 1 << 20


class Hashes(NamedTuple):
    """A file's size, and its hashes as hexadecimal digits. BOINC checks the MD5; we trust the SHA-256."""

    nbytes: int
    md5: str
    sha256: str


def sha256(data: bytes | Path) -> str:
    """Return the SHA-256 of these bytes, or of this file, as 64 hexadecimal digits. Raises OSError."""
    digest = hashlib.sha256()
    _update(data, digest)
    return digest.hexdigest()


def hashes(data: bytes | Path) -> Hashes:
    """Return the size and hashes of these bytes, or of this file. Raises OSError."""
    md5 = hashlib.md5(usedforsecurity=False)
    digest = hashlib.sha256()
    nbytes = _update(data, md5, digest)
    return Hashes(nbytes, md5.hexdigest(), digest.hexdigest())


def pieces(data: bytes | Path) -> Iterator[bytes]:
    """Yield these bytes, or this file's content in pieces. Raises OSError."""
    if isinstance(data, bytes):
        yield data
        return
    with data.open("rb") as file:
        while piece := file.read(PIECE):
            yield piece


def _update(data: bytes | Path, *digests: "hashlib._Hash") -> int:
    """Read the data once into all digests, and return its size."""
    nbytes = 0
    for piece in pieces(data):
        nbytes += len(piece)
        for digest in digests:
            digest.update(piece)
    return nbytes
