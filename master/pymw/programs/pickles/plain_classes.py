"""Recognizes the classes whose instances need no care: a table may have thousands, and pickle is quick.

@dataclass
class Star:
    mass: float        # the pickle of a Star has its class and its attributes, and no code runs for it
"""

from __future__ import annotations

import copyreg
from typing import Any

from pymw.programs.own_modules.module_origin import is_own

_WITHOUT_STATE = ("abc", "typing")  # the modules of bases such as ABC and Generic
_HOOKS = (
    *("__reduce__", "__reduce_ex__", "__getstate__", "__getnewargs__", "__getnewargs_ex__"),
    *("__getattr__", "__getattribute__", "__class__"),
)
_GENERATORS_OF_HOOKS = ("collections", "dataclasses")  # theirs only list the fields


def is_plain(kind: type) -> bool:
    """Return whether it is a class of the program whose pickles have just the instance's own references."""
    if kind in copyreg.dispatch_table or not is_own(kind.__module__):
        return False
    return all(map(_is_plain_base, kind.__mro__))


def _is_plain_base(cls: type) -> bool:
    if cls in (object, tuple) or cls.__module__ in _WITHOUT_STATE:
        return True
    hooks = [vars(cls)[name] for name in _HOOKS if name in vars(cls)]
    return is_own(cls.__module__) and all(map(_is_generated, hooks))


def _is_generated(hook: Any) -> bool:
    return getattr(hook, "__module__", None) in _GENERATORS_OF_HOOKS
