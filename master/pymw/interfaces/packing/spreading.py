"""Mixes the calls of a map, so that no job gets a long stretch of neighbours.

    itertools.product(sizes, seeds)        # the calls of the last size take a hundred times as long

A job's size comes from the calls that have ended, and the first calls of a map say little about the last.
Jobs of neighbours would put all long calls into a few jobs, while the other processors idle. Mixed jobs each
get their share of them, whichever they are.

Only the calls of the processors' next jobs are mixed with each other. So values still arrive roughly in
order, and a loop that ends early has not wasted much.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from itertools import groupby

from pymw.files import parcels
from pymw.interfaces.base import Task
from pymw.programs.large_data import blobs

_GOLDEN = (math.sqrt(5) - 1) / 2


def spread(calls: Iterable[Task]) -> list[Task]:
    """Return the calls in an order in which any stretch samples all of them evenly. The first stays first.

    Neighbours with the same shared data stay together, or every computer would download all data.
    """
    return [call for _, same_data in groupby(calls, _shared_data) for call in _strided(list(same_data))]


def _strided(calls: Sequence[Task]) -> list[Task]:
    """Step through the calls in a circle. The golden ratio falls in with no period of a sweep."""
    count = len(calls)
    step = round(count * _GOLDEN)
    while math.gcd(step, count) != 1:
        step += 1
    return [calls[number * step % count] for number in range(count)]


def _shared_data(task: Task) -> list[object]:
    call = task.call
    data: list[parcels.Parcel | blobs.Blob] = [*parcels.of(call), *blobs.of(call)]
    return [each for each in data if each.is_shared]
