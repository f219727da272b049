"""Reads the cells of a closure."""

from __future__ import annotations

from types import CellType
from typing import Any


def cell_contents(cell: CellType) -> list[Any]:
    """Return the value in a cell as a list of one element; [] if its variable has no value yet."""
    try:
        return [cell.cell_contents]
    except ValueError:
        return []
