"""Passes a row of an array and a number to each call."""

import numpy as np
import places


def scaled_sum(row, factor):
    return float(row.sum() * factor)


if __name__ == "__main__":
    rows = np.ones((places.size(), 200))
    with places.pool() as pool:
        sums = pool.starmap(scaled_sum, [(row, number) for number, row in enumerate(rows)])
    assert sums == [200.0 * number for number in range(len(rows))]
