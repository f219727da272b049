"""As much of torch as PyMW touches, for tensors of float32 with one dimension. Tests copy it to torch.py.

Like the real one, it pickles a view with its whole storage and that storage's address, and checks no view.
tests/libraries/check_tensors.py has the tests with the real one.
"""

import ctypes
import sys
from collections import OrderedDict
from types import SimpleNamespace

from tests.master.untrusted import made_up_tensors

uint8, float32 = "uint8", "float32"
CPU = SimpleNamespace(type="cpu")
sys.modules["torch.storage"] = sys.modules["torch._utils"] = sys.modules[__name__]


def _of(module):
    def rename(definition):
        definition.__module__ = module
        return definition

    return rename


@_of("torch.storage")
class UntypedStorage:
    device = CPU

    def __init__(self, data, device="cpu"):
        self.data = data

    def nbytes(self):
        return len(self.data)

    def data_ptr(self):
        return ctypes.addressof(ctypes.c_char.from_buffer(self.data))

    @property
    def _cdata(self):
        return id(self)


@_of("torch.storage")
class TypedStorage:
    def __init__(self, *, wrap_storage, dtype, _internal):
        self._untyped_storage, self.dtype = wrap_storage, dtype

    def __reduce__(self):
        untyped = self._untyped_storage
        saved = made_up_tensors.file(bytes(untyped.data), untyped.nbytes() // 4, name=str(untyped._cdata))
        return _load_from_bytes, (saved,)


@_of("torch.storage")
def _load_from_bytes(saved):
    raise AssertionError("torch has read the bytes")


@_of("torch._utils")
def _rebuild_tensor_v2(storage, offset, shape, strides, requires_grad, hooks):
    return Tensor().set_(storage._untyped_storage, offset, shape, strides)


class Tensor:
    __slots__ = ("__dict__", "offset", "shape", "storage", "strides")
    device, layout, dtype = CPU, "torch.strided", float32
    is_quantized = is_nested = requires_grad = False

    def set_(self, storage, offset, shape, strides):
        self.storage, self.offset, self.shape, self.strides = storage, offset, shape, strides
        return self

    def __getitem__(self, part):
        return Tensor().set_(self.storage, part.start, (part.stop - part.start,), (1,))

    def __reduce_ex__(self, protocol):
        typed = TypedStorage(wrap_storage=self.storage, dtype=float32, _internal=True)
        return _rebuild_tensor_v2, (typed, self.offset, self.shape, self.strides, False, OrderedDict())

    def elements(self):
        return memoryview(self.storage.data).cast("f")[self.offset : self.offset + self.numel()]

    def clone(self):
        return frombuffer(bytearray(self.elements()), dtype=float32)

    def numel(self):
        return self.shape[0]

    def element_size(self):
        return 4

    def untyped_storage(self):
        return self.storage

    def is_conj(self):
        return False

    def detach(self, *_):
        return self

    is_neg, requires_grad_ = is_conj, detach


def frombuffer(data, *, dtype):
    return Tensor().set_(UntypedStorage(data), 0, (len(data) // 4,), (1,))


def empty(length, *, dtype, device):
    return Tensor()


def arange(length):
    tensor = frombuffer(bytearray(4 * length), dtype=float32)
    elements = tensor.elements()
    for position in range(length):
        elements[position] = position
    return tensor
