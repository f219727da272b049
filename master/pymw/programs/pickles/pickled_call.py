"""Puts a call into a pickle."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any


class PickledCall:
    """Pickled as the result of a call; may replace a function in the result of a reducer."""

    def __init__(self, call: Callable[..., Any], *args: Any) -> None:
        self._made_by = call, args

    def __call__(self) -> None:
        """Never called: pickle requires a callable."""

    def __reduce__(self) -> Any:
        return self._made_by
