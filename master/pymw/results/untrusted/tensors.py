"""Checks the parts of torch's tensors in a stranger's pickle. It never imports torch.

torch pickles a tensor as a view of a storage, and the storage as a file of `torch.save`. Its own loader would
unpickle that file, and would enlarge a storage that is too small for its view. So the file is taken apart
here, and each view must be within its storage. libraries/torch.py makes tensors from the checked parts.
Comparisons and exports get numpy arrays instead, because a server has no torch.
"""

from __future__ import annotations

import math
import pickle
import re
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from pymw.results.untrusted.limits import Budget
from pymw.results.untrusted.numpy_values import checked_shape, numpy
from pymw.results.untrusted.placeholders import Key, Name


class Dtype(NamedTuple):
    """The name of a dtype in torch, and the bytes of an element."""

    name: str
    size: int


UNTYPED = Dtype("", 1)
_OF_STORAGES = {
    b"torch\nBool": Dtype("bool", 1),
    b"torch\nByte": Dtype("uint8", 1),
    b"torch\nChar": Dtype("int8", 1),
    b"torch\nShort": Dtype("int16", 2),
    b"torch\nInt": Dtype("int32", 4),
    b"torch\nLong": Dtype("int64", 8),
    b"torch\nHalf": Dtype("float16", 2),
    b"torch\nBFloat16": Dtype("bfloat16", 2),
    b"torch\nFloat": Dtype("float32", 4),
    b"torch\nDouble": Dtype("float64", 8),
    b"torch\nComplexFloat": Dtype("complex64", 8),
    b"torch\nComplexDouble": Dtype("complex128", 16),
    b"torch.storage\nUntyped": UNTYPED,
}
# Newer dtypes have no class of storages: a tensor names them itself. Any bytes are valid elements of these.
_OF_UNTYPED = {
    **{"uint16": 2, "uint32": 4, "uint64": 8, "complex32": 4},
    **{f"float8_{kind}": 1 for kind in ("e4m3fn", "e4m3fnuz", "e5m2", "e5m2fnuz", "e8m0fnu")},
}
DTYPE_NAMES = (*(dtype.name for dtype in _OF_STORAGES.values() if dtype.name), *_OF_UNTYPED)

# The file has five pickles, the number of elements, and their bytes. The first three pickles never vary.
_MAGIC, _VERSION = 0x1950A86A20F9469CFC6C, 1001
_SYSTEM = {
    "protocol_version": _VERSION,
    "little_endian": True,
    "type_sizes": {"short": 2, "int": 4, "long": 4},
}
_HEAD = re.compile(
    re.escape(b"".join(pickle.dumps(part, 2) for part in (_MAGIC, _VERSION, _SYSTEM)))
    + rb"""
    \x80\x02 \( X\x07\0\0\0storage q\0
    c (?P<kind> [\w.]{1,20} \n \w{1,20} ) Storage\n q\x01
    (?P<key> X.\0\0\0 \d{1,20} ) q\x02
    X.\0\0\0 (?P<device> [\w:]{1,20}? ) q\x03
    (?: K. | M.. | J.... ) N t q\x04 Q \.
    \x80\x02 \] q\0 (?P=key) q\x01 a \.
    (?P<count> .{8} )
    """,
    re.DOTALL | re.VERBOSE,
)
_FARTHEST = 1 << 48  # elements of a stride, so that no product of torch's overflows
_ARRAY = 400  # bytes of memory that an array takes besides its contents


class Storage(NamedTuple):
    """The elements of a storage, in the byte order of all computers that torch runs on."""

    dtype: Dtype
    data: bytearray


class View(NamedTuple):
    """Where a tensor's elements are in its storage, counted in elements."""

    offset: int
    shape: tuple[int, ...]
    strides: tuple[int, ...]


def storage(file: Any) -> Storage:
    """Return the storage that `torch.save` has written. Raises ValueError."""
    head = _HEAD.match(file) if type(file) is bytes else None
    if head is None or head["kind"] not in _OF_STORAGES:
        raise ValueError("not a storage of plain numbers")
    if head["device"] != b"cpu":
        raise ValueError("the tensor is not in main memory: return tensor.cpu()")
    dtype = _OF_STORAGES[head["kind"]]
    data = bytearray(memoryview(file)[head.end() :])
    if len(data) != int.from_bytes(head["count"], "little") * dtype.size:
        raise ValueError("a storage of another size than it states")
    if dtype.name == "bool" and data.translate(None, b"\0\1"):
        raise ValueError("truth values that do not exist")
    return Storage(dtype, data)


def named_dtype(name: Any) -> Dtype:
    """Return the dtype that a tensor names for its untyped storage. Raises ValueError."""
    if not isinstance(name, Name) or name.key[0] != "torch" or name.key[1] not in _OF_UNTYPED:
        raise ValueError("invalid dtype")
    return Dtype(name.key[1], _OF_UNTYPED[name.key[1]])


def view(length: int, offset: Any, shape: Any, strides: Any) -> View:
    """Return a view whose elements are all in a storage of this many elements. Raises ValueError."""
    checked_shape(shape)
    if type(strides) is not tuple or len(strides) != len(shape):
        raise ValueError("invalid strides")
    if not all(type(number) is int and 0 <= number < _FARTHEST for number in (offset, *strides)):
        raise ValueError("invalid strides")
    if math.prod(filter(None, shape)) >= _FARTHEST:
        raise ValueError("invalid shape")
    if 0 in shape:  # an empty slice may begin anywhere
        return View(0, shape, strides)
    last = offset + sum((size - 1) * stride for size, stride in zip(shape, strides, strict=True))
    if last >= length:
        raise ValueError("a tensor that reaches beyond its storage")
    return View(offset, shape, strides)


def as_arrays(budget: Budget) -> dict[Key, Callable[..., Any]]:
    """Return what builds arrays in the place of tensors, by the called name; nothing without numpy."""
    if numpy is None:
        return {}
    return {
        ("torch.storage", "_load_from_bytes"): _flat_array,
        ("torch._utils", "_rebuild_tensor_v2"): partial(_array, budget),
        ("torch._utils", "_rebuild_tensor_v3"): partial(_array_of_bytes, budget),
    }


def _flat_array(file: Any) -> Any:
    dtype, data = storage(file)
    if dtype.name == "bfloat16":  # numpy lacks it; it is the upper half of a float32
        return (numpy.frombuffer(data, "u2").astype("u4") << 16).view("f4")
    return numpy.frombuffer(data, dtype.name or "u1")


def _array(budget: Budget, flat: Any, offset: Any, shape: Any, strides: Any, _grad: Any, _hooks: Any) -> Any:
    if type(flat) is not numpy.ndarray or flat.ndim != 1 or flat.dtype.kind not in "biufc":
        raise TypeError("not a storage")
    place = view(len(flat), offset, shape, strides)
    size = math.prod(place.shape) * flat.itemsize
    budget.spend(size // 16)
    budget.take(_ARRAY + size)
    steps = [stride * flat.strides[0] for stride in place.strides]
    return numpy.lib.stride_tricks.as_strided(flat[place.offset :], place.shape, steps).copy()


def _array_of_bytes(budget: Budget, flat: Any, *rest: Any) -> Any:
    *parts, name = rest
    if type(flat) is not numpy.ndarray or flat.dtype != "u1":
        raise TypeError("not an untyped storage")
    return _array(budget, flat.view(named_dtype(name).name), *parts)
