"""Fills a global dict as a cache."""

import places

SQUARES = {}


def sum_of_squares(last):
    for number in range(last - 20, last):
        if number not in SQUARES:
            SQUARES[number] = number * number
    return sum(SQUARES[number] for number in range(last - 20, last))


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(sum_of_squares, inputs) == list(map(sum_of_squares, inputs))
