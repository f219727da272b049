"""Reads an imported module's table in a helper that fills its argument."""

import _roads
import places


def add_neighbours(towns, town):
    towns.extend(_roads.ROADS[town])


def around(town):
    towns = []
    add_neighbours(towns, town)
    return towns


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(around, inputs) == list(map(around, inputs))
