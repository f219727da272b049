"""Keeps contents on the disk instead of in memory, and writes containers of them, one member at a time.

    master.submit(measure, files=["photos/"])       # 2,000 photos of 5 MB

Workers get the same bytes that pymw_worker.formats.container.pack would give, and they read members piece by
piece.
"""

from __future__ import annotations

import hashlib
import os
import tempfile
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial

from pymw_packager import hashing
from pymw_worker import text
from pymw_worker.formats import container, manifest

PIECE = 1 << 16  # bytes of a file that are copied at once, so that the same memory serves for all pieces


@dataclass(frozen=True)
class Content:
    """Bytes that need not be in memory.

    `read` returns them. If they can be read piece by piece, `pieces` does that. Both may raise OSError.
    """

    nbytes: int
    sha256: str
    read: Callable[[], bytes] = field(repr=False, compare=False)
    pieces: Callable[[], Iterator[bytes]] | None = field(default=None, repr=False, compare=False)


Keep = Callable[[bytes], Content]  # `in_memory`, or the method `add` of a Spool


def in_memory(data: bytes) -> Content:
    """Return bytes as a Content."""
    return Content(len(data), hashing.sha256(data), lambda: data)


class Spool:
    """A temporary file, which the system removes with its last Content, or with the program.

    Any thread may use it.
    """

    def __init__(self) -> None:
        """Create the file. Raises OSError."""
        # A buffer would be written once more by each fork of the program.
        self._file = tempfile.TemporaryFile(prefix="pymw-", buffering=0)  # noqa: SIM115
        self._lock = threading.Lock()
        weakref.finalize(self, self._file.close).atexit = False  # tasks may still be sent at the end

    def add(self, data: bytes | Iterable[bytes]) -> Content:
        """Write data, or their pieces, at the end. Raises OSError."""
        digest = hashlib.sha256()
        nbytes = 0
        with self._lock:
            start = self._file.seek(0, os.SEEK_END)
            for piece in [data] if isinstance(data, bytes) else data:
                digest.update(piece)
                written = 0
                while written < len(piece):
                    written += self._file.write(memoryview(piece)[written:])
                nbytes += written
        read = partial(self._read, start, nbytes)
        pieces = partial(self._pieces, start, start + nbytes)
        return Content(nbytes, digest.hexdigest(), read, pieces)

    def _pieces(self, start: int, end: int) -> Iterator[bytes]:
        for position in range(start, end, PIECE):
            yield self._read(position, min(PIECE, end - position))

    def _read(self, start: int, nbytes: int) -> bytes:
        with self._lock:
            self._file.seek(start)
            data = self._file.read(nbytes)
            while len(data) < nbytes and (more := self._file.read(nbytes - len(data))):
                data += more
        return data


class StreamedContainer:
    """A container of which only the head is in memory.

    Attributes:
        kind: As in its first line.
        head: Its manifest and seals; a signature may be added.
        digest: The SHA-256 of its manifest.
    """

    def __init__(
        self, kind: str, facts: Mapping[str, str], members: Mapping[str, Content], keep: Keep | None = None
    ) -> None:
        """Take the arguments of container.pack. Raises FormatError, OSError.

        With `keep`, members are compressed, and that function stores the results.
        """
        self._bodies: list[Content] = []
        declared = []
        for name in sorted(members, key=text.to_bytes):
            content = members[name]
            body = content if keep is None else _compressed(content, keep)
            encoding = "none" if body is content else "zlib"
            declared.append(manifest.Member(content.sha256, content.nbytes, body.nbytes, encoding, name))
            self._bodies.append(body)
        self.kind = kind
        self.head = bytes(manifest.pack(kind, facts, declared))
        self.digest: str = manifest.parse(self.head, kind, "the data").digest

    @property
    def nbytes(self) -> int:
        """Return its size."""
        return len(self.head) + sum(body.nbytes for body in self._bodies)

    def pieces(self) -> Iterator[bytes]:
        """Yield its bytes. Raises the errors of its members."""
        yield self.head
        for body in self._bodies:
            yield from body.pieces() if body.pieces else [body.read()]


def _compressed(content: Content, keep: Keep) -> Content:
    """Return the compressed form if that is smaller, and otherwise the content itself."""
    packed = container.deflated(content.read())
    return keep(packed) if packed and len(packed) < content.nbytes else content
