"""The names that the program's files have in the folder of a task."""

from __future__ import annotations

import hashlib
import os
import re
import sys
from pathlib import Path

SCRIPT_FOLDER = "pymw_program"  # its name in the task, if it is outside of the current folder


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
