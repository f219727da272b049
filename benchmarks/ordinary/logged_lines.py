"""Logs a line in each call."""

import logging

import places

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("study")


def double(number):
    log.info("doubling %d", number)
    return 2 * number


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(double, inputs) == list(map(double, inputs))
