"""Adds rows of a global array of 32 MB to a local one."""

import numpy as np
import places

SPECTRA = np.arange(4_000_000.0).reshape(40_000, 100)


def brightness(first):
    stacked = np.zeros(100)
    for row in range(first, first + 5):
        stacked += SPECTRA[row]
    return float(stacked.max())


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(brightness, inputs) == list(map(brightness, inputs))
