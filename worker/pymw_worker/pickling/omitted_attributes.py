"""Finds the attributes that a program has given to an object of numpy or pandas, whose pickles omit them.

The master sends them to tasks. The formats of results have no place for them, so a task reports their loss.
A class with its own methods for pickling has decided what belongs to its instances, and is left alone.
"""

import types

from pymw_worker.pickling import state_comparison

_FORGETFUL = ("ndarray", "DataFrame", "Series", "Index")
_LIBRARIES = ("numpy", "pandas")
_PICKLING_METHODS = ("__reduce__", "__reduce_ex__", "__getstate__", "__setstate__")
_OF_MEMMAP = ("filename", "mode", "offset")  # a copy is not in that file
_OF_MULTI_INDEX = ("sortorder",)  # its pickle has that
_COLLECTIONS = (list, tuple, set, frozenset)
_WITHOUT_PARTS = state_comparison.ATOMS + (type, types.ModuleType, types.FunctionType)

_receivers = []


def are_possible_in(kind):
    """Return whether the instances of a class may have attributes that their pickles lack."""
    if not _is_a(kind, _FORGETFUL):
        return False
    if kind.__name__ == "ndarray" and _is_of_libraries(kind):  # it takes no attributes
        return False
    return not any(_has_own_pickling(cls) for cls in kind.__mro__ if not _is_of_libraries(cls))


def of(obj):
    """Return the attributes of such an instance that are not the library's own."""
    kind = type(obj)
    bases = list(filter(_is_of_libraries, kind.__mro__))
    handled = _handled_by(kind)
    added = {}
    for name, value in state_comparison.attributes(obj).items():
        if isinstance(name, str) and name not in handled and not _is_internal(name, bases):
            added[name] = value
    return added


def report_to(receiver):
    """Let `report` call a function with each name. Only the processes of tasks have one."""
    _receivers[:] = [receiver]


def report(value):
    """Report the attributes that the tables and arrays in a returned value lose, as in "DataFrame.unit"."""
    for receiver in _receivers:
        try:
            for name in sorted(_lost_in(value)):
                receiver(name)
        except Exception:  # a check must not fail its task
            pass


def _lost_in(value):
    lost = set()
    seen = {}  # keeping the objects reserves their ids
    pending = [value]
    while pending:
        obj = pending.pop()
        kind = type(obj)
        if issubclass(kind, _WITHOUT_PARTS) or id(obj) in seen:
            continue
        seen[id(obj)] = obj
        if are_possible_in(kind):
            lost.update("%s.%s" % (kind.__name__, name) for name in of(obj) if not _may_be_cache(kind, name))
        else:
            pending.extend(_parts(obj))
    return lost


def _may_be_cache(kind, name):
    """Return whether an attribute is private or a cached property, as in many libraries' subclasses."""
    member = getattr(kind, name, None)
    return name.startswith("_") or (hasattr(member, "__get__") and not hasattr(member, "__set__"))


def _parts(obj):
    """Return what an object holds, unless it may restore that itself, as a model of statsmodels does."""
    kind = type(obj)
    if issubclass(kind, dict):
        return dict.values(obj)
    if issubclass(kind, _COLLECTIONS):
        return obj
    is_record = kind is getattr(types, "SimpleNamespace", None) or hasattr(kind, "__dataclass_fields__")
    if not is_record and any(map(_has_own_pickling, kind.__mro__)):
        return ()
    return state_comparison.attributes(obj).values()


def _handled_by(kind):
    """Return the names of the attributes that the library pickles, or omits on purpose."""
    if _is_a(kind, ["memmap"]):
        return _OF_MEMMAP
    if _is_a(kind, ["MultiIndex"]):
        return _OF_MULTI_INDEX
    declared = getattr(kind, "_metadata", ())
    return declared if isinstance(declared, (list, tuple)) else ()


def _is_internal(name, bases):
    """Return whether an attribute may belong to these classes of numpy or pandas."""
    if name.startswith("_") and len(bases) > 1:  # only ndarray keeps nothing in an instance
        listed = getattr(bases[0], "_internal_names_set", None)  # only tables list their private names
        if listed is None or name in listed or name == "_attrs":
            return True
    return any(name in vars(base) for base in bases)  # pandas caches accessors, such as `str`


def _has_own_pickling(cls):
    return cls is not object and any(name in vars(cls) for name in _PICKLING_METHODS)


def _is_a(kind, names):
    """Return whether a class is based on one of these. Asking a lazy module for them would load it."""
    return any(cls.__name__ in names and _is_of_libraries(cls) for cls in kind.__mro__)


def _is_of_libraries(cls):
    return str(getattr(cls, "__module__", "")).partition(".")[0] in _LIBRARIES
