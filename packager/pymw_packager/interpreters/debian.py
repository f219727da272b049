"""Builds runtimes for 32-bit Linux, or any other, from Debian's or Ubuntu's packages, with their C library.

With its own C library and loader, the runtime needs only a kernel from the volunteer's system. It includes a
library only if something in it is linked to it, and only once, under its soname.
"""

import re
import shutil
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path, PurePosixPath

from pymw_platforms import Platform

from pymw_packager import licences, native_programs
from pymw_packager.debian import choice, deb_file
from pymw_packager.debian.source import Package, Source
from pymw_packager.errors import InterpreterError, NoWheelError
from pymw_packager.executables import elf
from pymw_packager.interpreters import (
    contents,
    expected_libraries,
    fixed_paths,
    installation,
    library,
    requirements,
    runtime,
)
from pymw_packager.interpreters.expected_libraries import OPENMP, UNWINDER

# Debian's Python looks here, not in site-packages.
DIST_PACKAGES = "lib/python3/dist-packages"

# Debian's versions read files of the system, which a volunteer's computer may lack; PyPI's are complete.
COMPLETE_ON_PYPI = {"python3-tz": "pytz"}

# Debian names a package after its module. These compiled ones have another name on PyPI.
MODULES = {
    "pillow": "pil",
    "pyerfa": "erfa",
    "pywavelets": "pywt",
    "pyyaml": "yaml",
    "pyzmq": "zmq",
    "scikit-image": "skimage",
    "scikit-learn": "sklearn",
}

COMMON_LICENCES = "usr/share/common-licenses"

# Debian's packages of the libraries that wheels expect besides the C library.
PACKAGES_OF_LIBRARIES = {
    UNWINDER: "libgcc-s1",
    "libstdc++.so.6": "libstdc++6",
    "libz.so.1": "zlib1g",
    "libexpat.so.1": "libexpat1",
    "libatomic.so.1": "libatomic1",
    OPENMP: "libgomp1",
}


def assemble(
    platform: Platform,
    minor: str | None,
    pip_arguments: Sequence[str],
    tree: Path,
    progress: Callable[[str], None],
    *,
    lean: bool = False,
) -> str:
    """Put a Python for Linux into a folder and return its version.

    Args:
        platform: with a Debian architecture.
        minor: the requested version; None: the running Python's if the distribution has it, else its default.
        pip_arguments: pip's arguments that name packages for the tasks.
        tree: an empty folder.
        progress: called with each step, in a few words.
        lean: leave out `contents.NOT_LEAN`.

    Raises:
        InterpreterError: the package sources lack this Python.
        FetchError: a package could not be fetched.
        MissingToolError: this machine has no apt, and no mirror is named.
    """
    assert platform.debian_architecture, platform.name
    progress(f"fetching the package indexes for {platform.debian_architecture}")
    source = choice.for_python(minor or library.RUNNING, platform.debian_architecture, progress)
    with tempfile.TemporaryDirectory(prefix="pymw-debian-") as work:
        # On 32-bit computers most packages are Debian's, which are for its default Python.
        own = None if pip_arguments and platform.bits == 32 else library.RUNNING
        minor = _choose(source, minor, own, platform)
        packages = _packages(source, minor)
        versions = {package.name: re.split(r"[^\d.]", package.version)[0] for package in packages}
        version, glibc = versions[f"python{minor}-minimal"], versions["libc6"]
        progress(f"fetching {len(packages)} packages for {platform.debian_architecture}")
        system = System(source, Path(work), tree)
        system.unpack([package.name for package in packages])
        loader = system.install_python(minor, lean)
        modules = library.sources(Path(work, f"usr/lib/python{minor}"), its_own_system=True)
        archive = tree / runtime.layout("linux", minor).library
        library.write(modules | library.time_zones(), minor, archive, progress, is_lean=lean)
        runtime.mark_library(tree, "linux", minor)
        prefix = runtime.Prefix(tree, tree / DIST_PACKAGES, tree / platform.python)
        try:
            requirements.install(platform, version, pip_arguments, prefix, progress, glibc=glibc)
        except NoWheelError:
            names = _debian_names(source, requirements.without_constraints(pip_arguments), minor)
            if not names:
                raise
            progress(f"taking {' '.join(names)} from Debian, since PyPI has no wheels for {platform.name}")
            needed = _without_data(source.closure(names), names)
            complete = [COMPLETE_ON_PYPI[name] for name in needed if name in COMPLETE_ON_PYPI]
            requirements.install(platform, version, complete, prefix, progress, glibc=glibc)
            system.install_modules([n for n in needed if n not in COMPLETE_ON_PYPI], prefix.packages, minor)
        system.install_libraries(loader, lean)
        system.install_licences()
    runtime.install_host(native_programs.interpreter_host(platform.name), tree / platform.python)
    return version


