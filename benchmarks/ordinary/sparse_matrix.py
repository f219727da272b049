"""Multiplies rows of a global sparse matrix."""

import numpy as np
import places
from scipy import sparse

LINKS = sparse.diags([1.0, 2.0, 3.0], [-1, 0, 1], shape=(50_000, 50_000), format="csr")
WEIGHTS = np.arange(50_000.0)


def score(row):
    return float((LINKS[row] @ WEIGHTS)[0])


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(score, inputs) == list(map(score, inputs))
