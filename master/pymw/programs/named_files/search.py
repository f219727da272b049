"""Finds the files and folders that a task's strings name. It never leaves the program's folder.

    "tables/a.csv", "tables"          the file, the folder with all its files
    "tables/*.csv", "run_{}.npy"      the files that match
    f"tables/run_{n}.npy"             the files that begin with "tables/run_"
    f"{name}.json", with_suffix(…)    for each string and whole number of the call, the file with this ending

Only the function's strings count as patterns, beginnings and endings. companions.py adds to what they name.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pymw_worker import outputs

from pymw.programs.named_files import companions
from pymw.programs.named_files.strings import looks_like_path
from pymw.tasks.file_names import program_folders

_LONGEST = 1024  # characters of a path
_FIELD = re.compile(r"\{[^{}]*\}|%(?:\(\w+\))?[-+0#]*\d*(?:\.\d+)?[dsfgi]")  # of str.format and %
_BEGINNING = re.compile(r".*[^\W_].*[_-]|.+/[^/.]+")
_ENDING = re.compile(r"(?:[_.-][\w.-]*)?\.[A-Za-z]\w{0,9}")
# Tools keep these beside the program's data. They change often, and no task reads them.
_NOT_DATA = frozenset([".DS_Store", ".git", ".ipynb_checkpoints", "__pycache__", "pymw_runs"])
# Folders with one of these are an environment, a run, or a project with its keys.
_MARKS_OF_TOOLS = ("pyvenv.cfg", "conda-meta", "run.sqlite", "pymw_project.toml")


class NamedPath(NamedTuple):
    """A file or folder of the program, with its name in the task's folder."""

    name: str
    path: Path
    is_folder: bool


