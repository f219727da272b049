"""Files that clients upload: written to NAME.part, and renamed when they are complete and correct.

A client may upload only what the scheduler signed a certificate for: a name and a maximum size. After a
broken connection, the client continues where it stopped.
"""

from __future__ import annotations

import errno
import logging
import os
import re
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

from pymw.boinc.protocol import job_names, markup
from pymw.boinc.protocol.backend import DiskFull
from pymw.boinc.protocol.markup import Fields
from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager import hashing
from pymw_worker.formats import log as logs
from pymw_worker.formats import manifest, outcome
from pymw_worker.system import durable

from pymw_server.embedded import spare_files
from pymw_server.embedded.layout import Layout
from pymw_server.protocol import code_signing

log = logging.getLogger("pymw.server")

_PART = ".part"
_BLOCK = 4096  # bytes that a file takes more than it has, at most
_WRITE = os.O_WRONLY | os.O_CREAT | getattr(os, "O_BINARY", 0) | getattr(os, "O_CLOEXEC", 0)
_COARSEST_TIME = 1.0  # seconds by which a file's time may be rounded down
_REMEMBERED = 5_000  # digests of the latest files, which clients are about to report
_RESULT = f"PYMW {manifest.VERSION} {outcome.KIND}\n".encode()
_LONGEST_PROBLEM = 300  # characters
# The beginning of such a result: the facts in its manifest are sorted by name.
_AGREEMENT = f"PYMW {manifest.VERSION} {outcome.KIND}\n{outcome.AGREEMENT}: ".encode()
_FACTS = 4096  # bytes, in which these are
OK, LATER, NEVER = 0, 1, -1  # LATER: a client tries again; NEVER: it gives up
LONGEST_HEAD = 16_384


class UploadRefused(Exception):
    """An upload is rejected with the status LATER or NEVER, and a message for the client."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status


class LoggedTimes(NamedTuple):
    """The seconds for which a job has run, those of them in its calls, and how often it began again."""

    elapsed: float
    in_calls: float
    restarts: int


@dataclass(frozen=True, slots=True)
class Digest:
    """An uploaded file's size and hashes, and what its manifest states.

    Attributes:
        has_agreement: Whether it is a result that may agree with unequal ones.
        memory: For a log, the task's peak bytes.
        problem: For a result without a value, the exception or the reason, in a line.
        calls: For a log, the calls that the job has made; 0 if its worker does not say.
        times: For a log, what the job has measured.
    """

    nbytes: int
    md5: str
    sha256: bytes
    has_agreement: bool = False
    memory: int = 0
    problem: str = ""
    calls: int = 0
    times: LoggedTimes | None = None


@dataclass(frozen=True, slots=True)
class UploadHead:
    """A client's announcement before the bytes of a file; its certificate is valid."""

    name: str
    nbytes: int
    md5: str
    offset: int


def size_query(head: bytes) -> str | None:
    """Return the file whose size a client asks for; None for other requests. Raises UploadRefused."""
    if b"<get_file_size>" not in head:
        return None
    fields = Fields(head.decode("latin-1").replace("<data_server_request>", ""))
    if "get_file_size" not in fields:
        return None
    name = fields.name("get_file_size")
    if not name:
        raise UploadRefused(NEVER, "Bad filename")
    return name


def read_head(head: bytes, secrets: Callable[[str], Iterable[bytes]]) -> UploadHead:
    """Read what comes before `<data>`, and check the certificate. Raises UploadRefused.

    Args:
        secrets: Returns the secrets that may have certified the file of a name.
    """
    text = head.decode("latin-1")
    start = text.find("<file_upload>")
    if start < 0:
        raise UploadRefused(LATER, "no command")
    fields = Fields(text[start + len("<file_upload>") :])
    file_info = Fields(fields.get("file_info", ""))
    name = file_info.name()
    if not name:
        raise UploadRefused(NEVER, "Missing or bad file name")
    max_nbytes = file_info.integer("max_nbytes", -1, -1, 2**53)
    signature = file_info.get("xml_signature", "")
    if not signature.strip():
        raise UploadRefused(NEVER, "missing signature")
    if not any(code_signing.is_certified(name, max_nbytes, signature, each) for each in secrets(name)):
        raise UploadRefused(NEVER, "invalid signature")
    nbytes = fields.integer("nbytes", -1, -1, 2**53)
    if nbytes < 0:
        raise UploadRefused(NEVER, "nbytes missing or negative")
    if nbytes > max_nbytes:
        raise UploadRefused(NEVER, f"file size ({nbytes} bytes) exceeds limit ({max_nbytes} bytes)")
    offset = fields.integer("offset", 0, -1, 2**53)
    if not 0 <= offset <= nbytes:
        raise UploadRefused(NEVER, "offset out of range")
    return UploadHead(name, nbytes, fields.text("md5_cksum", 32).lower(), offset)


