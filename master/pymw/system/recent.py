"""A cache for a process that may run for years."""

from __future__ import annotations

import threading
from typing import Generic, TypeVar

K = TypeVar("K")
V = TypeVar("V")


class Recent(Generic[K, V]):
    """The values of the keys that were used last. Any thread may use it."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._values: dict[K, V] = {}  # the least recently used first
        self._lock = threading.RLock()

    def get(self, key: K) -> V | None:
        """Return a key's value; None if it has none, or no longer."""
        with self._lock:
            if key not in self._values:
                return None
            value = self._values[key] = self._values.pop(key)
            return value

    def put(self, key: K, value: V) -> None:
        """Set a key's value, and forget the least recently used one if there are too many."""
        with self._lock:
            self._values.pop(key, None)
            self._values[key] = value
            if len(self._values) > self._most:
                del self._values[next(iter(self._values))]

    def values(self) -> list[V]:
        """Return all values."""
        with self._lock:
            return list(self._values.values())
