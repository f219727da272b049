"""Passes files to the libraries that read executables, and turns their errors into ours."""

import io
import mmap
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, cast

from pymw_packager.errors import FormatError


def stream_of(content: bytes) -> IO[bytes]:
    """Return a stream of a file's content. A mapped file is not copied, because it may have a gigabyte."""
    if isinstance(content, mmap.mmap):
        content.seek(0)
        return cast(IO[bytes], content)
    return io.BytesIO(content)


@contextmanager
def damage_context(name: str, kind: str) -> Iterator[None]:
    """Raise a FormatError if a library fails to read the file `name`, which should be an "ELF file", say."""
    try:
        yield
    except (ImportError, MemoryError):  # the file is not at fault
        raise
    except Exception as error:  # besides their own errors, the libraries raise whatever a wrong number causes
        reason = " ".join(str(error).split())[:200] or type(error).__name__
        raise FormatError(f"{name} is not a readable {kind} ({reason}); fetch it again.") from error
