"""Spares a test's process from checking and compressing the same worker again for each new project.

Outcomes are remembered by the whole content of a file, so a file that a test has changed is treated anew.
"""

import functools
import gzip
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from pymw_packager import gzip_transfer, worker_archive

_compress = functools.lru_cache(maxsize=16)(gzip.compress)
_verify = worker_archive.verify
_verified = set[bytes]()


def _verify_once(path: Path) -> None:
    content = path.read_bytes() if path.is_file() else None
    if content not in _verified:
        _verify(path)
        _verified.add(content)


@contextmanager
def handled_once() -> Iterator[None]:
    """In this block, equal files of app versions are verified and compressed only once."""
    with (
        mock.patch.object(gzip_transfer, "gzip", SimpleNamespace(**{**vars(gzip), "compress": _compress})),
        mock.patch.object(worker_archive, "verify", _verify_once),
    ):
        yield
