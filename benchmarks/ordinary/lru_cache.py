"""Calls a recursive function that functools caches."""

from functools import cache

import places


@cache
def collatz(number):
    return 0 if number < 2 else 1 + collatz(3 * number + 1 if number % 2 else number // 2)


def steps(number):
    return collatz(number)


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(steps, inputs) == list(map(steps, inputs))
