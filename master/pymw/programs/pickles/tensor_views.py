"""Cuts the storages of torch's tensors down to the elements that a value covers. It never imports torch.

    DATA = torch.rand(1000, 1000)
    master.submit(fit, DATA[3], DATA[:, 7])  # torch's own pickle has all of DATA

The tensors of one storage get one smaller storage (storage_layout.py), so all of them must be known before
the first is written. That takes a second pass over the value, which only values with such views pay for.
"""

from __future__ import annotations

import copyreg
import pickle
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from types import CellType, FunctionType, ModuleType, SimpleNamespace
from typing import Any

from pymw_worker.pickling.tensors import loadable

from pymw.programs.pickles import storage_layout
from pymw.programs.pickles.cells import cell_contents
from pymw.programs.pickles.storage_layout import Layout, View

# Their arguments begin with a storage, an offset, a shape and strides.
_REBUILDERS = ("_rebuild_tensor_v2", "_rebuild_tensor_v3", "_rebuild_qtensor")
_WITH_CLASS = "_rebuild_from_type_v2"  # takes one of these, a class, the arguments and attributes
_PACKED_DTYPES = ("torch.quint4x2", "torch.quint2x4")  # several elements share a byte
_NOTHING: Any = (tuple, ())

_is_cutting = ContextVar("is_cutting", default=True)


@contextmanager
def whole_storages() -> Iterator[None]:
    """Pickle tensors with their whole storages in this context, for runs/earlier_keys.py."""
    token = _is_cutting.set(False)
    try:
        yield
    finally:
        _is_cutting.reset(token)


def is_tensor(kind: type) -> bool:
    """Return whether a class is torch's Tensor, or derives from it."""
    tensor = getattr(sys.modules.get("torch"), "Tensor", None)
    return hasattr(tensor, "untyped_storage") and issubclass(kind, tensor)  # type: ignore[arg-type]


class Cutter:
    """Reduces the tensors of one pickle.

    Attributes:
        values: All that the pickle will have.
        storages: The program's storages behind the tensors so far, by id.
    """

    def __init__(self) -> None:
        self.values: list[Any] = []
        self.storages: dict[int, Any] = {}
        self._layouts: dict[int, Layout | None] = {}  # by the id of a storage; None if it is sent whole
        self._survey: _Survey | None = None

    def reduce(self, tensor: Any, protocol: int) -> Any:
        """Return torch's reduction of a tensor, with a smaller storage if the values cover only a part."""
        reduction = tensor.__reduce_ex__(protocol)
        view = _view_of(tensor, reduction) if _is_cutting.get() else None
        if view is None:
            return reduction
        storage = tensor.untyped_storage()
        if id(storage) not in self.storages:
            self.storages[id(storage)] = storage
            self._layouts[id(storage)] = self._layout_of(storage, view)
        layout = self._layouts[id(storage)]
        if layout is not None and view not in layout.views:  # the value's own code has just made this view
            layout = storage_layout.of(storage, {view})
        if layout is not None:
            reduction = _moved(reduction, layout.storage, layout.views[view])
        return loadable(reduction)

    def _layout_of(self, storage: Any, first: View) -> Layout | None:
        if first.fills(storage.nbytes()):
            return None
        if self._survey is None:
            self._survey = _Survey()
            with suppress(Exception):  # the pickle itself reports what is wrong with a value
                self._survey.dump(self.values)
        return storage_layout.of(storage, {first, *self._survey.views[id(storage)]})


class _Survey(pickle.Pickler):
    """Visits what a pickle of some values has, and writes nothing.

    Attributes:
        views: Those of the tensors that it has met, by the id of their storage.
    """

    def __init__(self) -> None:
        super().__init__(SimpleNamespace(write=id), pickle.HIGHEST_PROTOCOL)
        self.views: defaultdict[int, set[View]] = defaultdict(set)
        self._storages: list[Any] = []  # keeping them reserves their ids

    def reducer_override(self, obj: Any) -> Any:
        if obj is tuple or obj is _ignore:
            return NotImplemented
        if issubclass(type(obj), type | ModuleType) or type(obj).__module__ == "torch.storage":
            return _NOTHING
        try:
            parts = self._parts_of(obj)
        except Exception:  # such as a lock, which the real pickle replaces or refuses
            return _NOTHING
        # As a state, the parts come after the object is in the memo, so they may refer to it.
        return tuple, (), parts, None, None, _ignore

    def _parts_of(self, obj: Any) -> list[Any]:
        if type(obj) is FunctionType:
            return [obj.__closure__, obj.__defaults__, obj.__kwdefaults__, vars(obj)]
        if type(obj) is CellType:
            return cell_contents(obj)
        reducer = copyreg.dispatch_table.get(type(obj))
        reduction = reducer(obj) if reducer else obj.__reduce_ex__(pickle.HIGHEST_PROTOCOL)
        if is_tensor(type(obj)) and (view := _view_of(obj, reduction)):
            self._storages.append(obj.untyped_storage())
            self.views[id(self._storages[-1])].add(view)
        if isinstance(reduction, str):
            return []
        return [*reduction[1:3], *(list(items or ()) for items in reduction[3:5])]


def _ignore(obj: Any, state: Any) -> None:
    """Stand in the survey's pickle, which is never loaded."""


def _rebuilder_of(reduction: Any) -> tuple[Any, tuple[Any, ...]]:
    """Return the function that makes the tensor of a reduction, and its arguments."""
    function, arguments = reduction[:2]
    if getattr(function, "__name__", "") == _WITH_CLASS:
        return arguments[0], arguments[2]
    return function, arguments


def _view_of(tensor: Any, reduction: Any) -> View | None:
    """Return where a tensor is in its storage; None if its reduction has other tensors instead of one."""
    if isinstance(reduction, str):
        return None
    function, arguments = _rebuilder_of(reduction)
    if getattr(function, "__name__", "") not in _REBUILDERS or str(tensor.dtype) in _PACKED_DTYPES:
        return None
    if not tensor.untyped_storage().data_ptr():  # it has no memory
        return None
    _, offset, shape, strides = arguments[:4]
    return View(tensor.element_size(), offset, tuple(shape), tuple(strides))


def _moved(reduction: Any, storage: Any, view: View) -> Any:
    """Return a tensor's reduction with another place in another storage."""
    function, arguments = _rebuilder_of(reduction)
    torch = sys.modules["torch"]
    if isinstance(arguments[0], torch.TypedStorage):
        storage = torch.TypedStorage(wrap_storage=storage, dtype=arguments[0].dtype, _internal=True)
    arguments = (storage, view.offset, view.shape, view.strides, *arguments[4:])
    if function is not reduction[0]:
        arguments = (*reduction[1][:2], arguments, *reduction[1][3:])
    return reduction[0], arguments, *reduction[2:]
