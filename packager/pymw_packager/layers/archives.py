"""Packs packages, or a Python, into layers. Equal files give equal bytes, so that programs share layers.

A layer is a tar archive of files, compressed with xz: every embedded Python can read that, while only the
launcher has zstd, and `generic` runs without a launcher.
"""

# A program that starts again finds its layers in the cache, and should not wait for what makes them.
# ruff: noqa: PLC0415

import re
import shutil
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from pymw_platforms import Platform
from pymw_worker.layers.importing import PACKAGES
from pymw_worker.names import PYTHON_VARIABLE

from pymw_packager import cache, hashing
from pymw_packager.files import PROGRAM_STARTS
from pymw_packager.interpreters import wheel_files
from pymw_packager.interpreters.runtime import Prefix, write
from pymw_packager.layers import store, workshop, xz
from pymw_packager.layers.distributions import STRAY_FOLDERS, is_compiled
from pymw_packager.layers.package import Package
from pymw_packager.layers.store import Layer
from pymw_packager.progress import Progress

FORMAT = "4"  # changes when layers would get other contents
SMALL = 1_000_000  # bytes; smaller packages share a layer, as a client downloads only two files in a second
# Folders below sys.prefix that are for people, compilers and notebooks.
_UNUSED = ("include", "man", "share/man", "share/doc", "share/jupyter", "etc/jupyter")
_USED_DATA = re.compile(rf"{re.escape(wheel_files.DATA)}(?!({'|'.join(_UNUSED)})/)")
# Commands start the `python` at the root of their layer, or on Windows the first one in PATH.
_PYTHON = f'#!/bin/sh\nexec "${PYTHON_VARIABLE}" "$@"\n'.encode()
_IN_LAYER, _IN_PATH = b"#!<launcher_dir>\\..\\python.exe", b"#!python.exe"


class Link(NamedTuple):
    """A symbolic link in a layer: conda's libraries have several names."""

    target: str


Members = Mapping[str, Path | bytes | Link]  # the content of a layer, by path with slashes


def of_packages(packages: Sequence[Package], platform: Platform, progress: Progress) -> list[Layer]:
    """Return the layers with these packages, from the cache or made now. Raises PackagerError."""
    layers = []
    for group in _groups(packages):
        # Only commands and the filter for machine code depend on the platform.
        commands = platform.wheel_tags[0] if platform.system == "windows" else "posix"
        for_x86 = is_x86(platform) and any(is_compiled(name) for package in group for name in package.sizes)
        key = cache.digest([FORMAT, commands, str(for_x86), *(package.digest for package in group)])
        layer, _ = workshop.made_once(key, partial(_of_group, group, platform, for_x86, progress))
        layers.append(layer)
    return layers


def of_files(members: Mapping[str, bytes]) -> Layer:
    """Return a layer with a few small files. Raises StorageError."""
    key = cache.digest([FORMAT, ascii(sorted(members.items()))])
    layer, _ = workshop.made_once(key, lambda work: (pack(members, work, False, "", Progress()), None))
    return layer


def is_x86(platform: Platform) -> bool:
    """Return whether a platform's machine code is Intel's."""
    return platform.zig_target.startswith("x86")


def _groups(packages: Sequence[Package]) -> list[list[Package]]:
    """Divide packages into layers. Those that share a folder stay together: they need each other's files."""
    groups: list[tuple[set[str], list[Package]]] = []
    for package in sorted(packages, key=lambda package: package.name):
        folders = _folders(package)
        members = [package]
        for group in groups[:]:
            other_folders, other_members = group
            if not folders.isdisjoint(other_folders):
                groups.remove(group)
                folders |= other_folders
                members = other_members + members
        groups.append((folders, members))
    large: list[list[Package]] = []
    small: list[Package] = []
    for _, members in groups:
        if sum(sum(package.sizes.values()) for package in members) < SMALL:
            small += members
        else:
            large.append(members)
    return [*large, small] if small else large


def _folders(package: Package) -> set[str]:
    folders = {name.partition("/")[0].lower() for name in package.sizes} - STRAY_FOLDERS - {".data"}
    if any(map(_USED_DATA.match, package.sizes)):  # only one layer can be the task's sys.prefix
        folders.add(".data")
    return folders


def _of_group(
    packages: Sequence[Package], platform: Platform, for_x86: bool, progress: Progress, work: Path
) -> tuple[Layer, None]:
    from pymw_packager.interpreters import installation

    title = f"packing {', '.join(package.name for package in packages)} for {platform.name}"
    progress.say(title)
    tree = work / "t"
    prefix = Prefix(tree, tree / PACKAGES, tree / platform.python)
    for package in sorted(packages, key=lambda package: not package.is_overwritten):
        package.install(platform, prefix, work)
    for folder in _UNUSED:
        shutil.rmtree(tree / folder, ignore_errors=True)
    installation.trim(prefix.packages)
    if platform.system == "windows":
        for command in prefix.scripts.glob("*.exe"):
            command.write_bytes(command.read_bytes().replace(_IN_LAYER, _IN_PATH))
    elif prefix.scripts.is_dir():
        write(prefix.python, _PYTHON, executable=True)
    return pack(members_of(tree), work, for_x86, title, progress), None


def members_of(tree: Path) -> dict[str, Path]:
    """Return the files in a folder, for `pack`."""
    return {file.relative_to(tree).as_posix(): file for file in tree.rglob("*") if file.is_file()}


def pack(members: Members, work: Path, for_x86: bool, title: str, progress: Progress) -> Layer:
    """Make a layer, and put it into the cache. Raises OSError.

    Args:
        members: its content.
        work: a `workshop.folder`.
        for_x86: whether it has Intel's machine code.
        title: of the progress bar.
        progress: shows that bar.
    """
    sizes = {name: _size(content) for name, content in members.items()}
    file = work / "layer.tar.xz"
    with progress.bar(title, sum(sizes.values())) as advance:
        xz.write(file, _tar(members, sizes), for_x86, advance)
    return store.keep(file, sum(sizes.values()))


def _size(content: Path | bytes | Link) -> int:
    if isinstance(content, Path):
        return content.stat().st_size
    return 0 if isinstance(content, Link) else len(content)


def _tar(members: Members, sizes: Mapping[str, int]) -> Iterator[bytes]:
    """Yield the bytes of a tar archive without times and owners."""
    for name, content in sorted(members.items()):
        info = tarfile.TarInfo(name)
        if isinstance(content, Link):
            info.type = tarfile.SYMTYPE
            info.linkname = content.target
            yield info.tobuf(tarfile.PAX_FORMAT, "utf-8")
            continue
        pieces = hashing.pieces(content)
        first = next(pieces, b"")
        info.size = sizes[name]
        # A Windows laptop has no execute bits.
        info.mode = 0o755 if first.startswith(PROGRAM_STARTS) else 0o644
        yield info.tobuf(tarfile.PAX_FORMAT, "utf-8")
        yield first
        yield from pieces
        yield bytes(-info.size % tarfile.BLOCKSIZE)
    yield bytes(2 * tarfile.BLOCKSIZE)