class System:
    """Unpacked packages, from which files are copied into a runtime."""

    def __init__(self, source: Source, folder: Path, tree: Path) -> None:
        self._source = source
        self._folder = folder
        self._tree = tree
        self._libraries: dict[str, Path] = {}
        self._checked: set[Path] = set()  # files that need no directory of the system

    def unpack(self, names: Sequence[str]) -> None:
        """Fetch and unpack packages, and record the libraries in them."""
        for deb in self._source.fetch(names):
            deb_file.unpack(deb, self._folder)
        for file in sorted(self._folder.rglob("lib*/**/*.so*")):
            self._libraries.setdefault(file.name, file)

    def install_program(self, source: str, target: str) -> str:
        """Copy a program of the packages into the runtime with its loader; return the loader's usual name."""
        program = self._folder / source
        loader = PurePosixPath(elf.links(program.read_bytes(), program.name).loader).name
        runtime.write(self._tree / target, program.read_bytes(), executable=True)
        runtime.install_loader(self._tree, self._library(loader).read_bytes())
        return loader

    def install_python(self, minor: str, lean: bool) -> str:
        """Copy the program, extension modules and the loader; return the loader's usual name."""
        loader = self.install_program(f"usr/bin/python{minor}", "bin/python")
        extensions = runtime.layout("linux", minor).extensions
        for file in sorted((self._folder / f"usr/lib/python{minor}/lib-dynload").glob("*.so")):
            if contents.is_wanted_extension(file.name, lean=lean):
                runtime.write(self._tree / extensions / file.name, file.read_bytes())
        return loader

    def install_licences(self) -> None:
        """Copy the licences of all packages, as these require, and the common texts to which they refer."""
        self.unpack(["base-files"])
        common = set[str]()
        for file in sorted(self._folder.glob("usr/share/doc/*/copyright")):
            if file.is_file() and not file.is_symlink():
                content = file.read_bytes()
                runtime.write(self._tree / "licenses" / file.parent.name, content)
                common |= licences.common(content)
        for name in sorted(common):
            if (file := self._folder / COMMON_LICENCES / name).is_file():
                runtime.write(self._tree / "licenses/common-licenses" / name, file.read_bytes())

    def install_modules(self, names: Sequence[str], folder: Path, minor: str) -> None:
        """Copy the Python modules of packages; `install_libraries` then adds the libraries that they need."""
        # Debian links some extension modules to libpython, which its own program does not use.
        self.unpack([f"libpython{minor}"])
        # Python's own libraries work without their directories, such as glibc's for character sets.
        self._checked.update(map(self._library, self._libraries))
        self.unpack(names)
        modules = self._folder / "usr/lib/python3/dist-packages"
        for link in modules.rglob("*"):
            if not link.exists() and not link.readlink().is_absolute():
                raise _needs_system(link.relative_to(modules).parts[0], link.name)
        for extension in sorted(modules.rglob("*.so")):
            self._require_no_fixed_path(extension, extension.relative_to(modules).parts[0])
        shutil.copytree(modules, folder, ignore=_absolute_links, dirs_exist_ok=True)
        installation.finish(folder, minor)

    def install_libraries(self, loader: str, lean: bool) -> None:
        """Copy the libraries that the runtime's files are linked to or wheels expect, and theirs in turn."""
        files = [file for file in self._tree.rglob("*") if file.is_file()]
        seen = {loader, *(file.name for file in files)}
        pending = list(expected_libraries.of("linux", lean=lean))
        pending += (name for file in files for name in _needed(file))
        while pending:
            name = pending.pop()
            if name in seen:
                continue
            seen.add(name)
            if name not in self._libraries and name in PACKAGES_OF_LIBRARIES:
                self.unpack([PACKAGES_OF_LIBRARIES[name]])
            # A wheel expects libraries that Debian's packages lack on the volunteer's system.
            if name in self._libraries:
                file = self._library(name)
                runtime.write(self._tree / "lib" / name, file.read_bytes())
                pending += _needed(file)

    def _require_no_fixed_path(self, extension: Path, package: str) -> None:
        """Raise InterpreterError if an extension module, or a library that it wraps, reads Debian's data."""
        if not extension.is_file():  # an absolute link, which does not travel
            return
        # Not the libraries further down, such as those of X11: tasks do without their data.
        wrapped = [name for name in _needed(extension) if name in self._libraries]
        for file in (extension, *map(self._library, wrapped)):
            if file in self._checked:
                continue
            self._checked.add(file)
            if directory := fixed_paths.needed_directory(file.read_bytes(), self._folder):
                raise _needs_system(package, directory)

    def _library(self, name: str) -> Path:
        """Return the regular file of a library, whose name may be a link to a file beside it."""
        file = self._libraries[name]
        while file.is_symlink():
            file = self._libraries[file.readlink().name]
        return file


