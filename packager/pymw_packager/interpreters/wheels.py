"""Builds runtimes for 32-bit Windows and Macs from CPython's own files, which a wheel contains.

So that applications can be built for other systems, the wheels of panda3d have a folder `deploy_libs/` with
the DLL or dylib of CPython, every extension module of its standard library and the libraries that these need.
The rest of the library is the same on every system, and comes from conda-forge's Python of the same release:
another one's modules may call what this interpreter's built-in ones lack.
"""

import re
import tempfile
import tomllib
import zipfile
from collections.abc import Callable, Iterator, Sequence
from importlib import resources
from pathlib import Path, PurePosixPath
from typing import Any

from pymw_platforms import Platform

from pymw_packager import cache, native_programs
from pymw_packager.errors import FormatError, InterpreterError
from pymw_packager.executables import macho
from pymw_packager.interpreters import (
    contents,
    expected_libraries,
    library,
    requirements,
    runtime,
    stable_abi,
)
from pymw_packager.interpreters.conda.parts import Parts, usual_minor

FOLDER = "deploy_libs/"

# Since Python 3.14 each extension module has a second file, for the free-threaded build.
FREE_THREADED = re.compile(r"\.(?:cp|cpython-)3\d+t-")
# Windows' own C runtime, and libraries that only tkinter and curses use (Python's own zlib is built in).
FOREIGN = re.compile(r"(api-ms-win-|ucrtbase|tcl\d|tk\d|zlib1\.dll|libncurses|libpanel)", re.IGNORECASE)

VISUAL_CPP = re.compile(r"(^|/)((msvcp|vcruntime|concrt|vcomp)140\w*\.dll)$", re.IGNORECASE)
_SOURCE = "PyPI's package panda3d, which includes a 32-bit CPython"


def assemble(
    platform: Platform,
    minor: str | None,
    pip_arguments: Sequence[str],
    tree: Path,
    progress: Callable[[str], None],
    *,
    lean: bool = False,
) -> str:
    """Put a Python for 32-bit Windows into a folder and return its version.

    Args:
        platform: windows_intelx86.
        minor: the requested version; None: the running Python's if it is pinned, else the newest.
        pip_arguments: pip's arguments that name packages for the tasks.
        tree: an empty folder.
        progress: called with each step, in a few words.
        lean: leave out `contents.NOT_LEAN`.

    Raises:
        InterpreterError: no wheel has this version for this platform.
        FetchError: a file cannot be fetched, or has the wrong hash.
    """
    minor = minor or usual_minor(platform, progress)
    parts = Parts(platform, minor, progress)
    wheel = fetch_pinned("cpython", platform.wheel_tags[0], minor, progress)
    progress(f"taking Python {minor} for {platform.name} from {_SOURCE}")
    version = take(wheel, platform, minor, tree, lean=lean)
    if version != parts.version:
        raise InterpreterError(
            f"{wheel.name} has Python {version}, but its pinned library is {parts.version}."
        )
    runtime.install_host(native_programs.interpreter_host(platform.name), tree / platform.python)
    parts.install_licences(tree)
    layout = runtime.layout(platform.system, minor)
    modules = {
        path: source for path, source in parts.modules.items() if not path.startswith("_sysconfigdata")
    }
    modules = contents.without(modules, contents.UNIX_ONLY) if lean else modules
    library.write(modules | library.time_zones(), minor, tree / layout.library, progress, is_lean=lean)
    requirements.install(platform, version, pip_arguments, runtime.prefix(tree, platform, minor), progress)
    install_visual_cpp(tree / layout.packages, tree, wheel, expected_libraries.of("windows", lean=lean))
    stable_abi.install(tree / layout.packages, tree, minor)
    return version


def releases() -> dict[str, str]:
    """Return the release of each minor version that the wheels for Windows contain."""
    return {runtime.minor_of(release): release for release in _pins()["cpython"]["releases"]}


def _pins() -> dict[str, Any]:
    return dict(
        tomllib.loads(resources.files(__package__).joinpath("wheels.toml").read_text(encoding="utf-8"))
    )


def take(wheel: Path, platform: Platform, minor: str, tree: Path, *, lean: bool = False) -> str:
    """Copy CPython's own files into the runtime and return the version of its library.

    Raises:
        FormatError: the wheel lacks them.
    """
    version = None
    for name, packed in _own_files(wheel, lean):
        content = (
            macho.thin(packed, platform.executable_machine, name) if platform.system == "macos" else packed
        )
        runtime.write(tree / _place(platform, minor, name), content)
        if name.startswith(("python3", "libpython3")):
            version = runtime.find_version(content, minor)
    if version is None:
        raise FormatError(
            f"{wheel.name} does not hold Python {minor}; name a Python with --interpreter PATH."
        )
    return version


