"""Makes a conda environment into one layer, which takes the place of the task's Python.

Conda's packages have their folder written into many files. Here that is a placeholder, which the worker
replaces on each computer (pymw_worker.layers.relocation).
"""

import asyncio
import mmap
import shutil
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path
from typing import Any

from pymw_platforms import Platform
from pymw_worker.layers import relocation

from pymw_packager import downloads, tools
from pymw_packager.errors import FetchError, NoWheelError, UsageError
from pymw_packager.interpreters import package_imports
from pymw_packager.interpreters.conda import channel, update
from pymw_packager.interpreters.runtime import layout
from pymw_packager.layers.wanted import Wanted

# These programs use the volunteer's C library: as old a one as wheels may ask for.
_GLIBC = "2.28"
_UNNEEDED = ("conda-meta", "include", "man", "share/doc", "share/man", "share/info", "Library/include")


def install(
    wanted: Wanted, platform: Platform, minor: str, tree: Path, say: Callable[[str], None]
) -> dict[str, str]:
    """Install packages of conda-forge and a Python into a new folder; return their versions by name.

    Raises:
        NoWheelError: they don't exist for this platform.
        UsageError: a request is invalid.
        FetchError: they cannot be downloaded.
    """
    specs = wanted.conda
    problem = f"conda-forge has no {' '.join(specs)} for Python {minor} on {platform.name}"
    if platform.name not in update.TARGETS:
        raise NoWheelError(f"{problem}.")
    rattler, errors = tools.load("py-rattler", "rattler", say), import_module("rattler.exceptions")
    say(f"fetching {' '.join(specs)} from conda-forge for {platform.name}")
    work = _install(rattler, [f"python {minor}.*", *specs], wanted.conda_pins, platform, tree, say)
    try:
        with ThreadPoolExecutor(1) as thread:  # a notebook's own event loop is running in this one
            records = thread.submit(asyncio.run, work).result()
    except Exception as error:  # its errors have no common base
        reason = downloads.without_passwords(" ".join(str(error).split()))[:400].rstrip(".")
        if isinstance(error, errors.InvalidMatchSpecError):
            raise UsageError(f"{' '.join(specs)}: {reason}.") from error
        if isinstance(error, errors.SolverError):
            raise NoWheelError(f"{problem}: {reason}.") from error
        if fault := downloads.network_error(" ".join(str(error).split()), downloads.FOR_CONDA):
            raise fault from error
        raise FetchError(f"the packages of conda-forge could not be installed: {reason}.") from error
    _finish(tree, platform, minor)
    return {one.name.normalized: str(one.version) for one in records}


async def _install(
    rattler: Any,
    specs: list[str],
    pins: Sequence[str],
    platform: Platform,
    tree: Path,
    say: Callable[[str], None],
) -> Any:
    subdir, system, _ = update.TARGETS[platform.name]
    virtual = update.virtual_packages(rattler, system | ({"__glibc": _GLIBC} if "__glibc" in system else {}))
    sources = channel.addresses(channel.conda_settings(), say)[:1]
    records = await rattler.solve(
        sources, specs, platforms=[subdir, "noarch"], virtual_packages=virtual, constraints=pins
    )
    await rattler.install(
        records,
        tree,
        platform=rattler.Subdir(subdir),
        execute_link_scripts=False,
        show_progress=False,
        alternative_target_prefix=relocation.PLACEHOLDER,
    )
    return records


def _finish(tree: Path, platform: Platform, minor: str) -> None:
    """Remove what no task needs, and list the files with the placeholder."""
    for folder in [*(tree / name for name in _UNNEEDED), *tree.rglob("__pycache__")]:
        shutil.rmtree(folder, ignore_errors=True)
    for file in [*tree.glob("lib/*.a"), *tree.glob("*.pdb"), *tree.glob("DLLs/*.pdb")]:  # for developers
        file.unlink()
    for tests in package_imports.unneeded_tests(tree / layout(platform.system, minor).packages):
        shutil.rmtree(tests)
    if platform.system != "windows":
        (tree / platform.python).symlink_to(f"bin/python{minor}")
    names = sorted(file.relative_to(tree).as_posix() for file in tree.rglob("*") if _has_placeholder(file))
    (tree / relocation.LIST).write_text("\n".join(names), encoding="utf-8", newline="\n")


def _has_placeholder(file: Path) -> bool:
    if file.is_symlink() or not file.is_file() or not file.stat().st_size:
        return False
    with file.open("rb") as stream, mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return content.find(relocation.PLACEHOLDER.encode()) >= 0
