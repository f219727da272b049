"""Writes and reads the tar archive of a backup.

Tar has no checksum of its files. So the last member has the SHA-256 of all names and contents, as its PAX
header `comment`, which other programs ignore. Backups of PyMW 1.4 and earlier lack it.
"""

from __future__ import annotations

import gzip
import hashlib
import io
import logging
import re
import tarfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager.hashing import PIECE

log = logging.getLogger("pymw.server")

# Names of files in an archive; nothing else is unpacked.
_MEMBER = re.compile(
    r"project\.sqlite|pymw_project\.toml|"
    r"(keys|join|download/[0-9a-f]{2}|upload/[0-9a-f]{2})/[^/\\:]+|apps/[^\\:]+"
)
_HEADER = "comment"
_GZIP = b"\x1f\x8b"


@dataclass(frozen=True, slots=True)
class Member:
    """A file in an archive. Its pieces can be read only until the next member is."""

    name: str
    mode: int
    pieces: Iterator[bytes]


class _Hashing(io.RawIOBase):
    """A file that adds what is read of it to a checksum."""

    def __init__(self, file: IO[bytes], checksum: hashlib._Hash) -> None:
        self._file = file
        self._checksum = checksum

    def read(self, size: int = -1) -> bytes:
        data = self._file.read(size)
        self._checksum.update(data)
        return data


class Writer:
    """Adds files to an archive. The methods raise OSError."""

    def __init__(self, tar: tarfile.TarFile) -> None:
        self._tar = tar
        self._checksum = hashlib.sha256()

    def add(self, path: Path, name: str) -> None:
        """Add a file, unless its name shows that it is not part of a project."""
        if not _is_member(name):
            log.warning("%s is not part of a project, and is left out of the backup", path)
            return
        with path.open("rb") as file:
            member = self._tar.gettarinfo(arcname=name, fileobj=file)
            self._checksum.update(_heading(member))
            self._tar.addfile(member, _Hashing(file, self._checksum))

    def add_last(self, path: Path, name: str) -> None:
        """Add a small file, with the checksum of the whole archive."""
        content = path.read_bytes()
        member = self._tar.gettarinfo(path, name)
        member.size = len(content)
        self._checksum.update(_heading(member) + content)
        member.pax_headers = {_HEADER: self._checksum.hexdigest()}
        self._tar.addfile(member, io.BytesIO(content))


@contextmanager
def writing(file: IO[bytes], *, is_compressed: bool) -> Iterator[Writer]:
    """Write an archive into an open file."""
    # With `dereference`, a file that has several hard links is stored whole each time.
    with tarfile.open(fileobj=file, mode="w:gz" if is_compressed else "w:", dereference=True) as tar:
        yield Writer(tar)


def verify(archive: Path) -> None:
    """Read a whole archive. Raises ProjectError if it is damaged."""
    for _ in members(archive):
        pass


def members(archive: Path) -> Iterator[Member]:
    """Yield an archive's files. Raises ProjectError, at the latest after the last one, if it is damaged."""
    checksum, stated = hashlib.sha256(), None
    with _reading(archive), archive.open("rb") as file:
        # Unlike tarfile, gzip compares its own checksum, which is all that earlier backups have.
        stream = gzip.GzipFile(fileobj=file) if file.peek(2).startswith(_GZIP) else file
        with tarfile.open(fileobj=stream, mode="r|*") as tar:
            for member in tar:
                content = tar.extractfile(member) if member.isreg() else None
                if content is None or not _is_member(member.name):
                    raise ProjectError(f"{archive} is not a backup of a project: it has {member.name!r}")
                checksum.update(_heading(member))
                pieces = _pieces(archive, _Hashing(content, checksum))
                yield Member(member.name, member.mode, pieces)
                for _ in pieces:  # those that the caller has not read
                    pass
                stated = member.pax_headers.get(_HEADER)
        while stream.read(PIECE):
            pass
    if stated not in (None, checksum.hexdigest()):
        raise ProjectError(f"{archive} is damaged: its content does not match its checksum")


def _pieces(archive: Path, content: _Hashing) -> Iterator[bytes]:
    with _reading(archive):
        while piece := content.read(PIECE):
            yield piece


@contextmanager
def _reading(archive: Path) -> Iterator[None]:
    with files.error_context(archive, "read"):
        try:
            yield
        except (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError, ValueError) as error:
            raise ProjectError(f"{archive} is damaged, or not a backup of a project: {error}") from error


def _is_member(name: str) -> bool:
    return _MEMBER.fullmatch(name) is not None and ".." not in name.split("/")


def _heading(member: tarfile.TarInfo) -> bytes:
    return f"{member.name}\0{member.size}\0".encode(errors="surrogateescape")
