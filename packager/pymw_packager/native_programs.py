"""Finds the native programs: the launcher of each platform, and the program `python` in its runtimes.

They are compiled: `platforms/launcher/build.py` makes them from the sources beside it.
"""

from importlib import resources
from pathlib import Path

from pymw_platforms import Platform, load

from pymw_packager.errors import FormatError
from pymw_packager.files import read_text, sha256_of

PROGRAMS = Path(str(resources.files("pymw_platforms"))) / "programs"
# A line for each program: its name, the hash of its sources, and its own.
BUILT = PROGRAMS.with_name("built.txt")


def launcher(platform_name: str) -> Path:
    """Return the launcher of a BOINC platform.

    Raises:
        FormatError: it is damaged.
    """
    return _whole(file_name("launcher", load(platform_name)))


def interpreter_host(platform_name: str) -> Path:
    """Return the program that is `python` (`python.exe`) at the root of a runtime.

    On Windows and macOS it loads the Python library beside it; on Linux it starts `bin/python` with the
    loader and the libraries in `lib`. Raises FormatError if it is damaged.
    """
    return _whole(file_name("python", load(platform_name)))


def file_name(kind: str, platform: Platform) -> str:
    """Return the file name of a platform's program `launcher` or `python`."""
    return f"{kind}-{platform.name}{platform.suffix}"


def _whole(name: str) -> Path:
    """Return a program's path, after checking its hash."""
    program = PROGRAMS / name
    hashes = {line.split()[0]: line.split()[-1] for line in read_text(BUILT).splitlines()}
    if sha256_of(program) != hashes.get(name):
        raise FormatError(f"{program} is damaged; install PyMW again.")
    return program
