"""Reads the rows of a table from a spreadsheet, an editor or a program."""

from __future__ import annotations

import csv
import re
import unicodedata
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path

from pymw.cli import text_lines
from pymw.errors import ArgumentError

_DELIMITERS = ",;\t|"
_SEPARATOR = re.compile(r"sep=(.)\s*\n", re.IGNORECASE)  # Excel writes and obeys this in the first line
# Numbers with a decimal comma or a decimal point; 1,234 and 1.234 may be either.
_NUMBERS = {
    ",": re.compile(r"[+-]?(\d+|[1-9]\d{0,2}(\.\d{3})+)(,\d+)?([eE][+-]?\d+)?"),
    ".": re.compile(r"[+-]?(\d+|[1-9]\d{0,2}(,\d{3})+)(\.\d+)?([eE][+-]?\d+)?"),
}
_EITHER = re.compile(r"[+-]?\d+([.,]\d+)?([eE][+-]?\d+)?")
# Thousands as French and Swiss spreadsheets write them: with some kind of space, or an apostrophe.
_GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}([\s'\u2019])\d{3}(\1\d{3})*([.,]\d+)?")
_ASCII = {0x2212: "-"} | {0xFEE0 + ord(sign): sign for sign in "+-.0123456789"}  # minus, full-width forms


@dataclass(frozen=True)
class Table:
    """The wanted columns of a table: a dictionary for each row, and warnings for the user in `note`."""

    rows: list[dict[str, str]]
    note: str = ""


@dataclass(frozen=True)
class _Line:
    number: int
    cells: list[str]


def read(path: Path, wanted: Collection[str], encoding: str = "", decimal: str = "") -> Table:
    """Return the columns with these names, in any order and below any title.

    Names are compared case-insensitively, and punctuation counts as "_". Cells are returned as text,
    unchanged, except that a decimal comma in a column of numbers becomes a point. An empty `decimal` is
    detected; for `encoding` see text_lines.py. Raises ArgumentError that names the line and the remedy;
    OSError.
    """
    text = "\n".join(text_lines.read(str(path), [path.read_bytes()], encoding))
    separator = _SEPARATOR.match(text)
    delimiters = separator[1] if separator else _DELIMITERS
    keys = {name: _key(name) for name in wanted}
    readings = [reading for each in delimiters if (reading := _reading(text, each, set(keys.values())))]
    if not readings:
        raise ArgumentError(_missing(path, text, delimiters, keys))
    delimiter, header, lines = max(readings, key=lambda reading: (_fits(*reading[1:]), len(reading[1].cells)))
    for line in lines:
        if len(line.cells) > len(header.cells):
            raise ArgumentError(
                f"line {line.number} of {path} has {len(line.cells)} cells, and its header in line "
                f"{header.number} has {len(header.cells)}"
            )
    sure = _decimals_in(lines) if not decimal else {decimal}
    cells = {name: _column(path, name, key, header, lines) for name, key in keys.items()}
    columns = {name: _plain(path, name, column, sure, delimiter) for name, column in cells.items()}
    # Where commas separate the cells, they are not the decimal separator.
    has_commas = delimiter == "," and len(header.cells) > 1
    note = ""
    if len(sure) != 1 and not has_commas:
        note += _notes_on_points(path, cells)
    note += _notes_on_text(path, columns)
    return Table(_rows(path, columns, lines), note)


def _notes_on_points(path: Path, columns: dict[str, list[str]]) -> str:
    """Return a line for each column whose points are taken as decimal, although they may mark thousands."""
    note = ""
    for name, column in columns.items():
        number = next((cell for cell in column if "." in cell), "")
        if number and len(_marks(column)) == 2:
            note += (
                f"\nthe column {name} of {path} has {number}, which is read with a decimal point: say "
                f"--decimal , if it means {number.replace('.', '')}, or --decimal . to confirm"
            )
    return note


def _notes_on_text(path: Path, columns: dict[str, list[str]]) -> str:
    """Return a line for each column whose decimal commas stay, because not all its cells are numbers."""
    note = ""
    for name, column in columns.items():
        if number := next((cell for cell in column if _has_decimal_comma(cell)), ""):
            text = next((cell for cell in column if cell and not _marks([cell])), number)
            note += f"\nthe column {name} of {path} has {text}, so it counts as text: {number} stays as it is"
    return note


def _rows(path: Path, columns: dict[str, list[str]], lines: Sequence[_Line]) -> list[dict[str, str]]:
    """Return the rows that are not empty. Raises ArgumentError for one that lacks only some cells."""
    rows = []
    for position, line in enumerate(lines):
        row = {name: column[position] for name, column in columns.items()}
        if any(row.values()):
            if empty := [name for name, cell in row.items() if not cell]:
                raise ArgumentError(
                    f"line {line.number} of {path} has no {empty[0]}: fill it in, or remove the line"
                )
            rows.append(row)
    return rows


def _key(name: str) -> str:
    return re.sub(r"\W+", "_", unicodedata.normalize("NFKC", name)).strip("_").casefold()


def _lines(text: str, delimiter: str) -> list[_Line]:
    """Return the non-empty lines, without empty cells at their ends."""
    reader = csv.reader(text.splitlines(keepends=True), delimiter=delimiter, skipinitialspace=True)
    lines = []
    try:
        for row in reader:
            cells = [cell.strip() for cell in row]
            while cells and not cells[-1]:
                cells.pop()
            if cells:
                lines.append(_Line(reader.line_num, cells))
    except csv.Error:  # an unclosed quotation mark, or a cell above the size limit: not this delimiter
        return []
    return lines


def _reading(text: str, delimiter: str, keys: set[str]) -> tuple[str, _Line, list[_Line]] | None:
    """Return the delimiter, the line with all wanted names, and those below it; None if there is none."""
    lines = _lines(text, delimiter)
    for position, line in enumerate(lines):
        if keys <= set(map(_key, line.cells)):
            return delimiter, line, lines[position + 1 :]
    return None


def _fits(header: _Line, lines: Sequence[_Line]) -> bool:
    return all(len(line.cells) <= len(header.cells) for line in lines)


def _missing(path: Path, text: str, delimiters: str, keys: dict[str, str]) -> str:
    """Return the error message for a table that lacks some of the wanted columns."""
    lines = [line for each in delimiters for line in _lines(text, each)]
    if not lines:
        return f"{path} is empty, or has an unclosed quotation mark"
    best = max(
        lines, key=lambda line: (len(set(keys.values()) & set(map(_key, line.cells))), len(line.cells))
    )
    names = set(map(_key, best.cells))
    missing = ", ".join(name for name, key in keys.items() if key not in names)
    return f"{path} has no column {missing}; line {best.number} has {', '.join(best.cells[:20])}"


def _column(path: Path, name: str, key: str, header: _Line, lines: Sequence[_Line]) -> list[str]:
    places = [place for place, cell in enumerate(header.cells) if _key(cell) == key]
    if len(places) > 1:
        raise ArgumentError(f"{path} has {len(places)} columns {name}, in line {header.number}: rename one")
    return [line.cells[places[0]] if places[0] < len(line.cells) else "" for line in lines]


def _ungrouped(cells: Sequence[str]) -> list[str]:
    """Return the cells with ASCII digits and signs, and without spaces and apostrophes between thousands."""
    # "100 200" may be two numbers, unless the column has decimals.
    has_decimals = any("," in cell or "." in cell for cell in cells)
    plain = []
    for cell in (cell.translate(_ASCII) for cell in cells):
        match = _GROUPED.fullmatch(cell)
        plain.append(cell.replace(match[1], "") if match and (match[1] != " " or has_decimals) else cell)
    return plain


def _marks(cells: Sequence[str]) -> set[str]:
    """Return the possible decimal separators of these numbers: "," or "." or both; empty for text."""
    numbers = [cell for cell in _ungrouped(cells) if cell]
    return {mark for mark, number in _NUMBERS.items() if all(map(number.fullmatch, numbers))}


def _has_decimal_comma(cell: str) -> bool:
    return "," in cell and "," in _marks([cell])


def _decimals_in(lines: Sequence[_Line]) -> set[str]:
    """Return the decimal separators in the table's unambiguous columns."""
    columns = zip_longest(*[line.cells for line in lines], fillvalue="")
    return set().union(*[marks for column in columns if len(marks := _marks(column)) == 1])


def _plain(path: Path, name: str, cells: list[str], sure: set[str], delimiter: str) -> list[str]:
    """Return the cells of a column, with numbers in the form that programs read.

    `sure` has the decimal separators of the other columns. Raises ArgumentError if this one is ambiguous.
    """
    marks = _marks(cells)
    numbers = _ungrouped(cells)
    with_comma = next((cell for cell in cells if "," in cell), "")
    if len(marks) == 2:
        if len(sure) == 1:
            marks = sure
        elif not with_comma:
            marks = {"."}
        elif delimiter == ";" and not sure:  # programs write it where the comma is taken
            marks = {","}
    if len(marks) == 2 or (not marks and with_comma and all(map(_EITHER.fullmatch, filter(None, numbers)))):
        raise ArgumentError(
            f"the column {name} of {path} has {with_comma}, which may be decimals or thousands: say "
            "--decimal , or --decimal ."
        )
    if marks == {","}:
        return [cell.replace(".", "").replace(",", ".") for cell in numbers]
    return [cell.replace(",", "") for cell in numbers] if marks == {"."} else cells
