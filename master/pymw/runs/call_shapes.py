"""Recognizes the arguments of a chunk, and those of one call of joblib.

Each run imports this. It is apart from saved_calls.py, whose reader of untrusted values imports numpy.
"""

from __future__ import annotations

from typing import Any


def looks_like_chunk(args: Any, kwargs: dict[str, Any]) -> bool:
    """Return whether these are arguments of pymw_worker.wrappers.calls.Calls, as a map gives them."""
    match args:
        case (list(items), None, bool()) if items and not kwargs:
            return all(map(_is_item, items))
    return False


def call_of_joblib(args: Any) -> tuple[Any, Any, dict[str, Any]] | None:
    """Return function, args and kwargs, if these are arguments of executor/joblib_batch.py's `one_call`."""
    match args:
        case (("BatchedCalls", bytes(), int(count), tuple(keywords)), function, *values):
            return function, values[:count], dict(zip(keywords, values[count:], strict=False))
    return None


def _is_item(item: Any) -> bool:
    match item:
        case tuple() | bytes() | [tuple(), bytes()]:
            return True
    return False
