"""Deals consecutive calls out to several jobs, like cards, so that these jobs take about equally long.

    itertools.product(sizes, seeds)        # the calls of the last size take a hundred times as long

The first calls of a map say little about the last. Jobs of neighbours would put all long calls into a few
jobs, while the other processors idle. Jobs that are dealt each get their share of them, wherever they are.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from itertools import groupby, pairwise

from pymw.files import parcels
from pymw.interfaces.base import Task
from pymw.programs.large_data import blobs

_MOST_DATA_SETS = 3  # that a job can have as separate files, which a computer keeps for other jobs


def deal(calls: Sequence[Task], jobs: int) -> list[list[Task]]:
    """Return the calls of each job, in their order. There must be at least as many calls as jobs."""
    cards = _cards(calls, jobs)
    hands: list[list[Task]] = [[] for _ in range(jobs)]
    # Each row begins at another job, by chance. With any fixed step, some product(seeds, sizes) would give a
    # job only one size.
    chance = random.Random(len(calls))
    first_job = 0
    for row in range(0, len(cards), jobs):
        for job, card in enumerate(cards[row : row + jobs], first_job):
            hands[job % jobs] += card
        first_job = chance.randrange(jobs)
    return hands


def _cards(calls: Sequence[Task], jobs: int) -> list[list[Task]]:
    """Return the portions in which calls are dealt: one by one, unless each job would then need much data.

    Otherwise neighbours that share files or arrays are divided only as far as all jobs have room for these.
    """
    if len(set(map(_shared_data, calls))) <= _MOST_DATA_SETS:
        return [[call] for call in calls]
    places = min(len(calls), _MOST_DATA_SETS * jobs)
    cards = []
    for _, with_same_data in groupby(calls, _shared_data):
        neighbours = list(with_same_data)
        parts = max(1, places * len(neighbours) // len(calls))
        cuts = [len(neighbours) * part // parts for part in range(parts + 1)]
        cards += [neighbours[start:end] for start, end in pairwise(cuts)]
    return cards


def _shared_data(task: Task) -> frozenset[object]:
    """Return the large data that a call has in common with others."""
    files = [parcel for parcel in parcels.of(task.call) if parcel.is_shared]
    arrays = [blob for blob in blobs.of(task.call) if blob.is_shared]
    return frozenset([*files, *arrays])
