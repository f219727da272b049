"""Decides which data files of the user's own package its code names. The others stay on this computer.

"units.json"                    each file of that name
HERE.glob("*.json")             the matches beside the modules
f"tables/{name}.json"           the matches, because the code spells out their directory
f"run_{number}.npy"             the matches, because it spells out their beginning
HERE / f"{name}.json"           units.json only if the code also has the string "units"
os.listdir(HERE / "tables")     all files in that directory
"""

import ast
import fnmatch
import re
from collections.abc import Iterable, Sequence, Set
from contextlib import suppress
from functools import lru_cache
from pathlib import PurePosixPath

from pymw_packager.parsing import undisturbed
from pymw_packager.private_files import path_templates
from pymw_packager.private_files.path_templates import HERE, UNKNOWN

_CODE = re.compile(
    r"(\.(py|pyc|pyi|pyd|dll|dylib|so(\.\d+)*)|/py\.typed)\Z|\.(dist|egg)-info/", re.IGNORECASE
)
_OPEN = re.compile(rf"[*?{UNKNOWN}]|\[.+\]")
_SUFFIX = re.compile(r"\.[A-Za-z0-9]+\Z")

_Parts = tuple[str, ...]  # of a path


def is_code(name: str) -> bool:
    """Return whether a file is a module, a compiled library or a package's metadata. These always travel."""
    return bool(_CODE.search(name))


@lru_cache(maxsize=16)
def templates_in(sources: tuple[bytes, ...]) -> frozenset[str]:
    """Return the strings and paths that some sources have together."""
    trees = []
    for source in sources:
        with suppress(SyntaxError, ValueError, RecursionError):  # it is for another version of Python
            trees.append(undisturbed(ast.parse, source))
    return frozenset(path_templates.of_trees(trees))


def unnamed(names: Iterable[str], templates: Set[str]) -> set[str]:
    """Return the data files among all files of some packages that no template names. Paths have slashes."""
    paths = [PurePosixPath(name) for name in names]
    modules = [path for path in paths if path.suffix == ".py"]
    folders = {folder.parts for path in modules for folder in path.parents}
    words = {*templates, *(path.stem for path in modules)}
    remaining = {path.parts for path in paths if not is_code(str(path))}
    file_names = {parts[-1] for parts in remaining}
    for template in templates:
        is_anchored, wanted = _parts_of(template)
        if not wanted:
            continue
        if wanted[-1] in file_names:
            remaining -= _matching(remaining, wanted, None)
        elif _OPEN.search(wanted[-1]) and _is_pattern(wanted, is_anchored):
            remaining -= _matching(remaining, wanted, folders if is_anchored else None)
        elif is_anchored:
            remaining -= _completed_by_words(remaining, wanted[-1], words)
    return {"/".join(parts) for parts in remaining}


def _matching(files: Set[_Parts], wanted: list[str], starts: Set[_Parts] | None) -> set[_Parts]:
    return {parts for parts in files if _matches(parts, wanted, starts)}


def _completed_by_words(files: Set[_Parts], name: str, words: Set[str]) -> set[_Parts]:
    """Return the files that a name such as f"{name}.json" stands for, with a word as its beginning."""
    if not (name.startswith(UNKNOWN) and _SUFFIX.search(name)):
        return set()
    ending = name.lstrip(UNKNOWN)
    named = {word + ending for word in words}
    return {parts for parts in files if parts[-1] in named}


def _parts_of(template: str) -> tuple[bool, list[str]]:
    """Return whether a path begins at a module's directory, and its parts after an unknown beginning."""
    _, anchor, rest = template.rpartition(HERE)
    parts = [part for part in re.split(r"[/\\]", rest) if part not in ("", ".", "..")]
    if not anchor and parts[1:] and parts[0] == UNKNOWN:
        del parts[0]
    return bool(anchor), parts


def _is_pattern(parts: list[str], is_anchored: bool) -> bool:
    """Return whether a path with open parts says enough to stand for all of its matches."""
    last = parts[-1]
    has_folder = any(not _OPEN.search(part) for part in parts[:-1])
    has_beginning, has_suffix = bool(re.match(r"\w", last)), bool(_SUFFIX.search(last))
    if UNKNOWN not in last:
        return is_anchored or (has_beginning and has_suffix) or (has_folder and has_suffix)
    return (has_beginning and (has_suffix or is_anchored)) or (has_folder and has_suffix)


def _matches(parts: _Parts, wanted: list[str], starts: Set[_Parts] | None) -> bool:
    """Return whether a file's path ends with a pattern, which must begin in one of `starts` if given."""
    if starts is None and "**" not in wanted:  # the code may spell out more than the package's own folders
        wanted = wanted[-len(parts) :]
    return any(
        _fits(parts[depth:], wanted)
        for depth in range(len(parts))
        if starts is None or parts[:depth] in starts
    )


def _fits(parts: Sequence[str], wanted: Sequence[str]) -> bool:
    if not parts or not wanted:
        return not parts and not wanted
    if wanted[0] == "**":
        return any(_fits(parts[depth:], wanted[1:]) for depth in range(len(parts)))
    is_match = parts[0] == wanted[0] or fnmatch.fnmatchcase(parts[0], wanted[0].replace(UNKNOWN, "*"))
    return is_match and _fits(parts[1:], wanted[1:])
