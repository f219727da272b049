"""Collects the names and short strings in a task's code. They tell what it uses without importing it.

def task():
    models = entry_points(group="lab.models")       # needs the packages with such entry points
    return read_csv(Path(__file__).with_name("units.csv"))      # needs this file of its package
"""

from __future__ import annotations

import pickletools
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from types import CodeType, FunctionType

from pymw_packager import private_files
from pymw_worker.formats import bundle

from pymw.programs.bundles import old_bundles, worker_calls
from pymw.programs.graph.program import Program

_LONGEST = 200  # characters of a string
_IDENTIFIER = re.compile(rb"[A-Za-z_]\w*")
_MODULE_NAME = re.compile(r"[A-Za-z_][\w.]*")
_PICKLE_STARTS = (b"\x80\x04", b"\x80\x05")


def of_program(program: Program, function: object) -> set[str]:
    """Return those of a function, of the code that it reaches, and of its variables."""
    words = set(program.snapshot.code.names)
    codes = [reached.code for reached in program.snapshot.reached.codes]
    if isinstance(function, FunctionType):  # the snapshot lacks one that `exec` has made outside any module
        codes.append(function.__code__)
    for code in codes:
        words.update(_short_strings(_constants(code)))
    words.update(_short_strings(program.sent.values()))
    return words


@lru_cache(maxsize=4096)
def of_source(source: bytes) -> frozenset[str]:
    """Return those of a source text. Words in comments count too, which does no harm."""
    identifiers = {word.decode() for word in _IDENTIFIER.findall(source)}
    return frozenset(identifiers | private_files.strings_in([source]))


def of_file(data: bytes) -> set[str]:
    """Return those of a bundle's function if only its file is known, as in `pymw retry`."""
    code = bundle.read(data)
    if code.form == bundle.SOURCE:
        # A word of our own lines must not publish a table that happens to have this name.
        source = code.function().replace(worker_calls.source_with_foreign_paths(b""), b"")
        return set(of_source(old_bundles.without_foreign_paths(source)))
    return set(_short_strings(_pickled_strings(code.function())))


def possible_modules(words: Iterable[str]) -> frozenset[str]:
    """Return the words that may be the names of modules."""
    return frozenset(filter(_MODULE_NAME.fullmatch, words))


def _constants(code: CodeType) -> Iterator[object]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _constants(constant)
        elif isinstance(constant, (tuple, frozenset)):
            yield from constant
        else:
            yield constant


def _pickled_strings(pickle: bytes) -> Iterator[object]:
    """Yield the strings of a pickle, and of the pickles in it, without loading it."""
    with suppress(ValueError):  # these bytes only begin like a pickle
        for _, argument, _ in pickletools.genops(pickle):
            if isinstance(argument, bytes) and argument.startswith(_PICKLE_STARTS):
                yield from _pickled_strings(argument)
            else:
                yield argument


def _short_strings(values: Iterable[object]) -> Iterator[str]:
    return (value for value in values if type(value) is str and len(value) <= _LONGEST)
