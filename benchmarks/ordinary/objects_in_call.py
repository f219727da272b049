"""Creates an object in each call, from a global table."""

import places

GRAPH = {node: [(node * 7 + turn) % 20_000 for turn in range(1, 5)] for node in range(20_000)}


class Village:
    def __init__(self, centre):
        self.centre = centre
        self.houses = GRAPH[centre]

    def width(self):
        return max(self.houses) - self.centre


def width(centre):
    return Village(centre).width()


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(width, inputs) == list(map(width, inputs))
