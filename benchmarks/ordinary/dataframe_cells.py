"""Collects cells of a global DataFrame of strings in a local list."""

import pandas as pd
import places

GENES = pd.DataFrame({"name": [f"gene {number}" for number in range(200_000)]})


def names_near(row):
    names = []
    for offset in range(3):
        names.append(GENES.iat[row + offset, 0])
    return names


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(names_near, inputs) == list(map(names_near, inputs))
