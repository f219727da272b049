"""Reads, writes and hashes files, with errors that name the file and the remedy."""

import codecs
import contextlib
import errno
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

import platformdirs
from pymw_worker.system import durable

from pymw_packager import hashing
from pymw_packager.errors import FormatError, StorageError

_QUOTES = str.maketrans(dict.fromkeys("“”„‟«»", '"') | dict.fromkeys("‘’‚‛", "'"))
# How scripts, ELF files, and Mach-O files for one or several processors begin.
PROGRAM_STARTS = (b"#!", b"\x7fELF", b"\xce\xfa\xed\xfe", b"\xcf\xfa\xed\xfe", b"\xca\xfe\xba\xbe")


def cache_root() -> Path:
    """Return PyMW's folder in the user's cache."""
    return Path(platformdirs.user_cache_dir("pymw", appauthor=False))


def sha256_of(path: Path) -> str:
    """Return the SHA-256 of a file as 64 hexadecimal digits.

    Raises:
        StorageError: the file cannot be read.
    """
    with error_context(path, "read"):
        return hashing.sha256(path)


def read_text(path: Path) -> str:
    """Return the text of a small file; see `decoded`.

    Raises:
        StorageError: the file cannot be read.
        FormatError: it is not text.
    """
    with error_context(path, "read"):
        content = path.read_bytes()
    try:
        return decoded(content)
    except ValueError as error:
        raise FormatError(f"{path} is not UTF-8 text: {error}.") from error


def decoded(content: bytes) -> str:
    """Decode a file that people edit, in any encoding that their editors use.

    These are UTF-8, and UTF-16 with a byte order mark, which `>` writes in Windows' PowerShell. Lines of the
    result end with "\\n". Raises a ValueError that says what to do.
    """
    is_wide = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    if not is_wide and b"\0" in content:
        raise ValueError("it contains zero bytes, as UTF-16 does; save it as UTF-8")
    try:
        text = content.decode("utf-16" if is_wide else "utf-8-sig")
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} has a character of another encoding; save it as UTF-8") from error
    return text.replace("\r\n", "\n").replace("\r", "\n")


def straight_quotes(text: str) -> str:
    """Replace the typographic quotes of word processors by those of a keyboard."""
    return text.translate(_QUOTES)


def write_bytes(path: Path, data: bytes, mode: int = 0o644) -> None:
    """Write a file with these permissions, and sync it to the disk.

    Raises:
        StorageError: it cannot be written.
    """
    with error_context(path, "written"), path.open("wb") as file:
        file.write(data)
        file.flush()
        durable.sync_descriptor(file.fileno())
        path.chmod(mode)


@contextlib.contextmanager
def error_context(path: Path, done: str) -> Iterator[None]:
    """Turn an OSError into a StorageError that names the file, the cause and the remedy.

    Args:
        path: the file or folder, if the error names none.
        done: the participle for the message: ``read`` or ``written``.
    """
    try:
        yield
    except OSError as error:
        place = path
        if error.filename:
            place = Path(error.filename)
        elif error.errno in (errno.ENOSPC, errno.EDQUOT):
            place = _fullest(path)
        raise StorageError(
            f"{place} cannot be {done}: {error.strerror or error}{_remedy(place, error.errno or 0)}."
        ) from error


def raise_error(error: OSError) -> NoReturn:
    """The `onerror` of os.walk, which otherwise treats a folder that it cannot read as an empty one."""
    raise StorageError(f"{error.filename} cannot be read: {error.strerror}.") from error


def _fullest(path: Path) -> Path:
    """Return the folder on the fullest disk: the error of a failed write does not say which one is full."""
    # A failed step has removed its own folder.
    nearest = [place for place in (path, *path.parents) if place.exists()][:1]
    existing = [*nearest, *filter(Path.exists, _places())]
    return min(existing, key=lambda place: shutil.disk_usage(place).free, default=path)


def _places() -> tuple[Path, Path]:
    """Return the folders that a build writes to besides its output: for temporary files, and the cache."""
    return Path(tempfile.gettempdir()), cache_root()


def _remedy(path: Path, number: int) -> str:
    """Return the end of an error message: what to do."""
    temporary, cache = _places()
    # The output may be in the folder for temporary files, too: only our own temporary folders count.
    is_temporary = path == temporary or any(
        parent.parent == temporary and parent.name.startswith("pymw-") for parent in (path, *path.parents)
    )
    # In a read-only home, the error names the first folder on the way to the cache that cannot be made.
    is_cache = path.is_relative_to(cache) or (path in cache.parents and not os.access(path, os.F_OK))
    if is_temporary or (is_cache and os.name != "nt"):
        variable = ("TEMP" if os.name == "nt" else "TMPDIR") if is_temporary else "XDG_CACHE_HOME"
        first = "free some space or " if number in (errno.ENOSPC, errno.EDQUOT) else ""
        return f"; {first}name another directory in the variable {variable}"
    return {
        errno.ENOSPC: "; free some space or choose another --output",
        errno.EDQUOT: "; free some space or choose another --output",
        errno.EACCES: "; change its permissions or choose another directory",
        errno.EROFS: "; choose another directory",
    }.get(number, "")
