"""Sends a numpy.memmap as the name of its file, as joblib does: its programs collect results in that way."""

from __future__ import annotations

import mmap
import sys
from pathlib import Path
from typing import Any


def of_array(array: Any) -> Any:
    """Return how to pickle an array that is part of a memmap; None for others."""
    whole = array
    while hasattr(whole.base, "__array_interface__") and hasattr(whole.base, "base"):
        whole = whole.base
    numpy = sys.modules["numpy"]
    if not isinstance(whole, numpy.memmap) or not isinstance(whole.base, mmap.mmap) or not array.size:
        return None
    if whole.mode == "c" or whole.filename is None or not Path(whole.filename).is_file():
        return None  # the file does not have what the program sees
    position = array.__array_interface__["data"][0] - whole.__array_interface__["data"][0]
    file = str(whole.filename), "r+" if array.flags.writeable else "r", whole.offset, whole.nbytes
    return _opened, (*file, type(array), array.shape, array.dtype, position, array.strides)


def _opened(path: str, mode: str, offset: int, size: int, kind: Any, *layout: Any) -> Any:
    numpy = sys.modules["numpy"]
    shape, dtype, position, strides = layout
    whole = numpy.memmap(path, "u1", mode, offset, size)
    array = numpy.ndarray.__new__(kind, shape, dtype, whole, position, strides)
    if isinstance(array, numpy.memmap):
        array.filename, array.mode, array.offset = whole.filename, mode, offset
    return array
