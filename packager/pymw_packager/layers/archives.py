"""Packs wheels, or a Python, into layers. Equal wheels give equal bytes, so that programs share layers.

A layer is a tar archive of files, compressed with xz: every embedded Python can read that, while only the
launcher has zstd, and `generic` runs without a launcher. With the filter for x86 code, xz's fastest setting
is a little smaller than zstd's level 9, but takes three times as long.
"""

import lzma
import re
import shutil
import tarfile
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from pymw_platforms import Platform
from pymw_worker.layers.importing import PACKAGES, PYTHON_VARIABLE

from pymw_packager import cache
from pymw_packager.files import sha256_of
from pymw_packager.interpreters import installation, requirements
from pymw_packager.interpreters.runtime import Prefix, write
from pymw_packager.layers import store
from pymw_packager.layers.store import Layer

FORMAT = "3"  # changes when layers would get other contents
SMALL = 500_000  # bytes; smaller wheels share a layer, as a client downloads only two files in a second
_DICTIONARY = 1 << 22
# Folders below sys.prefix that are for people, compilers and notebooks.
_UNUSED = ("include", "man", "share/man", "share/doc", "share/jupyter", "etc/jupyter")
_DATA = re.compile(rf"[^/]+\.data/data/(?!({'|'.join(_UNUSED)})/).*[^/]$")
# Commands start the `python` at the root of their layer, or on Windows the first one in PATH.
_PYTHON = f'#!/bin/sh\nexec "${PYTHON_VARIABLE}" "$@"\n'.encode()
_IN_LAYER, _IN_PATH = b"#!<launcher_dir>\\..\\python.exe", b"#!python.exe"


def of_wheels(wheels: Sequence[Path], platform: Platform, say: Callable[[str], None]) -> Iterator[Layer]:
    """Yield the layers with these wheels, from the cache or made now. Raises PackagerError."""
    for group in _groups(wheels):
        key = cache.digest([FORMAT, platform.name, *map(sha256_of, group)])
        known = store.recall(key)
        if known and Layer(*known).use():
            yield Layer(*known)
            continue
        say(f"packing {', '.join(wheel.name.partition('-')[0] for wheel in group)} for {platform.name}")
        with tempfile.TemporaryDirectory(prefix="pymw-layer-") as work:
            _install(group, platform, Path(work))
            layer = pack(Path(work), platform)
        store.remember(key, layer)
        yield layer


def _groups(wheels: Sequence[Path]) -> list[list[Path]]:
    """Divide wheels into layers. Those that share a folder stay together: they need each other's files."""
    groups: list[tuple[set[str], list[Path]]] = []
    for wheel in sorted(wheels, key=lambda wheel: wheel.name):
        with zipfile.ZipFile(wheel) as archive:
            names = archive.namelist()
        tops = {name.partition("/")[0].lower() for name in names} - {"tests", "docs"}
        if any(map(_DATA.match, names)):  # only one layer can be the task's sys.prefix
            tops.add("/")
        members = [wheel]
        for group in [group for group in groups if not tops.isdisjoint(group[0])]:
            groups.remove(group)
            tops, members = tops | group[0], group[1] + members
        groups.append((tops, members))
    small = [members for _, members in groups if sum(wheel.stat().st_size for wheel in members) < SMALL]
    large = [members for _, members in groups if members not in small]
    return large + ([[wheel for members in small for wheel in members]] if small else [])


def _install(wheels: Sequence[Path], platform: Platform, tree: Path) -> None:
    prefix = Prefix(tree, tree / PACKAGES, tree / platform.python)
    requirements.unpack(wheels, platform, prefix)
    for folder in _UNUSED:
        shutil.rmtree(tree / folder, ignore_errors=True)
    installation.trim(prefix.packages)
    if platform.system == "windows":
        for command in prefix.scripts.glob("*.exe"):
            command.write_bytes(command.read_bytes().replace(_IN_LAYER, _IN_PATH))
    elif prefix.scripts.is_dir():
        write(prefix.python, _PYTHON, executable=True)


def pack(tree: Path, platform: Platform) -> Layer:
    """Make a layer of the files in a folder. Raises StorageError."""
    filters = [{"id": lzma.FILTER_LZMA2, "preset": 0, "dict_size": _DICTIONARY}]
    if not platform.name.startswith(("arm", "aarch", "windows_arm")):
        filters.insert(0, {"id": lzma.FILTER_X86})
    files = sorted(
        (file.relative_to(tree).as_posix(), file)
        for file in tree.rglob("*")
        if file.is_file() or file.is_symlink()
    )
    with store.new_file() as path:
        with (
            lzma.open(path, "wb", check=lzma.CHECK_NONE, filters=filters) as stream,
            tarfile.open(fileobj=stream, mode="w", format=tarfile.PAX_FORMAT) as archive,
        ):
            for name, file in files:
                info = tarfile.TarInfo(name)
                if file.is_symlink():  # conda's libraries have several names
                    info.type, info.linkname = tarfile.SYMTYPE, file.readlink().as_posix()
                    archive.addfile(info)
                    continue
                info.size = file.stat().st_size
                with file.open("rb") as content:
                    # By the content: a Windows laptop has no execute bits.
                    info.mode = 0o755 if _is_program(content.read(4)) else 0o644
                    content.seek(0)
                    archive.addfile(info, content)
        return store.keep(path, sum(file.lstat().st_size for _, file in files))


def _is_program(start: bytes) -> bool:
    """Return whether a file that begins with these bytes is a script, or an ELF or Mach-O program."""
    return start.startswith(
        (b"#!", b"\x7fELF", b"\xcf\xfa\xed\xfe", b"\xce\xfa\xed\xfe", b"\xca\xfe\xba\xbe")
    )
