"""The launcher's configuration in the launcher itself, which BOINC signs, unlike what a server sends.

The program has room for the text between two lines, filled up with zeros. Both lines are comments in the
text's format.
"""

import hashlib
import re
from pathlib import Path

from pymw_packager.errors import FormatError
from pymw_packager.executables import macho_signature
from pymw_packager.files import error_context

BEGIN = b"# PyMW launcher configuration: begin\n"
END = b"# PyMW launcher configuration: end\n"
# A comment in the configuration: the program's own hash, since its name does not carry one.
_SEAL = b"# SHA-256 of this program without configuration: "


def put(launcher: bytes, text: bytes) -> bytes:
    """Return a launcher with this configuration in place of the one that it has.

    Raises:
        FormatError: it has no room for it.
    """
    room = _room(launcher)
    if room is None:
        raise FormatError("this launcher has no place for a configuration; install pymw-package again.")
    if len(text) > len(room):
        raise FormatError(
            f"the launcher's configuration has {len(text)} bytes, and the launcher has room for {len(room)}; "
            "name fewer keys."
        )
    filled = launcher[: room.start] + text.ljust(len(room), b"\0") + launcher[room.stop :]
    return macho_signature.renewed(filled)


def sealed(launcher: bytes, text: bytes) -> bytes:
    """Return a launcher with this configuration, in which `is_damaged` finds later damage."""
    return put(launcher, text + _SEAL + _sha256(launcher) + b"\n")


def is_damaged(launcher: bytes) -> bool:
    """Return whether a launcher has changed since it was built; False if it has no seal."""
    seal = re.search(re.escape(_SEAL) + rb"(\S*)", text_in(launcher) or b"")
    return seal is not None and seal[1] != _sha256(launcher)


def _sha256(launcher: bytes) -> bytes:
    return hashlib.sha256(put(launcher, b"")).hexdigest().encode()


def unsealed(text: bytes) -> bytes:
    """Return what a platform without a launcher has in its place: the configuration."""
    return BEGIN + text + END


def text_in(launcher: bytes) -> bytes | None:
    """Return the configuration in a launcher; None if it has no place for one."""
    room = _room(launcher)
    return None if room is None else launcher[room.start : room.stop].rstrip(b"\0")


def read(path: Path) -> bytes | None:
    """Return the configuration in a launcher's file, as `text_in` does.

    Raises:
        StorageError: the file cannot be read.
    """
    with error_context(path, "read"):
        return text_in(path.read_bytes())


def _room(launcher: bytes) -> range | None:
    start = launcher.find(BEGIN)
    end = launcher.find(END, start)
    return None if start < 0 or end < 0 else range(start + len(BEGIN), end)
