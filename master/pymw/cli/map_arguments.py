"""The arguments of `pymw map`: the values after `:::`, and the lines of the files after `::::`."""

from __future__ import annotations

import itertools
import math
import os
import sys
from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from pymw_packager.user_path import user_path

from pymw.cli import text_lines
from pymw.errors import ArgumentError


def split(words: Sequence[str], encoding: str) -> tuple[list[str], list[Iterable[str]]]:
    """Return the command's words, and the values of each source. Raises ArgumentError, OSError."""
    parts: list[list[str]] = [[""]]
    if words[:1] == ["--"]:
        words = words[1:]
    for word in words:
        if word in (":::", "::::"):
            parts.append([word])
        elif word.startswith(":::"):
            raise ArgumentError(f"{word} is not supported: use ::: or ::::")
        else:
            parts[-1].append(word)
    (_, *program), *sources = parts
    if not program:
        raise ArgumentError("name the program to run: pymw map -- ./sim --x {1} ::: 1 2 3")
    return program, [values if mark == ":::" else _lists(values, encoding) for mark, *values in sources]


def combinations(sources: list[Iterable[str]], level: int = 0) -> Iterator[tuple[str, ...]]:
    """Yield what itertools.product yields, without reading the sources to their ends first."""
    if level == len(sources):
        yield ()
        return
    sources[level], values = itertools.tee(sources[level])
    for value in values:
        for others in combinations(sources, level + 1):
            yield value, *others


def count(sources: Sequence[Iterable[str]]) -> int | None:
    """Return the number of combinations; None if a source is standard input."""
    lengths = [len(source) for source in sources if isinstance(source, list)]
    return math.prod(lengths) if len(lengths) == len(sources) else None


def for_system(value: str) -> str:
    """Return a value as an argument or a file's name. It stays UTF-8 if the locale lacks its letters."""
    try:
        os.fsencode(value)
    except UnicodeEncodeError:
        return os.fsdecode(value.encode("utf-8", "surrogateescape"))
    return value


def _lists(names: Sequence[str], encoding: str) -> Iterable[str]:
    values = itertools.chain(*[_list(name, encoding) for name in names])
    return values if "-" in names else list(values)


def _list(name: str, encoding: str) -> Iterable[str]:
    if name != "-":
        return list(lines(name, [user_path(name).read_bytes()], encoding))
    # Not sys.stdin: Python aborts at its exit if another thread still waits in a buffered stream.
    return lines("standard input", iter(partial(os.read, sys.stdin.fileno(), 1 << 16), b""), encoding)


def lines(name: str, pieces: Iterable[bytes], encoding: str = "") -> Iterator[str]:
    """Yield the non-empty lines of a file as its pieces arrive. Raises ArgumentError."""
    return filter(str.strip, text_lines.read(name, pieces, encoding, names_files=True))
