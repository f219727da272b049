"""trimesh: meshes are arrays in attributes; a cache asks its data whether they have changed."""

from trimesh import PointCloud, Scene, Trimesh
from trimesh.caching import DataStore
from trimesh.path import Path2D, Path3D
from trimesh.scene.transforms import SceneGraph

_HASHED = (DataStore, PointCloud, Path2D, Path3D, Scene, SceneGraph, Trimesh)
DATA = {"trimesh.caching.TrackedArray", "trimesh.primitives.PrimitiveAttributes"}
VALUES = {
    f"{base.__module__}.{base.__qualname__}.__hash__": vars(base)["__hash__"]
    for cls in _HASHED
    for base in cls.__mro__[:-1]
    if "__hash__" in vars(base)
}
