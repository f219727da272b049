"""Follows how many tasks an interface runs at once. A cluster's workers come and go, also during a map."""

from __future__ import annotations

import weakref
from collections.abc import Callable

from pymw.interfaces.base import Interface


class Width:
    """The number of an interface's workers. Call it for each decision, and never keep its answer."""

    def __init__(self, interface: Interface) -> None:
        self._interface = interface
        self._last = (0, 0)
        # Unlike a WeakSet, this can be copied while another thread adds to it.
        self._followers: set[weakref.WeakMethod[Callable[[], None]]] = set()

    def __call__(self) -> int:
        """Return how many tasks run at once now; 0 if that is unknown."""
        return self._interface.chunk_width or self._interface.width

    def enough_tasks(self) -> int:
        """Return how many unfinished tasks keep all workers busy, and let an adaptive cluster grow."""
        return 2 * (self() or 1) + self._interface.wanted_backlog

    def follow(self, method: Callable[[], None]) -> None:
        """Call a method whenever the number has changed, for as long as its object exists.

        A map submits more calls when a task ends, and new workers must not wait that long.
        """
        self._followers.add(weakref.WeakMethod(method, self._followers.discard))

    def check(self) -> None:
        """Tell the followers if the number has changed. The dispatcher's thread calls this."""
        numbers = self(), self.enough_tasks()
        if numbers == self._last:
            return
        self._last = numbers
        for reference in self._followers.copy():
            if (method := reference()) is not None:
                method()
