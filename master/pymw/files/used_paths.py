"""Turns the uses of paths that uses/ has found into the files to send, and the places of outputs."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from pymw.files import strings
from pymw.files.search import NamedPath, Search
from pymw.files.uses import reading
from pymw.files.uses.library import Kind
from pymw.files.uses.reading import Use
from pymw.files.uses.values import ANY

_HAS_ENDING = re.compile(r"[^\s:]*[^\s:/]\.[a-z]\w{0,7}")


class Written(NamedTuple):
    """Where a call writes, by names in its folder, in the syntax of the option `outputs`.

    Attributes:
        certain: The code writes there.
        possible: It hands these to other code, which may write them.
        folders: It creates these, or tests for them.
    """

    certain: frozenset[str] = frozenset()
    possible: frozenset[str] = frozenset()
    folders: frozenset[str] = frozenset()


def inputs(uses: Iterable[Use], search: Search, are_of_function: bool) -> list[NamedPath]:
    """Return the files and folders that some code reads."""
    patterns = {_input_pattern(path) for path in _read(uses, search)} - {""}
    return search.of_paths(patterns, are_of_function)


def among_arguments(
    function: Callable[..., Any], calls: Iterable[tuple[Any, ...]], search: Search
) -> set[str]:
    """Return the strings in the arguments of many calls that are paths of inputs, to announce them early."""
    paths: set[str] = set()
    # To read the function takes a millisecond. If one call has nothing but paths, so have those like it.
    shapes_of_paths = set()
    for args in calls:
        texts = set(strings.in_values(args))
        shape = len(texts), *map(type, args)
        if shape in shapes_of_paths:
            paths |= texts
        elif any(map(search.of_argument, texts)):
            used = reading.of_call(function, args, {}, reading.Uses())
            of_call = texts & _read(used.found, search) if used.is_complete else texts
            paths |= of_call
            if of_call == texts:
                shapes_of_paths.add(shape)
    return paths


def _read(uses: Iterable[Use], search: Search) -> set[str]:
    """Return the paths that some code reads."""
    paths = set()
    for path, kind in uses:
        is_read = kind is Kind.READ or (kind is Kind.TEST and not _is_folder(path))
        # If a library's folder of results counted, a run would repeat every task after the first start.
        may_be_read = kind is Kind.HAND and (_is_file(path) or not search.holds_outputs(path))
        if is_read or may_be_read:
            paths.add(path)
    return paths


def _input_pattern(path: str) -> str:
    """Return a path with wildcards for its unknown parts; "" if it may be anywhere."""
    path = path.replace(os.sep, "/")
    if os.path.normpath(path).startswith(ANY):
        return ""
    if path.endswith(f"/{ANY}") and path.count(ANY) == 1:
        return path.removesuffix(ANY)
    # An unknown name may have folders of its own.
    return re.sub(f"[{ANY}]+", "*", re.sub(f"/{ANY}(?=[^/]*\\Z)", f"/**/{ANY}", path))


def outputs(uses: Iterable[Use], search: Search) -> Written:
    """Return the places in which some code writes."""
    certain, possible, folders = set[str](), set[str](), set[str]()
    for path, kind in uses:
        name = search.name_for(path)
        if name is None or name.startswith(f"{ANY}/"):
            continue
        pattern = re.sub(f"[{ANY}]+", "*", name.replace("[", "[[]"))
        if kind is Kind.WRITE:
            # "*.png" also matches files that the task has nothing to do with.
            (possible if pattern.startswith("*") else certain).add(pattern)
        elif kind in (Kind.FOLDER, Kind.TEST) and _is_folder(path):
            folders.add(name)
        elif kind in (Kind.HAND, Kind.MAY_WRITE) and _HAS_ENDING.fullmatch(name) and pattern[0] != "*":
            is_new = pattern == name and not _is_file(path) and _is_folder(os.path.dirname(path) or ".")  # noqa: PTH120
            if is_new or kind is Kind.MAY_WRITE:
                possible.add(pattern)
    return Written(frozenset(certain), frozenset(possible), frozenset(folders))


_is_file = os.path.isfile  # unlike Path's methods, these accept any string
_is_folder = os.path.isdir
