"""Tells where the elements of a numpy array are in memory. It never imports numpy."""

from __future__ import annotations

from typing import Any

from pymw.system import shared_tables


def owner_of(array: Any) -> Any:
    """Return the array that the memory of an array belongs to: itself, unless it is a view."""
    while True:
        base = getattr(array, "base", None)
        if not hasattr(base, "__array_interface__"):
            return array
        array = base


def bytes_of(array: Any, order: str = "C") -> memoryview:
    """Return the elements of an array, without gaps."""
    return memoryview(array.ravel(order).view("u1"))


def address_of(array: Any) -> int:
    """Return the address of the element with the index 0."""
    address, _is_read_only = array.__array_interface__["data"]
    return int(address)


def address_of_buffer(data: memoryview) -> int:
    """Return the address of a buffer. Without numpy, return another number that identifies it."""
    numpy = shared_tables.imported_module("numpy")
    if numpy is None:
        return id(data.obj)
    return address_of(numpy.frombuffer(data, "u1"))


def bounds_of(array: Any) -> tuple[int, int]:
    """Return the addresses of an array's first byte, and of the one after its last."""
    start = address_of(array)
    end = start + array.itemsize
    for length, stride in zip(array.shape, array.strides, strict=True):
        extent = (length - 1) * stride
        if extent < 0:  # a reversed axis
            start += extent
        else:
            end += extent
    return start, end
