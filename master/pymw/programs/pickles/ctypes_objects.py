"""Pickles the libraries, functions and types of ctypes, which pickle refuses.

libm = ctypes.CDLL("libm.so.6")
libm.cos.restype = ctypes.c_double
def cosine(x):
    return libm.cos(ctypes.c_double(x))
master.submit(cosine, 0.0)  # the task loads the library again, and needs the same restype
"""

from __future__ import annotations

import functools
import operator
import sys
from typing import Any

from pymw.programs.pickles import sent_helpers
from pymw.programs.pickles.reductions import with_state_setter
from pymw.system import shared_tables

_FLAG_USE_ERRNO = 8
_FLAG_PYTHON_API = 4


def reduce_object(obj: Any) -> Any:
    """Return how to pickle a library or a function pointer; None for other objects."""
    ctypes: Any = shared_tables.imported_module("ctypes")
    if ctypes is None:
        return None
    if isinstance(obj, ctypes.CDLL):
        return _reduce_library(obj, ctypes)
    if isinstance(obj, ctypes._CFuncPtr) and obj._objects:
        return _reduce_function_pointer(obj, ctypes)
    return None


def _reduce_library(library: Any, ctypes: Any) -> Any:
    use_errno = bool(library._FuncPtr._flags_ & _FLAG_USE_ERRNO)
    library_type: Any = type(library)
    load = functools.partial(library_type, use_errno=use_errno)
    attributes = vars(library).copy()
    functions = {name: value for name, value in attributes.items() if isinstance(value, ctypes._CFuncPtr)}
    return with_state_setter(load, (library._name,), functions, sent_helpers.set_attributes)


def _reduce_function_pointer(pointer: Any, ctypes: Any) -> Any:
    signature = {}
    for name in ("argtypes", "restype", "errcheck"):
        value = getattr(pointer, name)
        if value is not None or name == "restype":  # there, None means void
            signature[name] = value
    origin = pointer._objects["0"]  # its library, or the Python function that it calls
    if isinstance(origin, ctypes.CDLL):
        return with_state_setter(getattr, (origin, pointer.__name__), signature, sent_helpers.set_attributes)
    return with_state_setter(type(pointer), (origin,), signature, sent_helpers.set_attributes)


def reduce_derived_type(cls: Any) -> Any:
    """Return how to pickle a pointer, array or function type that ctypes has derived; None for others."""
    metaclass = type(cls).__name__
    if metaclass == "PyCPointerType" and hasattr(cls, "_type_"):
        return sys.modules["ctypes"].POINTER, (cls._type_,)
    if metaclass == "PyCArrayType" and hasattr(cls, "_length_"):
        return operator.mul, (cls._type_, cls._length_)
    if metaclass == "PyCFuncPtrType" and hasattr(cls, "_argtypes_"):
        factory = "PYFUNCTYPE" if cls._flags_ & _FLAG_PYTHON_API else "CFUNCTYPE"
        return getattr(sys.modules["ctypes"], factory), (cls._restype_, *cls._argtypes_)
    return None


def is_structure(cls: Any) -> bool:
    """Return whether it is a subclass of Structure or Union."""
    return type(cls).__module__ == "_ctypes" and type(cls).__name__ in ("PyCStructType", "UnionType")


def reduce_structure(cls: type) -> Any:
    """Return how to pickle the program's Structure or Union. Its fields come last: they may point to it."""
    fields = {}
    if "_fields_" in vars(cls):
        fields["_fields_"] = vars(cls)["_fields_"]
    field_names = {name for name, *_ in fields.get("_fields_", ())}
    left_out = {"_fields_", "__dict__", "__weakref__", *field_names}
    body = {name: value for name, value in vars(cls).copy().items() if name not in left_out}
    arguments = cls.__module__, cls.__qualname__, sent_helpers.make_class, (cls.__name__, cls.__bases__, body)
    return with_state_setter(sent_helpers.find_or_make, arguments, fields, sent_helpers.set_attributes)
