"""Unpacks the tests' own tar archives under every Python."""

import tarfile
from pathlib import Path


def extract(archive: tarfile.TarFile, folder: Path) -> None:
    """Unpack all members. Debian 12's Python has no `filter=`, and from 3.12 on it warns without one."""
    archive.extraction_filter = lambda member, _: member
    archive.extractall(folder)
