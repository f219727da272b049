"""BOINC's compressed transfer: a client downloads NAME.gz, unpacks it, and checks the signature of NAME.

The worker's zip file is stored without compression, so that all machines build the same bytes. The bytes of
NAME.gz may differ between machines, because nothing signs them. Browsers still download NAME.
"""

import gzip
import zlib
from pathlib import Path

SUFFIX = ".gz"
_COMPRESSED = (".zst", ".gz")  # payloads
_LEVEL = 6  # level 9 takes five times as long, and saves 12 kB


def applies_to(name: str) -> bool:
    """Return whether clients download the file of an app version in this way."""
    return not name.endswith(_COMPRESSED)


def compressed(path: Path) -> bytes:
    """Return the content of NAME.gz. Raises OSError."""
    return gzip.compress(path.read_bytes(), _LEVEL, mtime=0)


def is_intact(gzipped: Path, path: Path) -> bool:
    """Return whether a compressed file exists, and has the content of another. Raises OSError."""
    content = path.read_bytes()
    try:
        return gzip.decompress(gzipped.read_bytes()) == content
    except (FileNotFoundError, gzip.BadGzipFile, zlib.error, EOFError):
        return False


def size(path: Path) -> int:
    """Return the bytes that a client downloads for a file of an app version. Raises OSError."""
    return len(compressed(path)) if applies_to(path.name) else path.stat().st_size
