"""Lays out the files of conda's archives as conda would, and packs them with their Python.

Many of these files have the folder in which they were built written into them. Here that becomes our own
placeholder, which the worker replaces on each computer (pymw_worker.layers.relocation).
"""

import json
import re
import shutil
import tarfile
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO, NamedTuple

import zstandard
from installer.scripts import Script
from pymw_platforms import Platform
from pymw_worker.layers import relocation

from pymw_packager import cache, earlier_builds
from pymw_packager.errors import FormatError, NoWheelError
from pymw_packager.executables.missing_libraries import libraries_among
from pymw_packager.interpreters import installation, package_imports
from pymw_packager.interpreters.conda import channel
from pymw_packager.interpreters.runtime import layout
from pymw_packager.layers import archives, workshop
from pymw_packager.layers.archives import Link, Members
from pymw_packager.layers.conda import solving
from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.outage import Outage
from pymw_packager.layers.store import Layer
from pymw_packager.plurals import counted
from pymw_packager.progress import Progress

# For developers, or made again by the worker.
_UNNEEDED = re.compile(
    r"(include|man|share/(doc|man|info)|Library/include)/.*|(.*/)?__pycache__/.*|lib/[^/]+\.a|(DLLs/)?[^/]+\.pdb"
)
_UNSAFE = re.compile(r"^/|(^|/)\.\.(/|$)|\\|^\w:")


class CondaLayer(NamedTuple):
    """A conda environment as a layer.

    Attributes:
        versions: of its packages and its Python, by conda's names.
        for_pip: the versions by pip's names, which may differ.
        libraries: the file names of its shared libraries.
    """

    layer: Layer
    versions: Mapping[str, str]
    for_pip: Mapping[str, str]
    libraries: Sequence[str]


def make(
    request: CondaRequest, platform: Platform, minor: str, outage: Outage, progress: Progress
) -> CondaLayer:
    """Return the layer of an environment, from the cache or made now. Raises as `solving.archives`."""
    pins = solving.archives(request, platform, minor, outage, progress.say)

    def pack(work: Path) -> tuple[Layer, dict[str, object]]:
        environment = _Environment(platform, minor, work)
        with outage.watching():
            files = channel.fetch(pins, progress.say)
        for pin, file in zip(pins, files, strict=True):
            progress.say(f"unpacking {pin.package} for {platform.name}")
            environment.add(file)
        title = f"packing {counted(len(pins), 'package')} of conda-forge for {platform.name}"
        members = environment.finished()
        layer = archives.pack(members, work, archives.is_x86(platform), title, progress)
        for_pip = earlier_builds.versions_in_runtime(work)
        return layer, {"for_pip": for_pip, "libraries": libraries_among(members, platform)}

    key = cache.digest(["conda layer", archives.FORMAT, platform.name, *(pin.sha256 for pin in pins)])
    layer, facts = workshop.made_once(key, pack)
    versions = {pin.package: pin.version for pin in pins}
    return CondaLayer(layer, versions, facts["for_pip"], facts["libraries"])


