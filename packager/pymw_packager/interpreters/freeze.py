"""Builds a runtime for this machine from the running Python, with PyInstaller.

PyInstaller finds the shared libraries that the interpreter and its extension modules are linked to. The
whole standard library is added as in the other runtimes, since a task may import any module, and packages are
unpacked, as pip installs them.
"""

import os
import platform as host
import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from pymw_platforms import Platform

from pymw_packager import process_environment, subprocesses, tools
from pymw_packager.errors import InterpreterError
from pymw_packager.interpreters import contents, library, requirements, runtime

INSIDE = "_internal"  # where PyInstaller puts everything except the program


def assemble(
    platform: Platform,
    minor: str | None,
    pip_arguments: Sequence[str],
    tree: Path,
    progress: Callable[[str], None],
) -> str:
    """Put the running Python into the folder ``tree`` and return its version.

    Raises:
        InterpreterError: the platform is not this host's, the version is not the running Python's, or
            PyInstaller fails.
        FetchError: a package or PyInstaller could not be fetched.
    """
    if not platform.is_this_host():
        raise InterpreterError(
            f"only a Python for this machine can be frozen, not one for {platform.name}; "
            f"use --interpreter auto, or name an interpreter with --interpreter PATH."
        )
    if minor not in (None, library.RUNNING):
        raise InterpreterError(
            f"--interpreter freeze uses the running Python, {library.RUNNING}, not {minor}; "
            f"run pymw-package with Python {minor}."
        )
    pyinstaller = tools.folder("pyinstaller", progress)
    progress(f"freezing Python {host.python_version()}")
    with tempfile.TemporaryDirectory(prefix="pymw-freeze-") as work:
        shutil.copytree(_freeze(Path(work), platform, pyinstaller), tree, dirs_exist_ok=True)
    inside = tree / INSIDE
    # PyInstaller's zip of that name has only what Python needs to start; it comes first in sys.path.
    modules = library.running(its_own_system=True) | library.time_zones()
    library.write(modules, library.RUNNING, inside / "base_library.zip", progress)
    prefix = runtime.Prefix(inside, inside / "site-packages", tree / platform.python)
    version = ".".join(map(str, sys.version_info[:3]))
    requirements.install(
        platform, version, pip_arguments, prefix, progress, free_threaded=library.FREE_THREADED
    )
    return version


def _freeze(work: Path, platform: Platform, pyinstaller: Path) -> Path:
    """Run PyInstaller in a folder, and return the folder that it creates."""
    options = [
        "--onedir",
        "--name",
        "python",
        "--contents-directory",
        INSIDE,
        "--log-level",
        "ERROR",
        "--noconfirm",
    ]
    places = [f"--{name}path={work / name}" for name in ("dist", "work", "spec")]
    settings = ["--python-option", "hash_seed=0", "--noupx", "--log-level", "ERROR"]
    if platform.system == "linux" and shutil.which("strip"):
        settings.append("--strip")
    modules = [f"--hidden-import={name}" for name in extension_modules()]
    excluded = [f"--exclude-module={name}" for name in ("tkinter", "_tkinter")]
    main = Path(__file__).with_name("frozen_main.py")
    subprocesses.run(
        [sys.executable, "-m", "PyInstaller", *options, *places, *settings, *modules, *excluded, main],
        InterpreterError,
        "PyInstaller could not freeze the running Python",
        remedy="; if this Python is newer than PyMW, run `pip install --upgrade pyinstaller`",
        environment={**process_environment.copy(), "PYTHONPATH": str(pyinstaller)},
        folder=work,  # the user's may have a `random.py`
    )
    return work / "dist" / "python"


def extension_modules() -> list[str]:
    """Return the names of the running Python's extension modules that a runtime gets."""
    folder = Path(os.__file__).parent / "lib-dynload"
    files = [*folder.glob("*.so"), *Path(sys.base_prefix, "DLLs").glob("*.pyd")]
    return sorted(file.name.partition(".")[0] for file in files if contents.is_wanted_extension(file.name))
