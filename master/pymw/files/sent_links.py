"""Finds the sent files that must be symbolic links to other sent ones in a task.

    model -> model.2                   # a link to a file
    bin -> opt/solver/bin              # bin/solver looks for its library in opt/solver/lib

Both files travel with their contents, and the worker turns one into a link (placed_files.py). A link to a
directory becomes a directory, because outputs that are written through it must keep their names. Only its
programs become links, which then find their real neighbours.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path

Pair = tuple[str, str]  # the names in the task of a file, and of a link to it


class Group:
    """Files that travel together, by their names in the task. Many calls may have the same group."""

    def __init__(self, files: Mapping[str, Path]) -> None:
        self._files = files

    @cached_property
    def by_real_path(self) -> dict[str, dict[str, Path]]:
        """Its files, by the paths that they have without any links."""
        files: dict[str, dict[str, Path]] = {}
        for name, path in self._files.items():
            files.setdefault(os.path.realpath(path), {})[name] = path
        return files


def within(files: Mapping[str, Path]) -> list[Pair]:
    """Return the links among some files."""
    return among([Group(files)], [], lambda real_path: None)


def among(
    groups: Sequence[Group], others: Sequence[Group], name_elsewhere: Callable[[str], str | None]
) -> list[Pair]:
    """Return the links that lead from or to a file of these groups.

    Args:
        groups: The files of a call.
        others: Further files of its task, whose links to each other are known.
        name_elsewhere: Returns the name of a real path if the task has that file in yet another way.
    """
    pairs: list[Pair] = []
    for real_path in dict.fromkeys(path for group in groups for path in group.by_real_path):
        files = {}
        for group in (*others, *groups):
            files.update(group.by_real_path.get(real_path, {}))
        lacks_target = all(os.fspath(path.absolute()) != real_path for path in files.values())
        if lacks_target and (name := name_elsewhere(real_path)):
            files[name] = Path(real_path)
        if len(files) > 1:
            pairs += _pairs_for(files)
    return pairs


def _pairs_for(files: Mapping[str, Path]) -> Iterable[Pair]:
    """Return the links among the names of one file."""
    target = min(files, key=lambda name: (files[name].is_symlink(), _linked_folders(files[name])))
    if files[target].is_symlink():
        return []
    is_program = os.name != "nt" and os.access(files[target], os.X_OK)
    depth = _linked_folders(files[target])
    return [
        (target, name)
        for name, path in files.items()
        if path.is_symlink() or (is_program and _linked_folders(path) > depth)
    ]


def _linked_folders(path: Path) -> int:
    return sum(folder.is_symlink() for folder in path.absolute().parents)
