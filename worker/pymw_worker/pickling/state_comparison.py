"""Compares the states of two values, part by part.

`==` says too little: it ignores most attributes, an array's order and a dtype's metadata, and many classes
do not have it. No `__eq__` is called here, so one of the values may come from a stranger.
"""

import sys
import types

from pymw_worker import text
from pymw_worker.pickling import arrays

PROTOCOL = 3  # as in values.py
ATOMS = (type(None), bool, int, float, complex, text.BYTES, text.TEXT)
_NAMED = (type, types.ModuleType)
_WIDEST = {"i": "i8", "u": "u8"}


def slots(value):
    """Return the values of the slots that have one, by name."""
    by_name = {}
    for cls in type(value).__mro__:
        if "__slots__" not in cls.__dict__:
            continue
        for name, place in cls.__dict__.items():
            if type(place).__name__ == "member_descriptor":
                try:
                    by_name[name] = place.__get__(value)
                except AttributeError:
                    pass
    return by_name


def attributes(value):
    """Return an instance's attributes, those in slots as well, by name."""
    by_name = {}
    if type(value).__dictoffset__:
        by_name.update(object.__getattribute__(value, "__dict__") or ())
    by_name.update(slots(value))
    return by_name


class Comparison(object):
    """Finds where two values differ. Subclasses override `view` to ignore some differences.

    exact: False if types of numbers and sequences do not count, nor how an array is stored.
    """

    exact = True

    def __init__(self):
        self._met = {}  # pairs by their ids, which no other object gets while they are here

    def difference(self, first, second):
        """Return the names that lead to a part that differs, as a list; None if there is no such part."""
        waiting = [(first, second, None)]
        while waiting:
            a, b, path = waiting.pop()
            if a is b or (id(a), id(b)) in self._met:
                continue
            (a_itself, a_parts), (b_itself, b_parts) = self.view(a), self.view(b)
            unmatched = sorted(set(a_parts) ^ set(b_parts), key=str)
            if a_itself != b_itself or unmatched:
                self._met.clear()  # some of them have not been compared to their end
                return _names(path) + (unmatched[:1] if a_itself == b_itself else [])
            if a_parts:
                self._met[id(a), id(b)] = a, b
                waiting.extend([(a_parts[name], b_parts[name], (path, name)) for name in a_parts])
        return None

    def view(self, value):
        """Split a value into a summary that `==` can compare, and its parts by name."""
        kind = type(value)
        if kind in ATOMS:
            return self._summary_of_atom(value), {}
        if kind in (list, tuple):
            return (kind if self.exact else list), dict(enumerate(value))
        if kind is dict:
            return kind, _parts_of_dict(value)
        if kind in (set, frozenset):
            return kind, dict(enumerate(sorted(value, key=repr if self.exact else hash)))
        if kind is types.FunctionType:  # a __setstate__ may make the same lambda again
            return id(getattr(value, "__code__", value)), {}
        if issubclass(kind, _NAMED):
            return id(value), {}
        numpy = sys.modules.get("numpy")  # another thread may be importing it
        if issubclass(kind, getattr(numpy, "generic", ())):
            return self._numpy_scalar(value, numpy)
        if issubclass(kind, getattr(numpy, "ndarray", ())):
            return self._array(value, numpy.ndarray.view(value, numpy.ndarray))
        return self.instance(value)

    def _summary_of_atom(self, value):
        kind = type(value)
        if not self.exact:
            return "not a number" if value != value else (value,)
        if kind in (float, complex):  # unlike ==, this tells 0.0 from -0.0, and finds two NaNs equal
            return kind, repr(value)
        return kind, value

    def _numpy_scalar(self, value, numpy):
        if not self.exact and type(value.item()) in ATOMS and value.dtype.kind in "biufc":
            return self.view(value.item())
        return type(value), {"value": numpy.asarray(value)}

    def instance(self, value):
        """Return the view of any other object, from the contents of its pickle."""
        reduced = value.__reduce_ex__(PROTOCOL)
        if not isinstance(reduced, tuple):  # the name by which it is found
            return reduced, {}
        parts = dict(zip(("maker", "arguments", "state", "items", "entries"), reduced))
        for name in ("items", "entries"):
            parts[name] = list(parts.get(name) or ())
        if type(reduced[0]) is types.BuiltinFunctionType:  # a method of a class is another object each time
            parts["maker"] = reduced[0].__name__
        return type(value), parts

    def _array(self, value, plain):
        dtype, parts = plain.dtype, {}
        if self.exact:
            parts = {"dtype": _native(dtype), "order": arrays.order_of(plain)}
            parts.update(attributes(value))
        if dtype.names is not None:
            parts["fields"] = dict([(name, plain[name]) for name in dtype.names])
        elif dtype.hasobject:
            parts["elements"] = plain.ravel().tolist()
        else:
            wanted = _native(dtype) if self.exact else _WIDEST.get(dtype.kind, _native(dtype))
            parts["elements"] = arrays.bytes_of(plain.astype(wanted))
        return (type(value), plain.shape, dtype.kind), parts


def _parts_of_dict(value):
    """Return the parts of a dictionary by name: its own keys, unless they would need `__eq__`."""
    if [key for key in value if type(key) not in (text.TEXT, int)]:
        return {"keys": list(value), "values": list(value.values())}
    return value


def _native(dtype):
    """Return the dtype in this computer's byte order, which is how pickle returns arrays."""
    if dtype.isnative:
        return dtype
    return dtype.newbyteorder("=")


def _names(path):
    names = []
    while path is not None:
        path, name = path
        names.append(name)
    return names[::-1]
