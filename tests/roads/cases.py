"""Crosses the promises with the roads, and chooses the cases for CI: each pair of choices is in one."""

from collections.abc import Collection
from functools import cache
from itertools import combinations
from typing import NamedTuple

import pytest

from tests.roads.promises import PROMISES
from tests.roads.roads import ROADS, Place, Road
from tests.support.soak import SOAKING


class Case(NamedTuple):
    promise: str
    road: Road

    @property
    def pairs(self) -> set[tuple[object, object]]:
        """The pairs of its choices. The kind of its groups counts, too: each takes several choices."""
        road = self.road
        pairs = set(combinations((self.promise, *road), 2))
        if road.groups_submits:
            pairs.update((choice, "grouped submits") for choice in (self.promise, road.way, road.place))
        elif road.has_project and road.has_groups and road.way not in ("chunksize", "joblib"):
            pairs.add((self.promise, "parts" if road.has_parts else "whole groups"))
        return pairs


def cases_of(promise: str) -> list[Case]:
    unless = PROMISES[promise].unless
    return [Case(promise, road) for road in ROADS if not any(limit.applies(road) for limit in unless)]


@cache
def covering() -> list[Case]:
    """Return few cases that have all pairs: first those of each promise, and then any that are left."""
    chosen, covered = [], set()
    pairs = {case: case.pairs for promise in PROMISES for case in cases_of(promise)}

    def cover(wanted: set[tuple[object, object]], cases: list[Case]) -> None:
        while wanted := wanted - covered:
            gains = {case: (len(pairs[case] & wanted), len(pairs[case] - covered)) for case in cases}
            chosen.append(max(gains, key=gains.get))
            covered.update(pairs[chosen[-1]])

    all_pairs = set().union(*pairs.values())
    for promise in PROMISES:
        cover({pair for pair in all_pairs if promise in pair}, cases_of(promise))
    cover(all_pairs, list(pairs))
    return chosen


def at(places: Collection[Place]) -> pytest.MarkDecorator:
    """Return the mark that gives a test the cases at these places: all of them in the soak."""
    cases = [case for promise in PROMISES for case in cases_of(promise)] if SOAKING else covering()
    cases = [case for case in cases if case.road.place in places]
    return pytest.mark.parametrize("case", cases, ids=lambda case: f"{case.promise}-{case.road}")
