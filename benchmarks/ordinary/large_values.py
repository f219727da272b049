"""Returns arrays of 2 MB."""

import numpy as np
import places


def image(shade):
    return np.full((500, 500), float(shade))


if __name__ == "__main__":
    shades = range(places.size(5))
    with places.pool() as pool:
        assert [each.mean() for each in pool.map(image, shades)] == list(shades)
