"""Finds and copies the output files of a canonical result, and checks them against their computer's report.

The server knows which file has which logical name; a client has reported the size and the MD5.
"""

from __future__ import annotations

import errno
import hashlib
import os
import re
import stat
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from pymw_worker.system import durable

_PIECE = 1 << 20  # bytes that are copied at a time
_NAME = re.compile(rb"\w[\w.\-]{0,254}")
_MD5 = re.compile(rb"[0-9a-f]{32}")
_NBYTES = re.compile(rb"(\d{1,15})(?:\.0*)?")
_FIELD = re.compile(rb"<(file_name|open_name|name|nbytes|md5_cksum)>([^<]*)</")
_MISSING = (errno.ENOENT, errno.ELOOP, errno.ENOTDIR)


class LostOutput(Exception):
    """An output file is missing on the server, or differs from the one that was sent. This is final."""


class UnreadableOutput(Exception):
    """An output file cannot be read now. The message says why."""


@dataclass(frozen=True)
class ReportedOutput:
    """An output file.

    Attributes:
        name: its name in the upload folder.
        nbytes, md5: as reported by its computer; -1 and "" if unknown.
    """

    name: str
    nbytes: int = -1
    md5: str = ""


def find(expected: bytes, reported: bytes) -> dict[str, ReportedOutput]:
    """Return the output files by logical name, from a result's xml_doc_in and xml_doc_out."""
    reports: dict[bytes, dict[bytes, bytes]] = {}
    for fields in _elements(reported, b"file_info"):
        reports.setdefault(fields.get(b"name", b""), fields)
    outputs = {}
    for fields in _elements(expected, b"file_ref"):
        name, logical_name = fields.get(b"file_name", b""), fields.get(b"open_name", b"")
        if _NAME.fullmatch(name) and _NAME.fullmatch(logical_name):
            outputs[logical_name.decode()] = _output(name, reports.get(name, {}))
    return outputs


def copy(
    output: ReportedOutput,
    source: Path,
    target: Path,
    sync: bool,
    must_stop: Callable[[], bool] = lambda: False,
) -> None:
    """Copy an output file to a new file.

    Raises LostOutput or UnreadableOutput if the source is the problem, OSError if the target is.

    Args:
        output: the file, as reported by its computer.
        source, target: the paths.
        sync: whether to wait until its content is on the disk.
        must_stop: checked during the copying of a large file; if it returns true, UnreadableOutput is raised.
    """
    try:
        # For any kind of file: do not follow a link, or wait for a pipe.
        reading = os.open(source, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    except OSError as error:
        if error.errno in _MISSING:
            raise LostOutput("its output file is not on the server") from error
        raise _unreadable(source, error) from error
    try:
        facts = os.fstat(reading)
        if not stat.S_ISREG(facts.st_mode):
            raise LostOutput("its output file is not a regular file")
        if output.nbytes not in (-1, facts.st_size):
            raise LostOutput(
                f"its output file has {facts.st_size} bytes, but its computer has sent {output.nbytes}"
            )
        if _copy(reading, source, target, sync, must_stop) != output.md5 and output.md5:
            raise LostOutput("its output file is not the one that its computer has sent")
    finally:
        os.close(reading)


def _copy(reading: int, source: Path, target: Path, sync: bool, must_stop: Callable[[], bool]) -> str:
    """Copy the content, and return its MD5."""
    digest = hashlib.md5(usedforsecurity=False)
    with target.open("xb") as file:
        while piece := _read(reading, source):
            if len(piece) == _PIECE and must_stop():
                raise UnreadableOutput(f"{source} is not copied now, because the daemon must stop")
            digest.update(piece)
            file.write(piece)
        file.flush()
        if sync:
            durable.sync_descriptor(file.fileno())
    return digest.hexdigest()


def _read(reading: int, source: Path) -> bytes:
    try:
        return os.read(reading, _PIECE)
    except OSError as error:
        raise _unreadable(source, error) from error


def _unreadable(source: Path, error: OSError) -> UnreadableOutput:
    return UnreadableOutput(f"{source} cannot be read: {error.strerror}")


def _elements(document: bytes, tag: bytes) -> Iterator[dict[bytes, bytes]]:
    """Yield the fields of each element with a tag. Clients may send text that XML parsers reject."""
    for element in document.split(b"<%s>" % tag)[1:]:
        fields: dict[bytes, bytes] = {}
        for field, value in _FIELD.findall(element.partition(b"</%s>" % tag)[0]):
            fields.setdefault(field, value.strip())
        yield fields


def _output(name: bytes, report: dict[bytes, bytes]) -> ReportedOutput:
    nbytes = _NBYTES.fullmatch(report.get(b"nbytes", b""))
    md5 = _MD5.fullmatch(report.get(b"md5_cksum", b"").lower())
    return ReportedOutput(name.decode(), int(nbytes[1]) if nbytes else -1, md5[0].decode() if md5 else "")
