"""Reads, writes and hashes files, with errors that name the file and the remedy."""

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


def read_text(path: Path, kind: type[Exception] | None = None) -> str:
    """Return the text of a small file; see `decoded`.

    Args:
        kind: the class of all errors, for callers outside of the packager.

    Raises:
        StorageError: the file cannot be read.
        FormatError: it is not text.
    """
    with error_context(path, "read", kind or StorageError):
        content = path.read_bytes()
    try:
        return decoded(content)
    except ValueError as error:
        raise (kind or FormatError)(f"{path} is not UTF-8 text: {error}.") from error


def decoded(content: bytes) -> str:
    """Decode a file that people edit: UTF-8, or UTF-16 with a byte order mark, which PowerShell's `>` writes.

    Lines of the result end with "\\n". Raises a ValueError that names the line and says what to do.
    """
    import webencodings  # noqa: PLC0415  few programs read such a file

    try:
        text, _ = webencodings.decode(content, "utf-8", errors="strict")
    except UnicodeDecodeError as error:
        line = line_of_error(error)
        raise ValueError(f"line {line} has a character of another encoding; save it as UTF-8") from error
    # UTF-16 without its mark is often valid UTF-8, with a zero beside each letter.
    before, zero, _ = text.partition("\0")
    if zero:
        raise ValueError(f"line {_last_line(before)} has zero bytes, as UTF-16 does; save it as UTF-8")
    return unix_lines(text)


def unix_lines(text: str) -> str:
    """Replace the line endings of Windows and of old Macs by line feeds."""
    return text.replace("\r\n", "\n").replace("\r", "\n")


def line_of_error(error: UnicodeDecodeError) -> int:
    """Return the number of the line that could not be decoded."""
    return _last_line(error.object[: error.start].decode(error.encoding, "replace"))


def _last_line(text: str) -> int:
    return unix_lines(text).count("\n") + 1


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
def error_context(path: Path, action: str, kind: type[Exception] = StorageError) -> Iterator[None]:
    """Turn an OSError in this block into an error that names the file, and says what failed and why.

    Args:
        path: the file or folder to name, unless the OSError names another one.
        action: what fails, as in "PATH cannot be read": "read", "written", "made", "opened", "run".
        kind: the class of the error. A StorageError belongs to a build, and also says how to cure that.
    """
    try:
        yield
    except OSError as error:
        place = Path(str(error.filename or path))
        if str(place).startswith(f"{path}."):  # the temporary name of this file
            place = path
        remedy = ""
        if kind is StorageError:
            if not error.filename and error.errno in (errno.ENOSPC, errno.EDQUOT):
                place = _fullest(path)
            remedy = f"{_remedy(place, error.errno or 0)}."
        raise kind(f"{place} cannot be {action}: {error.strerror or error}{remedy}") from error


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
