"""Prints tables with untrusted text. Import it late: `rich` is slow to import."""

from __future__ import annotations

from collections.abc import Container, Iterable, Sequence

from pymw_packager import command
from rich.table import Table
from rich.text import Text

from pymw.terminal import in_a_line


def print_table(columns: Sequence[str], rows: Iterable[Sequence[str]], numbers: Container[str] = ()) -> None:
    """Print a table. The columns in `numbers` are aligned right."""
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="bold")
    for column in columns:
        table.add_column(column, justify="right" if column in numbers else "left", overflow="fold")
    for row in rows:
        table.add_row(*(Text(in_a_line(cell)) for cell in row))  # rich would read a str as markup
    command.console().print(table)
