"""The contents of input files. Large ones stay on the disk, and are read while they are uploaded."""

from __future__ import annotations

import hashlib
import io
import os
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TYPE_CHECKING

from pymw.system.files import error_context

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

_CHUNK = 1 << 16


@dataclass(frozen=True)
class FileRange:
    """A range of a file's bytes."""

    path: Path
    start: int
    size: int

    def sha256(self) -> str:
        """Return the hash of these bytes, in hexadecimal digits. Raises ProjectError."""
        digest = hashlib.sha256()
        with opened(self) as file, error_context(self.path, "read"):
            while data := file.read(_CHUNK):
                digest.update(data)
        return digest.hexdigest()


Content = bytes | Path | FileRange


def size(content: Content) -> int:
    """Return the number of bytes. Raises ProjectError."""
    if isinstance(content, bytes):
        return len(content)
    if isinstance(content, FileRange):
        return content.size
    with error_context(content, "read"):
        return content.stat().st_size


def cut(path: Path, most: int) -> list[FileRange]:
    """Divide a file into pieces of at most this many bytes. Raises ProjectError."""
    total = size(path)
    return [FileRange(path, start, min(most, total - start)) for start in range(0, total, most)]


def opened(content: Content) -> IO[bytes]:
    """Open content for reading. Raises ProjectError."""
    if isinstance(content, bytes):
        return io.BytesIO(content)
    if isinstance(content, FileRange):
        return io.BufferedReader(_RangeReader(opened(content.path), content))
    with error_context(content, "read"):
        return content.open("rb")


class _RangeReader(io.RawIOBase):
    """Presents a piece as a whole file. It has no `fileno`, from which httpx would take the wrong size."""

    def __init__(self, file: IO[bytes], piece: FileRange) -> None:
        self._file = file
        self._piece = piece
        self._position = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        origins = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self._piece.size}
        self._position = origins[whence] + offset
        return self._position

    def readinto(self, buffer: WriteableBuffer) -> int:
        view = memoryview(buffer)
        left = max(0, self._piece.size - self._position)
        self._file.seek(self._piece.start + self._position)
        data = self._file.read(min(len(view), left))
        view[: len(data)] = data
        self._position += len(data)
        return len(data)

    def close(self) -> None:
        self._file.close()
        super().close()
