"""igraph: a graph is a number of vertices, pairs of them, and attributes."""

from typing import Any

import igraph

from pymw.results.untrusted.classes import set_attributes

_ENTRY = 32  # bytes for a vertex or an edge, and for each of its attributes


def _graph(count: Any, edges: Any, directed: Any, *attributes: Any) -> Any:
    if type(count) is not int or count < 0 or type(edges) is not list or type(directed) is not bool:
        raise TypeError("not a graph")
    for edge in edges:  # igraph would add vertices up to the highest number
        if type(edge) is not tuple or [type(end) is int and 0 <= end < count for end in edge] != [True, True]:
            raise ValueError("an edge between vertices that do not exist")
    if tuple(map(type, attributes)) != (dict, dict, dict):
        raise TypeError("not the attributes of a graph")
    if not {list}.issuperset(type(column) for table in attributes[1:] for column in table.values()):
        raise TypeError("not the attributes of a graph")
    return igraph.Graph(count, edges, directed, *attributes)


def _cost(*args: Any) -> int:
    if len(args) == 1:  # a state
        return 0
    count, edges, _directed, of_graph, of_vertices, of_edges = args
    if type(count) is not int:
        raise TypeError("not a graph")
    return _ENTRY * (
        len(of_graph) + (count + 1) * (1 + len(of_vertices)) + (len(edges) + 1) * (1 + len(of_edges))
    )


CALLS = {"igraph.Graph": _graph}
STATES = {"igraph.Graph": set_attributes}
COSTS = {"igraph.Graph": _cost}
