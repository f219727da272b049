"""Builds a runtime from a folder or archive with a portable Python, which the user names.

This works with python-build-standalone (`python/bin/python3`) and python.org's embeddable zip (`python.exe`).
An installed Python is usually not portable: it is linked to libraries of its system. For 32-bit Macs the
standard library is enough.
"""

import os
import re
import shutil
import tarfile
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from importlib import metadata
from pathlib import Path

import zstandard
from pymw_platforms import Platform
from pymw_worker.system import durable

from pymw_packager import native_programs, subprocesses
from pymw_packager.errors import FormatError, InterpreterError, UsageError
from pymw_packager.executables import elf, machine_types
from pymw_packager.executables.missing_libraries import PACKAGES
from pymw_packager.files import raise_error
from pymw_packager.interpreters import compiled_names, contents, library, requirements, runtime, wheels

INTERPRETER = re.compile(r"python(3(\.\d+)?)?(\.exe)?$", re.IGNORECASE)

# Left out only among the library's own modules.
TRAVELLING = frozenset(["lib-dynload", *PACKAGES])

# Folders beside the interpreter that are only for building other programs, or for people.
BUILDING = frozenset(["Doc", "Scripts", "Tools", "include", "libs", "pkgconfig", "share", "tcl"])
# What a user means by naming an environment: its version of Python, and its packages.
INSTEAD = "leave out --interpreter: PyMW fetches that version of Python, and packages travel with the tasks"

MAC32 = "i686-apple-darwin"
MAC32_MINOR = "3.7"  # the last Python for 32-bit Macs
# The library defines its version here: the number at the beginning of its compiled files.
MAGIC_NUMBER = re.compile(rb"^MAGIC_NUMBER = \(3394\)", re.MULTILINE)


def assemble(
    source: Path,
    platform: Platform,
    minor: str | None,
    pip_arguments: Sequence[str],
    tree: Path,
    progress: Callable[[str], None],
) -> str:
    """Put the Python of a folder or archive into the folder ``tree`` and return its version.

    Raises:
        UsageError: the folder or archive does not exist.
        FormatError: the archive is damaged, or unsafe to unpack.
        InterpreterError: it has no interpreter, or one for another platform or version.
    """
    progress(f"taking Python for {platform.name} from {source}")
    with _opened(source) as folder:
        try:
            program = _find(folder, platform, source)
        except InterpreterError:
            modules = find_mac32_library(folder) if platform.name == MAC32 else None
            if modules is None:
                raise
            return assemble_mac32(modules, platform, minor, pip_arguments, tree, progress)
        prefix = program.parent.parent if program.parent.name == "bin" else program.parent
        version = _version(prefix, program, source)
        own_minor = ".".join(version.split(".")[:2])
        if minor not in (None, own_minor):
            raise InterpreterError(
                f"{source} holds Python {own_minor}, not {minor}; use --python-version {own_minor}."
            )
        if (prefix / "conda-meta").is_dir():
            progress(f"note: all of a conda environment travels, which takes minutes to pack; or {INSTEAD}")
        _copy(prefix, program, tree)
        _install_program(tree / program.relative_to(os.path.realpath(prefix)), tree, platform, source)
    layout = runtime.layout(platform.system, own_minor)
    packages = tree / layout.packages
    if not (packages / "tzdata").exists() and not _has_time_zones(tree / layout.library):
        for path, content in library.time_zones().items():
            runtime.write(packages / path, content)
    requirements.install(
        platform, version, pip_arguments, runtime.prefix(tree, platform, own_minor), progress
    )
    if platform.is_this_host():
        _try(tree / platform.python, source)
    return version


def _has_time_zones(library: Path) -> bool:
    """Return whether this zip has time zones, as the library of one of our runtimes does."""
    if not zipfile.is_zipfile(library):
        return False
    with zipfile.ZipFile(library) as archive:
        return any(name.startswith("tzdata/") for name in archive.namelist())


@contextmanager
def _opened(source: Path) -> Iterator[Path]:
    """Yield the folder, or a temporary one with the archive's content."""
    if (source / "pyvenv.cfg").is_file():
        raise UsageError(f"{source} is a virtual environment, which has no Python in it; {INSTEAD}.")
    if source.is_dir():
        yield source
        return
    if not source.is_file():
        raise UsageError(f"--interpreter {source}: this directory or archive does not exist.")
    if INTERPRETER.match(source.name):
        raise UsageError(f"{source} is a program; name the directory of a portable Python, or {INSTEAD}.")
    with tempfile.TemporaryDirectory(prefix="pymw-archive-") as work:
        try:
            _unpack(source, work)
        except (
            tarfile.TarError,
            zipfile.BadZipFile,
            zstandard.ZstdError,
            EOFError,
            shutil.ReadError,
        ) as error:
            reason = str(error).partition("\n")[0].rstrip(":")  # tarfile adds a line for each format
            raise FormatError(f"{source} cannot be unpacked ({reason}); fetch it again.") from error
        yield Path(work)


