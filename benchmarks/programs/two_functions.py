"""Two functions with pandas and scipy take turns. A round is one map of each."""

import itertools

import numpy
import pandas
from scipy import stats


def summarize(seed):
    """Return the medians of groups in a random table."""
    chance = numpy.random.default_rng(seed)
    table = pandas.DataFrame(
        {"group": chance.integers(200, size=10**6), "value": chance.gamma(2, size=10**6)}
    )
    return table.sort_values("value").groupby("group")["value"].median().to_numpy()


def fit(medians):
    """Return the parameters of some distributions that fit."""
    return [stats.t.fit(medians[start::2]) for start in range(2)]


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(fit, pool.map(summarize, range(8 * step, 8 * step + 8)))


if __name__ == "__main__":
    import harness

    harness.run(rounds)
