"""Deals consecutive calls out to several jobs, like cards, so that these jobs take about equally long.

    itertools.product(sizes, seeds)        # the calls of the last size take a hundred times as long

The first calls of a map say little about the last. Jobs of neighbours would put all long calls into a few
jobs, while the other processors idle. Jobs that are dealt each get their share of them, wherever they are.
"""

from __future__ import annotations

import random
from collections.abc import Sequence

from pymw.files import parcels
from pymw.interfaces.base import Task
from pymw.programs.large_data import blobs

_MOST_DATA_SETS = 3  # that a job can have as separate files, which a computer keeps for other jobs


def deal(calls: Sequence[Task], jobs: int) -> list[list[Task]]:
    """Return the calls of each job, in their order. The jobs' sizes differ by at most one."""
    if _needs_neighbours(calls):
        return [list(calls[len(calls) * job // jobs : len(calls) * (job + 1) // jobs]) for job in range(jobs)]
    hands: list[list[Task]] = [[] for _ in range(jobs)]
    # Each row begins at another job, by chance. With any fixed step, some product(seeds, sizes) would give a
    # job only one size.
    chance = random.Random(len(calls))
    first_job = 0
    for row in range(0, len(calls), jobs):
        for job, call in enumerate(calls[row : row + jobs], first_job):
            hands[job % jobs].append(call)
        first_job = chance.randrange(jobs)
    return hands


def _needs_neighbours(calls: Sequence[Task]) -> bool:
    """Return whether neighbours share files or arrays, so that dealt jobs would each need all of them."""
    return len({_shared_data(call) for call in calls}) > _MOST_DATA_SETS


def _shared_data(task: Task) -> frozenset[object]:
    """Return the large data that a call has in common with others."""
    files = [parcel for parcel in parcels.of(task.call) if parcel.is_shared]
    arrays = [blob for blob in blobs.of(task.call) if blob.is_shared]
    return frozenset([*files, *arrays])
