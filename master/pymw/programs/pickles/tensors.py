"""Pickles the memory of torch's tensors as that of arrays is pickled. It never imports torch.

    MODEL = torch.nn.Linear(4096, 4096)
    master.submit(lambda x: MODEL(x), x)  # torch's own pickle has addresses, and so differs in each start

torch pickles a tensor as a view of a storage, and only the storage is written differently here: as a buffer,
which large_data/ sends once if it is large. Tensors that share a storage still do so in a task. The pickle
calls only torch and Python's library, so any worker can load it. Storages on other devices keep torch's form.
tensor_views.py has removed the elements that no tensor covers.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from operator import methodcaller
from pickle import PickleBuffer
from typing import Any
from weakref import WeakKeyDictionary

from pymw.programs.large_data import mapped_data
from pymw.programs.pickles.pickled_call import PickledCall

# The memory of each storage. A mapped copy is kept for as long as the object that it was made from.
_buffers: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()


def reducer(kind: type, large_data: mapped_data.Reducer | None) -> Callable[[Any], Any] | None:
    """Return the function that reduces a class of torch's storages; None for other classes."""
    torch = sys.modules.get("torch")
    if not hasattr(getattr(torch, "Tensor", None), "untyped_storage"):  # since torch 2.0
        return None
    if kind is getattr(torch, "TypedStorage", None):
        return _reduce_typed
    if kind is getattr(torch, "UntypedStorage", None):
        return partial(_reduce_untyped, large_data)
    return None


def _reduce_typed(storage: Any) -> Any:
    """Reduce the wrapper that torch makes anew for each tensor's pickle."""
    untyped = getattr(storage, "_untyped_storage", None)
    if untyped is None or untyped.device.type != "cpu":
        return storage.__reduce__()
    torch = sys.modules["torch"]
    return partial(torch.TypedStorage, wrap_storage=untyped, dtype=storage.dtype, _internal=True), ()


def _reduce_untyped(large_data: mapped_data.Reducer | None, storage: Any) -> Any:
    torch = sys.modules["torch"]
    if storage.device.type != "cpu":
        return storage.__reduce__()
    if not storage.nbytes():
        return partial(torch.UntypedStorage, 0, device="cpu"), ()
    if not storage.data_ptr():  # the memory of a subclass is elsewhere
        return storage.__reduce__()
    buffer = PickleBuffer(_memory_of(storage))
    data = buffer if large_data is None else large_data.buffer_or_reference(buffer)
    elements = PickledCall(partial(torch.frombuffer, dtype=torch.uint8), data)
    if data is buffer:
        # Sums depend on the alignment in their last digits. A clone is aligned as mapped data are.
        elements = PickledCall(methodcaller("clone"), elements)
    return methodcaller("untyped_storage"), (elements,)


def _memory_of(storage: Any) -> Any:
    """Return a storage's bytes without copying them. After `tensor.numpy()`, it could not be resized."""
    import ctypes  # noqa: PLC0415  it takes a while, and only programs with torch need it

    address, size = storage.data_ptr(), storage.nbytes()
    memory = _buffers.get(storage)
    if memory is None or (ctypes.addressof(memory), len(memory)) != (address, size):
        memory = _buffers[storage] = (ctypes.c_ubyte * size).from_address(address)
    return memory
