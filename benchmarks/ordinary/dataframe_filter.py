"""Selects rows of a global DataFrame of numbers."""

import numpy as np
import pandas as pd
import places

TRIALS = pd.DataFrame({"subject": np.arange(50_000) % 1000, "seconds": np.arange(50_000) / 4})


def mean_time(subject):
    return float(TRIALS[TRIALS.subject == subject].seconds.mean())


if __name__ == "__main__":
    inputs = range(places.size(100))
    with places.pool() as pool:
        assert pool.map(mean_time, inputs) == list(map(mean_time, inputs))
