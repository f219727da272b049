"""Learns how long a function's calls take, so that short ones can be sent in groups.

The groups are the chunks of a map, the batches of multicore, and the jobs of several calls for volunteers.
"""

from __future__ import annotations

_MUCH_LARGER = 4  # times the calls of all earlier groups


class Pace:
    """The cost of one call, averaged over the finished groups.

    Attributes:
        seconds: The run time of a call; 0 until a group has ended.
        size: The bytes of its value.
        largest: The number of calls in the largest of the recent groups.
    """

    def __init__(self, memory: float, growth: int = 8) -> None:
        """Start without measurements.

        Args:
            memory: The weight that earlier groups keep when another one ends, from 0 to 1.
            growth: How many times larger than `largest` the next group may be. The first calls may be
                much shorter than the later ones, and a group cannot be shared among workers.
        """
        self.seconds = self.size = self._calls = 0.0
        self.largest = 0
        self._memory, self._growth = memory, growth

    def note(self, calls: int, seconds: float, size: int = 0) -> None:
        """Record a finished group, with its total run time and bytes."""
        # Much smaller groups have mostly measured the cost of starting one.
        earlier = 0.0 if calls >= _MUCH_LARGER * self.largest else self._calls * self._memory
        self._calls = earlier + calls
        self.seconds = (self.seconds * earlier + seconds) / self._calls
        self.size = (self.size * earlier + size) / self._calls
        self.largest = max(calls, int(self.largest * self._memory))

    @property
    def most(self) -> int:
        """The most calls that the next group may have."""
        return max(1, self.largest) * self._growth

    def calls_in(self, seconds: float) -> int:
        """Return how many calls fit into a time; at least one."""
        return max(1, int(seconds / max(self.seconds, 1e-9) + 1e-6))  # 599.9999999 means 600
