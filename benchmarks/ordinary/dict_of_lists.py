"""Walks a global dict of lists, and notes the way in a local list."""

import places

GRAPH = {node: [(node * 7 + turn) % 20_000 for turn in range(1, 5)] for node in range(20_000)}


def walk(node):
    path = []
    for step in range(10):
        path.append(node)
        node = GRAPH[node][step % 4]
    return path


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(walk, inputs) == list(map(walk, inputs))