def _unpack(source: Path, work: str) -> None:
    if zipfile.is_zipfile(source):
        with zipfile.ZipFile(source) as archive:
            archive.extractall(work)  # zipfile itself drops `..` and roots from names
    elif source.name.endswith((".tar.zst", ".tzst")):
        with (
            source.open("rb") as packed,
            zstandard.ZstdDecompressor().stream_reader(packed) as stream,
            tarfile.open(fileobj=stream, mode="r|") as archive,
        ):
            _extract(archive, work)
    else:
        with tarfile.open(source) as archive:
            _extract(archive, work)


def _extract(archive: tarfile.TarFile, folder: str) -> None:
    """Unpack an archive; raise TarError for a member outside of the folder."""
    if hasattr(tarfile, "data_filter"):
        archive.extractall(folder, filter="data")
    else:  # Python before 3.10.12 and 3.11.4, as in Debian 12
        archive.extractall(folder, members=_inside(archive))


def _inside(archive: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    for member in archive:
        beside = member.name if member.issym() else ""
        target = os.path.join(os.path.dirname(beside), member.linkname)  # noqa: PTH118, PTH120  no Path
        for name in (member.name, target):
            if os.path.isabs(name) or os.path.normpath(name).startswith(".."):  # noqa: PTH117
                raise tarfile.TarError(f"{member.name} would leave the directory")
        if not (member.isreg() or member.isdir() or member.issym() or member.islnk()):
            raise tarfile.TarError(f"{member.name} is a device")
        member.mode &= 0o755
        yield member


def _find(folder: Path, platform: Platform, source: Path) -> Path:
    """Return the platform's interpreter that is closest to the top folder."""
    candidates = []
    for directory, folders, files in os.walk(folder, onerror=raise_error):
        folders.sort()
        depth = len(Path(directory).relative_to(folder).parts)
        candidates += [(depth, name, Path(directory, name)) for name in files if INTERPRETER.match(name)]
    other_platforms = []
    for _, _, path in sorted(candidates):
        machines = machine_types.machines(path) if path.is_file() else frozenset()
        if machine_types.fits(machines, platform):
            return Path(os.path.realpath(path))
        if machines:
            other_platforms.append(machine_types.describe(machines))
    content = f"a Python that is {other_platforms[0]}" if other_platforms else "no Python"
    raise InterpreterError(f"{source} holds {content}, but one for {platform.title} is needed; name another.")


def _version(prefix: Path, program: Path, source: Path) -> str:
    """Return Python's full version, which its program or library contains."""
    binaries = [
        *prefix.glob("python3*.dll"),
        *prefix.glob("libpython3*"),
        *prefix.glob("lib/libpython3*"),
        *prefix.glob("bin/python*"),
        program,
    ]
    names = [path.name for path in [*binaries, *prefix.glob("lib/python3.*")]]
    minors = {f"3.{match[1]}" for name in names if (match := re.search(r"python3\.?(\d+)", name))}
    for minor in sorted(minors, reverse=True):
        for binary in binaries:
            if version := runtime.find_version(binary.read_bytes(), minor):
                return version
    raise InterpreterError(
        f"the version of the Python in {source} is unknown; name a complete Python, with its library."
    )


def _copy(prefix: Path, program: Path, tree: Path) -> None:
    """Copy the files that a task can use, with links replaced by their targets.

    Raises:
        InterpreterError: a link leads out of the folder.
    """
    home = Path(os.path.realpath(prefix))
    for path in _wanted(home, program):
        file = Path(os.path.realpath(home / path))
        if not file.is_relative_to(home):
            raise InterpreterError(
                f"{home / path} is a link out of {prefix}; name a Python with all its files in one directory."
            )
        if file.is_file() and not _is_linker_script(path, content := file.read_bytes()):
            runtime.write(tree / path, content, executable=os.access(file, os.X_OK))


def _is_linker_script(path: Path, content: bytes) -> bool:
    """Return whether a file is a text with a library's name, such as `libgcc_s.so`; nothing loads it."""
    return path.suffix == ".so" and re.match(rb"\s*(/\*|INPUT|GROUP)", content) is not None


def _wanted(home: Path, program: Path) -> Iterator[Path]:
    """Yield the paths of the files that a runtime gets: most of Python's own, and all of its packages."""
    for directory, folders, files in os.walk(home, onerror=raise_error, followlinks=True):
        folder = Path(directory).relative_to(home)
        if PACKAGES.isdisjoint(folder.parts):
            linked = {name for name in folders if Path(directory, name).is_symlink()}
            unwanted = BUILDING | (contents.OMITTED - TRAVELLING) | linked
            yield from (folder / name for name in sorted(files) if _is_wanted(name, folder, program))
        else:
            here = Path(directory).resolve()
            unwanted = frozenset(name for name in folders if here.is_relative_to((here / name).resolve()))
            unwanted |= {"__pycache__"}
            yield from (folder / name for name in sorted(files))
        if folder.name in PACKAGES:
            yield from _data_files(home, folder)
        folders[:] = sorted(set(folders) - unwanted)


def _is_wanted(name: str, folder: Path, program: Path) -> bool:
    """Return whether the runtime gets a file outside of the packages."""
    if name in contents.OMITTED or name.endswith((".a", ".lib", ".pdb", "._pth")):
        return False
    if folder.name == "bin":
        return name == program.name
    return not name.endswith((".so", ".pyd")) or contents.is_wanted_extension(name)


def _data_files(home: Path, packages: Path) -> Iterator[Path]:
    """Yield the files that packages have installed beside Python's own, as in `share`.

    Their commands stay behind, since these name the Python by its present path.
    """
    for package in metadata.distributions(path=[str(home / packages)]):
        for file in package.files or ():
            path = Path(os.path.normpath(packages / file))
            if file.parts[0] == ".." and path.parts[0] not in ("..", "bin", "Scripts"):
                yield path


def _install_program(program: Path, tree: Path, platform: Platform, source: Path) -> None:
    """Copy the interpreter to the root, or else the host program and the library that it loads.

    Raises:
        InterpreterError: the interpreter works only in its present folder.
    """
    root = tree / platform.python
    if program == root:
        return
    if platform.system == "macos":
        for dylib in tree.glob("lib/libpython3.*.dylib"):
            durable.rename(dylib, tree / dylib.name)
        runtime.install_host(native_programs.interpreter_host(platform.name), root)
        program.unlink()
        return
    if platform.system == "linux":
        needed = elf.links(program.read_bytes(), program.name).needed
        if any(name.startswith("libpython") for name in needed):
            raise InterpreterError(
                f"{program.name} of {source} is linked to a libpython that a runtime cannot load; "
                f"name a Python that is one program, such as python-build-standalone's."
            )
    durable.rename(program, root)


def _try(python: Path, source: Path) -> None:
    """Run the interpreter once.

    Raises:
        InterpreterError: it does not start, or lacks a module that every task needs.
    """
    subprocesses.run(
        [python, "-E", "-c", "import zlib, ctypes, subprocess"],
        InterpreterError,
        f"the Python of {source} does not run here",
        remedy="; name a portable one",
        seconds=60,
    )


def find_mac32_library(folder: Path) -> Path | None:
    """Return the folder below ``folder`` that holds the standard library of Python 3.7, if there is one."""
    for file in sorted(folder.rglob("importlib/_bootstrap_external.py")):
        if MAGIC_NUMBER.search(file.read_bytes()):
            return file.parents[1]
    return None


def assemble_mac32(
    modules: Path,
    platform: Platform,
    minor: str | None,
    pip_arguments: Sequence[str],
    tree: Path,
    progress: Callable[[str], None],
) -> str:
    """Put a Python for 32-bit Macs into a folder and return its version.

    CPython's own files come from a wheel, as in `wheels`. The rest of the library is from a Python 3.7 for
    any system, which the user names: python.org's source archive, or the folder of an installation.

    Args:
        modules: what `find_mac32_library` has found.
        platform: the one of `MAC32`.
        minor: the requested version; None: the only one, 3.7.
        pip_arguments: pip's arguments that name packages for the tasks.
        tree: an empty folder.
        progress: called with each step, in a few words.

    Raises:
        FetchError: a file cannot be fetched, or has the wrong hash.
        InterpreterError: the user wants another version, or packages, which need a Python 3.7 to be compiled.
    """
    if minor not in (None, MAC32_MINOR):
        raise InterpreterError(f"{platform.name} supports only Python {MAC32_MINOR}, not {minor}.")
    wheel = wheels.fetch_pinned("cpython_mac32", platform.wheel_tags[-1], MAC32_MINOR, progress)
    progress(f"taking Python {MAC32_MINOR} for {platform.name} from {wheel.name}")
    version = wheels.take(wheel, platform, MAC32_MINOR, tree)
    runtime.install_host(native_programs.interpreter_host(platform.name), tree / platform.python)
    for licence in (modules / "LICENSE.txt", modules.with_name("LICENSE")):
        if licence.is_file():
            runtime.write(tree / "LICENSE.txt", licence.read_bytes())
    layout = runtime.layout(platform.system, MAC32_MINOR)
    sources = library.sources(modules)
    binaries = (file.read_bytes() for file in tree.rglob("*") if file.suffix in (".so", ".dylib"))
    for path, name in compiled_names.missing(sources, binaries):
        raise InterpreterError(
            f"{path} of this library needs {name}, which the interpreter for {platform.name} lacks; name the "
            f"library of its release: --interpreter Python-{version}.tgz."
        )
    library.write_sources(sources, tree / layout.library)
    runtime.mark_library(tree, platform.system, MAC32_MINOR)
    requirements.install(
        platform, version, pip_arguments, runtime.prefix(tree, platform, MAC32_MINOR), progress
    )
    return version
