"""Sums the fields of global records."""

import places

CITIES = {number: {"x": number / 8, "population": number % 997} for number in range(20_000)}


def centre(first):
    total = 0
    for number in range(first, first + 10):
        total += CITIES[number]["x"] * CITIES[number]["population"]
    return total


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(centre, inputs) == list(map(centre, inputs))
