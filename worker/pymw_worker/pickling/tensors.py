"""Pickles torch's tensors as torch does, but with equal bytes for equal tensors.

torch's own pickle has the address of a tensor's storage, and all of that storage, even for a small slice.
"""

import struct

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
    return tensor.__reduce_ex__(state_comparison.PROTOCOL)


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
