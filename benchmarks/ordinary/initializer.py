"""Loads a table in the pool's initializer."""

import places

TABLE = {}


def load():
    TABLE.update({key: [key % 7] for key in range(50_000)})


def look_up(key):
    found = []
    found.extend(TABLE[key])
    return found


if __name__ == "__main__":
    keys = range(places.size())
    with places.pool(load) as pool:
        assert pool.map(look_up, keys) == [[key % 7] for key in keys]
