"""Passes a global graph to a helper that has a local heap and a local dict."""

import heapq

import places

GRAPH = {node: [(node * 7 + turn) % 20_000 for turn in range(1, 5)] for node in range(20_000)}


def nearest(graph, start, count):
    heap, distances = [(0, start)], {}
    while len(distances) < count and heap:
        distance, node = heapq.heappop(heap)
        if node not in distances:
            distances[node] = distance
            for neighbour in graph[node]:
                heapq.heappush(heap, (distance + neighbour % 5, neighbour))
    return distances


def reach(start):
    return max(nearest(GRAPH, start, 20).values())


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(reach, inputs) == list(map(reach, inputs))
