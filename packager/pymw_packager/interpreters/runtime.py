"""Defines a runtime: a folder with a Python that works at any path.

    windows   python.exe  python311.dll  VCRUNTIME140.dll  python311.zip  DLLs/  Lib/site-packages/  Scripts/
    linux     python  bin/python  lib/ld.so  lib/*.so.*  lib/python311.zip  lib/python3.11/
    macos     python  lib/*.dylib  lib/python311.zip  lib/python3.11/

`python` at the root is our host program; the rest is where CPython's own path configuration looks for it
(Modules/getpath.py): the zip with the library is the landmark of `sys.prefix` (but see `mark_library`).
There is no `._pth` file: with one, Python would not add a script's folder to `sys.path`. A runtime has only
regular files and folders, so that the launcher can unpack it on any file system.
"""

import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from pymw_platforms import Platform
from pymw_platforms.platform import System
from pymw_worker.system import durable

from pymw_packager.errors import InterpreterError, StorageError
from pymw_packager.files import error_context
from pymw_packager.temporary_folder import work_folder


@dataclass(frozen=True)
class Runtime:
    """A complete runtime.

    Attributes:
        folder: the tree.
        executable: the interpreter's path inside it: ``python`` or ``python.exe``.
        version: of Python, such as ``3.11.9``.
    """

    folder: Path
    executable: str
    version: str

    @property
    def minor(self) -> str:
        """The minor version, such as ``3.11``."""
        return minor_of(self.version)


def minor_of(version: str) -> str:
    """Return the minor version of a version of Python: ``3.11`` for ``3.11.9``."""
    return ".".join(version.split(".")[:2])


@dataclass(frozen=True)
class Layout:
    """The parts of a Python in a runtime, as paths inside it, with slashes.

    Attributes:
        library: the zip with the standard library.
        extensions: the folder of the standard library's extension modules.
        packages: the folder of installed packages.
    """

    library: str
    extensions: str
    packages: str


@dataclass(frozen=True)
class Prefix:
    """The paths of a Python's packages, as `sys.prefix` and `sysconfig.get_path` return them.

    Attributes:
        folder: `sys.prefix`, with the packages' data files.
        packages: the folder of their modules.
        python: the program that commands start.
    """

    folder: Path
    packages: Path
    python: Path

    @property
    def scripts(self) -> Path:
        """The folder of packages' commands, which is in a task's PATH."""
        return self.folder / ("Scripts" if self.python.suffix else "bin")


def layout(system: System, minor: str) -> Layout:
    """Return the layout that CPython of this minor version expects on this system."""
    archive = f"python{minor.replace('.', '')}.zip"
    if system == "windows":
        return Layout(archive, "DLLs", "Lib/site-packages")
    folder = f"lib/python{minor}"
    return Layout(f"lib/{archive}", f"{folder}/lib-dynload", f"{folder}/site-packages")


def prefix(tree: Path, platform: Platform, minor: str) -> Prefix:
    """Return the paths of the packages of a runtime's Python."""
    return Prefix(tree, tree / layout(platform.system, minor).packages, tree / platform.python)


@contextmanager
def staged(destination: Path) -> Iterator[Path]:
    """Yield a new folder that is renamed to ``destination`` after success, and removed after an error.

    Raises:
        StorageError: ``destination`` already exists, or a file cannot be written.
    """
    if os.path.lexists(destination):
        raise StorageError(f"{destination} already exists; name a new directory.")
    with error_context(destination, "written"):
        destination.parent.mkdir(parents=True, exist_ok=True)
        with work_folder(destination.parent) as work:
            tree = work / "runtime"
            tree.mkdir()
            yield tree
            durable.rename(tree, destination)


def write(file: Path, content: bytes, executable: bool = False) -> None:
    """Write one file of a runtime, and create its folders."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
    file.chmod(0o755 if executable else 0o644)


def mark_library(tree: Path, system: System, minor: str) -> None:
    """Let Pythons before 3.11 find their library on Unix, where all of it is in the zip.

    They accept a folder as `sys.prefix` only if it has an `os.py`; otherwise they use their build's default.
    """
    if system != "windows" and int(minor.split(".")[1]) < 11:
        write((tree / layout(system, minor).extensions).with_name("os.py"), b"")


def install_host(program: Path, file: Path) -> None:
    """Copy the native host program to the root of a runtime.

    Raises:
        InterpreterError: the program is missing.
    """
    if not program.is_file():
        raise InterpreterError(f"{program}, which starts Python, is missing; reinstall it.")
    shutil.copyfile(program, file)
    file.chmod(0o755)


def install_loader(tree: Path, loader: bytes) -> None:
    """Write the C library's loader. It ignores /etc/ld.so.preload, which may need a newer C library."""
    write(tree / "lib/ld.so", loader.replace(b"\0/etc/ld.so.preload\0", bytes(20)), executable=True)
    note = b"lib/ld.so is glibc's, changed by PyMW's packager: it does not read /etc/ld.so.preload.\n"
    write(tree / "licenses/changes", note)


def find_version(content: bytes, minor: str) -> str | None:
    """Return the full version of a CPython binary (`PY_VERSION`), if it has this minor version."""
    match = re.search(rb"(?<![\d.])%s\.\d+(?![\d.])" % re.escape(minor.encode()), content)
    return match[0].decode() if match else None
