"""Looks into the batches in which joblib hands over its calls, without importing joblib."""

from __future__ import annotations

import sys
from typing import Any

from pymw.programs.user_function import shown_name


def is_batch(value: object) -> bool:
    """Return whether a value is a batch. Its `items` have the function, args and kwargs of each call."""
    return type(value) is getattr(sys.modules.get("joblib.parallel"), "BatchedCalls", None)


def name_of(batch: Any) -> str:
    """Return the name of a batch's first function, by which messages know the batch."""
    function, *_ = batch.items[0]
    return shown_name(getattr(function, "function", function))  # scikit-learn wraps its functions
