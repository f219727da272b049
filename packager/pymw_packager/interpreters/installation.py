"""Installs wheels into a runtime as pip does into a virtual environment: modules, commands and data files.

pip itself can do so only for the system that it runs on.
"""

import contextlib
import csv
import io
import os
import shutil
import zipfile
from collections.abc import Iterator
from functools import cached_property
from importlib import metadata
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, cast

import installer
from installer.destinations import SchemeDictionaryDestination
from installer.records import RecordEntry
from installer.sources import WheelFile
from pymw_platforms import Platform

from pymw_packager import subprocesses
from pymw_packager.errors import InterpreterError
from pymw_packager.interpreters import library, package_imports
from pymw_packager.interpreters.runtime import Prefix

if TYPE_CHECKING:
    from installer.scripts import LauncherKind
    from installer.sources import WheelContentElement
    from installer.utils import Scheme

WINDOWS: "dict[str, LauncherKind]" = {"win32": "win-ia32", "win_amd64": "win-amd64", "win_arm64": "win-arm64"}
COMMANDS = ("console_scripts", "gui_scripts")
_ZIP = b"PK\x03\x04"  # how a zip begins

# A runtime is in another folder on each computer, so sh finds its Python. To sh, the form feed and `#` are a
# command that is not found; to Python, the line is a comment. The usual trick, a string, would displace the
# script's docstring and make `from __future__` after it an error.
START = b'#!/bin/sh\n\f# 2>&-; exec "${0%%/*}/%s" "$0" "$@" '


def unpack(wheel: Path, platform: Platform, prefix: Prefix) -> None:
    """Unpack a wheel's files to the same paths as `pip install`.

    Raises:
        ValueError, KeyError, zipfile.BadZipFile: the wheel is damaged.
    """
    schemes = {
        "purelib": str(prefix.packages),
        "platlib": str(prefix.packages),
        "scripts": str(prefix.scripts),
        "data": str(prefix.folder),
        "headers": str(prefix.folder / "include"),
    }
    kind = WINDOWS.get(platform.wheel_tags[0], "posix")
    python = os.path.relpath(prefix.python, prefix.scripts).replace(os.sep, "/")
    if kind != "posix":
        python = "<launcher_dir>\\" + python.replace("/", "\\")
    destination = _Relocatable(schemes, python, kind, overwrite_existing=True)
    with _AsPipReads.open(wheel) as source:
        installer.install(source, destination, {})


class _AsPipReads(WheelFile):
    """Accepts the wheels that pip accepts: `installer` insists on the specification, and many deviate."""

    @cached_property
    def dist_info_dir(self) -> str:
        tops = {name.partition("/")[0] for name in self._zipfile.namelist()}
        (folder,) = (name for name in tops if name.endswith(".dist-info"))
        return folder

    def read_dist_info(self, filename: str) -> str:
        if filename != "entry_points.txt":
            return super().read_dist_info(filename)
        package = metadata.PathDistribution(zipfile.Path(self._zipfile, f"{self.dist_info_dir}/"))
        # Of several with one name, the last counts.
        commands = {entry.name: entry for entry in package.entry_points if entry.group in COMMANDS}
        lines = [f"{name} = {entry.module}:{entry.attr}" for name, entry in commands.items()]
        return "\n".join(["[console_scripts]", *lines])  # a runtime has no pythonw.exe

    def get_contents(self) -> "Iterator[WheelContentElement]":
        """Yield the files of the archive, whatever RECORD says; any top folder `*.data` is the wheel's.

        Cached bytecode is left out, or `installer` would warn of it. A filter against that warning would hold
        for the program's other threads too, and for the tasks that they submit meanwhile.
        """
        for member in self._zipfile.infolist():
            top, slash, rest = member.filename.partition("/")
            path = f"{self.data_dir}/{rest}" if slash and top.endswith(".data") else member.filename
            if not member.is_dir() and "__pycache__" not in path.split("/")[:-1]:
                with self._zipfile.open(member) as stream:
                    yield (path, "", ""), cast(BinaryIO, stream), bool(member.external_attr >> 16 & 0o111)


class _Relocatable(SchemeDictionaryDestination):
    """Lets commands find their Python by the folder that they are in."""

    def write_to_fs(self, scheme: "Scheme", path: str, stream: BinaryIO, is_executable: bool) -> RecordEntry:
        first_line = b"#!" + self.interpreter.encode() + b"\n"
        if scheme == "scripts" and self.script_kind == "posix":
            content = stream.read()
            if content.startswith(first_line):
                rest = content.removeprefix(first_line)
                # A comment stays in the second line: it may name the encoding.
                content = START % self.interpreter.encode() + (b"" if rest.startswith(b"#") else b"\n") + rest
            stream = io.BytesIO(content)
        elif scheme == "scripts":
            stream = io.BytesIO(undated(stream.read(), first_line))
        return super().write_to_fs(scheme, path, stream, is_executable)


def undated(command: bytes, first_line: bytes) -> bytes:
    """Return a command for Windows without the time when it was made, which would give it another hash.

    It consists of a launcher, the line that names its Python, and a zip with the script.
    """
    launcher, separator, rest = command.partition(first_line + _ZIP)
    if not separator:
        return command
    undated = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(_ZIP + rest)) as old, zipfile.ZipFile(undated, "w") as new:
        for name in old.namelist():
            member = zipfile.ZipInfo(name)
            member.create_system = 0  # otherwise it is that of this computer
            new.writestr(member, old.read(name))
    return launcher + first_line + undated.getvalue()


def trim(folder: Path) -> None:
    """Remove from installed packages what no task needs."""
    for folder_of_tests in package_imports.unneeded_tests(folder):
        shutil.rmtree(folder_of_tests)
    for record in folder.glob("*.dist-info/RECORD"):
        _keep_what_travels(record, folder)


def finish(folder: Path, minor: str) -> None:
    """Remove from installed packages what no task needs, and compile the rest.

    Raises:
        InterpreterError: this machine has no Python of this version, or a package is not for it.
    """
    trim(folder)
    python = library.compiler(minor)
    # A package may carry files for other versions of Python, which do not compile.
    with contextlib.suppress(InterpreterError):
        library.compile_tree(folder, python, "site-packages")
    for module in sorted([*folder.glob("*.py"), *folder.glob("*/__init__.py")]):
        name = module.relative_to(folder).parts[0].removesuffix(".py")
        if name.isidentifier() and not list(module.parent.glob(f"__pycache__/{module.stem}.*")):
            _require_compiled(module, name, python, minor)


def _require_compiled(module: Path, name: str, python: str, minor: str) -> None:
    """Raise InterpreterError if what `import NAME` runs does not compile, with the reason."""
    subprocesses.run(
        [python, "-I", "-S", "-m", "py_compile", module],
        InterpreterError,
        f"{name} cannot be imported by Python {minor}",
        remedy="; name another version of it, or another --python-version",
    )


def _keep_what_travels(record: Path, folder: Path) -> None:
    """Let the list of a package's files, in which some look for their libraries, name those that are there.

    Their hashes and sizes, which only installers read, would take much room.
    """
    with record.open(encoding="utf-8", newline="") as stream:
        names = sorted(row[0] for row in csv.reader(stream) if row)
    # Commands and data files have paths that lead out of the folder.
    there = [name for name in names if not Path(name).is_absolute() and (folder / name).is_file()]
    with record.open("w", encoding="utf-8", newline="") as stream:
        csv.writer(stream, lineterminator="\n").writerows((name, "", "") for name in there)
