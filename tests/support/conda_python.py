"""The newest Pythons, which a machine's pyenv may lack."""

from pathlib import Path

import pymw_platforms
from pymw_packager.interpreters.conda import parts

from tests.support.require import require

LINUX = pymw_platforms.load("x86_64-pc-linux-gnu")


def of_conda_forge(minor: str) -> Path:
    """Return the interpreter of a minor version such as "3.15"."""
    require(LINUX.is_this_host(), "x86_64 Linux, for the newest Python")
    runtime = parts.python(LINUX, minor, print)
    return runtime.folder / runtime.executable
