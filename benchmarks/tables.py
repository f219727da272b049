"""Markdown tables, which benchmarks print row by row, and figures.py copies into the manual."""

Table = dict[str, dict[str, str]]  # cells by the row's first cell, and then by the column's title


def print_head(*titles: str) -> None:
    """Begin a table."""
    print_row(*titles)
    print("|" + "---|" * len(titles), flush=True)


def print_row(*cells: str) -> None:
    """Continue a table."""
    print(f"| {' | '.join(cells)} |", flush=True)


def lines_in(text: str) -> list[str]:
    """Return the lines of the table in a text."""
    return [line for line in text.splitlines() if line.startswith("|")]


def read(text: str) -> Table:
    """Return the table in a text. It is empty if there is none."""
    rows = [line.strip("| ").split(" | ") for line in lines_in(text)]
    return {row[0]: dict(zip(rows[0], row, strict=True)) for row in rows[2:]}
