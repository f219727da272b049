"""Returns many numbers."""

import places


def half(number):
    return number / 2


if __name__ == "__main__":
    inputs = range(places.size(5000))
    with places.pool() as pool:
        assert pool.map(half, inputs) == list(map(half, inputs))
