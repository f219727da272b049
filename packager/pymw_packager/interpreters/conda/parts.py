"""Cuts a Python out of conda's packages: program, modules, the libraries that they need, and licences.

A `.conda` is a zip of two tar archives, compressed with zstd. Reading them takes seconds, so the parts are
kept in the cache, as a zip with a folder for each kind in `PLACES`.
"""

import re
import sys
import tarfile
import zipfile
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path, PurePosixPath

import zstandard
from packaging.version import Version
from pymw_platforms import Platform

from pymw_packager import cache, native_programs
from pymw_packager.errors import FormatError, InterpreterError
from pymw_packager.executables import elf, macho, pe
from pymw_packager.files import error_context
from pymw_packager.interpreters import contents, expected_libraries, offer, runtime
from pymw_packager.interpreters.conda import channel, unpinned
from pymw_packager.interpreters.expected_libraries import OPENMP
from pymw_packager.interpreters.runtime import Runtime
from pymw_packager.temporary_folder import work_folder
from pymw_packager.threads import on_all_cores

_STDLIB = r"(?:Lib|lib/python3\.\d+)"
# Where packages have each kind of part, with its name as the group.
PLACES = {
    "program": re.compile(r"bin/(python)3\.\d\d"),
    "extensions": re.compile(rf"(?:DLLs|{_STDLIB}/lib-dynload)/([^/]+\.(?:pyd|so))"),
    "modules": re.compile(rf"{_STDLIB}/(.+\.py)"),
    "libraries": re.compile(r"(?:Library/bin/|lib/)?([^/]+\.(?:dll|dylib|so\.[\d.]+))"),
    "glibc": re.compile(r"[^/]+/sysroot/lib(?:64)?/([^/]+\.so\.[\d.]+)"),
    "licenses": re.compile(r"(?:info|(?:.*/)?share)/licenses/(.+)(?<!\.RTF)(?<!\.DOCX)"),
}
# Copies of `_sysconfigdata…` for conda's own compilers.
FOR_COMPILERS = re.compile(r"_sysconfigdata_[^_]")
# This glibc needs an x86-64-v2 processor. On older ones our `python` uses the system's (python_loader.zig),
# so ours must not be in `lib`, where every file's RPATH leads.
GLIBC_FOLDERS = {"x86_64-pc-linux-gnu": "lib/x86-64-v2"}
# conda-forge's glibc lacks the library for NIS, which manylinux allows. Wheels link it because old build
# scripts add `-lnsl` for sockets; its own functions need a site's NIS server, which no task has. So a copy of
# one of the empty libraries that glibc keeps for old programs takes its place.
NIS, EMPTY_LIBRARY = "libnsl.so.1", "libanl.so.1"


class Parts:
    """The parts of a Python, each by its file name.

    Attributes:
        version: of Python, such as ``3.11.9``.
        glibc: the version of the C library among the parts, if there is one.
        modules: the sources of the standard library, by their paths in it.
    """

    def __init__(self, platform: Platform, minor: str, say: Callable[[str], None]) -> None:
        """Take them from the cache, or fetch them.

        Raises:
            InterpreterError: this version is not pinned.
            FetchError: a file cannot be fetched, or has the wrong hash.
        """
        pins = _pins(platform, minor, say)
        self._platform, self._minor = platform, minor
        self.version = next(pin.version for pin in pins if pin.package == "python")
        self.glibc = channel.glibc_in(pins)
        self._parts: dict[str, dict[str, bytes]] = {kind: {} for kind in PLACES}
        with zipfile.ZipFile(cache.made("parts.zip", _key(pins), partial(_cut, pins, say))) as archive:
            for path in archive.namelist():
                kind, _, name = path.partition("/")
                self._parts[kind][name] = archive.read(path)
        self.modules = self._parts["modules"]
        if self.glibc:
            self._parts["glibc"].setdefault(NIS, self._parts["glibc"][EMPTY_LIBRARY])
        self._libraries = self._parts["libraries"] | self._parts["glibc"]
        if OPENMP + ".0.0" in self._libraries:  # conda has this link in a separate package
            self._libraries[OPENMP] = self._libraries[OPENMP + ".0.0"]

    def install(self, tree: Path, *, lean: bool = False) -> None:
        """Write the interpreter and extension modules into a runtime; `install_libraries` completes it."""
        system = self._platform.system
        runtime.install_host(
            native_programs.interpreter_host(self._platform.name), tree / self._platform.python
        )
        if system == "linux":
            program = self._parts["program"]["python"]
            runtime.write(tree / "bin/python", program, executable=True)
            loader = PurePosixPath(elf.links(program, "python").loader).name
            runtime.install_loader(tree, self._libraries[loader])
        else:
            digits = self._minor.replace(".", "")
            self._write(
                tree, f"python{digits}.dll" if system == "windows" else f"libpython{self._minor}.dylib"
            )
        for name, content in self._parts["extensions"].items():
            if contents.is_wanted_extension(name, lean=lean):
                runtime.write(tree / runtime.layout(system, self._minor).extensions / name, content)
        self.install_licences(tree)

    def install_licences(self, tree: Path) -> None:
        """Write the licences of Python and of its libraries into a runtime."""
        for name, content in self._parts["licenses"].items():
            runtime.write(tree / ("LICENSE.txt" if name == "python/LICENSE" else f"licenses/{name}"), content)

    def install_libraries(self, tree: Path, *, lean: bool = False) -> None:
        """Write the libraries that the runtime's files are linked to or wheels expect, and theirs in turn."""
        files = [file for file in tree.rglob("*") if file.is_file()]
        programs = (
            file for file in files if re.search(r"^python$|\.(so|dll|pyd|dylib)\b", file.name.lower())
        )
        pending = list(expected_libraries.of(self._platform.system, lean=lean))
        pending += (name for file in programs for name in _needed(file.read_bytes(), file.name))
        libraries = self._libraries
        seen = {name for name in libraries if name.startswith("ld-linux")}  # it is `lib/ld.so`
        while pending:
            if (name := pending.pop()) in libraries and name not in seen:
                seen.add(name)
                self._write(tree, name)
                pending += _needed(libraries[name], name)

    def _write(self, tree: Path, library: str) -> None:
        folder = tree if self._platform.system == "windows" else tree / "lib"
        if library in self._parts["glibc"]:
            folder = tree / GLIBC_FOLDERS.get(self._platform.name, "lib")
        runtime.write(folder / library, self._libraries[library])


