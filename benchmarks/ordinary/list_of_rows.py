"""Counts the rows of a global list in a local Counter."""

from collections import Counter

import places

SIGHTINGS = [[f"species {number % 37}", number % 12] for number in range(30_000)]


def commonest(first):
    counts = Counter()
    for species, month in SIGHTINGS[first : first + 50]:
        counts[species] += month
    return counts.most_common(1)


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(commonest, inputs) == list(map(commonest, inputs))
