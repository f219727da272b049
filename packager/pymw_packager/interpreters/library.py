"""Chooses a runtime's standard library, makes it small (`compact`) and packs it into one zip.

No file holds a time, or names a folder of the machine that made it. Compiled files lack the columns in source
lines (`-X no_debug_ranges`): these are a quarter of the compressed size, and serve to underline source text
that is not there.
"""

import itertools
import os
import shutil
import sys
import sysconfig
import tempfile
import warnings
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from importlib import resources
from importlib.resources.abc import Traversable
from pathlib import Path

import pymw_platforms
from pymw_worker.system import durable

from pymw_packager import cache, process_environment, subprocesses
from pymw_packager.errors import InterpreterError
from pymw_packager.files import raise_error
from pymw_packager.interpreters import compact, contents, runtime
from pymw_packager.interpreters.conda import channel, parts, unpinned
from pymw_packager.progress import PlainProgress

# What a lean library has in the place of a module.
MISSING = (
    'raise ModuleNotFoundError("the lean Python of this app version has no {0}; '
    'build it without --lean, for a whole one.", name="{0}")\n'
)

# The end of a lean `hashlib`, whose functions by OpenSSL are not there. hasattr() and `except ImportError`
# work as for any name that a module lacks.
LEAN_HASHLIB = b"""

def __getattr__(name):
    if name in ("pbkdf2_hmac", "scrypt"):
        raise AttributeError("the lean Python of this app version has no hashlib.%s; "
                             "build it without --lean, for a whole one." % name)
    raise AttributeError("module 'hashlib' has no attribute %r" % name)
"""

# A runtime has its packages where a virtual environment has them, and no others: not the volunteer's, nor in
# Debian's `local`. Module -> what is replaced in it, and by what.
AS_IN_AN_ENVIRONMENT = {
    "site.py": (b"\nENABLE_USER_SITE = None\n", b"\nENABLE_USER_SITE = False\n"),
    "sysconfig.py": (b"_LAYOUT', 'posix_local'", b"_LAYOUT', 'deb_system'"),
    "sysconfig/__init__.py": (b"_LAYOUT', 'posix_local'", b"_LAYOUT', 'deb_system'"),
}

# Processes that share a library. Their number must not follow the number of cores, because the bytes of a
# compiled file may depend on what its process has compiled before.
_COMPILERS = 4

RUNNING = f"{sys.version_info.major}.{sys.version_info.minor}"
FREE_THREADED = bool(sysconfig.get_config_var("Py_GIL_DISABLED"))  # whether the running Python is


def sources(folder: Path, its_own_system: bool = False) -> dict[str, bytes]:
    """Return the modules of the standard library in ``folder`` that travel: path inside it -> source.

    Args:
        folder: such as ``/usr/lib/python3.11``.
        its_own_system: the library shall run on the system that the folder is of; else `_sysconfigdata…`,
            which describes that system, stays behind.
    """
    modules = {}
    for directory, folders, files in os.walk(folder, onerror=raise_error):
        folders[:] = sorted(n for n in folders if n not in contents.OMITTED and not n.startswith("config-"))
        for name in sorted(set(files) - contents.OMITTED):
            if name.endswith(".py") and (its_own_system or not name.startswith("_sysconfigdata")):
                file = Path(directory, name)
                modules[file.relative_to(folder).as_posix()] = file.read_bytes()
    return modules


def running(its_own_system: bool = False) -> dict[str, bytes]:
    """Return the modules of the running Python's standard library that travel; see `sources`."""
    return sources(Path(os.__file__).parent, its_own_system)


