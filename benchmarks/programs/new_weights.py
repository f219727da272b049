"""4 MB of new weights go out in each round, and each call returns 4 MB."""

import itertools
from functools import partial

import numpy

SIZE = 500_000


def gradient(weights, seed):
    """Return the mean gradient of a batch."""
    chance = numpy.random.default_rng(seed)
    return sum(numpy.tanh(weights - chance.normal(size=SIZE)) for _ in range(18)) / 18


def rounds(pool):
    """Yield the values of each round."""
    weights = numpy.random.default_rng(1).normal(size=SIZE)
    for step in itertools.count():
        gradients = pool.map(partial(gradient, weights), range(100 + 8 * step, 108 + 8 * step))
        weights = weights - 0.1 * sum(gradients) / len(gradients)
        yield weights


if __name__ == "__main__":
    import harness

    harness.run(rounds)
