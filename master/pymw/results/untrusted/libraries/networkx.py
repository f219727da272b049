"""networkx: graphs are dictionaries in attributes; views are made anew from their graph."""

from typing import Any

import networkx
from networkx.classes import reportviews

from pymw.results.untrusted.classes import named, set_attributes
from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.placeholders import refusal

_CACHE = "__networkx_cache__"  # for its backends; a copy begins without


@rebuilds(_CACHE)
def _graph(made: Any, state: Any) -> None:
    attributes = named(type(made), state)
    set_attributes(made, {name: value for name, value in attributes.items() if name != _CACHE})
    made.__dict__[_CACHE] = {}


def _view(made: Any, state: Any) -> None:
    """Let a view find its edges: it keeps a method of the dictionary that it shows."""
    for value in named(type(made), state).values():
        if isinstance(value, dict | networkx.Graph | reportviews.OutEdgeView) or value is None:
            continue
        if type(value) not in (bool, int, float, str, list, tuple):
            raise refusal("a view of networkx", f"with {type(value).__name__}")
    type(made).__setstate__(made, state)


DATA = {
    "networkx.classes.coreviews.AtlasView",
    "networkx.classes.coreviews.UnionAtlas",
    "networkx.classes.coreviews.FilterAtlas",
    # A call of these only counts edges, or makes another view.
    "networkx.classes.reportviews.DiDegreeView",
    "networkx.classes.reportviews.NodeView",
    "networkx.classes.reportviews.OutMultiEdgeView",
}
STATES = {
    "networkx.classes.graph.Graph": _graph,
    "networkx.classes.reportviews.OutEdgeView": _view,
    "networkx.classes.reportviews.OutEdgeDataView": _view,
}