def _without_data(packages: Sequence[Package], names: Sequence[str]) -> list[str]:
    """Return the names of packages; raise InterpreterError if they read data at a fixed path of Debian's."""
    modules = [package for package in packages if not package.is_library]
    # Libraries further down, such as those of X11, have data that tasks do without.
    direct = [package for package in packages if any(package.name in module.depends for module in modules)]
    if data := [
        name for package in (*modules, *direct) for name in package.depends if name.endswith("-data")
    ]:
        raise _needs_system(" or ".join(names), data[0])
    return [package.name for package in packages]


def _needs_system(package: str, what: str) -> InterpreterError:
    return InterpreterError(
        f"PyPI has no wheels for this platform, and Debian's {package} needs {what} at a fixed path of the "
        "system, which volunteers lack; leave out this package or this platform."
    )


def _choose(source: Source, minor: str | None, own: str | None, platform: Platform) -> str:
    """Return the requested minor version if the distribution has it.

    Without a request return `own` if the distribution has that, or else its default.
    """
    default = _default(source)
    if minor is None:
        return own if own and source.has(f"python{own}-minimal") else default
    if minor == default or source.has(f"python{minor}-minimal"):
        return minor
    raise InterpreterError(
        f"the package sources have Python {default} for {platform.name}, not {minor}; "
        f"use --python-version {default} and run your program with that Python, or name an interpreter with "
        "--interpreter PATH."
    )


def _absolute_links(folder: str, names: Sequence[str]) -> list[str]:
    """Return the names of absolute links, which would lead to this machine's files."""
    links = [Path(folder, name) for name in names if Path(folder, name).is_symlink()]
    return [link.name for link in links if link.readlink().is_absolute()]


def _default(source: Source) -> str:
    """Return the minor version of the distribution's default Python, for which it has packages."""
    (package,) = source.show(["python3-minimal"])
    return next(m[1] for name in package.depends if (m := re.fullmatch(r"python(3\.\d+)-minimal", name)))


def _debian_names(source: Source, pip_arguments: Sequence[str], minor: str) -> list[str]:
    """Return Debian's names of packages; none unless all requests are plain names and Debian has them all."""
    plain = [name.lower().replace("_", "-") for name in pip_arguments if re.fullmatch(r"[\w.-]*\w", name)]
    names = [f"python3-{MODULES.get(name, name)}" for name in plain]
    complete = len(names) == len(pip_arguments) and minor == _default(source) and all(map(source.has, names))
    return names if complete else []


def _packages(source: Source, minor: str) -> list[Package]:
    """Return Python's packages and the libraries that they need, however indirectly."""
    parts = [f"python{minor}-minimal", f"libpython{minor}-minimal", f"libpython{minor}-stdlib"]
    # A separate package up to Python 3.11, the last version with distutils.
    parts += [name for name in ["python3-distutils"] if source.has(name)]
    python = source.show(parts)
    names = {"libc6", *(name for package in python for name in package.depends)}
    direct = source.available(sorted(names - {package.name for package in python}))
    source.check((name for name in names if "lib" in name), python + direct)
    needed = source.closure([package.name for package in direct if package.is_library])
    return python + [package for package in needed if package.is_library]


def _needed(file: Path) -> tuple[str, ...]:
    """Return the libraries that a file is linked to; none if it is not an ELF file."""
    with file.open("rb") as stream:
        if stream.read(4) != elf.MAGIC:
            return ()
        stream.seek(0)
        return elf.links(stream.read(), file.name).needed