def lean(modules: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return a library without `NOT_LEAN`: a task that imports such a module reads why it is not there."""
    kept = contents.without(modules, contents.NOT_LEAN)
    left_out = modules.keys() - kept.keys()
    for name in sorted(contents.NOT_LEAN):
        if f"{name}.py" in left_out or f"{name}/__init__.py" in left_out:
            kept[f"{name}.py"] = MISSING.format(name.replace("/", ".")).encode()
    if "hashlib.py" in kept:
        kept["hashlib.py"] += LEAN_HASHLIB
    return kept


def time_zones() -> dict[str, bytes]:
    """Return the package tzdata: path -> content. `zoneinfo` takes it where the system has no time zones.

    Windows has none, and a small Linux.
    """
    return {f"tzdata/{path}": content for path, content in _files(resources.files("tzdata"))}


def _files(folder: Traversable) -> Iterator[tuple[str, bytes]]:
    """Yield the zones and modules below a folder by their paths in it."""
    for file in folder.iterdir():
        if file.is_file():
            if "." not in file.name or file.name.endswith(".py"):  # the others are for people
                yield file.name, file.read_bytes()
        else:
            yield from ((f"{file.name}/{path}", data) for path, data in _files(file))


def write(
    modules: Mapping[str, bytes],
    minor: str,
    archive: Path,
    progress: Callable[[str], None],
    *,
    is_lean: bool = False,
) -> None:
    """Write the modules, made small, as a zip.

    Args:
        modules: path inside the library -> source, with slashes.
        minor: the version of Python that will load them.
        archive: the zip; `runtime.layout` says where it is in a runtime.
        progress: called with each step, in a few words.
        is_lean: leave out what `lean` does, and compile only what every task imports.

    Raises:
        InterpreterError: this machine has no Python of this version to compile them, or it cannot.
    """
    progress(f"compiling the library of Python {minor}")
    modules = {
        path: source.replace(b"\r\n", b"\n").replace(*AS_IN_AN_ENVIRONMENT[path])
        if path in AS_IN_AN_ENVIRONMENT
        else source
        for path, source in modules.items()
    }
    if is_lean:
        modules = lean(modules)
        if int(minor.split(".")[1]) >= 11:
            modules = contents.without(modules, contents.FROZEN)
        kept_sources = list(contents.without(modules, contents.EVERY_TASK | contents.FROZEN))
    else:
        kept_sources = [name for name in modules if contents.is_among(name, contents.SELDOM | contents.LARGE)]

    archive.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(_made_small(modules, minor, f"python{minor}", kept_sources), archive)


def write_sources(modules: Mapping[str, bytes], archive: Path) -> None:
    """Write the modules as a zip for a Python that this machine may lack: it compiles them at each start."""
    with tempfile.TemporaryDirectory(prefix="pymw-library-") as work, warnings.catch_warnings():
        warnings.simplefilter("ignore")  # newer Pythons have more to say about them
        for name, source in modules.items():
            runtime.write(Path(work, name), compact.narrow(compact.bare(source)).encode())
        pack(Path(work), archive)


def compiled(modules: Mapping[str, bytes], minor: str, prefix: str) -> dict[str, bytes]:
    """Return the compiled file of each module, by its name with ``.pyc``.

    Args:
        modules: path -> source, with slashes.
        minor: the version of Python that shall load them.
        prefix: stands before the path in tracebacks.

    Raises:
        InterpreterError: this machine has no Python of this version to compile them, or it cannot.
    """
    with zipfile.ZipFile(_made_small(modules, minor, prefix, ())) as archive:
        return {name: archive.read(name) for name in archive.namelist() if name.endswith(".pyc")}


def _made_small(modules: Mapping[str, bytes], minor: str, prefix: str, kept_sources: Iterable[str]) -> Path:
    """Return a zip in the user's cache with what `compact` makes of the modules."""
    python, names = compiler(minor), "\n".join(sorted(kept_sources))

    def make(result: Path) -> None:
        tree, list_of_sources = result.with_name("library"), result.with_name("sources")
        shares = [result.with_name(f"share{number}") for number in range(min(_COMPILERS, len(modules)))]
        for name, share in zip(sorted(modules), itertools.cycle(shares)):
            runtime.write(share / name, modules[name])
        list_of_sources.write_text(names, encoding="utf-8")
        _run(python, *([compact.__file__, str(share), prefix, str(list_of_sources)] for share in shares))
        for share in shares:
            shutil.copytree(share, tree, copy_function=durable.rename, dirs_exist_ok=True)
        pack(tree, result)

    version = subprocesses.run([python, "-VV"], InterpreterError, f"Python {minor} does not start")
    makers = [Path(file).read_bytes() for file in (__file__, compact.__file__)]
    inputs = [part for module in sorted(modules.items()) for part in module]
    return cache.made("library.zip", cache.digest([version, *makers, prefix, names, *inputs]), make)


def compile_tree(folder: Path, python: str, prefix: str) -> None:
    """Compile every module below a folder into the `__pycache__` beside it.

    Args:
        folder: of modules and packages.
        python: the compiler: a Python of the version that shall load them.
        prefix: stands for ``folder`` in tracebacks.

    Raises:
        InterpreterError: a module does not compile; the others are compiled.
    """
    folder = folder.absolute()
    names = ["--invalidation-mode", "unchecked-hash", "-s", str(folder), "-p", prefix]
    _run(python, ["-m", "compileall", "-q", *names, str(folder)])


def _run(python: str, *jobs: Sequence[str]) -> None:
    """Run a compiler for each list of arguments, side by side. Their results depend only on their input."""
    # Up to Python 3.10, sets are written in the order of their strings' hashes. -I would ignore the seed; in
    # its place, an empty folder keeps the user's modules out of sys.path.
    environment = {
        name: value for name, value in process_environment.copy().items() if not name.startswith("PYTHON")
    }
    with tempfile.TemporaryDirectory(prefix="pymw-library-") as empty:
        subprocesses.run_side_by_side(
            [[python, "-X", "no_debug_ranges", "-S", *arguments] for arguments in jobs],
            InterpreterError,
            "the Python library could not be compiled",
            environment={**environment, "PYTHONHASHSEED": "0"},
            folder=empty,
        )


def compiler(minor: str) -> str:
    """Return a Python of this minor version that runs here: the running one, conda-forge's, or one in PATH.

    Raises:
        InterpreterError: there is none.
        FetchError: conda-forge's cannot be fetched.
    """
    if minor == RUNNING:
        return sys.executable
    host = pymw_platforms.this_host()
    if host and host.interpreter == "conda":
        say = PlainProgress().say
        if minor in channel.pinned(host.name) or unpinned.files(host.name, minor, say):
            fetched = parts.python(host, minor, say)
            return str(fetched.folder / fetched.executable)
    if python := shutil.which(f"python{minor}"):
        return python
    raise InterpreterError(
        f"compiling the library of Python {minor} needs a Python {minor}, but this is {RUNNING} and "
        f"PATH has no python{minor}; install it, or run pymw-package with it."
    )


def pack(tree: Path, archive: Path) -> None:
    """Write the files below ``tree`` as a stored zip; compressed as a whole, the payload is smaller."""
    archive.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(archive, "w", zipfile.ZIP_STORED) as file:
        files = (path for path in tree.rglob("*") if path.is_file())
        # Files of one kind compress better side by side.
        for path in sorted(files, key=lambda path: (path.suffix, path.parts)):
            member = zipfile.ZipInfo(path.relative_to(tree).as_posix())
            member.create_system = 3  # Unix, wherever it is made
            file.writestr(member, path.read_bytes())
