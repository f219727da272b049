"""Returns many small arrays."""

import numpy as np
import places


def position(step):
    return np.arange(3.0) + step


if __name__ == "__main__":
    steps = range(places.size(3000))
    with places.pool() as pool:
        assert np.array_equal(pool.map(position, steps), np.arange(3.0) + np.array(steps)[:, None])
