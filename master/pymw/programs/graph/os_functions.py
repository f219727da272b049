r"""Gives a task its own system's functions, where the program has imported them from `os` or `os.path`.

    from os import listdir          # pickle names posix.listdir, which Windows lacks
    from os.path import basename    # and posixpath.basename, which does not split "data\a.csv"

They then mean what `os.listdir` and `os.path.basename` mean in the task, as in a module that it imports.
"""

from __future__ import annotations

import ntpath
import os
import posixpath
from collections.abc import Mapping
from typing import Any

from pymw.programs.graph.pickler import Replacement
from pymw.programs.graph.variables import CALLED
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import program_text

# The built-in ones that all systems have. Others keep their name, and so fail only a task that calls them.
_OF_ALL_SYSTEMS = """
_exit abort access chdir chmod close cpu_count dup dup2 fspath fstat fsync ftruncate get_terminal_size getcwd
getcwdb getlogin getpid getppid isatty kill link listdir lseek lstat mkdir open pipe putenv read readlink
remove rename replace rmdir scandir stat strerror symlink system times truncate umask unlink urandom utime
write DirEntry
"""
_PATH = PickledCall(getattr, os, "path")


def _of_os() -> dict[int, Replacement]:
    names = [name for name in _OF_ALL_SYSTEMS.split() if hasattr(os, name)]
    return {id(vars(os)[name]): Replacement(vars(os)[name], PickledCall(getattr, os, name)) for name in names}


def _of_os_path() -> dict[int, Replacement]:
    replacements = {id(os.path): Replacement(os.path, PickledCall(getattr, os, "path"))}
    for name in set(ntpath.__all__).intersection(posixpath.__all__):
        function = getattr(os.path, name)
        if getattr(function, "__module__", None) in (os.name, os.path.__name__):
            replacements[id(function)] = Replacement(function, PickledCall(getattr, _PATH, name))
    return replacements


_OF_OS, _OF_OS_PATH = _of_os(), _of_os_path()


def replacements(objects: Mapping[int, Any], module_name: str) -> dict[int, Replacement]:
    """Return replacements for those among the objects of a module's variable, which are given by id."""
    of_os = {key: each for key, each in _OF_OS.items() if key in objects}
    of_path = {key: each for key, each in _OF_OS_PATH.items() if key in objects}
    if of_path and not _names_path_module(module_name):
        return of_os | of_path
    return of_os


def _names_path_module(module_name: str) -> bool:
    """Return whether a module may want one system's rules, as with `from posixpath import join` for URLs."""
    modules = (module_name, "__main__") if module_name == CALLED.module else (module_name,)
    word = os.path.__name__.encode()
    return any(text.module in modules and word in text.source for text in program_text.texts())