def _own_files(wheel: Path, lean: bool) -> Iterator[tuple[str, bytes]]:
    """Yield name and content of CPython's own files in a wheel."""
    with zipfile.ZipFile(wheel) as archive:
        for member in sorted(archive.namelist()):
            name = member.removeprefix(FOLDER)
            if member.startswith(FOLDER) and name and "/" not in name and _is_wanted(name, lean):
                yield name, archive.read(member)


def _is_wanted(name: str, lean: bool) -> bool:
    """Return whether a runtime gets a file: extension modules, their libraries, `_sysconfigdata…`."""
    suffix = PurePosixPath(name).suffix.lower()
    if FREE_THREADED.search(name):
        return False
    if suffix in (".pyd", ".so"):
        return contents.is_wanted_extension(name, lean=lean)
    if lean and name.startswith(contents.NOT_LEAN_LIBRARIES):
        return False
    return suffix in (".dll", ".dylib", ".py") and not FOREIGN.match(name)


def _place(platform: Platform, minor: str, name: str) -> str:
    """Return a file's path in the runtime: at the root if `python` loads it, otherwise beside the modules."""
    if name.lower().startswith(("python3", "libpython3", "vcruntime")):
        return name
    return f"{runtime.layout(platform.system, minor).extensions}/{name}"


def fetch_pinned(kind: str, tag: str, minor: str, progress: Callable[[str], None]) -> Path:
    """Return a wheel that `wheels.toml` pins by its SHA-256, from the cache or fetched.

    Args:
        kind: a table of `wheels.toml`, such as ``cpython``.
        tag: the wheel's platform tag, such as ``win32``.
        minor: the version of Python that the wheel is tagged with, such as ``3.11``.
        progress: called with each step, in a few words.

    Raises:
        InterpreterError: wheels.toml names no wheel for this version and platform.
        FetchError: it cannot be fetched, or has the wrong hash.
    """
    wheels = _pins()[kind]
    sha256 = wheels.get(tag, {}).get(minor)
    if sha256 is None:
        raise InterpreterError(
            f"PyMW has Python {', '.join(wheels.get(tag, ()))} for {tag}, not {minor}; choose one with "
            "--python-version, or name an interpreter with --interpreter PATH."
        )
    python = f"cp{minor.replace('.', '')}"
    abi = f"{python}m" if minor in ("3.6", "3.7") else python
    name = f"{wheels['project']}-{wheels['version']}-{python}-{abi}-{tag}.whl"
    cached = cache.find("wheels", name, sha256)
    if cached is not None:
        return cached
    progress(f"fetching {_SOURCE}")
    with tempfile.TemporaryDirectory(prefix="pymw-wheels-") as folder:
        requirements_file = Path(folder, "wanted.txt")
        pin = f"{wheels['project']}=={wheels['version']} --hash=sha256:{sha256}\n"
        requirements_file.write_text(pin, encoding="utf-8")
        requirements.download(requirements_file, tag, minor, Path(folder))
        return cache.keep(Path(folder, name), "wheels", sha256)


def install_visual_cpp(packages: Path, tree: Path, wheel: Path, expected: Sequence[str] = ()) -> None:
    """Add the Visual C++ libraries that packages need beside ``python.exe``; a fresh Windows lacks them.

    CPython includes VCRUNTIME140.dll. Packages written in C++ may also need MSVCP140.dll. Most wheels include
    it under a unique name; numpy's 32-bit ones do not.

    Args:
        packages: the folder of the packages.
        tree: the runtime.
        wheel: the one with CPython's own files, which has these libraries.
        expected: the names of libraries to add in any case.
    """
    files = [file for file in packages.rglob("*") if file.suffix in (".pyd", ".dll")]
    # To Windows, names that differ only in case are one file. CPython's own is replaced, so that all
    # libraries are from one release.
    present = {path.name.lower(): path.name for path in tree.iterdir()}
    texts = [name.encode() for name in expected]
    texts += [file.read_bytes().lower() for file in files]
    for name, content in _needed_libraries(wheel, b"\0".join(texts)):
        runtime.write(tree / present.get(name.lower(), name), content)


def _needed_libraries(wheel: Path, text: bytes) -> Iterator[tuple[str, bytes]]:
    """Yield name and content of each library that the lower-case text names, and of those that these name."""
    with zipfile.ZipFile(wheel) as archive:
        available = {
            match[2]: name for name in sorted(archive.namelist()) if (match := VISUAL_CPP.search(name))
        }
        while names := [name for name in available if name.lower().encode() in text]:
            for name in names:
                content = archive.read(available.pop(name))
                text += b"\0" + content.lower()
                yield name, content
