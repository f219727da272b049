"""Looks into the batches in which joblib hands over its calls, without importing joblib."""

from __future__ import annotations

import sys
from types import FunctionType
from typing import Any

from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.user_function import shown_name


def is_batch(value: object) -> bool:
    """Return whether a value is a batch. Its `items` have the function, args and kwargs of each call."""
    return type(value) is getattr(sys.modules.get("joblib.parallel"), "BatchedCalls", None)


def name_of(batch: Any) -> str:
    """Return the name of a batch's first function, by which messages know the batch."""
    return shown_name(_first_function(batch))


def is_made_by_library(batch: Any) -> bool:
    """Return whether a batch calls a library's private function, as only that library would."""
    function = _first_function(batch)
    if type(function) is not FunctionType:
        return False
    return function.__name__.startswith("_") and not is_own(function.__module__)


def _first_function(batch: Any) -> Any:
    function, *_ = batch.items[0]
    return getattr(function, "function", function)  # scikit-learn wraps its functions
