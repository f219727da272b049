"""Loads a model in the first call of each process."""

import places

MODEL = None


def predict(number):
    global MODEL  # noqa: PLW0603
    if MODEL is None:
        MODEL = {key: [key % 7] for key in range(50_000)}
    return MODEL[number][0]


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(predict, inputs) == list(map(predict, inputs))
