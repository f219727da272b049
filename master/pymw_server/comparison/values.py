"""The quorum's comparison of two untrusted values."""

from __future__ import annotations

from typing import Any

from pymw.results.closeness import first_difference
from pymw.tasks.agreement import Close


def are_close(first: Any, second: Any, close: Close, steps: int) -> bool:
    """Return whether two values agree. The arguments are those of `first_difference`."""
    return first_difference(first, second, close, steps) is None
