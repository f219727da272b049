"""Reads a wheel's metadata, and closes the wheel again.

`importlib.metadata.distributions` can read wheels, but keeps them open in a cache. Windows then refuses to
remove their folder, with WinError 32.
"""

import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import metadata
from pathlib import Path

from pymw_packager.errors import FormatError


@contextmanager
def opened(wheel: Path) -> Iterator[metadata.Distribution]:
    """Yield the distribution in a wheel. It can be read until the block ends. Raises FormatError."""
    try:
        archive = zipfile.ZipFile(wheel)
    except zipfile.BadZipFile as error:
        raise FormatError(f"{wheel.name} is damaged ({error}); fetch or build it again.") from error
    with archive:
        top_folders = {name.partition("/")[0] for name in archive.namelist()}
        info_folders = [name for name in top_folders if name.endswith(".dist-info")]
        if len(info_folders) != 1:
            raise FormatError(f"{wheel.name} is not a valid wheel: it needs exactly one .dist-info folder.")
        yield metadata.PathDistribution(zipfile.Path(archive, f"{info_folders[0]}/"))
