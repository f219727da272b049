"""Pickles torch's tensors as torch does, but with equal bytes for equal tensors.

torch's own pickle has the address of a tensor's storage, and all of that storage, even for a small slice.
"""

import struct
import sys

from pymw_worker import text
from pymw_worker.pickling import state_comparison

_STORAGES = ("TypedStorage", "UntypedStorage")
_HEAD = 400  # bytes of a saved storage, within which its address occurs twice


def reducer(kind):
    """Return the reducer that pickles a torch class canonically; None if the class has none."""
    if kind.__module__ == "torch" and kind.__name__ == "Tensor" and hasattr(kind, "untyped_storage"):
        return _tensor
    if kind.__module__ == "torch.storage" and kind.__name__ in _STORAGES:
        return _storage
    return None


def _tensor(tensor):
    if _is_dense(tensor) and _differs_from_storage(tensor):
        compact = tensor.detach().clone().requires_grad_(tensor.requires_grad)
        vars(compact).update(vars(tensor))
        tensor = compact
    return loadable(tensor.__reduce_ex__(state_comparison.PROTOCOL))


def loadable(reduction):
    """Return a tensor's reduction in a form that torch can unpickle.

    For a newer dtype, such as uint16 or float8, torch pickles an untyped storage, but can only load a typed
    one. A storage of bytes will do, because the tensor names its dtype itself.
    """
    name = getattr(reduction[0], "__name__", "")
    if name == "_rebuild_from_type_v2":  # for a tensor with attributes, or of a subclass
        function, cls, arguments, state = reduction[1]
        return (reduction[0], (function, cls, loadable((function, arguments))[1], state)) + reduction[2:]
    torch = sys.modules["torch"]
    if name != "_rebuild_tensor_v3" or not isinstance(reduction[1][0], torch.UntypedStorage):
        return reduction
    storage = torch.TypedStorage(wrap_storage=reduction[1][0], dtype=torch.uint8, _internal=True)
    return (reduction[0], (storage,) + reduction[1][1:]) + reduction[2:]


def _is_dense(tensor):
    is_special = tensor.is_quantized or tensor.is_nested
    return tensor.device.type == "cpu" and str(tensor.layout) == "torch.strided" and not is_special


def _differs_from_storage(tensor):
    """Return whether a tensor's storage has further elements, or has them with other signs."""
    is_part = tensor.numel() * tensor.element_size() < tensor.untyped_storage().nbytes()
    return is_part or tensor.is_conj() or tensor.is_neg()


def _storage(storage):
    """Reduce a storage to its file, with 0 in the place of the address that serves as its name there."""
    reduced = storage.__reduce__()
    untyped = getattr(storage, "_untyped_storage", storage)
    address = _pickled_text(str(getattr(untyped, "_cdata", "")))
    saved = reduced[1][0]
    if type(saved) is not text.BYTES or saved[:_HEAD].count(address) < 2:  # another release of torch
        return reduced
    return reduced[0], (saved.replace(address, _pickled_text("0"), 2),)


def _pickled_text(digits):
    return struct.pack("<BI", ord("X"), len(digits)) + digits.encode("ascii")


CHANGEABLE = (_tensor, _storage)
