"""Finds the files and folders that a task's paths name. It never leaves the program's folder.

`of_paths` takes the paths that uses/ has found. For code that cannot be read, `of_function` and `of_call`
take all of its strings:

    "tables/a.csv", "tables"          the file, the folder with all its files
    "tables/*.csv", "run_{}.npy"      the files that match
    f"tables/run_{n}.npy"             the files that begin with "tables/run_"
    f"{name}.json", with_suffix(…)    for each string and whole number of the call, the file with this ending

Only the function's strings count as patterns, beginnings and endings. companions.py adds to what they name.

Links may lead out of the folder. With `data -> /scratch/study`, the string "data/a.csv" asks for that very
file. A link that only a walk or a pattern finds leads to files that the user may not think of: see
`behind_link`.
"""

from __future__ import annotations

import copy
import fnmatch
import os
import re
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pymw_worker import outputs

from pymw.files import companions, settings
from pymw.files.file_names import fixed_folder, has_mark_of_tool, last_link, program_folders
from pymw.files.strings import looks_like_path
from pymw.files.uses.values import ANY, DIGITS

_LONGEST = 1024  # characters of a path
_FIELD = re.compile(r"\{[^{}]*\}|%(?:\(\w+\))?[-+0#]*\d*(?:\.\d+)?[dsfgi]")  # of str.format and %
_NUMBER = r" *-?\d+(?:\.\d+)?"
_BEGINNING = re.compile(r".*[^\W_].*[_-]|.+/[^/.]+")
_ENDING = re.compile(r"(?:[_.-][\w.-]*)?\.[A-Za-z]\w{0,9}")
# Tools keep these beside the program's data. They change often, and no task reads them.
_NOT_DATA = frozenset([".DS_Store", ".git", ".ipynb_checkpoints", "__pycache__"])


class NamedPath(NamedTuple):
    """A file or folder of the program.

    Attributes:
        name: Its name in the task's folder.
        path: Its path here.
        is_folder: Whether it is a folder.
        is_behind_link: Whether it is behind a link that leads out of the program's folder, and that no path
            of the program spells out.
        reason: Why it is sent, as a clause for the user.
        is_guess: Whether the task may not need it.
        is_part: Whether it comes as a known part of another file.
        warning: The message for the user if it is sent.
        is_package: Whether the code may mean the package of this name, and not its whole folder.
    """

    name: str
    path: Path
    is_folder: bool
    is_behind_link: bool = False
    reason: str = "the program has its path"
    is_guess: bool = False
    is_part: bool = False
    warning: str = ""
    is_package: bool = False

    def guessed(self, reason: str) -> NamedPath:
        """Return the same path as a guess."""
        return self._replace(reason=reason, is_guess=True)


class Wanted(NamedTuple):
    """A path or a pattern that some code reads.

    Attributes:
        path: It may have wildcards, and the unknown parts of uses/values.py.
        guess: Why the code may not need it, as a clause for the user; "" if it does.
        found_by: The pattern of the listing that it comes from; "" if the program spells it out.
    """

    path: str
    guess: str = ""
    found_by: str = ""


