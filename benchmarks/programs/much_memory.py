"""numpy calls that need about 400 MB, a little more or less each time."""

import itertools

import numpy


def spread(seed):
    """Return the standard deviation of many numbers."""
    numbers = numpy.random.default_rng(seed).random(23_000_000 + 100_000 * (seed % 7))
    return numpy.sqrt(numbers, out=numbers).std()


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(spread, range(8 * step, 8 * step + 8))


if __name__ == "__main__":
    import harness

    harness.run(rounds)
