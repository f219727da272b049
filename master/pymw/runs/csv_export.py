"""Writes a run's table as CSV, in which strings stay text when a spreadsheet opens it."""

from __future__ import annotations

import codecs
import csv
import io
import pickle
import re
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from pymw.runs.flat_table import FlatTable
from pymw.runs.table import Table

_MONTH = r"(?:jan|feb|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug|sept?|oct|nov|dec)"
# A spreadsheet would run or change these: formulas, truth values, and what resembles a number or a date,
# such as the sample 007 or the gene SEPT2. An apostrophe gets another one, so that a reader can undo it all.
_NOT_TEXT = re.compile(
    rf"""[\t\r\n'] | \s*[-=+@\uff0b\uff0d\uff1d\uff20]
    | \s* (?: true | false | [$(.]?\d[-\d.,:/ ]*(?:e[-+]?\d+|[%)]|[ap]m)?
        | {_MONTH}[- ]?\d+ | \d+[- ]?{_MONTH}(?:[- ]\d+)? ) \Z""",
    re.IGNORECASE | re.VERBOSE,
)
_SHOWN_AS_WRITTEN = re.compile(r"(?:0|[1-9][0-9]{0,10})")


def csv_lines(table: Table, folder: Path) -> Iterator[bytes]:
    """Yield the lines of the file, which will be in `folder`. Raises RunError and OSError."""
    flat = FlatTable(table)
    count, is_ascii = 0, True
    # Only the last row completes the headings, and the rows may not fit into memory.
    with tempfile.TemporaryFile(dir=folder) as spool:
        for row in flat.rows():
            texts = {column: text_of(cell) for column, cell in row.items()}
            is_ascii = is_ascii and all(map(str.isascii, texts.values()))
            pickle.dump(texts, spool)
            count += 1
        headings = flat.headings()
        if not (is_ascii and all(map(str.isascii, headings.values()))):
            yield codecs.BOM_UTF8  # without it, Excel assumes the encoding of its language
        yield _line(map(text_of, headings.values()))
        spool.seek(0)
        for _ in range(count):
            texts = pickle.load(spool)
            yield _line(texts.get(column, "") for column in headings)


def text_of(cell: Any) -> str:
    """Return the text of a cell, with an apostrophe before a string that would not stay as it is."""
    if not isinstance(cell, str):
        return "" if cell is None else str(cell)
    text = cell.replace("\0", "\\x00")  # many readers refuse it
    return f"'{text}" if _NOT_TEXT.match(text) and not _SHOWN_AS_WRITTEN.fullmatch(text) else text


def _line(texts: Iterable[str]) -> bytes:
    line = io.StringIO()
    csv.writer(line).writerow(texts)
    return line.getvalue().encode("utf-8", "backslashreplace")