class Search:
    """Looks for paths from the folder that is the current one when it is created."""

    def __init__(
        self,
        written: Iterable[str] = (),
        listed: Iterable[str] = (),
        is_output: Callable[[str], bool] = lambda _: False,
    ) -> None:
        """Take the patterns of the files that tasks write into the program's folder, and the listed paths.

        `is_output` returns whether a task has written the file of some name.
        """
        self._is_output = is_output
        self._folders = program_folders()
        self._listed = list(map(Path, listed))
        self._outputs = list(written)
        self._are_of_tools: dict[Path, bool] = {}
        # If "results/" counted as input, a run would repeat every task because the last start has filled it.
        self._written = [
            pattern for pattern in self._outputs if not re.search(r"[*?[]", pattern.split("/")[0])
        ]

    def of_function(self, strings: Iterable[str]) -> list[NamedPath]:
        """Return what the strings of a function name."""
        named_paths: set[NamedPath] = set()
        for string in filter(_may_be_path, strings):
            if named := self._existing(string):
                named_paths.add(named)
            else:
                named_paths.update(self._with_stem(string), self._matching(string))
        return self._with_companions(named_paths, are_of_function=True)

    def of_call(self, strings: Iterable[str], numbers: Iterable[int], endings: set[str]) -> list[NamedPath]:
        """Return what the arguments of a call name, given the `endings_among` its function's strings."""
        whole = set(filter(_may_be_path, strings))
        named_paths: set[NamedPath] = set()
        for string in whole:
            named = self._existing(string)
            named_paths.update([named] if named else self._with_stem(string))
        if endings:
            stems = whole | {os.path.splitext(string)[0] for string in whole} | set(map(str, numbers))  # noqa: PTH122
            for completed in {stem + ending for stem in stems for ending in endings}:
                named = self._existing(completed)
                if named and not self._is_written(named.name):
                    named_paths.add(named.guessed("its name is an argument with an ending from the code"))
        return self._with_companions(named_paths, are_of_function=False)

    def of_paths(self, paths: Iterable[Wanted], are_of_function: bool) -> list[NamedPath]:
        """Return what some paths and patterns name that the code reads."""
        named_paths: set[NamedPath] = set()
        entries: dict[str, set[NamedPath]] = {}  # by the patterns of their listings
        for wanted in paths:
            if not _may_be_path(wanted.path):
                continue
            if wanted.found_by:
                entries.setdefault(wanted.found_by, set()).update(self._listed_as(wanted))
            else:
                named_paths.update(self._spelled_as(wanted))
        for matches in entries.values():
            named_paths.update(self._as_folder(sorted(matches)))
        return self._with_companions(named_paths, are_of_function)

    def _spelled_as(self, wanted: Wanted) -> list[NamedPath]:
        if named := self._existing(wanted.path):
            if named.is_folder and _may_name_package(wanted.path, named.path):
                return [named.guessed("the code has the name of this package")._replace(is_package=True)]
            return [named.guessed(wanted.guess) if wanted.guess else named]
        if re.search(f"[*?[{ANY}{DIGITS}]", wanted.path):
            matches = list(self._matching(wanted.path.replace(os.sep, "/")))
            if not wanted.guess and is_literal_pattern(wanted.path):
                matches = [match._replace(is_guess=False) for match in matches]
            return self._as_folder(matches)
        return self._with_stem(wanted.path)

    def _listed_as(self, wanted: Wanted) -> list[NamedPath]:
        """Return what a path from a listing names. The program has spelled out only the listed folder."""
        spelled = fixed_folder(Path(os.path.abspath(wanted.found_by)))  # noqa: PTH100  links stay as they are
        if named := self._existing(wanted.path, spelled):
            matches = [named] if self._is_input(named) else []
        else:
            matches = [each for each in self._spelled_as(wanted) if not self._leads_out(each.path, spelled)]
        # os.listdir and os.walk have the pattern "*", and the task may skip most of their entries.
        is_chosen = is_literal_pattern(wanted.found_by) and _is_specific(Path(wanted.found_by).name)
        is_guess = not (is_chosen and fnmatch.fnmatch(Path(wanted.path).name, Path(wanted.found_by).name))
        return [
            match._replace(reason=f"it matches {wanted.found_by}", is_guess=is_guess) for match in matches
        ]

    def with_old_outputs(self) -> Search:
        """Return a search that also finds the files which `outputs` matches, for code that reads them."""
        other = copy.copy(self)
        other._written = []
        return other

    def holds_outputs(self, path: str) -> bool:
        """Return whether `outputs` matches a path, or what is in it."""
        name = self.name_for(path)
        return name is not None and bool(outputs.chosen({f"{name}/*": None}, self._outputs, {}))

    def name_for(self, path: str) -> str | None:
        """Return the name in the task for a path that need not exist; None if it has none."""
        if not _may_be_path(path) or not self._folders:
            return None
        return self._name_of(Path(os.path.abspath(path)))  # noqa: PTH100  links stay as they are

    def _as_folder(self, matches: list[NamedPath]) -> list[NamedPath]:
        """Return the folder instead of matches that are all of it, so that they travel together."""
        if len(matches) > 1 and not any(each.is_behind_link for each in matches):
            folder = self._existing(str(matches[0].path.parent))
            if folder and {each.path for each in matches} == set(folder.path.iterdir()):
                return [matches[0]._replace(name=folder.name, path=folder.path, is_folder=True)]
        return matches

    def of_argument(self, string: str) -> NamedPath | None:
        """Return what an argument of a command names, without companions."""
        return self._existing(string) if _may_be_path(string) else None

    def files_of(self, named: NamedPath) -> dict[str, Path]:
        """Return a file, or the files in a folder, by their names in the task."""
        if not named.is_folder:
            return {named.name: named.path}
        files = {}
        for name, path in _walk(named.name, named.path, above=frozenset()):
            if not self._is_written(name):
                files[name] = path
        return files

    def behind_link(self, named: NamedPath, files: Mapping[str, Path]) -> set[str]:
        """Return the names of those `files_of` a path that must not be sent, as a link leads out to them."""
        if named.is_behind_link:
            return set(files)
        if not named.is_folder:
            return set()
        return {name for name, path in files.items() if self._leads_out(path, spelled=named.path)}

    def is_listed(self, path: Path) -> bool:
        """Return whether the user has listed a file, or a folder that it is in."""
        return any(path.is_relative_to(os.path.abspath(each)) for each in self._listed)  # noqa: PTH100

    def may_be_output(self, name: str) -> bool:
        """Return whether a task may have written a file. Its contents must then not decide what is sent."""
        return bool(self._is_output(name) or outputs.chosen({name: None}, self._outputs, {}))

    def _with_companions(self, named_paths: set[NamedPath], are_of_function: bool) -> list[NamedPath]:
        """Return these paths, and the files that libraries read together with them."""
        by_name: dict[str, NamedPath] = {}
        pending = sorted(named_paths)
        while pending:
            named = pending.pop()
            earlier = by_name.get(named.name)
            if earlier is not None and _doubt(earlier) <= _doubt(named):
                continue
            by_name[named.name] = named
            if named.is_folder or named.is_behind_link:
                continue
            others = self._rest_of_format(named)
            # Among arguments, JSON files are mostly data, which may name their sources.
            if are_of_function or named.path.suffix.lower() != ".json":
                others += self._files_in_settings(named)
            pending += [other for other in others if not self.may_be_output(other.name)]
        return sorted(by_name.values())

    def _rest_of_format(self, named: NamedPath) -> list[NamedPath]:
        """Return the files that belong to a file's format, or may do so."""
        folder = named.path.parent
        others = [] if named.is_part else self._with_same_stem(named.path)
        for other in self._files_among(companions.linked(named.path), folder):
            others.append(other.guessed(f"{named.name} may link to it"))
        for other in self._files_among(companions.known(named.path), folder):
            reason = f"it is a part of {named.name}"
            others.append(other._replace(reason=reason, is_guess=named.is_guess, is_part=True))
        return others

    def _with_same_stem(self, path: Path) -> list[NamedPath]:
        """Return the other files that have the stem of a file, or that have a path as their stem."""
        others = self._files_among(companions.with_same_stem(path), path.parent)
        return [other.guessed(f"its name begins like {path.name}") for other in others]

    def _files_among(self, paths: Iterable[Path], spelled: Path) -> list[NamedPath]:
        existing = [self._existing(str(path), spelled) for path in paths]
        return [named for named in existing if named and not named.is_folder]

    def folders_in_settings(self, file: NamedPath) -> list[NamedPath]:
        """Return the folders that a file of settings names. They are never sent."""
        if file.is_folder or self.may_be_output(file.name):
            return []
        words = filter(_may_be_path, settings.read(file.path).texts)
        return [named for named in self._in_settings(file, words) if named.is_folder]

    def _files_in_settings(self, file: NamedPath) -> list[NamedPath]:
        if self.may_be_output(file.name):
            return []
        texts, problem = settings.read(file.path)
        words = filter(looks_like_path, texts)
        files = [named for named in self._in_settings(file, words) if not named.is_folder]
        if problem:
            warning = (
                f"PyMW takes each word in {file.name} for a possible path, because {problem}. "
                "Check the files that it has guessed, and list private ones in .pymwignore"
            )
            files = [named._replace(warning=warning) for named in files]
        return [named.guessed(f"{file.name} has its name") for named in files]

    def _in_settings(self, file: NamedPath, words: Iterable[str]) -> list[NamedPath]:
        existing = []
        for word in words:
            existing += [self._existing(word), self._existing(str(file.path.parent / word))]
        return [named for named in existing if named]

    def _with_stem(self, string: str) -> list[NamedPath]:
        """Return the files whose names are a path with some ending."""
        if "/" not in string.replace(os.sep, "/").strip("/"):  # a single word is too little evidence
            return []
        files = []
        for folder in self._folders:
            stem = Path(os.path.normpath(folder / string))
            if os.path.isdir(stem.parent) and self._name_of(stem):  # noqa: PTH112  it may be any string
                files += self._with_same_stem(stem)
        return [named for named in files if not self._is_written(named.name)]

    def _existing(self, string: str, spelled: Path | None = None) -> NamedPath | None:
        """Return what a path names. It may be relative to the script, as in `HERE / "data"`.

        Args:
            string: The path.
            spelled: The part of it that the program has written, if PyMW has found the rest.
        """
        for folder in self._folders:
            joined = os.path.normpath(os.path.join(folder, string))  # noqa: PTH118  most strings name nothing
            try:
                mode = os.stat(joined).st_mode  # noqa: PTH116
            except (OSError, ValueError):
                continue
            path = Path(joined)
            name = self._name_of(path)
            if not name or not (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
                return None
            if spelled is None and not looks_like_path(string.replace(os.sep, "/")):
                spelled = folder  # a word such as "data" may be the name of a link by chance
            is_behind_link = spelled is not None and self._leads_out(path, spelled)
            return NamedPath(name, path, stat.S_ISDIR(mode), is_behind_link)
        return None

    def _leads_out(self, path: Path, spelled: Path) -> bool:
        """Return whether a link below the part of a path that the program spells out leads elsewhere."""
        if last_link(path, spelled) is None:
            return False
        target = path.resolve()
        return not any(
            target.is_relative_to(each.resolve()) for each in (spelled, *self._folders, *self._listed)
        )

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
        pattern = _pattern(re.sub(f"[{ANY}{DIGITS}]+", "*", string))
        if not pattern:
            return
        for folder in self._folders:
            exact = Path(os.path.normpath(folder / string))
            for named in self._glob(Path(os.path.normpath(folder / pattern))):
                if self._is_input(named) and _fits_unknown_parts(named, exact):
                    yield named.guessed(f"it matches {pattern}")

    def _glob(self, pattern: Path) -> list[NamedPath]:
        """Return the matches of an absolute pattern in the program's folder."""
        inside = next((folder for folder in self._folders if folder in pattern.parents), None)
        if inside is None or not _is_specific(str(pattern.relative_to(inside))):
            return []
        try:
            paths = list(inside.glob(str(pattern.relative_to(inside))))
        except (OSError, ValueError):  # such as a regular expression
            return []
        matches = [self._existing(str(path), fixed_folder(pattern)) for path in paths]
        return [named for named in matches if named]

    def _is_input(self, named: NamedPath) -> bool:
        """Return whether a pattern means this match: as in a shell, it matches no hidden files."""
        if "/." in f"/{named.name}" or self._is_written(named.name):
            return False
        return not self._is_within_tools(named.path.parent)

    def _is_within_tools(self, folder: Path) -> bool:
        """Return whether a folder below the program's belongs to an environment, a run or a project."""
        if folder not in self._are_of_tools:
            is_below = self._name_of(folder) is not None
            self._are_of_tools[folder] = is_below and (
                has_mark_of_tool(folder) or self._is_within_tools(folder.parent)
            )
        return self._are_of_tools[folder]

    def _is_written(self, name: str) -> bool:
        return bool(self._written and outputs.chosen({name: None}, self._written, {}))


def endings_among(strings: Iterable[str]) -> set[str]:
    """Return the strings that may complete the name of a file, such as ".json" and "_mask.png"."""
    candidates = (_FIELD.split(string)[-1] for string in strings if _may_be_path(string))
    return set(filter(_ENDING.fullmatch, candidates))


def is_literal_pattern(path: str) -> bool:
    """Return whether a path has wildcards that the program has written, and no unknown parts."""
    return bool(re.search(r"[*?[]", path)) and ANY not in path and DIGITS not in path


def _may_name_package(string: str, folder: Path) -> bool:
    """Return whether a folder's name may be meant as a package's, as in `resources.files("lab")`."""
    if not string.isidentifier():
        return False
    is_imported = str(folder) in getattr(sys.modules.get(string), "__path__", ())  # it needs no __init__.py
    return is_imported or (folder / "__init__.py").is_file()


def _doubt(named: NamedPath) -> tuple[bool, bool]:
    """Order the ways in which one path is named: the least doubtful one counts."""
    return named.is_behind_link, named.is_guess


def _may_be_path(string: str) -> bool:
    return 0 < len(string) <= _LONGEST and "\n" not in string


def _pattern(string: str) -> str:
    """Return the shell's pattern for the files that a string stands for; "" if it stands for none."""
    pattern = _FIELD.sub("*", string)
    if pattern.startswith("*") and not string.startswith("*"):  # the call decides: "{}.csv" is an ending
        return ""
    if re.search(r"[*?]|\[.+\].*\.\w+\Z", pattern):
        return re.sub(r"(?<=[^/])\*\*+|\*\*+(?=[^/])", "*", pattern)
    return f"{pattern}*" if _BEGINNING.fullmatch(pattern) else ""


def _is_specific(pattern: str) -> bool:
    """Return whether a pattern is more than "*" or "*.*", which would publish everything."""
    return bool(re.search(r"[^\W_]", pattern))


def _fits_unknown_parts(named: NamedPath, exact: Path) -> bool:
    """Return whether a match has digits for the path's unknown numbers, and is not an accidental folder."""
    if named.is_folder and not exact.name.strip(ANY):
        return False
    for part, wanted in zip(reversed(named.path.parts), reversed(exact.parts), strict=False):
        if wanted == "**":
            break
        if DIGITS in wanted and not re.fullmatch(_expression_for(wanted), part):
            return False
    return True


def _expression_for(name: str) -> str:
    """Return the regular expression for one part of a path."""
    pieces = re.split(rf"([*?{ANY}]+|{DIGITS}|\[[^]]+\])", name)
    wildcards = [_NUMBER if piece == DIGITS else ".*" for piece in pieces[1::2]]
    literals = map(re.escape, pieces[::2])
    return "".join(literal + wildcard for literal, wildcard in zip(literals, [*wildcards, ""], strict=True))


def _walk(name: str, folder: Path, above: frozenset[Path]) -> Iterator[tuple[str, Path]]:
    """Yield the name and path of each file below a folder. It follows links, unless they form a circle."""
    real_folder = folder.resolve()
    if real_folder in above or has_mark_of_tool(folder):
        return
    for path in sorted(folder.iterdir()):
        if path.name in _NOT_DATA:
            continue
        if path.is_dir():
            yield from _walk(f"{name}/{path.name}", path, above | {real_folder})
        elif path.is_file():
            yield f"{name}/{path.name}", path
