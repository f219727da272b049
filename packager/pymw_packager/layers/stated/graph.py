"""Finds the marker of each package in a lock file that has markers only on its dependencies.

A package is a table with a name, a version, and lists of edges: `dependencies`, and `optional-dependencies`
by extra. An edge has a name, and may have a version, a marker and extras.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import product
from typing import Any

from pymw_packager.names import PYMW

_MOST_PATHS = 50  # from a project to one package


def markers_in(packages: list[Any], roots: list[Any]) -> dict[int, str]:
    """Return the marker of each package that these edges lead to, by its position."""
    markers = {}
    for (number, extra), paths in sorted(_conditions(packages, roots).items()):
        if not extra:
            either = " or ".join(" and ".join(f"({marker})" for marker in sorted(path)) for path in paths)
            markers[number] = either if all(paths) else ""
    return markers


def _conditions(packages: list[Any], roots: list[Any]) -> dict[tuple[int, str], list[frozenset[str]]]:
    """Return the markers along each path to a package, by its position in the file and an extra.

    The markers are on the edges of the graph: a package is needed where those of any path to it hold.
    """
    conditions = defaultdict[tuple[int, str], list[frozenset[str]]](list)
    pending = [(edge, frozenset[str]()) for edge in roots]
    while pending:
        edge, markers = pending.pop(0)
        if "marker" in edge:
            markers |= {edge["marker"]}
        extras = edge.get("extras", ())
        for number, extra in product(_ends(edge, packages), ["", *extras]):
            paths = conditions[number, extra]
            if any(path <= markers for path in paths):
                continue
            paths.append(markers if len(paths) < _MOST_PATHS else frozenset())
            pending += [(next_edge, paths[-1]) for next_edge in _edges(packages[number], extra)]
    return conditions


def _ends(edge: Mapping[str, Any], packages: list[Any]) -> Iterator[int]:
    """Yield the positions of the packages that an edge may lead to."""
    for number, package in enumerate(packages):
        stated = (key for key in ("name", "version") if key in edge)
        if edge["name"] != PYMW and all(edge[key] == package.get(key) for key in stated):
            yield number


def _edges(package: Mapping[str, Any], extra: str) -> list[Any]:
    if extra:
        return list(package.get("optional-dependencies", {}).get(extra, ()))
    return list(package.get("dependencies", ()))
