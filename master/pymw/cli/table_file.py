"""Reads the rows of a table from a spreadsheet, an editor or a program.

Every row with data becomes one row of the result, or an error that names its line.
"""

from __future__ import annotations

import csv
import re
import unicodedata
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

from pymw.cli import table_numbers, text_lines
from pymw.errors import ArgumentError

_DELIMITERS = ",;\t|"
_SEPARATOR = re.compile(r'sep=([^"\s]|\t)\s*', re.IGNORECASE)  # Excel writes and obeys this in the first line
# Such names match without their punctuation. Others, such as awk's `n++` and `$n`, are not the column n.
_WORDS = re.compile(r"\w+([ ./-]+\w+)*|\w[\w ./-]*[(\[][^()\[\]]+[)\]]")
_NUMBER = re.compile(r"[-+]?\d[\d.,]*")
_LONGEST_CELL = 2**31 - 1  # the most that the csv module takes on Windows
_LONGEST_TITLE = 100  # lines from a title that names a column to the header


class _Line(NamedTuple):
    number: int
    cells: list[str]
    has_stray_quote: bool = False
    text: Sequence[str] = ()  # several lines if a quoted cell has them


@dataclass
class Table:
    """A table's header, and the non-empty lines below it.

    Attributes:
        titles: The lines above the header.
        notes: The warnings of `rows`, for the user.
    """

    path: Path
    delimiter: str
    titles: list[_Line]
    header: _Line
    lines: list[_Line]
    notes: list[str] = field(default_factory=list)

    def has(self, name: str) -> bool:
        """Return whether a column has this name, perhaps in another case or with other punctuation."""
        return bool(_places(name, self.header.cells))

    def rows(self, names: Collection[str], decimal: str = "") -> list[dict[str, str]]:
        """Return the cells of these columns in each row, with plain numbers. Raises ArgumentError.

        Args:
            decimal: The table's decimal separator; "" if its numbers must show that.
        """
        places = {name: self._place(name) for name in names}
        self._check_titles(names)
        for line in self.lines:
            self._check(line, places)
        if not self.lines:
            raise ArgumentError(f"{self.path} has no rows below its header")
        columns = list(zip_longest(*[line.cells for line in self.lines], fillvalue=""))
        has_commas = self.delimiter == "," and (
            len(self.header.cells) > 1 or any("," in cell for cell in columns[0])
        )
        separators = frozenset(decimal) or table_numbers.separators(columns, has_commas)
        plain = [self._plain(name, columns[place], separators) for name, place in places.items()]
        return [dict(zip(places, cells, strict=True)) for cells in zip(*plain, strict=True)]

    def missing(self, name: str) -> str:
        """Return the message that no column has this name."""
        shown = ", ".join(cell[:100] for cell in self.header.cells[:20])
        return f"{self.path} has no column {name}; line {self.header.number} has {shown}"

    def _place(self, name: str) -> int:
        places = _places(name, self.header.cells)
        if self.header.has_stray_quote or not places:  # the quote may have swallowed the header
            for line in (self.header, *self.lines):
                self._check_quotes(line)
            raise ArgumentError(self.missing(name))
        if len(places) > 1:
            raise ArgumentError(
                f"{self.path} has {len(places)} columns {name}, in line {self.header.number}: rename one"
            )
        return places[0]

    def _check_titles(self, names: Collection[str]) -> None:
        """Refuse a title that may be the real header. The rows between the two would vanish."""
        width = max((len(line.cells) for line in self.lines), default=0)
        for title in self.titles:
            if len(title.cells) >= width and all(_places(name, title.cells) for name in names):
                raise ArgumentError(
                    f"lines {title.number} and {self.header.number} of {self.path} both look like its "
                    f"header: remove line {title.number} if it is a title, or else rename its columns"
                )

    def _check(self, line: _Line, places: dict[str, int]) -> None:
        self._check_quotes(line)
        self._check_joined(line)
        where, header = f"line {line.number} of {self.path}", self.header
        if len(line.cells) > len(header.cells):
            raise ArgumentError(
                f"{where} has {len(line.cells)} cells, and its header in line {header.number} has "
                f"{len(header.cells)}"
            )
        if len(line.cells) > 1 and line.cells == header.cells:
            raise ArgumentError(f"{where} repeats the header: remove it")
        for name, place in places.items():
            if place >= len(line.cells) or not line.cells[place]:
                raise ArgumentError(f"{where} has no {name}: fill it in, or remove the line")

    def _check_quotes(self, line: _Line) -> None:
        if line.has_stray_quote:
            raise ArgumentError(
                f"line {line.number} of {self.path} has a quotation mark that does not close at the end of "
                'its cell: close it, and write "" for one inside the cell'
            )

    def _check_joined(self, line: _Line) -> None:
        """Refuse rows that two stray quotation marks have joined, as ditto marks or one for inches do.

        That is valid CSV, but each of its lines has as many cells as the header. Two such lines may well be
        an address or a remark, so they only get a note.
        """
        delimiters = self.header.text[0].count(self.delimiter)
        if len(line.text) < 2 or not delimiters:
            return
        if any(text.count(self.delimiter) != delimiters for text in line.text if text.strip()):
            return
        where = f"lines {line.number} to {line.number + len(line.text) - 1} of {self.path}"
        if sum(bool(text.strip()) for text in line.text) > 2:
            raise ArgumentError(
                f"{where} look like rows, but quotation marks join them into one: remove these marks, or "
                "write that cell in one line"
            )
        if not self.notes:
            self.notes.append(f"{where} are one row, because a cell in quotation marks spans them")

    def _plain(self, name: str, column: Sequence[str], separators: frozenset[str]) -> list[str]:
        """Return a column with plain numbers. Raises ArgumentError if the separators would disagree."""
        readings = [table_numbers.plain(column, separator) for separator in sorted(separators)]
        note = ""
        for line, cell, first, last in zip(self.lines, column, readings[0], readings[-1], strict=True):
            if first != last:
                raise ArgumentError(
                    f"line {line.number} of {self.path} has {cell} in the column {name}, and the table's "
                    f"decimal separator is unclear: say --decimal , for {first}, or --decimal . for {last}"
                )
            if not note and first == cell and table_numbers.misleads(cell, separators):
                note = f"the column {name} of {self.path} counts as text, so {cell} stays as it is"
                self.notes.append(note)
        return readings[0]


