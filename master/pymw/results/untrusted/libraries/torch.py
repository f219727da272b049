"""torch: a dense tensor in main memory is a copy of checked bytes (../tensors.py). torch.load never runs."""

import math
from collections import OrderedDict
from typing import Any

import torch

from pymw.results.untrusted import tensors
from pymw.results.untrusted.classes import named, set_attributes
from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.nesting import ATOMS
from pymw.results.untrusted.numpy_values import checked_shape
from pymw.results.untrusted.placeholders import Name


@rebuilds(0)  # the file has the storage's address
def _storage(file: Any) -> Any:
    dtype, data = tensors.storage(file)
    # The copy is aligned as torch's own tensors are, and can be resized.
    untyped = torch.frombuffer(data, dtype=torch.uint8).clone().untyped_storage() if data else _empty()
    if dtype is tensors.UNTYPED:
        return untyped
    return torch.TypedStorage(wrap_storage=untyped, dtype=getattr(torch, dtype.name), _internal=True)


def _empty() -> Any:
    return torch.UntypedStorage(0, device="cpu")


@rebuilds(0, 1)
def _tensor(storage: Any, offset: Any, shape: Any, strides: Any, requires_grad: Any, hooks: Any) -> Any:
    if type(storage) is not torch.TypedStorage:
        raise TypeError("not a storage")
    tensor = _view(storage._untyped_storage, storage.dtype, offset, shape, strides)
    return tensor.requires_grad_(_checked_gradient(requires_grad, hooks))


@rebuilds(0, 1, 6)
def _tensor_of_bytes(storage: Any, *parts: Any) -> Any:
    offset, shape, strides, requires_grad, hooks, name = parts
    if type(storage) is torch.TypedStorage and storage.dtype is torch.uint8:
        storage = storage._untyped_storage
    if type(storage) is not torch.UntypedStorage:
        raise TypeError("not a storage")
    tensor = _view(storage, getattr(torch, tensors.named_dtype(name).name), offset, shape, strides)
    return tensor.requires_grad_(_checked_gradient(requires_grad, hooks))


def _view(untyped: Any, dtype: Any, offset: Any, shape: Any, strides: Any) -> Any:
    tensor = torch.empty(0, dtype=dtype, device="cpu")
    place = tensors.view(untyped.nbytes() // tensor.element_size(), offset, shape, strides)
    return tensor.set_(untyped, place.offset, place.shape, place.strides)


def _checked_gradient(requires_grad: Any, hooks: Any) -> bool:
    if type(requires_grad) is not bool or type(hooks) is not OrderedDict or hooks:
        raise TypeError("not the gradient of a tensor")
    return requires_grad


@rebuilds(0)
def _parameter(data: Any, requires_grad: Any, hooks: Any, state: Any = None) -> Any:
    if type(data) is not torch.Tensor:
        raise TypeError("not a tensor")
    return _having(torch.nn.Parameter(data, _checked_gradient(requires_grad, hooks)), state)


@rebuilds(0, 1, 2)
def _tensor_with_attributes(build: Any, cls: Any, parts: Any, state: Any) -> Any:
    if type(cls) is not Name or cls.key != ("torch", "Tensor") or type(build) is not Name:
        raise ValueError("a subclass of Tensor: return tensor.as_subclass(torch.Tensor)")
    return _having(_VIEWS[build.name](*parts), state)


def _having(tensor: Any, state: Any) -> Any:
    """Give a tensor the attributes that libraries add, such as a mark that it has been initialized."""
    for name, value in named(type(tensor), state).items():
        if type(value) not in ATOMS or hasattr(type(tensor), name):
            raise ValueError(f"the attribute {name[:40]} of a tensor")
    set_attributes(tensor, state)
    return tensor


def _size(lengths: Any) -> Any:
    if type(lengths) is not tuple or not {int}.issuperset(map(type, lengths)):
        raise TypeError("not the size of a tensor")
    return torch.Size(lengths)


def _cost(_storage: Any, _offset: Any, shape: Any, *_: Any) -> int:
    """Count each element as a byte: with strides of zero, a few bytes could stand for terabytes."""
    return math.prod(checked_shape(shape))


_VIEWS: dict[str, Any] = {
    "torch._utils._rebuild_tensor_v2": _tensor,
    "torch._utils._rebuild_tensor_v3": _tensor_of_bytes,
}
CALLS = {
    **_VIEWS,
    "torch.Size": _size,
    "torch.storage._load_from_bytes": _storage,
    "torch._tensor._rebuild_from_type_v2": _tensor_with_attributes,
    "torch._utils._rebuild_parameter": _parameter,
    "torch._utils._rebuild_parameter_with_state": _parameter,
}
COSTS = {
    **dict.fromkeys(_VIEWS, _cost),
    "torch._tensor._rebuild_from_type_v2": lambda _build, _cls, parts, _state: _cost(*parts),
}
VALUES = {f"torch.{name}": getattr(torch, name) for name in tensors.DTYPE_NAMES if hasattr(torch, name)}
