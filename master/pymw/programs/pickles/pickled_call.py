"""Puts a call into a pickle."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any


class PickledCall:
    """An object that is unpickled as `function(*args)`. It may also be the callable of a reduction."""

    def __init__(self, function: Callable[..., Any], *args: Any) -> None:
        self._reduction = function, args

    def __call__(self) -> None:
        """Never called: pickle only checks that the first element of a reduction is callable."""

    def __reduce__(self) -> Any:
        return self._reduction
