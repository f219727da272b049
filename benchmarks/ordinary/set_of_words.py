"""Builds strings, and looks them up in a global set."""

import places

KNOWN = {format(number * 7, "b") for number in range(50_000)}


def known_prefixes(number):
    prefix, found = "", 0
    for digit in format(number * 31, "b"):
        prefix += digit
        found += prefix in KNOWN
    return found


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(known_prefixes, inputs) == list(map(known_prefixes, inputs))
