"""A mirror of conda-forge on a disk, for builds in systems that have no network."""

from pathlib import Path

from pymw_packager.interpreters import library, runtime
from pymw_packager.interpreters.conda import channel


def mirror(folder: Path, platform: str) -> None:
    """Put the files of one platform's Python, of the running version, into a folder."""
    pins = channel.pinned(platform)[library.RUNNING]
    for pin, file in zip(pins, channel.fetch(pins, lambda step: None), strict=True):
        runtime.write(folder / channel.NAME / pin.path, file.read_bytes())
