"""Reads the annotations of functions and classes. Since 3.14, Python evaluates them on first access.

if TYPE_CHECKING:
    from pandas import DataFrame
def rows(table: DataFrame): ...

master.submit(rows, table)  # cloudpickle reads rows.__annotations__, which raises NameError
"""

from __future__ import annotations

import gc
import importlib
import sys
from types import FunctionType
from typing import Any, ForwardRef

ARE_LAZY = sys.version_info >= (3, 14)
# Where modules and classes keep them, and the code that evaluates them. Only the result of `of` is sent.
NAMES = ("__annotations__", "__annotations_cache__", "__annotate__", "__annotate_func__")
_AS_VALUES = 1  # annotationlib.Format.VALUE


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


def kept_by(obj: Any) -> dict[str, Any] | None:
    """Return the dictionary in which a function or class keeps them; None until they are evaluated."""
    if not ARE_LAZY:
        return of(obj)
    if isinstance(obj, type):
        kept = vars(obj).get("__annotations__", vars(obj).get("__annotations_cache__"))
        return kept if type(kept) is dict else None
    # Only the collector shows a function's without evaluating them.
    others = set(map(id, (obj.__globals__, obj.__builtins__, obj.__kwdefaults__, vars(obj))))
    dictionaries = [each for each in gc.get_referents(obj) if type(each) is dict]
    return next((each for each in dictionaries if id(each) not in others), None)


class Unevaluated:
    """The annotations of a function or class as its definition has them, before anything has read them."""

    def __init__(self, obj: Any) -> None:
        is_class = isinstance(obj, type)
        self._annotate = vars(obj).get("__annotate_func__") if is_class else obj.__annotate__

    def result_in(self, annotations: dict[str, Any]) -> bool:
        """Return whether they evaluate to these. Doubt counts as a difference."""
        try:
            values = self._annotate(_AS_VALUES) if self._annotate else {}
            return list(values.items()) == list(annotations.items())
        except Exception:
            return False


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