def reply(status: int, text: str = "", size: int | None = None) -> str:
    """Return the upload handler's reply."""
    parts = [markup.element("status", status)]
    if text:
        parts.append(markup.element("message", markup.escape(text)))
    if size is not None:
        parts.append(markup.element("file_size", size))
    return markup.block("data_server_reply", *parts)


class Uploads:
    """The uploaded files of a project."""

    def __init__(self, layout: Layout, reserve: float = 0.0) -> None:
        """Accept uploads while `reserve` megabytes of the disk stay free."""
        self._layout = layout
        self._reserve = reserve
        self._is_full = False
        self._open = set[str]()
        self._digests: OrderedDict[str, Digest] = OrderedDict()

    def size(self, name: str) -> int:
        """Return how many bytes of a file a client need not send again.

        A client that hears the full size considers the upload done. So if the server died just before the
        rename, it asks for the last byte again.
        """
        path = self._layout.upload(name)
        if size := _size(path):
            files.sync_folder(path.parent)  # the client deletes its copy after this answer
            return size
        return max(0, _size(_part_of(path)) - 1)

    def has_grown(self, name: str, since: float) -> bool:
        """Return whether bytes of an incomplete file have arrived after this unix time."""
        try:
            return _part_of(self._layout.upload(name)).stat().st_mtime >= since - _COARSEST_TIME
        except OSError:
            return False

    def begin(self, head: UploadHead) -> Upload:
        """Begin an upload. The caller must call its `end`. Raises UploadRefused."""
        path = self._layout.upload(head.name)
        if head.name in self._open:
            raise UploadRefused(LATER, "the file is being uploaded by another connection")
        self._open.add(head.name)
        return Upload(self, path, head)

    def require_room(self, head: UploadHead) -> None:
        """Raise UploadRefused if the disk has no room for a file."""
        try:
            self._layout.require_room(head.nbytes - head.offset + _BLOCK, self._reserve)
        except ProjectError as error:
            raise self._put_off(error) from error

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Raise UploadRefused in place of the block's OSError if the disk lacks room, as under a quota."""
        try:
            with self._layout.room_context():
                yield
        except DiskFull as error:
            raise self._put_off(error) from error

    def _put_off(self, cause: ProjectError) -> UploadRefused:
        if not self._is_full:  # warn once, not for each file
            log.warning("volunteers have to keep their results: %s", cause)
        self._is_full = True
        return UploadRefused(LATER, "the server's disk is full")

    def open(self, path: Path, flags: int) -> int:
        """Return the descriptor of a file for an upload. Raises OSError."""
        return spare_files.drawing_on(self._layout, lambda: os.open(path, flags, files.PRIVATE))

    def digest(self, name: str) -> Digest | None:
        """Return the digest of a complete file; None if it has not arrived. May read all of it.

        Digests are cached, or a client could make us hash a large file with each request. Raises OSError for
        a temporary failure, such as too many open files.
        """
        if not job_names.is_name(name):
            return None
        if remembered := self._digests.get(name):
            return remembered
        try:
            digest = digest_of(self._layout.upload(name))
        except FileNotFoundError:
            return None
        self._remember(name, digest)
        return digest

    def read(self, name: str) -> bytes:
        """Return a complete file. Raises OSError."""
        return self._layout.upload(name).read_bytes()

    def rename(self, name: str, new_name: str) -> None:
        """Give a complete file another name, unless a file has that already. Raises OSError."""
        path = self._layout.upload(new_name)
        if path.is_file():
            return
        durable.rename(self._layout.upload(name), path)
        files.sync_folder(path.parent)
        _part_of(path).unlink(missing_ok=True)
        if digest := self._digests.pop(name, None):
            self._remember(new_name, digest)

    def is_copied(self) -> bool:
        """Return whether a backup is being written, during which no file may be removed."""
        return self._layout.is_copied()

    def forget(self, name: str) -> None:
        """Remove a file, whole or not."""
        self._digests.pop(name, None)
        path = self._layout.upload(name)
        path.unlink(missing_ok=True)
        _part_of(path).unlink(missing_ok=True)

    def ended(self, name: str, digest: Digest | None) -> None:
        """Let a file be uploaded again. `digest` is None unless it is complete."""
        self._open.discard(name)
        if digest is None:
            return
        self._remember(name, digest)
        if self._is_full:
            log.info("volunteers can upload again")
        self._is_full = False

    def _remember(self, name: str, digest: Digest) -> None:
        self._digests[name] = digest
        if len(self._digests) > _REMEMBERED:
            self._digests.popitem(last=False)


