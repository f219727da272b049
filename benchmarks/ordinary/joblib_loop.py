"""Runs joblib's Parallel over a function that reads a global table."""

import places
from joblib import Parallel, delayed

MASSES = {number: [number % 200, 1] for number in range(2000)}


def mass(number):
    total = 0
    for atom in MASSES[number % 2000]:
        total += atom
    return total


if __name__ == "__main__":
    numbers = range(places.size())
    with places.joblib_backend():
        assert Parallel()(delayed(mass)(number) for number in numbers) == list(map(mass, numbers))