class _Environment:
    """The files of a conda environment for any platform.

    They are kept under numbers: this computer's file system may lack links, or take `E` and `e` for one name.
    Only site-packages is a real folder, since the search for unneeded tests reads it.
    """

    def __init__(self, platform: Platform, minor: str, work: Path) -> None:
        self._platform = platform
        self._minor = minor
        self._work = work
        self._site_packages = layout(platform.system, minor).packages
        self._scripts = "Scripts" if platform.system == "windows" else "bin"
        self._members: dict[str, Path | bytes | Link] = {}
        self._relocated: set[str] = set()
        self._count = 0

    def add(self, archive: Path) -> None:
        """Add the files of a package. Raises FormatError, NoWheelError."""
        try:
            info = self._extract(archive)
            for path, placeholder, is_binary in _placeholders(info):
                self._replace_placeholder(self._place(path), placeholder, is_binary)
            noarch = json.loads(info.get("info/link.json", b"{}")).get("noarch", {})
            for entry_point in noarch.get("entry_points") or ():
                self._add_command(entry_point)
        except (
            tarfile.TarError,
            zipfile.BadZipFile,
            zstandard.ZstdError,
            EOFError,
            ValueError,
            KeyError,
        ) as error:
            raise FormatError(f"{archive.name} is not a package of conda: {error}.") from error

    def finished(self) -> Members:
        """Return the members of the layer."""
        tests = package_imports.unneeded_tests(self._work / "site-packages")
        unneeded = tuple(
            f"{self._site_packages}/{folder.relative_to(self._work / 'site-packages').as_posix()}/"
            for folder in tests
        )
        members = {name: content for name, content in self._members.items() if not name.startswith(unneeded)}
        if self._platform.system != "windows":
            members[self._platform.python] = Link(f"bin/python{self._minor}")
        relocated = [name for name in sorted(self._relocated) if name in members]
        members[relocation.LIST] = "\n".join(relocated).encode()
        return members

    def _extract(self, archive: Path) -> dict[str, bytes]:
        """Add an archive's files and links; return its descriptions in `info/`."""
        info = {}
        for member, content in _tar_members(archive):
            path = member.name.removeprefix("./")
            if _UNSAFE.search(path):
                raise ValueError(f"it has the member {path!r}")
            name = self._place(path)
            if path.startswith("info/"):
                if content and path in ("info/paths.json", "info/link.json"):
                    info[path] = content.read()
            elif _UNNEEDED.fullmatch(name):
                continue
            elif member.issym():
                self._members[name] = Link(member.linkname)
            elif member.islnk() and self._place(member.linkname) in self._members:
                self._members[name] = self._members[self._place(member.linkname)]
            elif content:
                with self._new_file(name).open("wb") as file:
                    shutil.copyfileobj(content, file)
        return info

    def _place(self, path: str) -> str:
        """Return where a file belongs. In `noarch` packages, two folders stand for the real ones."""
        folder, _, rest = path.partition("/")
        if folder == "site-packages":
            return f"{self._site_packages}/{rest}"
        if folder == "python-scripts":
            return f"{self._scripts}/{rest}"
        return path

    def _new_file(self, name: str, may_be_named: bool = True) -> Path:
        self._count += 1
        file = self._work / str(self._count)
        inside = name.removeprefix(f"{self._site_packages}/")
        if may_be_named and inside != name and (name.endswith(".py") or "-info" in name):
            named = self._work / "site-packages" / inside
            if not named.exists():
                named.parent.mkdir(parents=True, exist_ok=True)
                file = named
        self._members[name] = file
        return file

    def _replace_placeholder(self, name: str, placeholder: str, is_binary: bool) -> None:
        file = self._members.get(name)
        if not isinstance(file, Path) or (is_binary and self._platform.system == "windows"):  # as conda does
            return
        content = file.read_bytes()
        old, new = placeholder.encode(), relocation.PLACEHOLDER.encode()
        if is_binary and len(old) < len(new):
            raise NoWheelError(f"conda's file {name} has too little room for the directory of a volunteer.")
        replaced = relocation.replaced(content, old, new) if is_binary else content.replace(old, new)
        self._new_file(name, may_be_named=False).write_bytes(replaced)  # a hard link may share the old file
        self._relocated.add(name)

    def _add_command(self, entry_point: str) -> None:
        """Add the command of an entry point such as ``fit = fitter.tool:main``."""
        name, module, function = (part.strip() for part in re.split("[=:]", entry_point))
        script = Script(name, module, function, "console")
        if self._platform.system == "windows":
            kind = installation.WINDOWS[self._platform.wheel_tags[0]]
            file, content = script.generate("python.exe", kind)
            content = installation.undated(content, b"#!python.exe\n")
        else:
            file, content = script.generate("/usr/bin/python", "posix")
            content = installation.START % b"python" + b"\n" + content.partition(b"\n")[2]
        self._members[f"{self._scripts}/{file}"] = content


def _tar_members(archive: Path) -> Iterator[tuple[tarfile.TarInfo, IO[bytes] | None]]:
    """Yield each member of a `.conda` or `.tar.bz2`, with its content if it is a plain file."""
    if archive.name.endswith(".tar.bz2"):
        with tarfile.open(archive, "r|bz2") as tar:
            yield from _of_tar(tar)
        return
    with zipfile.ZipFile(archive) as package:
        for name in package.namelist():
            if name.endswith(".tar.zst"):
                stream = zstandard.ZstdDecompressor().stream_reader(package.open(name))
                with stream, tarfile.open(fileobj=stream, mode="r|", bufsize=1 << 16) as tar:
                    yield from _of_tar(tar)


def _of_tar(tar: tarfile.TarFile) -> Iterator[tuple[tarfile.TarInfo, IO[bytes] | None]]:
    for member in tar:
        yield member, tar.extractfile(member) if member.isreg() else None


def _placeholders(info: Mapping[str, bytes]) -> Iterator[tuple[str, str, bool]]:
    """Yield each path with a placeholder, that placeholder, and whether the file is binary."""
    for entry in json.loads(info["info/paths.json"])["paths"]:
        if placeholder := entry.get("prefix_placeholder"):
            yield entry["_path"], placeholder, entry.get("file_mode") == "binary"
