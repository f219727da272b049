"""Returns many small dicts."""

import places


def record(number):
    return {"number": number, "square": number * number, "name": str(number)}


if __name__ == "__main__":
    inputs = range(places.size(3000))
    with places.pool() as pool:
        assert pool.map(record, inputs) == list(map(record, inputs))
