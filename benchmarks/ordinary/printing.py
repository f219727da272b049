"""Prints a line in each call that reads a global table."""

import places

GRAPH = {node: [(node * 7 + turn) % 20_000 for turn in range(1, 5)] for node in range(20_000)}


def degree(node):
    print("at node", node)
    return len(GRAPH[node])


if __name__ == "__main__":
    nodes = range(places.size())
    with places.pool() as pool:
        assert pool.map(degree, nodes) == [4] * len(nodes)
