"""Reads a global list of the program's own objects."""

from dataclasses import dataclass

import places


@dataclass
class Star:
    mass: float
    distance: float


STARS = [Star(number % 9 + 1.0, number + 1.0) for number in range(10_000)]


def pull(first):
    total = 0.0
    for star in STARS[first : first + 10]:
        total += star.mass / star.distance**2
    return total


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(pull, inputs) == list(map(pull, inputs))
