"""Decides in which order kinds of jobs get places in the feeder, so that none can block the others.

Programs take turns, and so do the kinds of each program. A kind of which no job was taken during its turn is
*declined*: it moves to a second line, which gets few places while the first line needs them. It comes back
as soon as a computer takes one of its jobs.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, deque
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import NamedTuple, TypeVar

from pymw_server.stock.layers.waiting_jobs import Kind

TURN = 60.0  # seconds; long enough for a job to try another platform

_T = TypeVar("_T")


def in_turns(iterables: Iterable[Iterable[_T]]) -> Iterator[_T]:
    """Yield the first item of each iterable, then the second of each, and so on. It reads none ahead."""
    iterators = deque(map(iter, iterables))
    while iterators:
        iterator = iterators.popleft()
        for item in islice(iterator, 1):
            yield item
            iterators.append(iterator)


class _Line:
    """Kinds that wait for their turn."""

    def __init__(self) -> None:
        self._programs = OrderedDict[str, OrderedDict[Kind, None]]()

    def __contains__(self, kind: Kind) -> bool:
        return kind in self._programs.get(kind.program, ())

    def add(self, kind: Kind) -> None:
        self._programs.setdefault(kind.program, OrderedDict())[kind] = None

    def send_back(self, kind: Kind) -> None:
        """Put a kind at the end of its program's kinds, and its program at the end of the programs."""
        self.add(kind)
        self._programs[kind.program].move_to_end(kind)
        self._programs.move_to_end(kind.program)

    def discard(self, kind: Kind) -> None:
        if kind in self:
            del self._programs[kind.program][kind]
            if not self._programs[kind.program]:
                del self._programs[kind.program]

    def front(self, count: int) -> list[Kind]:
        return list(islice(in_turns(islice(self._programs.values(), count)), count))


class Order(NamedTuple):
    """The kinds of each line that may get places now, the most entitled first."""

    wanted: list[Kind]
    declined: list[Kind]


class Turns:
    """The two lines of one project. No call takes longer when more kinds wait."""

    def __init__(self) -> None:
        self._wanted = _Line()
        self._declined = _Line()
        self._since: dict[Kind, float] = {}  # the start of the turn of each kind that has places

    def __contains__(self, kind: Kind) -> bool:
        return kind in self._wanted or kind in self._declined

    def add(self, kind: Kind) -> None:
        """Let a kind wait for its turn, unless it does."""
        if kind not in self:
            self._wanted.add(kind)

    def discard(self, kind: Kind) -> None:
        """Forget a kind that has no more jobs."""
        self._wanted.discard(kind)
        self._declined.discard(kind)

    def note_place(self, kind: Kind) -> None:
        """Record that a kind has got a further place."""
        line = self._wanted if kind in self._wanted else self._declined
        line.send_back(kind)

    def note_taken(self, kind: Kind) -> None:
        """Record that a computer has taken a job of a kind."""
        self._declined.discard(kind)
        self._wanted.add(kind)
        self._since.pop(kind, None)

    def decline(self, kind: Kind) -> None:
        """End the turn of a kind that no computer takes."""
        self._wanted.discard(kind)
        self._declined.send_back(kind)
        self._since.pop(kind, None)

    def order(self, places: Counter[Kind], count: int, last_request: float, now: float) -> Order:
        """Return the kinds that have places, and the next `count` kinds of each line.

        Args:
            places: how many each kind has.
            count: see above.
            last_request: the unix time at which any computer has last asked. If none asks, no turn ends.
            now: unix time.
        """
        self._since = {kind: self._since.get(kind, now) for kind in places}
        ended = [kind for kind, since in self._since.items() if since + TURN <= now and since < last_request]
        for kind in ended:
            self.decline(kind)
        of_programs = Counter[str]()
        for kind in self._since:
            self.add(kind)
            of_programs[kind.program] += places[kind]
        # Places rarely divide evenly. The odd ones stay where they are, since each change empties the feeder.
        holders = sorted(self._since, key=lambda kind: (-of_programs[kind.program], -places[kind]))
        wanted = [kind for kind in holders if kind in self._wanted] + self._wanted.front(count)
        declined = [kind for kind in holders if kind in self._declined] + self._declined.front(count) + ended
        return Order(list(dict.fromkeys(wanted)), list(dict.fromkeys(declined)))
