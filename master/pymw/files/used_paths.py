"""Turns the uses of paths that uses/ has found into the files to send, and the places of outputs."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from pymw import terminal
from pymw.files import data_files, strings
from pymw.files.search import NamedPath, Search, Wanted, is_literal_pattern
from pymw.files.uses import reading
from pymw.files.uses.reading import CallUses, FunctionUses
from pymw.files.uses.record import INPUTS, OUTPUTS, Doubt, Kind, Use
from pymw.files.uses.values import ANY, DIGITS, perhaps
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.user_function import shown_name
from pymw.system import doubts

WITHOUT_SOURCE = "PyMW cannot read all of the code, and a string has its name"

_READ_AHEAD = 100  # calls of a map that are read in advance, whatever their arguments are
_MAX_IDLE = 3

_HAS_ENDING = re.compile(r"[^\s:]*[^\s:/]\.[a-z]\w{0,7}")
_UNKNOWN_PARTS = re.compile(f"[{ANY}{DIGITS}]+")
_WILDCARD = re.compile(f"[*?[{ANY}{DIGITS}]")
_GUESSES = {
    Doubt.NONE: "",
    Doubt.CONDITION: "the task reads it under a condition that PyMW cannot evaluate",
    Doubt.CHOICE: "it is one of several paths that the task may read",
}
_LISTED = "the task lists that directory, or works in it"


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


class Reader:
    """Reads the functions of one master.

    The program's objects can break a reading in ways that no rule foresees, as a proxy does whose class
    raises an exception. That must not stop the program, so it is a warning, and the code counts as unread.
    """

    def __init__(self) -> None:
        self._warnings = doubts.Doubts()

    def of_function(self, function: Callable[..., Any], code: CodeBundle) -> FunctionUses:
        """Return what is known of a function before its arguments are."""
        try:
            return reading.of_function(function, code)
        except Exception as error:
            self._warn(function, error)
            return FunctionUses(is_complete=False)

    def of_call(
        self,
        function: Callable[..., Any],
        args: Iterable[Any],
        kwargs: Mapping[str, Any],
        general: FunctionUses,
    ) -> CallUses:
        """Return the uses of one call."""
        try:
            return reading.of_call(function, args, kwargs, general)
        except Exception as error:
            self._warn(function, error)
            return CallUses(frozenset(), frozenset(), is_complete=False)

    def _warn(self, function: Callable[..., Any], error: Exception) -> None:
        name = shown_name(function)
        message = (
            f"PyMW cannot follow the paths through {name} ({type(error).__name__}: {error}), so it guesses "
            "that each of its strings is one, and brings no files back. Please report this"
        )
        self._warnings.warn(terminal.in_a_line(message), topic=name)

    def of_map(
        self, function: Callable[..., Any], calls: Iterable[tuple[Any, ...]], search: Search
    ) -> list[NamedPath]:
        """Return the inputs of many calls as far as that is quick, to announce them together."""
        paths: set[Wanted] = set()
        # To read the function takes a millisecond. If one call reads all of its strings whatever they are, so
        # do those like it.
        are_all_read: dict[tuple[object, ...], bool] = {}
        idle_readings = 0  # since the last one that has found a new path
        read_texts: set[frozenset[str]] = set()
        for number, args in enumerate(calls):
            texts = set(strings.in_values(args))
            if texts and texts in read_texts and idle_readings >= _MAX_IDLE:
                continue  # its strings are not new; any further file is announced when the call is submitted
            shape = len(texts), *map(type, args)
            if are_all_read.get(shape) and number >= _READ_AHEAD:
                paths.update(map(Wanted, texts))
            elif (number < _READ_AHEAD and idle_readings < _MAX_IDLE) or any(map(search.of_argument, texts)):
                uses = self.of_call(function, args, {}, FunctionUses())
                of_call = _wanted_by_call(texts, uses, search)
                idle_readings = idle_readings + 1 if of_call <= paths else 0
                paths |= of_call
                read_texts.add(frozenset(texts))
                if shape not in are_all_read:
                    is_plain = bool(texts) and of_call >= set(map(Wanted, texts))
                    are_all_read[shape] = is_plain and not self._chooses(function, args, uses)
            elif not texts:
                break
        return search.of_paths(paths, are_of_function=False)

    def _chooses(self, function: Callable[..., Any], args: tuple[Any, ...], uses: CallUses) -> bool:
        """Return whether the arguments of a call have decided one of its conditions."""
        in_doubt = self.of_call(function, map(perhaps, args), {}, FunctionUses())
        return not in_doubt.undecided <= uses.undecided


def _wanted_by_call(texts: set[str], uses: CallUses, search: Search) -> set[Wanted]:
    if not uses.is_complete:
        return {Wanted(text, WITHOUT_SOURCE) for text in texts if search.of_argument(text)}
    # A pattern may be due to an argument that is not known yet.
    exact = [use for use in uses.own if use.path in texts or use.doubt is Doubt.NONE]
    return _wanted([use for use in exact if use.kind is not Kind.LIST], search)


def inputs(uses: Iterable[Use], search: Search, are_of_function: bool) -> list[NamedPath]:
    """Return the files and folders that some code reads."""
    return search.of_paths(_wanted(uses, search), are_of_function)


def of_inputs(uses: Iterable[Use]) -> frozenset[Use]:
    """Return those uses that may send a file."""
    return frozenset(use for use in uses if use.kind in INPUTS and use.doubt is not Doubt.NEVER)


def state_of_guesses(search: Search, uses: CallUses, is_map: bool = False) -> object:
    """Return a value that differs after any change of the files that a call gets, but may not read."""
    # A map reads shared files and the contents of folders only once, so their later changes do not leave.
    read_again = uses.own if is_map else uses.own | uses.shared
    in_doubt = [use for use in read_again if use.doubt is not Doubt.NONE]
    guessed = inputs(in_doubt, search.with_old_outputs(), are_of_function=not is_map)
    return guessed, data_files.stamps(each.path for each in guessed if not (is_map and each.is_folder))


def places(uses: Iterable[Use], search: Search) -> set[Path]:
    """Return where some code looks for its inputs: their paths, and for a pattern its folder."""
    paths = set()
    for use in uses:
        is_looking = use.kind in INPUTS or use.kind is Kind.FOLDER  # an empty listing is only the latter
        if not is_looking or use.doubt is Doubt.NEVER or use.found_by:
            continue
        name = search.name_for(use.path)
        if name is None or name.startswith(ANY):
            continue
        fixed, *after_wildcard = _WILDCARD.split(use.path, maxsplit=1)
        paths.add(os.path.dirname(fixed) if after_wildcard else fixed)  # noqa: PTH120
    return {Path(os.path.abspath(path)) for path in paths}  # noqa: PTH100  links stay as they are


def _wanted(uses: Iterable[Use], search: Search) -> set[Wanted]:
    """Return the paths that some code reads."""
    paths = set()
    for use in of_inputs(uses):
        # A path whose beginning is unknown may be anywhere.
        if os.path.normpath(use.path).startswith(ANY) or not _is_input(use, search):
            continue
        guess = _LISTED if use.kind is Kind.LIST else _GUESSES[use.doubt]
        if use.kind is Kind.LIST and use.doubt is not Doubt.CHOICE and is_literal_pattern(use.path):
            guess = ""
        paths.add(Wanted(use.path, guess, use.found_by))
    return paths


def _is_input(use: Use, search: Search) -> bool:
    if use.kind is Kind.TEST:
        return not _is_folder(use.path)
    if use.kind is Kind.HAND:
        # If a library's folder of results counted, a run would repeat every task after the first start.
        return _is_file(use.path) or not search.holds_outputs(use.path)
    return True


def skipped(uses: Iterable[Use], search: Search) -> frozenset[str]:
    """Return the names of the entries that some code would list, and do nothing with."""
    names = (search.name_for(use.path) for use in uses if use.kind is Kind.SKIP)
    return frozenset(filter(None, names))


def outputs(uses: Iterable[Use], search: Search) -> Written:
    """Return the places in which some code writes."""
    certain, possible, folders = set[str](), set[str](), set[str]()
    for path, kind in {(use.path, use.kind) for use in uses if use.kind is not Kind.SKIP}:
        name = search.name_for(path)
        if name is None or name.startswith(f"{ANY}/"):
            continue
        pattern = _UNKNOWN_PARTS.sub("*", name.replace("[", "[[]"))
        if kind is Kind.WRITE:
            # "*.png" also matches files that the task has nothing to do with.
            (possible if pattern.startswith("*") else certain).add(pattern)
        elif kind in (Kind.FOLDER, Kind.TEST) and _is_folder(path):
            folders.add(name)
        elif kind in (Kind.HAND, Kind.MAY_WRITE) and _HAS_ENDING.fullmatch(name) and pattern[0] != "*":
            is_new = pattern == name and _could_be_created(path)
            if is_new or kind is Kind.MAY_WRITE:
                possible.add(pattern)
    return Written(frozenset(certain), frozenset(possible), frozenset(folders))


def outputs_elsewhere(uses: Iterable[Use], search: Search) -> tuple[str, ...]:
    """Return the paths outside of the program's folder that some code writes, with * for unknown parts."""
    paths = {use.path for use in uses if use.kind in OUTPUTS and use.doubt is not Doubt.NEVER}
    return tuple(sorted(_UNKNOWN_PARTS.sub("*", path) for path in paths if search.name_for(path) is None))


def _could_be_created(path: str) -> bool:
    return not _is_file(path) and _is_folder(os.path.dirname(path) or ".")  # noqa: PTH120


_is_file = os.path.isfile  # unlike Path's methods, these accept any string
_is_folder = os.path.isdir
