"""An initializer builds a KDTree of 3 million points."""

import itertools

import numpy
from scipy.spatial import KDTree


def build_tree():
    """Build the tree that all calls of this process use."""
    global tree  # noqa: PLW0603
    tree = KDTree(numpy.random.default_rng(1).random((3_000_000, 3)))


def mean_distance(seed):
    """Return how far random points are from their nearest neighbours."""
    distances, _ = tree.query(numpy.random.default_rng(seed).random((55_000, 3)))
    return distances.mean()


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(mean_distance, range(100 + 8 * step, 108 + 8 * step))


if __name__ == "__main__":
    import harness

    harness.run(rounds, build_tree)
