"""Finds the columns that a command of `pymw map --from` names in braces.

A command's own fields are identifiers, and all other braces are text, as awk and JSON need. So each other
name of a column, such as {learning-rate}, is replaced by an identifier.
"""

from __future__ import annotations

import difflib
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from pymw_worker.wrappers.command import FIELD

from pymw.cli import table_file
from pymw.errors import ArgumentError

_BRACES = re.compile(r"\{\{(?P<escaped>[^{}]+)\}\}|\{(?P<name>[^{}]+)\}")
_WITH_FORMAT = re.compile(r"(.+?)(:[^{}\s]*)", re.DOTALL)
_LIKE_A_NAME = re.compile(r"[\w./][\w ./()-]*[\w)]")  # unlike most code and JSON
_WITH_HYPHENS = re.compile(r"[^\W\d]\w+(-\w+)+")
_LIKENESS = 0.85  # of a misspelled name, by difflib


class Columns(NamedTuple):
    """A command for a table.

    Attributes:
        words: The command, in which each column is a field.
        fields: The fields by the user's names of their columns.
    """

    table: table_file.Table
    words: list[str]
    fields: dict[str, str]


def read(path: Path, encoding: str, words: Sequence[str], shell: bool) -> Columns:
    """Read a table, and turn the names of its columns into fields. Raises ArgumentError, OSError."""
    line = " ".join(words)
    names = [_text(match["name"]) for match in _BRACES.finditer(line) if _may_be_column(match, shell)]
    names += [match[1] for match in map(_WITH_FORMAT.fullmatch, names) if match]
    table = table_file.read(path, set(names), encoding)
    rewriter = _Rewriter(table, line, shell)
    command = [line] if shell else words
    rewritten = [_BRACES.sub(rewriter.replace, word) for word in command]
    for name in names:
        if " " in name and table.has(name) and name not in rewriter.fields:
            raise ArgumentError(f"your shell has split {{{name}}} into words: put it in quotes")
    return Columns(table, rewritten, rewriter.fields)


class _Rewriter:
    """Replaces braces, and collects the fields."""

    def __init__(self, table: table_file.Table, line: str, shell: bool) -> None:
        self.fields: dict[str, str] = {}
        self._table, self._line, self._shell = table, line, shell

    def replace(self, braces: re.Match[str]) -> str:
        if escaped := braces["escaped"]:
            is_ours = not FIELD.search(braces[0]) and self._resembles_column(_text(escaped), braces.string)
            return f"{{{escaped}}}" if is_ours else braces[0]
        if not _may_be_column(braces, self._shell):
            return braces[0]
        name, form = self._split(_text(braces["name"]))
        if self._table.has(name) or (FIELD.fullmatch(braces[0]) and name[0] != ":"):
            return f"{{{self._field(name)}{form}}}"  # the table reports a name that it lacks
        if self._resembles_column(name, braces.string):
            raise ArgumentError(
                f"{self._table.missing(name)}. If {braces[0]} is text for the program, write {{{braces[0]}}}"
            )
        return braces[0]

    def _split(self, text: str) -> tuple[str, str]:
        """Return the name and the format in braces. A column's name may have a colon, too."""
        for end in (len(text), text.rfind(":")):
            if end > 0 and self._table.has(text[:end]) and not re.search(r"\s", text[end:]):
                return text[:end], text[end:]
        match = _WITH_FORMAT.fullmatch(text)
        return (match[1], match[2]) if match else (text, "")

    def _resembles_column(self, text: str, word: str) -> bool:
        """Return whether a text in braces, within this word of the command, is meant as a column."""
        name, _ = self._split(text)
        if self._table.has(name) or (name.isidentifier() and not name.isascii()):
            return True
        has_strings = "'" in word or '"' in word  # as in print(f"{end-start}")
        if _WITH_HYPHENS.fullmatch(name) and not has_strings:
            return True
        if not _LIKE_A_NAME.fullmatch(name):
            return False
        columns = [cell.casefold() for cell in self._table.header.cells]
        return bool(difflib.get_close_matches(name.casefold(), columns, 1, _LIKENESS))

    def _field(self, name: str) -> str:
        if name in self.fields:
            return self.fields[name]
        field = name
        if not re.fullmatch(r"[A-Za-z_]\w*", name):
            field = re.sub(r"\W+", "_", f"column_{name}")
            while field in self._line or field in self.fields.values():
                field += "_"
        self.fields[name] = field
        return field


def _may_be_column(braces: re.Match[str], shell: bool) -> bool:
    """Return False for doubled braces, and for the shell's variables, such as ${HOME} and ${n-1}."""
    if not braces["name"]:
        return False
    is_variable = re.search(r"(?<!\\)\$\Z", braces.string[: braces.start()])
    return not (shell and is_variable)


def _text(word: str) -> str:
    """Return what was typed. In an ASCII locale, Python leaves a terminal's UTF-8 undecoded."""
    if not re.search("[\udc80-\udcff]", word):
        return word
    return os.fsencode(word).decode("utf-8", "surrogateescape")
