"""Sends the attributes that a program has given to an object of numpy or pandas, whose pickles omit them.

    TABLE.unit = "mm"
    master.submit(lambda: getattr(TABLE, "unit", "m"))  # "m", with the pickle that pandas writes

A class with its own methods for pickling has decided what belongs to its instances, and is left alone.
"""

from __future__ import annotations

import operator
import sys
from typing import Any

import cloudpickle

from pymw.programs.changes.immutable import ATOMS
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.qualified_names import module_name_of
from pymw.programs.pickles.reductions import with_state_setter
from pymw.system import doubts

_FORGETFUL = (("numpy", "ndarray"), ("pandas", "DataFrame"), ("pandas", "Series"), ("pandas", "Index"))
_LIBRARIES = ("numpy", "pandas")
_PICKLING_METHODS = frozenset(["__reduce__", "__reduce_ex__", "__getstate__", "__setstate__"])
_OF_MEMMAP = ("filename", "mode", "offset")  # a copy is not in that file

_warnings = doubts.Doubts()


def are_omitted_by(kind: type) -> bool:
    """Return whether the instances of a class may have attributes that their pickles lack."""
    if not kind.__dictoffset__ or not any(_is_a(kind, module, name) for module, name in _FORGETFUL):
        return False
    others = [cls for cls in kind.__mro__ if cls is not object and not _is_of_libraries(cls)]
    return all(_PICKLING_METHODS.isdisjoint(vars(cls).copy()) for cls in others)


def completed(obj: Any, reduction: tuple[Any, ...]) -> tuple[Any, ...]:
    """Return the reduction of such an instance, with the attributes that it has omitted."""
    attributes = {name: value for name, value in _added_to(obj).items() if _can_send(obj, name, value)}
    if not attributes:
        return reduction
    make, arguments, *state = reduction[:3]
    steps = []
    if state and state[0] is not None:
        steps.append(PickledCall(operator.methodcaller("__setstate__", state[0]), obj))
    # Not setattr, with which pandas would assign a column of that name.
    steps.append(PickledCall(operator.ior, PickledCall(vars, obj), attributes))
    # Loading the state performs the steps, so its setter need do nothing. Any worker can load this.
    return with_state_setter(make, arguments, steps, operator.is_)


def _added_to(obj: Any) -> dict[str, Any]:
    """Return the attributes of an instance that are not the library's own."""
    kind = type(obj)
    bases = list(filter(_is_of_libraries, kind.__mro__))
    has_private_state = len(bases) > 1  # of their classes, only ndarray keeps nothing in an instance
    handled = _OF_MEMMAP if _is_a(kind, "numpy", "memmap") else getattr(kind, "_metadata", ())
    if not isinstance(handled, list | tuple):
        handled = ()
    added = {}
    for name, value in vars(obj).copy().items():
        if name in handled or (has_private_state and name.startswith("_")):
            continue
        if not any(name in vars(base) for base in bases):  # pandas caches accessors, such as `str`
            added[name] = value
    return added


def _can_send(obj: Any, name: str, value: Any) -> bool:
    """Return whether an attribute can be pickled, and warn if not. The task may not need it."""
    if type(value) in ATOMS:
        return True
    try:
        cloudpickle.dumps(value, buffer_callback=lambda buffer: None)  # without copying arrays
    except Exception:
        message = (
            f"the attribute {name} of a {type(obj).__name__} is a {type(value).__name__} that cannot be "
            "sent, so tasks lack it: create it in the function if they need it"
        )
        _warnings.warn(message)
        return False
    return True


def _is_a(kind: type, module: str, name: str) -> bool:
    return issubclass(kind, getattr(sys.modules.get(module), name, ()))


def _is_of_libraries(cls: type) -> bool:
    return top_of(module_name_of(cls)) in _LIBRARIES
