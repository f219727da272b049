"""k-means: 48 MB in a global, and partial(assign, centres)."""

from functools import partial

import numpy

POINTS = numpy.random.default_rng(1).normal(size=(750_000, 8))
PARTS, CLUSTERS = 16, 48


def assign(centres, part):
    """Return the sum and the number of those points of a part that are nearest to each centre."""
    points = numpy.array_split(POINTS, PARTS)[part]
    nearest = numpy.argmin([((points - centre) ** 2).sum(axis=1) for centre in centres], axis=0)
    sums = numpy.zeros_like(centres)
    numpy.add.at(sums, nearest, points)
    return sums, numpy.bincount(nearest, minlength=CLUSTERS)


def rounds(pool):
    """Yield the values of each round."""
    centres = POINTS[:CLUSTERS].copy()
    while True:
        sums, counts = zip(*pool.map(partial(assign, centres), range(PARTS)), strict=True)
        centres = sum(sums) / sum(counts)[:, None]
        yield centres


if __name__ == "__main__":
    import harness

    harness.run(rounds)
