"""Provides the tools that only builds need, most of which are too large to be installed with PyMW.

A tool that the running Python has at the pinned version is used as it is. Any other is installed into PyMW's
cache on first use. `tool_pins/` has the versions and hashes of each tool and of what it needs; `scripts/lock`
writes them.

Pins must also serve Pythons that are newer than they are. Most tools' wheels suit every Python. The others
are installed for a spare Python if they have no wheel for the running one.
"""

import csv
import importlib.machinery
import importlib.metadata
import importlib.util
import os
import re
import sys
import sysconfig
from collections.abc import Callable
from pathlib import Path
from types import ModuleType

from packaging.specifiers import SpecifierSet

from pymw_packager import cache, downloads
from pymw_packager.errors import FetchError, MissingToolError, NoWheelError
from pymw_packager.files import error_context
from pymw_packager.interpreters import pip
from pymw_packager.locks import locked
from pymw_packager.progress import PlainProgress
from pymw_packager.temporary_folder import work_folder

PINS = Path(__file__).with_name("tool_pins")
# These have a wheel for each version of Python. In another one, PyYAML works without its compiled part, and
# Sequoia needs a separate process.
SPARE_PYTHONS = {
    "pyyaml": "3.13",  # the last one with a wheel for 32-bit Windows
    "pysequoia": "3.14",  # PyMW has it for all 64-bit platforms
}
_SPARE_MARK = "for-spare-python"  # a file in the tool's folder

Say = Callable[[str], None]


def version(tool: str) -> str:
    """Return the pinned version of a tool, such as ``uv``, without installing it."""
    return str(re.findall(rf"^{tool}==(\S+)", _pins(tool).read_text(encoding="utf-8"), re.MULTILINE)[0])


def folder(tool: str, say: Say | None = None) -> Path:
    """Return the folder that a tool's modules are imported from, and install the tool if it is not there.

    Args:
        tool: its name in the package index.
        say: shows that it is being installed; None: a line on stderr.

    Raises:
        FetchError: it cannot be downloaded, or has another hash.
        StorageError: the cache cannot be written.
    """
    return Path(str(_distribution(tool, say).locate_file("")))


def program(tool: str, name: str | None = None, say: Say | None = None) -> Path:
    """Return the executable file ``name`` of a tool; by default the one with the tool's name."""
    distribution = _distribution(tool, say)
    wanted = (name or tool) + (".exe" if os.name == "nt" else "")
    # After `pip install --target`, RECORD still has the scripts' folder two levels higher, and since
    # Python 3.12 `distribution.files` omits files that are not where RECORD says.
    for row in filter(None, csv.reader((distribution.read_text("RECORD") or "").splitlines())):
        if (file := Path(row[0])).name == wanted:
            inside = Path(*(part for part in file.parts if part != ".."))
            for path in (inside, file):
                if (located := Path(str(distribution.locate_file(path)))).is_file():
                    return located.resolve()
    place = distribution.locate_file("")
    raise MissingToolError(f"{tool} in {place} lacks the program {wanted}; remove it and try again.")


def load(tool: str, module: str, say: Say | None = None) -> ModuleType:
    """Import the package ``module`` of a tool, without changing `sys.path`, which tasks inherit."""
    if module not in sys.modules:
        place = folder(tool, say)
        spec = importlib.machinery.PathFinder.find_spec(module, [str(place)])
        if spec is None or spec.loader is None:
            raise MissingToolError(f"{tool} in {place} lacks the module {module}; remove it and try again.")
        sys.modules[module] = importlib.util.module_from_spec(spec)
        try:
            spec.loader.exec_module(sys.modules[module])
        except BaseException as error:
            del sys.modules[module]
            if isinstance(error, ImportError):  # a disk cleaner has taken some of its files
                raise MissingToolError(
                    f"{tool} in {place} cannot be imported ({error}); remove it and try again."
                ) from error
            raise
    return importlib.import_module(module)


def is_for_spare_python(tool: str) -> bool:
    """Return whether only its spare Python can import a tool's compiled parts."""
    return (folder(tool) / _SPARE_MARK).exists()


def _pins(tool: str) -> Path:
    return PINS / f"{tool}.txt"


def _distribution(tool: str, say: Say | None) -> importlib.metadata.Distribution:
    installed = next(iter(importlib.metadata.distributions(name=tool)), None)
    if installed is not None and installed.version == version(tool):
        return installed
    python = [sysconfig.get_config_var("EXT_SUFFIX"), sysconfig.get_platform()]
    key = cache.digest([_pins(tool).read_bytes(), *python])
    with error_context(cache.root(), "written"):
        place = cache.folder("tools") / f"{tool}-{version(tool)}-{key[:12]}"
        if not place.is_dir():
            with locked(place.parent):
                _install(tool, place, say or PlainProgress().say)
    for cached in importlib.metadata.distributions(name=tool, path=[str(place)]):
        if installed is not None and _supports_this_python(installed) and not _supports_this_python(cached):
            return installed  # PyInstaller must know each version of Python
        return cached
    raise MissingToolError(f"{place} is damaged; remove this directory and try again.")


def _supports_this_python(distribution: importlib.metadata.Distribution) -> bool:
    versions = ",".join(distribution.metadata.get_all("Requires-Python") or ())
    return ".".join(map(str, sys.version_info[:3])) in SpecifierSet(versions)


def _install(tool: str, place: Path, say: Say) -> None:
    if place.is_dir():  # another build has had the lock
        return
    say(f"installing {tool} {version(tool)} into {place.parent}, once")
    with work_folder(place.parent) as work:
        target = work / "new"
        try:
            _install_for_a_python(tool, target)
        except NoWheelError as error:  # which callers would take for a package that the platform lacks
            raise _without_wheel(tool, error) from error
        cache.settle(target, place)


def _install_for_a_python(tool: str, target: Path) -> None:
    """Install a tool for the running Python, or else for its spare Python."""
    try:
        _run_pip(tool, target)
    except NoWheelError:  # also for a wheel that its makers have added since, whose hash is not pinned
        if tool not in SPARE_PYTHONS:
            raise
        minor = SPARE_PYTHONS[tool]
        _run_pip(tool, target, f"--python-version={minor}", f"--abi=cp{minor.replace('.', '')}")
        (target / _SPARE_MARK).touch()


def _run_pip(tool: str, target: Path, *options: str) -> None:
    exactly = ["--require-hashes", "--no-deps", "--only-binary=:all:", "--ignore-requires-python", *options]
    pip.run(
        ["install", *exactly, "--no-compile", f"--target={target}", f"--requirement={_pins(tool)}"],
        f"{tool}, which this build needs, could not be installed",
        {"PIP_CONSTRAINT": ""},  # the user's constraints are for the user's packages
    )


def _without_wheel(tool: str, error: NoWheelError) -> FetchError:
    """Return the error for a package index that answers, but has no suitable wheel of a tool."""
    if error.package and sysconfig.get_config_var("Py_GIL_DISABLED"):
        failure = FetchError(
            f"{tool}, which this build needs, has no wheel for a free-threaded Python; run PyMW's commands "
            "and your programs with an ordinary Python."
        )
        failure.concerns_all = True
    else:
        failure = FetchError(
            f"{str(error).rstrip('.')}; name another mirror {downloads.FOR_PIP}, or, if {tool} has no wheel "
            f"for this Python on {sysconfig.get_platform()}, use another Python or computer."
        )
    failure.can_pass = not error.package  # a wrong hash may come from a broken download
    return failure
