"""Awkward Array: a form and its buffers, which are checked in full: compiled code trusts the offsets."""

from typing import Any

import awkward
import numpy

_MOST_NODES = 10_000  # of a form
_BUFFER = "{form_key}-{attribute}"


def _check_form(form: Any) -> None:
    """Raise TypeError or ValueError unless each element of such an array takes its own bytes of a buffer."""
    waiting, keys = [form], set[str]()
    while waiting:
        node = waiting.pop()
        if type(node) is not dict or type(node["form_key"]) is not str:
            raise TypeError("not a form")
        if node["form_key"] in keys or len(keys) >= _MOST_NODES:
            raise ValueError("a form with too many parts, or with shared buffers")
        keys.add(node["form_key"])
        fields = node.get("contents", [None])
        if (
            type(fields) is not list
            or not fields
            or node.get("size") == 0
            or 0 in node.get("inner_shape", ())
        ):
            raise ValueError("an array whose elements take no memory")
        waiting += [each for each in (node.get("content"), *fields) if each is not None]


def _array(form: Any, length: Any, buffers: Any, order: Any, behavior: Any, attributes: Any) -> Any:
    _check_form(form)
    if type(length) is not int or order not in ("<", ">") or type(attributes) not in (dict, type(None)):
        raise TypeError("not an array")
    if behavior is not None:  # its functions and classes would be called
        raise TypeError("an array with its own behavior")
    if not all(type(each) is numpy.ndarray and not each.dtype.hasobject for each in buffers.values()):
        raise TypeError("not the buffers of an array")
    # Copies: the sender may keep a buffer, and use it in another value that gets changed later.
    own = {name: each.copy() for name, each in buffers.items()}
    array = awkward.from_buffers(form, length, own, _BUFFER, byteorder=order, attrs=attributes)
    if fault := awkward.validity_error(array):
        raise ValueError(fault)
    return array


def _record(*parts: Any) -> Any:
    *of_array, place = parts
    if type(place) is not int:
        raise TypeError("not a record")
    return _array(*of_array)[place]


def _cost(_form: Any, _length: Any, buffers: Any, *_: Any) -> int:
    return 4000 + sum(1000 + int(each.nbytes) for each in dict.values(buffers))


CALLS = {
    "awkward._pickle.unpickle_array_schema_2": _array,
    "awkward._pickle.unpickle_record_schema_2": _record,
}
COSTS = dict.fromkeys(CALLS, _cost)
