"""Adds to a returned value's pickle what its library leaves out: added attributes, and a number's subclass.

    table.unit = "mm"                      # pandas' pickle lacks the attribute
    class Celsius(numpy.float64): ...      # numpy's pickle gives a plain float64

Values without such parts keep their bytes. Whatever is still lost is reported (omitted_attributes.py).
"""

import sys
import types

from pymw_worker.pickling import added_attributes, state_comparison

_OF_BASES = ("numpy", "builtins")
_NUMBER_KINDS = "biufcSU"  # of dtypes


def with_attributes(reduction, attributes):
    """Return a reduction that has no state, with these attributes as its state. It needs Python 3.8."""
    make, arguments, _, list_items, dict_items = (tuple(reduction) + (None, None, None))[:5]
    return make, arguments, attributes, list_items, dict_items, restore


def has_state(reduction):
    """Return whether a reduction leaves no place for attributes."""
    return len(reduction) > 2 and reduction[2] is not None


def is_data(kind, name, value):
    """Return whether a stranger may give an object this attribute: it hides no member, and is not private.

    A private one is accepted if the library keeps none of its own in such objects.
    """
    if [cls for cls in type(value).__mro__ if "__call__" in vars(cls)] or name.startswith("__"):
        return False
    if name.startswith("_") and not (added_attributes.are_all_added(kind) or numpy_base(kind)):
        return False
    members = [vars(cls)[name] for cls in kind.__mro__ if name in vars(cls)]
    hidden = [member for member in members if hasattr(type(member), "__get__")]
    return not [member for member in hidden if not _is_slot(member)]


def _is_slot(member):
    """Return whether a class's member is one of its `__slots__`, and no field of a compiled class."""
    return type(member) is types.MemberDescriptorType and "__slots__" in vars(member.__objclass__)


def with_data(reducer, can_pickle, sent):
    """Return a reducer that adds the attributes which readers accept from strangers.

    Args:
        sent: gets (id of the object, name) for each of them.
    """

    def reduce_with_data(obj):
        reduction, attributes = reducer(obj), {}
        for name, value in _added_to(obj).items():
            if is_data(type(obj), name, value) and can_pickle(value):
                attributes[name] = value
        if attributes and has_state(reduction) and _is_pickled_as_array(type(obj)):
            plain_class = sys.modules["numpy"].ndarray
            reduction = as_subclass, (type(obj), plain_class.view(obj, plain_class))
        if not attributes or has_state(reduction):
            return reduction
        sent.update([(id(obj), name) for name in attributes])
        return with_attributes(reduction, attributes)

    return reduce_with_data


def _added_to(obj):
    if added_attributes.are_possible_in(type(obj)):
        return added_attributes.of(obj)
    return state_comparison.attributes(obj)  # of a number


def _is_pickled_as_array(kind):
    """Return whether a class is derived from numpy's array, and its pickle has no more than a plain one."""
    numpy = sys.modules.get("numpy")
    return hasattr(numpy, "ndarray") and kind.__reduce__ is numpy.ndarray.__reduce__


def numpy_base(kind):
    """Return numpy's class of numbers or strings from which a class is derived; None for other classes."""
    numpy = sys.modules.get("numpy")
    if not (hasattr(numpy, "generic") and issubclass(kind, numpy.generic)) or kind.__module__ == "numpy":
        return None
    subclasses = [cls for cls in kind.__mro__ if cls.__module__ not in _OF_BASES]
    if any(map(added_attributes.has_own_pickling, subclasses)):
        return None
    bases = [cls for cls in kind.__mro__ if cls.__module__ == "numpy" and cls in numpy.sctypeDict.values()]
    return bases[0] if bases and numpy.dtype(bases[0]).kind in _NUMBER_KINDS else None


def of_number(number):
    """Reduce an instance of a class that has a `numpy_base`, without its attributes."""
    make, arguments = number.__reduce__()[:2]
    return as_subclass, (type(number), make(*arguments))


def is_plain_number(kind):
    """Return whether readers accept such a class from strangers: it has a name, and no hooks."""
    hooks = ("__hash__", "__eq__", "__del__", "__getattr__", "__getattribute__")
    subclasses = [cls for cls in kind.__mro__ if cls.__module__ not in _OF_BASES]
    has_hooks = [name for cls in subclasses for name in hooks if name in vars(cls)]
    return not has_hooks and "<" not in getattr(kind, "__qualname__", "<")


def keeps_class(number):
    """Return whether `of_number` gives an instance its class again."""
    try:
        make, arguments = of_number(number)
        return type(make(*arguments)) is type(number)
    except Exception:
        return False


# Pickles call these functions: their names and parameters are part of the format.


def restore(made, attributes):
    """Give an object attributes. Not with setattr, with which pandas would assign a column of that name."""
    for name, value in attributes.items():
        if type(getattr(type(made), name, None)).__name__ == "member_descriptor":
            object.__setattr__(made, name, value)
        else:
            dict.__setitem__(object.__getattribute__(made, "__dict__"), name, value)


def as_subclass(cls, plain):
    """Return a number, string or array of numpy as an instance of a subclass, without its constructor."""
    if type(plain) is sys.modules["numpy"].ndarray:
        return plain.view(cls)
    return type(plain).__new__(cls, plain)


def itself(value):
    """Return a value, so that a further state can follow its own."""
    return value
