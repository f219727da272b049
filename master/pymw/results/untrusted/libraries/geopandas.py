"""geopandas: columns of geometries as well-known binary."""

from typing import Any

import numpy
from geopandas.array import GeometryArray
from pyproj import CRS

from pymw.results.untrusted.libraries import shapely


def _geometries(made: Any, state: Any) -> None:
    data, system = state
    if type(data) is not numpy.ndarray or data.ndim != 1 or not isinstance(system, CRS | None):
        raise TypeError("invalid column of geometries")
    read = shapely.CALLS["shapely.io.from_wkb"]
    whole = numpy.empty(len(data), "O")
    whole[:] = [None if each is None else read(each) for each in data]
    GeometryArray.__init__(made, whole, crs=system)


STATES = {"geopandas.array.GeometryArray": _geometries}
