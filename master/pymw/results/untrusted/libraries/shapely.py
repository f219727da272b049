"""shapely: geometries travel as well-known binary (WKB)."""

import struct
from typing import Any

import shapely

_MOST_LEVELS = 32  # of collections in each other: the reader recurses
_POINT, _LINE, _POLYGON = 1, 2, 3
_COLLECTIONS = (4, 5, 6, 7)


def _from_wkb(data: Any) -> Any:
    if type(data) is not bytes:
        raise TypeError("a geometry that does not consist of bytes")
    if _end_of(data, 0, 0) != len(data):
        raise ValueError("a geometry that does not end where its bytes do")
    return shapely.from_wkb(data)


def _end_of(data: bytes, start: int, level: int) -> int:
    """Return where a geometry ends. Raises struct.error, ValueError, IndexError."""
    order = "><"[data[start]]
    (kind,) = struct.unpack_from(order + "I", data, start + 1)
    place = start + 5 + 4 * bool(kind & 0x20000000)  # the number of its coordinate system
    dimensions = (
        2 + bool(kind & 0x80000000) + bool(kind & 0x40000000) + (0, 1, 1, 2)[kind % 0x10000000 // 1000]
    )
    kind = kind % 0x10000000 % 1000
    if kind == _POINT:
        return place + 8 * dimensions
    (count,) = struct.unpack_from(order + "I", data, place)
    place += 4
    if kind == _LINE:
        return place + 8 * dimensions * int(count)
    if kind not in (_POLYGON, *_COLLECTIONS) or level > _MOST_LEVELS:
        raise ValueError("a geometry of an unknown kind, or too many in each other")
    for _ in range(count):
        if kind == _POLYGON:
            (points,) = struct.unpack_from(order + "I", data, place)
            place += 4 + 8 * dimensions * points
        else:
            place = _end_of(data, place, level + 1)
    return place


def _ring(data: Any) -> Any:
    line = _from_wkb(data)
    ring = shapely.linearrings(shapely.get_coordinates(line, include_z=line.has_z))
    return shapely.set_srid(ring, shapely.get_srid(line))


CALLS = {
    "shapely.io.from_wkb": _from_wkb,
    "shapely.geometry.polygon._unpickle_linearring": _ring,
}
