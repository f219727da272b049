"""Reads the annotations of functions and classes. Since 3.14, Python evaluates them on first access.

if TYPE_CHECKING:
    from pandas import DataFrame
def rows(table: DataFrame): ...

master.submit(rows, table)  # cloudpickle reads rows.__annotations__, which raises NameError
"""

from __future__ import annotations

import importlib
import sys
from types import FunctionType
from typing import Any, ForwardRef

ARE_LAZY = sys.version_info >= (3, 14)
# Where modules and classes keep them, and the code that evaluates them. Only the result of `of` is sent.
NAMES = ("__annotations__", "__annotations_cache__", "__annotate__", "__annotate_func__")


def of(obj: Any) -> dict[str, Any]:
    """Return a function's or class's own annotations; a ForwardRef for those that are undefined here."""
    if not ARE_LAZY:
        # Reading the attribute of a class without annotations would add an empty dictionary to it.
        annotations = vars(obj).get("__annotations__") if isinstance(obj, type) else obj.__annotations__
        return annotations if type(annotations) is dict else {}
    library: Any = importlib.import_module("annotationlib")
    try:
        annotations = library.get_annotations(obj)
    except Exception:  # for example a name that is imported only for type checkers
        annotations = library.get_annotations(obj, format=library.Format.FORWARDREF)
    return dict(annotations)


def reduce_hint(hint: ForwardRef) -> Any:
    """Return how to pickle an undefined annotation, which would otherwise include its module's globals."""
    return ForwardRef, (hint.__forward_arg__,)


def evaluated(function: FunctionType) -> FunctionType:
    """Return a copy of a function whose annotations can be read without an exception."""
    copy = FunctionType(
        function.__code__,
        function.__globals__,
        function.__name__,
        function.__defaults__,
        function.__closure__,
    )
    for name in ("__kwdefaults__", "__module__", "__qualname__", "__doc__", "__type_params__"):
        setattr(copy, name, getattr(function, name))
    copy.__dict__.update(function.__dict__)
    copy.__annotations__ = of(function)
    return copy
