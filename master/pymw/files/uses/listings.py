"""What os.listdir, glob and their like return.

    for name in os.listdir("data"):
        if name.endswith(".npy"):
            np.load(os.path.join("data", name))

A task that lists a folder needs all of its files, because it may count them or take the third. Only a loop
such as this one shows that it needs fewer: loops.py reads it for each entry that the folder has now.
"""

from __future__ import annotations

import glob
import os
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

from pymw.files.file_names import fixed_folder, is_below_program
from pymw.files.uses.record import Kind, Record
from pymw.files.uses.values import ANY, UNKNOWN, Call, StandIn, Text, computed, perhaps

FUNCTIONS = frozenset(["listdir", "scandir", "iterdir", "walk", "glob", "iglob", "rglob"])


class Entry(NamedTuple):
    """One file or folder of a listing: the value that a loop gets, and its path."""

    value: object
    path: str


@dataclass(eq=False)
class Listing(StandIn):
    """The value of a function that lists a folder.

    Attributes:
        whole: The folder or pattern that the task needs if it does more than to filter the entries.
        element: Stands for each of the entries.
        pattern: Matches the entries.
        entries: Returns them; None if the folder is not known, or is not the program's.
    """

    whole: object
    element: object
    pattern: str = ""
    entries: Callable[[], list[Entry]] | None = None

    def contents(self) -> Iterable[object]:
        return [self.element]


def listing_of(call: Call, first: object, second: object, record: Record) -> Listing:
    """Return the value of one of the FUNCTIONS, given its first two arguments."""
    if "glob" in call.name:
        whole = element = pattern = _pattern_of(call, first, second)
    else:
        whole = first
        element = UNKNOWN if call.name in ("listdir", "walk") else computed(Path, first, "*")
        pattern = computed(_all_in, first, "**/*" if call.name == "walk" else "*")
    listing = Listing(record.from_start(whole), perhaps(element))
    if isinstance(pattern, Text) and record.folder == "" and "root_dir" not in call.keywords:
        folder = fixed_folder(Path(pattern))
        if is_below_program(folder):
            listing.pattern = str(pattern)
            listing.entries = partial(_entries, call, str(whole), listing.pattern)
            record.use(folder, Kind.FOLDER)  # the task may need none of its files
    return listing


def _pattern_of(call: Call, first: object, second: object) -> object:
    if call.module == "glob":
        return computed(os.path.join, call.keywords.get("root_dir", ""), first)
    return computed(Path, first, "**" if call.name == "rglob" else "", second)


def _all_in(folder: Text, wildcards: str) -> str:
    return os.path.join(glob.escape(str(folder)), wildcards)  # noqa: PTH118  as the program spells it


def _entries(call: Call, folder: str, pattern: str) -> list[Entry]:
    if call.name == "walk":
        return [
            _step_of_walk(root, subfolders, names, pattern) for root, subfolders, names in os.walk(folder)
        ]
    is_recursive = call.module != "glob" or call.keywords.get("recursive") is True
    paths = sorted(glob.glob(pattern, recursive=is_recursive))  # noqa: PTH207  it leaves out hidden files
    if call.name == "listdir":
        return [Entry(Path(path).name, path) for path in paths]
    return [Entry(path if call.module == "glob" else Path(path), path) for path in paths]


def _step_of_walk(root: str, subfolders: list[str], names: list[str], pattern: str) -> Entry:
    entries = [Entry(name, os.path.join(root, name)) for name in sorted(names)]  # noqa: PTH118
    files = Listing(perhaps(os.path.join(root, ANY)), UNKNOWN, pattern, lambda: entries)  # noqa: PTH118
    return Entry((root, perhaps(subfolders), files), root)