def python(platform: Platform, minor: str, say: Callable[[str], None]) -> Runtime:
    """Return a whole Python for a platform, in the cache: its library is plain sources. Raises as `Parts`."""
    pins = _pins(platform, minor, say)
    version = next(pin.version for pin in pins if pin.package == "python")
    folder = cache.folder("pythons") / f"{platform.name}-{version}-{_key(pins)[:12]}"
    if not folder.is_dir():
        parts = Parts(platform, minor, say)
        with error_context(folder, "written"), work_folder(folder.parent) as work:
            tree = work / "new"
            tree.mkdir()
            parts.install(tree)
            parts.install_libraries(tree)
            library = (tree / runtime.layout(platform.system, minor).packages).parent
            for name, source in parts.modules.items():
                runtime.write(library / name, source)
            cache.settle(tree, folder)
    return Runtime(folder, platform.python, version)


def usual_minor(platform: Platform, say: Callable[[str], None]) -> str:
    """Return the minor version of the running Python, or the newest pinned one if that is not available."""
    pinned = channel.pinned(platform.name)
    running = f"{sys.version_info.major}.{sys.version_info.minor}"
    if running in pinned or unpinned.files(platform.name, running, say):
        return running
    return max(pinned, key=Version)


def _pins(platform: Platform, minor: str, say: Callable[[str], None]) -> list[channel.Pin]:
    pins = channel.pinned(platform.name).get(minor) or unpinned.files(platform.name, minor, say)
    if not pins:
        raise InterpreterError(f"{offer.lack(platform.name, minor)}.")
    return pins


def _key(pins: list[channel.Pin]) -> str:
    sources = (__file__, contents.__file__, elf.__file__, expected_libraries.__file__)
    makers = (Path(file).read_bytes() for file in sources)
    return cache.digest([*(pin.sha256 for pin in pins), *makers])


def _needed(content: bytes, name: str) -> list[str]:
    """Return the file names of the libraries that a file is linked to; none if it is not a program."""
    try:
        if content.startswith(elf.MAGIC):
            return list(elf.links(content, name).needed)
        if content.startswith(b"MZ"):
            return [library.lower() for library in pe.needed(content, name)]
        return [PurePosixPath(path).name for path in macho.needed(content, name)]
    except FormatError:  # `--check` reports it
        return []


def _cut(pins: list[channel.Pin], say: Callable[[str], None], result: Path) -> None:
    parts: dict[str, bytes] = {}
    files = dict(zip(pins, channel.fetch(pins, say), strict=True))
    for of_package in on_all_cores(lambda pin: _parts_of(files[pin], pin.package), pins):
        parts |= of_package
    with zipfile.ZipFile(result, "w") as archive:
        for path, content in sorted(parts.items()):
            archive.writestr(zipfile.ZipInfo(path), content)


def _parts_of(file: Path, package: str) -> Mapping[str, bytes]:
    """Return the parts of one package. A library has each of its names, since a runtime has no links."""
    parts: dict[str, bytes] = {}
    links: dict[str, str] = {}
    for member, read in _members(file):
        if path := _place(member.name, package):
            if member.isreg():
                content = read()
                parts[path] = elf.stripped(content, path) if content.startswith(elf.MAGIC) else content
            elif path.startswith(("libraries/", "glibc/")):
                links[path] = str(PurePosixPath(path).with_name(PurePosixPath(member.linkname).name))
    for path, target in links.items():
        if (final := links.get(target, target)) in parts:
            parts[path] = parts[final]
    return parts


def _place(path: str, package: str) -> str | None:
    """Return the path of a package's file among the parts; None if no runtime needs it."""
    for kind, place in PLACES.items():
        if match := place.fullmatch(path):
            name = match[1]
            if kind == "modules" and (not contents.is_wanted_module(name) or FOR_COMPILERS.match(name)):
                return None
            name = name.lower() if name.endswith(".dll") else name
            return f"{kind}/{package}/{name}" if kind == "licenses" else f"{kind}/{name}"
    return None


def _members(file: Path) -> Iterator[tuple[tarfile.TarInfo, Callable[[], bytes]]]:
    """Yield each member of a package, with a function that reads it before the next one is taken."""
    with zipfile.ZipFile(file) as package:
        for name in package.namelist():
            if name.endswith(".tar.zst"):
                stream = zstandard.ZstdDecompressor().stream_reader(package.open(name))
                with stream, tarfile.open(fileobj=stream, mode="r|", bufsize=1 << 16) as archive:
                    for member in archive:
                        yield member, partial(_content, archive, member)


def _content(archive: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
    stream = archive.extractfile(member)
    return stream.read() if stream else b""
