"""Builds the worker archive: a zip of `pymw_worker` and cloudpickle, from which Python 2.5 and newer import.

The members are stored, not compressed: zlib and zlib-ng compress the same bytes differently, but the archive
must not depend on the machine that builds it. A Python without zlib can import from it, too.

For an embedded Python the archive also has compiled modules, because compiling them at each start would take
a third of the worker's time. Other versions of Python ignore these files.
"""

import hashlib
import io
import marshal
import re
import zipfile
from collections.abc import Callable, Iterator
from functools import cache
from importlib import resources
from importlib.machinery import SourceFileLoader
from importlib.resources.abc import Traversable
from importlib.util import MAGIC_NUMBER
from pathlib import Path

from pymw_packager.errors import FormatError, InterpreterError, MissingToolError
from pymw_packager.files import error_context
from pymw_packager.names import worker_name

PACKAGES = ("pymw_worker", "cloudpickle")
PERMISSIONS = "pymw_worker/permissions.py"
# For `python ARCHIVE.zip`, which Python supports since 2.6.
MAIN = b"import pymw_worker.__main__ as m\n\nm.main()\n"
# `compact` needs at least this version, since its compiled files are those of PEP 552.
OLDEST_COMPILED = (3, 8)
# The oldest time that a zip can hold.
EPOCH = (1980, 1, 1, 0, 0, 0)


def build(embedded: str | None = None, network: bool = False) -> tuple[str, bytes]:
    """Return the name and the bytes of the worker archive; equal sources give equal bytes.

    Args:
        embedded: the minor version of an embedded Python, such as ``3.11``, to compile for.
        network: whether tasks that ask for the network get it.

    Raises:
        InterpreterError: this machine has no Python of this version to compile with.
        MissingToolError: one of the packages is not installed as a folder of source files.
        StorageError: a source file cannot be read.
    """
    members = {"__main__.py": MAIN}
    for package in PACKAGES:
        members.update(sources(package))
    # In a task the sources come from such an archive, which may already permit the network.
    members[PERMISSIONS] = re.sub(rb"NETWORK = \w+", b"NETWORK = %r" % network, members[PERMISSIONS])
    if embedded:
        from pymw_packager.interpreters import library  # noqa: PLC0415  few archives need it

        members.update(library.compiled(members, embedded, "pymw_worker.zip"))
    data = _zipped(members)
    return worker_name(hashlib.sha256(data).hexdigest(), network), data


@cache
def build_for_this_computer() -> bytes:
    """Return an archive that also has the compiled modules that this Python keeps: workers start sooner.

    It is built once, so all workers of a process fit the PyMW that it has loaded.

    Raises MissingToolError, StorageError.
    """
    members = {"__main__.py": MAIN}
    for package in PACKAGES:
        members.update(sources(package))
        members.update(_caches(package))
    return _zipped(members)


def _zipped(members: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_STORED) as archive:
        for name in sorted(members):
            info = zipfile.ZipInfo(name, EPOCH)
            info.create_system = 3
            info.external_attr = 0o100644 << 16
            archive.writestr(info, members[name])
    return buffer.getvalue()


def build_for(embedded: str, say: Callable[[str], None], network: bool = False) -> tuple[str, bytes]:
    """Build the archive, with compiled modules for an embedded Python if this machine can compile them."""
    if tuple(map(int, embedded.split("."))) >= OLDEST_COMPILED:
        try:
            return build(embedded, network)
        except InterpreterError as error:
            say(f"leaving the worker uncompiled, so that it starts more slowly: {error}")
    return build(network=network)


def verify(path: Path) -> None:
    """Raise FormatError unless the file is a whole worker archive."""
    required = {"__main__.py", *(f"{package}/__init__.py" for package in PACKAGES)}
    try:
        with error_context(path, "read"), zipfile.ZipFile(path) as archive:
            damaged = archive.testzip()
            missing = required - set(archive.namelist())
    except zipfile.BadZipFile as error:
        raise FormatError(f"{path.name} is not a zip: {error}.") from error
    if damaged or missing:
        raise FormatError(
            f"{path.name} holds a damaged {damaged}." if damaged else f"{path.name} lacks {min(missing)}."
        )


def _files(folder: Traversable, name: str) -> Iterator[tuple[str, bytes]]:
    """Yield the source files of a folder, with their paths below ``name`` in the archive."""
    for file in folder.iterdir():
        if file.is_dir():
            yield from _files(file, f"{name}/{file.name}")
        elif file.name.endswith(".py"):
            yield f"{name}/{file.name}", file.read_bytes().replace(b"\r\n", b"\n")


def sources(package: str) -> dict[str, bytes]:
    """Return the package's source files by their names in the archive."""
    try:
        folder = resources.files(package)  # in a task, the worker is imported from such an archive
    except ModuleNotFoundError as error:
        raise MissingToolError(f"the package {package} is not installed; install it with pip.") from error
    with error_context(Path(str(folder)), "read"):
        texts = dict(_files(folder, package))
    if f"{package}/__init__.py" not in texts:
        raise MissingToolError(f"the package {package} in {folder} has no source files; install it with pip.")
    return texts


def _caches(package: str) -> Iterator[tuple[str, bytes]]:
    """Yield the package's compiled files by their names in the archive; none if it is in one itself."""
    folder = resources.files(package)
    if isinstance(folder, Path):
        for path in folder.rglob("*.py"):
            name = f"{package}/{path.relative_to(folder).as_posix()}"
            code = SourceFileLoader(name, str(path)).get_code(name)
            # PEP 552: one that belongs to the source beside it, unchecked.
            yield name + "c", MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8) + marshal.dumps(code)