class Search:
    """Looks for paths from the folder that is the current one when it is created."""

    def __init__(self, written: Iterable[str] = ()) -> None:
        """Take the patterns of the files that tasks write into the program's folder."""
        self._folders = program_folders()
        self._outputs = list(written)
        # If "results/" counted as input, a run would repeat every task because the last start has filled it.
        self._written = [
            pattern for pattern in self._outputs if not re.search(r"[*?[]", pattern.split("/")[0])
        ]

    def of_function(self, strings: Iterable[str]) -> list[NamedPath]:
        """Return what the strings of a function name."""
        named_paths: set[NamedPath] = set()
        for string in filter(_may_be_path, strings):
            named_paths.update(
                list(self._existing(string)) or [*self._exact(string), *self._matching(string)]
            )
        return self._with_companions(named_paths, are_of_function=True)

    def of_call(self, strings: Iterable[str], numbers: Iterable[int], endings: set[str]) -> list[NamedPath]:
        """Return what the arguments of a call name, given the `endings_among` its function's strings."""
        whole = set(filter(_may_be_path, strings))
        named_paths = {named for string in whole for named in self._exact(string)}
        if endings:
            stems = whole | {os.path.splitext(string)[0] for string in whole} | set(map(str, numbers))  # noqa: PTH122
            for completed in {stem + ending for stem in stems for ending in endings}:
                named_paths.update(
                    named for named in self._existing(completed) if not self._is_written(named.name)
                )
        return self._with_companions(named_paths, are_of_function=False)

    def _with_companions(self, named_paths: set[NamedPath], are_of_function: bool) -> list[NamedPath]:
        """Return these paths, and those that libraries read together with them."""
        pending = [named for named in named_paths if not named.is_folder]
        while pending:
            named = pending.pop()
            paths = [str(path) for path in companions.with_same_stem(named.path)]
            # An argument may be an earlier task's output, and a volunteer must not choose what is sent.
            may_be_output = not are_of_function and named.path.suffix.lower() == ".json"
            if not may_be_output and not self._may_be_output(named.name):
                words = list(filter(looks_like_path, companions.in_settings(named.path)))
                paths += [*words, *(str(named.path.parent / word) for word in words)]
            for path in filter(_may_be_path, paths):
                for other in self._exact_files(path):
                    if other not in named_paths and not self._may_be_output(other.name):
                        named_paths.add(other)
                        pending.append(other)
        return sorted(named_paths)

    def files_of(self, named: NamedPath) -> dict[str, Path]:
        """Return a file, or the files in a folder, by their names in the task."""
        if not named.is_folder:
            return {named.name: named.path}
        files = {}
        for name, path in _walk(named.name, named.path, above=frozenset()):
            if not self._is_written(name):
                files[name] = path
        return files

    def _exact(self, string: str) -> list[NamedPath]:
        """Return what a path names, or else the files that have it as their stem."""
        named_paths = list(self._existing(string))
        if named_paths or "/" not in string.replace(os.sep, "/").strip(
            "/"
        ):  # a single word is too little evidence
            return named_paths
        paths = [path for folder in self._folders for path in self._with_stem(folder / string)]
        return [named for path in paths for named in self._exact_files(str(path))]

    def _with_stem(self, stem: Path) -> list[Path]:
        is_inside = self._name_of(Path(os.path.normpath(stem)))
        return companions.with_same_stem(stem) if is_inside and os.path.isdir(stem.parent) else []  # noqa: PTH112

    def _exact_files(self, string: str) -> list[NamedPath]:
        return [named for named in self._existing(string) if not named.is_folder]

    def _existing(self, string: str) -> Iterator[NamedPath]:
        """Yield what a path names. It may be relative to the script, as in `HERE / "data"`."""
        for folder in self._folders:
            path = os.path.normpath(os.path.join(folder, string))  # noqa: PTH118  most strings name nothing
            try:
                mode = os.stat(path).st_mode  # noqa: PTH116
            except (OSError, ValueError):
                continue
            name = self._name_of(Path(path))
            if name and (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
                yield NamedPath(name, Path(path), stat.S_ISDIR(mode))
            return

    def _name_of(self, path: Path) -> str | None:
        """Return the name in the task; None unless the path is below the program's folder."""
        if any(folder.is_relative_to(path) for folder in self._folders):
            return None
        for folder, prefix in self._folders.items():
            if path.is_relative_to(folder):
                name = PurePosixPath(prefix, *path.relative_to(folder).parts)
                return str(name) if _NOT_DATA.isdisjoint(name.parts) else None
        return None

    def _matching(self, string: str) -> Iterator[NamedPath]:
        """Yield what a pattern, a format or the beginning of a name matches."""
        pattern = _pattern(string)
        if not pattern:
            return
        for folder in self._folders:
            whole = Path(os.path.normpath(folder / pattern))
            inside = next((each for each in self._folders if each in whole.parents), None)
            if inside is None:
                continue
            try:
                paths = list(inside.glob(str(whole.relative_to(inside))))
            except (OSError, ValueError):  # such as a regular expression
                continue
            for path in paths:
                yield from (named for named in self._existing(str(path)) if self._is_input(named))

    def _is_input(self, named: NamedPath) -> bool:
        """Return whether a pattern means this match: as in a shell, it matches no hidden files."""
        return "/." not in f"/{named.name}" and not self._is_written(named.name)

    def _may_be_output(self, name: str) -> bool:
        return name.startswith("pymw_files/") or bool(outputs.chosen({name: None}, self._outputs, {}))

    def _is_written(self, name: str) -> bool:
        return bool(self._written and outputs.chosen({name: None}, self._written, {}))


def endings_among(strings: Iterable[str]) -> set[str]:
    """Return the strings that may complete the name of a file, such as ".json" and "_mask.png"."""
    candidates = (_FIELD.split(string)[-1] for string in strings if _may_be_path(string))
    return set(filter(_ENDING.fullmatch, candidates))


def _may_be_path(string: str) -> bool:
    return 0 < len(string) <= _LONGEST and "\n" not in string


def _pattern(string: str) -> str:
    """Return the shell's pattern for the files that a string stands for; "" if it stands for none."""
    pattern = _FIELD.sub("*", string)
    if pattern.startswith("*") and not string.startswith("*"):  # the call decides: "{}.csv" is an ending
        return ""
    if "*" in pattern or "?" in pattern:
        is_specific = re.search(r"[^\W_]", pattern)  # "*" and "*.*" would publish everything
        return re.sub(r"(?<=[^/])\*\*+|\*\*+(?=[^/])", "*", pattern) if is_specific else ""
    return f"{pattern}*" if _BEGINNING.fullmatch(pattern) else ""


def _walk(name: str, folder: Path, above: frozenset[Path]) -> Iterator[tuple[str, Path]]:
    """Yield the name and path of each file below a folder. It follows links, unless they form a circle."""
    real_folder = folder.resolve()
    if real_folder in above or any((folder / mark).exists() for mark in _MARKS_OF_TOOLS):
        return
    for path in sorted(folder.iterdir()):
        if path.name in _NOT_DATA:
            continue
        if path.is_dir():
            yield from _walk(f"{name}/{path.name}", path, above | {real_folder})
        elif path.is_file():
            yield f"{name}/{path.name}", path
