"""Biopython: an inexact position in a sequence is a number and its limits."""

from typing import Any


def _position(cls: Any, position: Any, *_limits: Any) -> Any:
    """Make the number; its limits come as attributes."""
    if type(position) is not int:
        raise TypeError("invalid position")
    return int.__new__(cls, position)


NEW = {f"Bio.SeqFeature.{name}Position": _position for name in ("Between", "OneOf", "Within")}
