"""Returns many small dataclasses."""

from dataclasses import dataclass

import places


@dataclass
class Fit:
    seed: int
    slope: float
    label: str


def line(seed):
    return Fit(seed, seed / 2, "line")


if __name__ == "__main__":
    inputs = range(places.size(3000))
    with places.pool() as pool:
        assert pool.map(line, inputs) == list(map(line, inputs))
