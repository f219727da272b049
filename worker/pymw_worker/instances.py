"""Pickles instances as their attributes if their class's own pickle has no other information.

Programs that read data from strangers run neither __setstate__ nor constructors. Many classes have these only
to keep pickles readable for other versions, or because they are frozen.
"""

import sys

from pymw_worker import raised, states

_MAKE = object().__reduce_ex__(2)[0]  # calls __new__ of a class
_OWN = ("__reduce__", "__reduce_ex__", "__setstate__")
_CONTAINERS = (list, tuple, dict, set, frozenset)


def reducer(kind, copies=None):
    """Return the function that reduces instances of a class; None if pickle's own way is the same.

    copies: a Copies that finds out what unpickling would restore; None: nothing is restored.
    """
    if sys.version_info < (3, 8):
        return None
    if hasattr(kind, "__getnewargs_ex__"):
        return _with_keywords
    if kind.__new__ is not object.__new__ or raised.built_in(kind) is not object:
        return None
    if [name for name in _OWN if getattr(kind, name, None) is not getattr(object, name, None)]:
        return lambda value: _instance(value, copies)
    return None


def _instance(value, copies):
    reduced = value.__reduce_ex__(2)
    attributes = getattr(value, "__dict__", None), states.slots(value)
    if not isinstance(reduced, tuple) or not _is_in(attributes, reduced):
        return reduced
    if copies is not None:
        attributes = copies.restored(value, reduced, attributes)
    return attributes and (_MAKE, (type(value),), attributes, None, None, furnish) or reduced


class Copies(states.Comparison):
    """Runs constructors and __setstate__ on copies, since the program that reads the pickle will not.

    The copies are deep, because these methods may change the parts that they get. One memo for the whole
    value copies each part only once.
    """

    def __init__(self):
        states.Comparison.__init__(self)
        self._memo = {}

    def restored(self, value, reduced, attributes):
        """Return the attributes that unpickling gives an instance; None if it adds more than plain data."""
        try:
            import copy

            if hasattr(type(value), "__deepcopy__"):  # which unpickling does not call
                twin = copy._reconstruct(value, self._memo, *reduced)
            else:
                twin = copy.deepcopy(value, self._memo)
            theirs = getattr(twin, "__dict__", None), states.slots(twin)
            if self.difference(attributes, theirs) is None:
                return attributes
            return self._merged(attributes[0], theirs[0]), self._merged(attributes[1], theirs[1])
        except MemoryError:
            raise
        except Exception:
            return None

    def _merged(self, own, restored):
        """Return restored attributes; for those that are unchanged, the instance's own. Raises ValueError."""
        merged = restored and dict(restored)
        for name in restored or ():
            if name in own and self.difference(own[name], restored[name]) is None:
                merged[name] = own[name]
            elif not _is_plain(restored[name]):
                raise ValueError(name)
        return merged

    def instance(self, value):
        """Treat an object and its copy as equal: the object is checked separately when it is written."""
        return id(self._memo.get(id(value), value)), {}

    def _array(self, value, plain):
        if type(value) is not type(plain):
            return self.instance(value)
        return states.Comparison._array(self, value, plain)


def _is_plain(value):
    if type(value) not in _CONTAINERS:
        return type(value) in states.ATOMS
    parts = list(value) + (type(value) is dict and list(value.values()) or [])
    return not [each for each in parts if not _is_plain(each)]


def _with_keywords(value):
    """Write keywords of __new__, for which pickle would write a functools.partial in protocol 3."""
    reduced = value.__reduce_ex__(2)
    if getattr(reduced[0], "__name__", "") != "__newobj_ex__":
        return reduced
    cls, args, keywords = reduced[1]
    return (new, (cls, args, keywords)) + tuple(reduced[2:])


def by_name(module):
    """Reduce a module to its name. Some objects refer to the module of their array type."""
    return import_module, (module.__name__,)


def _is_in(attributes, reduced):
    """Return whether an instance's own pickle has each of its attributes unchanged, or would rebuild it."""
    made_by, args = reduced[:2]
    if made_by is not _MAKE and not isinstance(made_by, type):
        return False
    state = len(reduced) > 2 and reduced[2] or {}
    if not isinstance(state, dict) or reduced[3:] not in ((), (None,), (None, None)):
        return False
    written = set([id(each) for each in tuple(args) + tuple(state.values())])
    own = [each for part in attributes for each in (part or {}).values()]
    return not [each for each in own if id(each) not in written and type(each) not in states.ATOMS]


# Pickles call these functions: their names and parameters are part of the format.


def import_module(name):
    """Return a module."""
    __import__(name)
    return sys.modules[name]


def with_unknown_part(name, make, args):
    """Rebuild an object from its own pickle; `name` is the part that our form would have lost."""
    return make(*args)


def new(cls, args, keywords):
    """Return a new instance of a class."""
    return cls.__new__(cls, *args, **keywords)


def furnish(made, attributes):
    """Set an instance's attributes, in its dictionary and its slots."""
    if attributes[0]:
        made.__dict__.update(attributes[0])
    for name, value in attributes[1].items():
        object.__setattr__(made, name, value)
