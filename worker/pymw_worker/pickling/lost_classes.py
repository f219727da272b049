"""Finds the objects whose copies have another class, because a library's pickle ignores its subclasses.

class Celsius(numpy.float64): ...
pickle.loads(pickle.dumps(Celsius(20)))    # a plain float64
"""

import itertools
import pickle

_DEPTH = 3  # of the tuples in a reduction, in which libraries name the class
_WIDTH = 20


def is_lost(obj, reduction=None):
    """Return whether an object's copy has another class, given its reduction if that is at hand."""
    kind = type(obj)
    try:
        if not _inherits_foreign_reducer(kind):
            return False
        if reduction is not None and _mentions(reduction[:3], kind, _DEPTH):
            return False
        reduction = obj.__reduce_ex__(2)
        if type(reduction) is not tuple or _mentions(reduction[:3], kind, _DEPTH):
            return False
        make, arguments = reduction[:2]
        return type(make(*arguments)) is not kind  # an argument may lead to the class, as a dtype does
    except Exception:  # pickling reports that
        return False


def _inherits_foreign_reducer(kind):
    """Return whether a class leaves its pickles to a base from another package, which may not know it."""
    if issubclass(kind, type) or kind in pickle.dispatch_table:
        return False
    for cls in kind.__mro__[:-1]:
        if "__reduce__" in vars(cls) or "__reduce_ex__" in vars(cls):
            return _package_of(cls) != _package_of(kind)
    return False


def _mentions(part, kind, depth):
    """Return whether a part of a reduction is the class, or has it near its top."""
    if part is kind:
        return True
    if type(part) is dict:
        part = tuple(itertools.islice(part.values(), _WIDTH))
    if type(part) is not tuple or not depth:
        return False
    return any(_mentions(inner, kind, depth - 1) for inner in part[:_WIDTH])


def _package_of(cls):
    return str(cls.__module__).partition(".")[0]