def read(path: Path, names: Collection[str], encoding: str = "") -> Table:
    """Return the table whose header, below any title, has the most of these names.

    For `encoding` see text_lines.py. Raises ArgumentError, OSError.
    """
    # Not str.splitlines: a cell may hold a form feed, or U+2028.
    text = [f"{line}\n" for line in text_lines.read(str(path), [path.read_bytes()], encoding)]
    delimiters = _DELIMITERS
    if separator := _SEPARATOR.fullmatch(text[0]):
        delimiters, text[0] = separator[1], "\n"
    words = [name for name in names if not name.isdigit()]  # any row may have a cell "1"
    tables = []
    for delimiter in delimiters:
        if lines := _lines(text, delimiter):
            start = _header_among(lines, words)
            tables.append(Table(path, delimiter, lines[:start], lines[start], lines[start + 1 :]))
    if not tables:
        raise ArgumentError(f"{path} is empty")
    return max(tables, key=lambda table: _plausibility(table, words))


def _plausibility(table: Table, names: Collection[str]) -> tuple[int, bool, bool, int]:
    width = len(table.header.cells)
    fits = all(len(line.cells) <= width and not line.has_stray_quote for line in table.lines)
    return sum(map(table.has, names)), width > 1, fits, width


def _header_among(lines: Sequence[_Line], names: Collection[str]) -> int:
    """Return the header's position. A title or a remark above it may name a column, too."""
    ranks: dict[int, tuple[int, bool, bool]] = {}
    for position, line in enumerate(lines):
        if ranks and position > min(ranks) + _LONGEST_TITLE:
            break
        if count := sum(bool(_places(name, line.cells)) for name in names):
            ranks[position] = count, len(line.cells) > 1, not any(map(_NUMBER.fullmatch, line.cells))
    if ranks:
        return max(ranks, key=ranks.__getitem__)
    widths = [len(line.cells) for line in lines]
    return widths.index(max(widths))


def _places(name: str, cells: Sequence[str]) -> list[int]:
    """Return the positions of the cells that spell a name most exactly."""
    spellings: list[Callable[[str], str]] = [str, _folded]
    if _WORDS.fullmatch(name):
        spellings.append(_key)
    for spell in spellings:
        wanted = spell(name)
        if places := [place for place, cell in enumerate(cells) if cell and spell(cell) == wanted]:
            return places
    return []


@lru_cache(maxsize=1024)  # each cell of a line is compared with each name
def _folded(name: str) -> str:
    return re.sub(r"\s+", " ", unicodedata.normalize("NFKC", name)).casefold()


@lru_cache(maxsize=1024)
def _key(name: str) -> str:
    return re.sub(r"\W+", "_", _folded(name)).strip("_")


def _lines(text: list[str], delimiter: str) -> list[_Line]:
    """Return the non-empty lines, without empty cells at their ends. Quoted cells may have several lines."""
    limit = csv.field_size_limit(_LONGEST_CELL)
    try:
        return list(_parse(text, delimiter))
    finally:
        csv.field_size_limit(limit)


def _parse(text: list[str], delimiter: str) -> Iterator[_Line]:
    reader = csv.reader(text, delimiter=delimiter, skipinitialspace=True)
    start = 0
    for row in reader:
        cells = [cell.strip() for cell in row]
        while cells and not cells[-1]:
            cells.pop()
        if cells:
            written = text[start : reader.line_num]
            yield _Line(start + 1, cells, _has_stray_quote(written, delimiter), written)
        start = reader.line_num


def _has_stray_quote(row: list[str], delimiter: str) -> bool:
    """Return whether the csv module's strict mode refuses a row, except for spaces that align its cells."""
    if '"' not in row[0]:
        return False
    padding = rf'(?<=")[^\S\n{re.escape(delimiter)}]+(?=[\n{re.escape(delimiter)}])'
    unpadded = [re.sub(padding, "", line) for line in row]
    try:
        list(csv.reader(unpadded, delimiter=delimiter, skipinitialspace=True, strict=True))
    except csv.Error:
        return True
    return False
