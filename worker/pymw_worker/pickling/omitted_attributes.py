"""Reports the attributes that a returned value loses, because their library leaves them out of its pickles.

A result has those that can be pickled, and from a stranger only those that are data (returned_parts.py).
"""

import types

from pymw_worker import dictionaries
from pymw_worker.pickling import added_attributes, state_comparison

_ATOMS = frozenset(state_comparison.ATOMS)
_COLLECTIONS = (list, tuple, set, frozenset)
_WITHOUT_PARTS = state_comparison.ATOMS + (type, types.ModuleType, types.FunctionType)

CLASS = ".__class__"  # follows the name of a class whose instances lose it (lost_classes.py)

_receivers = []


def report_to(receiver):
    """Let `report` call a function with each name. Only the processes of tasks have one."""
    _receivers[:] = [receiver]


def report(value, sent=()):
    """Report the attributes that the objects in a returned value lose, as in "DataFrame.unit".

    Args:
        sent: (id of the object, name) for those that its pickle has.
    """
    try:
        names = sorted(_lost_in(value, sent)) if _receivers else []
    except Exception:  # a check must not fail its task
        return
    for name in names:
        report_name(name)


def report_name(name):
    """Report one attribute that a returned value loses."""
    for receiver in _receivers:
        try:
            receiver(name)
        except Exception:
            pass


def report_class(kind):
    """Report that the instances of a class come back with another one."""
    report_name(kind.__name__ + CLASS)


def _lost_in(value, sent):
    lost = set()
    seen = {}  # keeping the objects reserves their ids
    is_forgetful = {}  # by the id of a class
    pending = [value]
    while pending:
        obj = pending.pop()
        kind = type(obj)
        if issubclass(kind, _WITHOUT_PARTS) or id(obj) in seen:
            continue
        seen[id(obj)] = obj
        if id(kind) not in is_forgetful:
            is_forgetful[id(kind)] = added_attributes.are_possible_in(kind)
        if is_forgetful[id(kind)]:
            names = [name for name in _lost_by(obj) if (id(obj), name) not in sent]
            lost.update("%s.%s" % (kind.__name__, name) for name in names)
        parts = _parts(obj)
        if not _ATOMS.issuperset(map(type, parts)):  # quick for a million numbers
            pending.extend(parts)
    return lost


def _lost_by(obj):
    """Return the names of the added attributes that a copy of an object lacks."""
    added = added_attributes.of(obj)
    names = [name for name in added if not _may_be_cache(type(obj), name)]
    if not names:
        return names
    initial = _initial_attributes(obj)
    differ = state_comparison.Comparison().difference
    return [name for name in names if name not in initial or differ(added[name], initial[name]) is not None]


def _initial_attributes(obj):
    """Return the attributes that a copy gets if the pickle calls the class, as that of a Counter does."""
    make, arguments = obj.__reduce_ex__(state_comparison.PROTOCOL)[:2]
    return added_attributes.of(make(*arguments)) if make is type(obj) else {}


def _may_be_cache(kind, name):
    """Return whether an attribute is private or a cached property, as in many libraries' subclasses."""
    return name.startswith("_") or added_attributes.is_cached_property(kind, name)


def _parts(obj):
    """Return what an object holds, unless it may restore that itself, as a model of statsmodels does."""
    kind = type(obj)
    if issubclass(kind, dictionaries.DICTS):
        return dictionaries.values_of(obj)
    if issubclass(kind, _COLLECTIONS):
        return obj
    is_record = kind is getattr(types, "SimpleNamespace", None) or hasattr(kind, "__dataclass_fields__")
    if not is_record and any(map(added_attributes.has_own_pickling, kind.__mro__)):
        return ()
    return state_comparison.attributes(obj).values()
