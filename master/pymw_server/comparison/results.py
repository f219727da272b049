"""Compares two result files by the agreement that both name."""

from __future__ import annotations

from pathlib import Path

from pymw.tasks import agreement
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, outcome


def agree(first: Path, second: Path) -> bool:
    """Return whether two results agree. They differ if they name different agreements, or if one is damaged.

    It may take as long as reading both. Never raises because of the files' content.
    """
    try:
        a, b = (container.read(str(path), outcome.KIND) for path in (first, second))
        if a.digest == b.digest:
            return True
        # A failure has only its text; for an exception, the type counts, too.
        close = agreement.from_text(a.facts.get(outcome.AGREEMENT, "")) if a.facts == b.facts else None
        return close is not None and _are_close(first, second, close)
    except FormatError:
        return False


def _are_close(first: Path, second: Path, close: agreement.Close) -> bool:
    """Compare the content of two results with the same facts. Raises FormatError."""
    from pymw.results.untrusted import stand_ins  # noqa: PLC0415

    from pymw_server.comparison import values  # noqa: PLC0415  it imports numpy, and most results are equal

    ends = [outcome.read(str(path)) for path in (first, second)]
    a, b = (end.value_bytes if end.value_bytes is not None else end.exception_bytes for end in ends)
    if a is None or b is None:
        return False
    try:
        return values.are_close(stand_ins.describe(a, {}), stand_ins.describe(b, {}), close, len(a) + len(b))
    except Exception:  # from the reader, or from damaged values when they are compared
        return False
