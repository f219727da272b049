"""The names that the program's files have in the folder of a task."""

from __future__ import annotations

import hashlib
import os
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from pymw_packager import project_paths

SCRIPT_FOLDER = "pymw_program"  # its name in the task, if it is outside of the current folder
PARENT = "pymw_parent"  # stands for ".." in the names of outputs
OUTPUTS_FOLDER, RUNS_FOLDER = "pymw_files", "pymw_runs"
RUN_DATABASE = "run.sqlite"
OUR_FOLDERS = (OUTPUTS_FOLDER, RUNS_FOLDER, "__pycache__")  # never the program's data
_MARKS_OF_TOOLS = ("pyvenv.cfg", "conda-meta", RUN_DATABASE, project_paths.SETTINGS)


def has_mark_of_tool(folder: Path) -> bool:
    """Return whether a folder is an environment, a run, or a project with its keys."""
    return any(os.path.lexists(folder / mark) for mark in _MARKS_OF_TOOLS)


def spellings(folder: Path) -> list[Path]:
    """Return the current folder's real path, and the shell's path for it if that has links."""
    in_shell = Path(os.environ.get("PWD", ""))
    if in_shell.is_absolute() and in_shell != folder and in_shell.resolve() == folder:
        return [folder, in_shell]
    return [folder]


def program_folders() -> dict[Path, str]:
    """Return the current folder and the script's, by all their paths, with their names in the task."""
    current = Path.cwd()
    folders = dict.fromkeys(spellings(current), ".")
    script = getattr(sys.modules["__main__"], "__file__", None)
    if script and not _is_installed(Path(script)):
        for folder in (Path(os.path.abspath(script)).parent, Path(script).resolve().parent):  # noqa: PTH100
            is_inside = folder.is_relative_to(current)
            folders.setdefault(folder, folder.relative_to(current).as_posix() if is_inside else SCRIPT_FOLDER)
    # In a program that runs in /, "/etc/hosts" would count as one of its files.
    return {folder: name for folder, name in folders.items() if folder != folder.parent}


def program_homes() -> list[str]:
    """Return the paths of the `program_folders`; none if the current folder was removed."""
    try:
        return list(map(str, program_folders()))
    except OSError:
        return []


def is_below_program(path: Path) -> bool:
    """Return whether a path is inside one of the `program_folders`, and is neither one nor above one."""
    absolute = Path(os.path.abspath(path))  # noqa: PTH100  links stay as they are
    folders = program_folders()
    if any(folder.is_relative_to(absolute) for folder in folders):
        return False
    return any(map(absolute.is_relative_to, folders))


def fixed_folder(pattern: Path) -> Path:
    """Return the last folder of a pattern that has no wildcards."""
    return next((parent for parent in pattern.parents if not re.search(r"[*?[]", str(parent))), pattern)


def _is_installed(script: Path) -> bool:
    """Return whether a script is a tool that runs the user's code, such as pytest or Jupyter's kernel."""
    is_in_package = not {"site-packages", "dist-packages"}.isdisjoint(script.parts)
    return is_in_package or script.is_relative_to(sys.prefix) or script.is_relative_to(sys.base_prefix)


def name_inside(path: Path) -> str:
    """Return a file's name in the folder of a task: the relative path, if it is below the current folder."""
    parts = Path(os.path.normpath(path)).parts
    if not path.is_absolute() and parts[:1] != ("..",):
        return "/".join(parts)
    folder = hashlib.sha256(os.fsencode(path.absolute().parent)).hexdigest()[:8]
    return f"{folder}/{path.name}"


def relative_name(path: str) -> str | None:
    """Return the path from the current folder to a file below it, with slashes; None for other files."""
    home = Path.cwd()
    for absolute in (os.path.abspath, os.path.realpath):
        if home in (resolved := Path(absolute(path))).parents:
            return resolved.relative_to(home).as_posix()
    return None


def name_outside(path: str) -> str:
    """Return the name in the task of an output that is not below the current folder. Raises ValueError."""
    absolute = Path(os.path.abspath(path))  # noqa: PTH100  a link keeps its own place
    for folder, name in program_folders().items():
        if name == SCRIPT_FOLDER and folder in absolute.parents:
            return f"{name}/{absolute.relative_to(folder).as_posix()}"
    return "/".join(PARENT if part == ".." else part for part in Path(os.path.relpath(absolute)).parts)


def is_outside(name: str) -> bool:
    """Return whether a name or a pattern in a task's folder stands for a place outside of the current one."""
    return name.partition("/")[0] in (PARENT, SCRIPT_FOLDER)


def outside_folders(patterns: Iterable[str]) -> list[str]:
    """Return the part without wildcards of each output pattern that `is_outside`."""
    return [re.sub(r"/[^/]*[*?[].*", "", pattern) for pattern in patterns if is_outside(pattern)]


def path_of(name: str, home: Path) -> Path:
    """Return the program's path for a name in a task's folder, given its current folder."""
    first, _, rest = name.partition("/")
    if first == PARENT:
        return path_of(rest, home.parent if home.is_absolute() else home / "..")
    if first == SCRIPT_FOLDER:
        for folder, folder_name in program_folders().items():
            if folder_name == SCRIPT_FOLDER:
                return folder / rest
    return home / name


def as_typed(name: str) -> str:
    """Return a name or a pattern in a task's folder as the user would write it."""
    if not is_outside(name):
        return name
    return Path(os.path.relpath(path_of(name, Path()))).as_posix() + "/" * name.endswith("/")


def second_name(name: str, path: str, patterns: Iterable[str]) -> str | None:
    """Return the name that a listed file or folder must also have in a task with these outputs, if any."""
    if relative := relative_name(path):
        return relative if is_short(name, path) else None
    absolute = Path(os.path.abspath(path))  # noqa: PTH100  a link keeps its own place
    for folder in outside_folders(patterns):  # the task reads where it writes
        written = path_of(folder, Path.cwd())
        if absolute.is_relative_to(written) or written.is_relative_to(absolute):
            return name_outside(path)
    return None


def name_in_home(path: str | Path) -> str | None:
    """Return the path from the user's home folder to a file below it, with slashes; None for other files."""
    # Path.home raises an error for a user without one.
    home = Path(os.path.normpath(os.path.expanduser("~")))  # noqa: PTH111
    absolute = Path(os.path.abspath(path))  # noqa: PTH100  a link keeps its own place
    return absolute.relative_to(home).as_posix() if home in absolute.parents else None


def last_link(path: Path, folder: Path) -> Path | None:
    """Return the last link on the way from a folder to a path below it, which may be that link itself."""
    for step in (path, *path.parents):
        if folder not in step.parents:
            break
        if step.is_symlink():
            return step
    return None


def is_short(name: str, path: str) -> bool:
    """Return whether a file is sent under its base name, as files in a list are."""
    return name == Path(path).name


def without_collisions(files: list[tuple[str, str]]) -> tuple[tuple[str, str], ...]:
    """Return pairs of name and path. Files that would share a base name are named by their whole paths."""
    if len(files) < 2:
        return tuple(files)
    last = dict(files)
    below: dict[str, list[str]] = {}  # the relative paths of all files, by their first part
    for name, path in files:
        if is_short(name, path) and (relative := relative_name(path)):
            first, _, rest = relative.partition("/")
            below.setdefault(first, []).append(rest)
    pairs = []
    for name, path in files:
        is_taken = last[name] != path or any(Path(path, rest).exists() for rest in below.get(name, ()))
        needs_more = is_taken and is_short(name, path)
        pairs.append((relative_name(path) or name_inside(Path(path)) if needs_more else name, path))
    return tuple(pairs)