class Upload:
    """One upload. Each method may wait for the disk."""

    def __init__(self, uploads: Uploads, path: Path, head: UploadHead) -> None:
        self._uploads = uploads
        self._path = path
        self._part = _part_of(path)
        self.head = head
        self.missing = head.nbytes - head.offset
        self._digest: Digest | None = None
        self._file = -1

    def is_wanted(self) -> bool:
        """Return False if the file exists already: it never changes. Raises UploadRefused."""
        if self._path.is_file():
            files.sync_folder(self._path.parent)
            return False
        name, offset = self.head.name, self.head.offset
        if offset and (received := _size(self._part)) < offset:
            raise UploadRefused(LATER, f"length of file {name} {received} bytes < offset {offset} bytes")
        self._uploads.require_room(self.head)
        return True

    def write(self, data: bytes) -> None:
        """Write the next bytes, but none beyond the announced size. Raises UploadRefused, OSError."""
        piece = data[: self.missing]
        with self._uploads.writing():
            self._open()
            if piece and os.write(self._file, piece) != len(piece):
                raise OSError(errno.ENOSPC, "the disk is full")
        self.missing -= len(piece)

    def finish(self, data: bytes) -> None:
        """Write the last bytes, sync the file, and give it its final name.

        Raises UploadRefused if it is not what was announced, OSError.
        """
        self.write(data)
        if self.missing:
            raise UploadRefused(LATER, f"{self.missing} bytes are missing")
        digest = digest_of(self._part)
        if (digest.nbytes, digest.md5) != (self.head.nbytes, self.head.md5):
            self._close()  # Windows removes no open file
            self._part.unlink()
            raise UploadRefused(LATER, "the MD5 of the uploaded file is wrong")
        with self._uploads.writing():  # NFS refuses only now
            durable.sync_descriptor(self._file)
        self._close()  # Windows renames no open file
        durable.rename(self._part, self._path)
        files.sync_folder(self._path.parent)  # the client deletes its copy after our answer
        self._digest = digest

    def end(self) -> None:
        """Close the file. The bytes received so far stay, so that the client can resume."""
        self._close()
        self._uploads.ended(self.head.name, self._digest)

    def _open(self) -> None:
        if self._file >= 0:
            return
        # With an offset of 0, the client sends everything again.
        self._file = self._uploads.open(self._part, _WRITE | (0 if self.head.offset else os.O_TRUNC))
        if self.head.offset:
            # We may have more than the client knows of, if its connection broke after it had asked.
            os.ftruncate(self._file, self.head.offset)
            os.lseek(self._file, self.head.offset, os.SEEK_SET)

    def _close(self) -> None:
        if self._file >= 0:
            os.close(self._file)
            self._file = -1


def digest_of(path: Path) -> Digest:
    """Return the size and the hashes of a file. Raises OSError."""
    nbytes, md5, sha256 = hashing.hashes(path)
    with path.open("rb") as file:
        head = file.read(_FACTS)
    return Digest(
        nbytes=nbytes,
        md5=md5,
        sha256=bytes.fromhex(sha256),
        has_agreement=head.startswith(_AGREEMENT),
        memory=int(_number_in_log(head, "memory") or 0),
        problem=_problem(head),
        calls=int(_number_in_log(head, "calls") or 0),
        times=_times(head),
    )


def _times(beginning: bytes) -> LoggedTimes | None:
    elapsed = _number_in_log(beginning, "elapsed")
    if elapsed is None:
        return None
    in_calls = _number_in_log(beginning, "call")  # it is missing after an exception, and in the wasi runtime
    restarts = int(_number_in_log(beginning, "restarts") or 0)
    return LoggedTimes(elapsed, elapsed if in_calls is None else in_calls, restarts)


def _number_in_log(beginning: bytes, fact: str) -> float | None:
    """Return a numeric fact of a log; None if the fact is missing, or the file is not a log."""
    pattern = (
        rf"PYMW {manifest.VERSION} {logs.KIND}\n(?:[^\n]+\n)*?{fact}: ([0-9]{{1,15}}(?:\.[0-9]{{1,9}})?)\n"
    )
    match = re.match(pattern.encode(), beginning)
    return float(match[1]) if match else None


def _problem(beginning: bytes) -> str:
    if not beginning.startswith(_RESULT):
        return ""
    lines = beginning[len(_RESULT) :].decode("utf-8", "replace").split("\n")
    facts = dict(line.partition(": ")[::2] for line in takewhile(lambda line: ": " in line, lines))
    # The status comes after the message, which may be long; a value has no message.
    if facts.get("status", outcome.VALUE) == outcome.VALUE and "message" not in facts:
        return ""
    words = [facts.get("type", ""), facts.get("message", "").split("\\x0a")[0]]
    return (": ".join(filter(None, words)) or facts.get("status", ""))[:_LONGEST_PROBLEM]


def _part_of(path: Path) -> Path:
    return path.with_name(path.name + _PART)


def _size(path: Path) -> int:
    """Return the size of a file; 0 if it does not exist."""
    return path.stat().st_size if path.is_file() else 0
