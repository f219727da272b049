"""Builds the longest form of a reduction, whose positions pickle's documentation of `__reduce__` defines."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any


def with_state_setter(
    make: Callable[..., Any], arguments: tuple[Any, ...], state: Any, set_state: Callable[..., Any]
) -> tuple[Any, ...]:
    """Return the reduction that is loaded as `obj = make(*arguments)`, and then `set_state(obj, state)`.

    The state is pickled after the object exists, so it may refer to the object.
    """
    list_items = dict_items = None
    return make, arguments, state, list_items, dict_items, set_state
