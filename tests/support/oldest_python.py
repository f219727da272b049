"""Installs the oldest Python that conda-forge has for the worker's suite: 2.6, for x86_64 Linux."""

import platform
import sys
import tarfile
from pathlib import Path

from pymw_packager.interpreters.conda import channel
from pymw_packager.interpreters.conda.channel import Pin

from tests.support.archives import extract
from tests.support.require import require

PINS = [
    Pin(
        "linux-64/python-2.6.9-0.tar.bz2", "9a8d155da6d186ab38ab20436088b607a28da6e48ae9ea1b828e4cc85c9d1e49"
    ),
    # Its hashlib needs this one.
    Pin(
        "linux-64/openssl-1.0.2u-h516909a_0.tar.bz2",
        "28051a8e036e5cbf6ebb5b2ef105c1d2d821ec2f5d8a9a9983c35a96fd6b272c",
    ),
]


def install(folder: Path) -> Path:
    """Unpack it into a folder, and return its executable."""
    require((sys.platform, platform.machine()) == ("linux", "x86_64"), "x86_64 Linux, for Python 2.6")
    for file in channel.fetch(PINS, print):
        with tarfile.open(file) as archive:
            extract(archive, folder)
    return folder / "bin" / "python"
