"""Writes the numbers of a table as programs read them: with a decimal point, and without thousands marks.

A table has one convention, and only its columns of numbers change. A cell such as "64,32" may also be a list,
and "1.250" has two values, so neither changes unless the convention is certain.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

COMMA, POINT = ",", "."
_EITHER = frozenset({COMMA, POINT})
_NUMBERS = {
    COMMA: re.compile(r"[+-]?(\d+|[1-9]\d{0,2}(\.\d{3})+|(?=,))(,\d+)?([eE][+-]?\d+)?"),
    POINT: re.compile(r"[+-]?(\d+|[1-9]\d{0,2}(,\d{3})+|(?=\.))(\.\d+)?([eE][+-]?\d+)?"),
}
_ADDRESS = re.compile(r"(?:(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:\.|\Z)){4}")  # of IPv4
_DIGIT = re.compile(r"\d")
# Thousands as French and Swiss spreadsheets write them: with some kind of space, or an apostrophe.
_GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}([ \xa0\u2009\u202f'\u2019])\d{3}(\1\d{3})*([.,]\d+)?")
_ASCII = {0x2212: "-"} | {0xFEE0 + ord(sign): sign for sign in "+-.0123456789"}  # minus, full-width forms


def separators(columns: Sequence[Sequence[str]], is_comma_separated: bool) -> frozenset[str]:
    """Return the decimal separators that a table may have: one if that is certain, and otherwise both."""
    shown = frozenset().union(*[_shown(_numbers(column).values()) for column in columns])
    if is_comma_separated:
        # Programs quote lists, and some spreadsheets quote decimal commas. So these prove nothing.
        numbers = (number for column in columns for number in _numbers(column).values())
        has_commas = any(COMMA in number and _NUMBERS[COMMA].fullmatch(number) for number in numbers)
        return _EITHER if has_commas and POINT not in shown else frozenset({POINT})
    return shown if len(shown) == 1 else _EITHER


def plain(column: Sequence[str], separator: str) -> list[str]:
    """Return a column's cells, with its numbers in the form that programs read."""
    numbers = _numbers(column)
    shown = _shown(numbers.values())
    if separator == POINT:
        # "128,256" is as often a list. "1,234.5" shows that its column has thousands marks.
        has_marks = any(COMMA in number and POINT in number for number in numbers.values())
        if COMMA in shown or (not has_marks and any(COMMA in number for number in numbers.values())):
            return list(column)
        changed = {cell: number.replace(COMMA, "") for cell, number in numbers.items()}
    else:
        changed = {
            cell: number.replace(POINT, "").replace(COMMA, POINT)
            for cell, number in numbers.items()
            # Beside 3.10, the cell 3.100 is not a thousand times as much.
            if _NUMBERS[COMMA].fullmatch(number) and (COMMA in number or POINT not in shown)
        }
    return [changed.get(cell, cell) for cell in column]


def misleads(cell: str, separators: frozenset[str]) -> bool:
    """Return whether an unchanged cell may be a number of this table that a program would misread."""
    if not any(_NUMBERS[separator].fullmatch(cell) for separator in separators):
        return False
    return COMMA in cell or (POINT in cell and bool(_NUMBERS[COMMA].fullmatch(cell)) and COMMA in separators)


def _numbers(column: Sequence[str]) -> dict[str, str]:
    """Return the numbers by their cells, in ASCII and without spaces; nothing for a column of text.

    Cells without a digit, such as "n/a", stand for missing numbers.
    """
    cells = list(filter(_DIGIT.search, dict.fromkeys(column)))
    # "100 200" may be two numbers, unless the column has decimals.
    has_decimals = any(COMMA in cell or POINT in cell for cell in cells)
    numbers = {}
    for cell in cells:
        number = cell.translate(_ASCII)
        grouped = _GROUPED.fullmatch(number)
        if grouped and (grouped[1] != " " or has_decimals):
            number = number.replace(grouped[1], "")
        if not _possible(number) or _ADDRESS.fullmatch(number):
            return {}
        numbers[cell] = number
    return numbers


def _possible(number: str) -> list[str]:
    return [separator for separator, pattern in _NUMBERS.items() if pattern.fullmatch(number)]


def _shown(numbers: Iterable[str]) -> frozenset[str]:
    """Return the separators that these numbers have beyond doubt. 1,250 and 128,256,512 show none."""
    shown = set()
    for number in numbers:
        possible = _possible(number)
        if len(possible) == 1 and possible[0] in number:
            shown.add(possible[0])
    return frozenset(shown)
