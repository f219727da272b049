"""Pickles instances so that a reader that runs none of their code builds them whole, or refuses them.

Programs that read data from strangers run neither __setstate__ nor constructors. Many classes have these only
to keep pickles readable for other versions, or because they are frozen. So they run here, on copies, and the
pickle has the attributes that result.
"""

import pickle
import sys
import types

from pymw_worker import old_paths
from pymw_worker.pickling import raised, state_comparison

__name__ = old_paths.name_in_pickles(__name__)

_MAKE = object().__reduce_ex__(2)[0]  # calls __new__ of a class
_OWN = ("__reduce__", "__reduce_ex__", "__setstate__")
# With one of these, a pickle may have something other than an instance's attributes and contents.
_WRITING = ("__reduce__", "__reduce_ex__", "__getstate__", "__getnewargs__", "__getnewargs_ex__")
_CONTAINERS = (list, tuple, dict, set, frozenset)


def reducer(kind, copies=None):
    """Return the function that reduces instances of a class; None if pickle's own way is the same.

    copies: a Copies that finds out what unpickling would restore; None: nothing is restored.
    """
    if sys.version_info < (3, 8):
        return None
    base = raised.built_in(kind)
    has_keywords = hasattr(kind, "__getnewargs_ex__")
    if kind.__new__ is object.__new__ and base is object and not has_keywords:
        has_own = [name for name in _OWN if getattr(kind, name, None) is not getattr(object, name, None)]
        if has_own:
            return lambda value: _instance(value, copies)
        return None
    # Readers refuse a __setstate__ here unless they have a description, which expects the class's own pickle.
    if copies is not None and not hasattr(kind, "__setstate__") and kind not in pickle.dispatch_table:
        of_contents = ("__new__",) if base is object else ("__iter__", "items")
        if _defines(kind, _WRITING + of_contents):
            return lambda value: _constructed(value, copies)
    return _with_keywords if has_keywords else None


def _defines(kind, names):
    """Return whether Python code defines one of these methods. Those of named tuples do not count."""
    methods = [getattr(kind, name, None) for name in names]
    return bool([m for m in methods if type(m) is types.FunctionType and m.__module__ != "collections"])


def _own_attributes(value):
    """Return the attributes in an instance's dictionary (or None), and those in its slots."""
    return getattr(value, "__dict__", None), state_comparison.slots(value)


def _instance(value, copies):
    reduced = value.__reduce_ex__(2)
    attributes = _own_attributes(value)
    if not isinstance(reduced, tuple) or not _is_in(attributes, reduced):
        return reduced
    if copies is not None:
        try:
            attributes = copies.restored(value, reduced)
        except Unrestored:
            return reduced
    return _MAKE, (type(value),), attributes, None, None, furnish


def _is_in(attributes, reduced):
    """Return whether an instance's own pickle has each of its attributes unchanged, or would rebuild it.

    Other instances keep their own pickles, which is what the descriptions of libraries expect.
    """
    made_by = reduced[0]
    if made_by is not _MAKE and not isinstance(made_by, type):
        return False
    state = reduced[2] if len(reduced) > 2 and reduced[2] else {}
    if not isinstance(state, dict) or reduced[3:] not in ((), (None,), (None, None)):
        return False
    return not _omitted(attributes, reduced)


def _omitted(attributes, reduced):
    """Return the names of the attributes that a pickle lacks, other than numbers and texts."""
    own, state = _named(attributes), _named(len(reduced) > 2 and reduced[2])
    written = set([id(each) for each in tuple(reduced[1]) + tuple(state.values())])
    return [
        name for name in own if id(own[name]) not in written and type(own[name]) not in state_comparison.ATOMS
    ]


def _named(state):
    """Return the attributes in a state, which is a dictionary, or a pair of two if the class has slots."""
    by_name = {}
    parts = state if type(state) is tuple else (state,)
    for part in parts:
        if isinstance(part, dict):
            by_name.update(part)
    return by_name


def _constructed(value, copies):
    """Reduce an instance that has its own __new__, or whose class is based on a list, a float or the like.

    A reader takes the arguments and items for its contents and the state for all its attributes, although
    __new__, __init__, append and __setitem__ may convert the former and add to the latter.
    """
    kind, reduced = type(value), _with_keywords(value)
    if not _is_made_by_class(reduced, kind):
        return reduced
    make, args, state, items, entries = (reduced + (None,) * 3)[:5]
    items, entries = list(items or ()), list(entries or ())

    def form(make, args, state):
        return make, args, state, _iterator_or_none(items), _iterator_or_none(entries)

    given = args[1:] if make is _MAKE else args or ()  # the first argument of __new__ is the class
    contents = _contents(value)
    if contents is None or len(given) != len(contents[0]):  # only a description can build it
        return form(make, args, state)
    try:
        _check_contents(value, (given, items, dict(entries)), contents)
        if make is _MAKE and raised.built_in(kind) is object and _is_singleton(value):
            raise Unrestored("a singleton's identity")
        written = _named(state)
        if set(state_comparison.attributes(value)) - set(written):
            attributes = copies.restored(value, form(make, args, state))
            if set(_named(attributes)) - set(written):
                # Unlike copy, pickle sets the state after the items, so they change none of its attributes.
                attributes = [part and _updated(part, written) for part in attributes]
                return form(make, args, tuple(attributes)) + (furnish,)
    except Unrestored:
        name = "%s with %s" % (kind.__name__, sys.exc_info()[1])
        return form(with_unknown_part, (name, make, args), state)
    return form(make, args, state)


def _is_made_by_class(reduced, kind):
    """Return whether a reduction calls the class or its __new__, and has no state setter of its own."""
    if not isinstance(reduced, tuple) or len(reduced) > 5:
        return False
    return reduced[0] is _MAKE or reduced[0] is kind


def _iterator_or_none(elements):
    return iter(elements) if elements else None


def _check_contents(value, written, contents):
    """Raise Unrestored unless a pickle's arguments, items and entries are the value's own `_contents`."""
    given, items, entries = written
    if isinstance(value, set) and type(given[0]) is list:
        given = (set(given[0]),)
    if state_comparison.Comparison().difference((given, items, entries), contents) is not None:
        raise Unrestored("converted contents")


def _is_singleton(value):
    try:
        return type(value).__new__(type(value)) is value
    except Exception:  # it needs arguments
        return False


def _updated(attributes, newer):
    return dict([(name, newer.get(name, attributes[name])) for name in attributes])


def _contents(value):
    """Return the arguments, items and entries that make up a value's built-in base; None for other bases."""
    base = raised.built_in(type(value))
    if base is object:
        return (), [], {}
    if base is list:
        return (), list(list.__iter__(value)), {}
    if issubclass(base, dict):
        return (), [], dict(base.items(value))
    if base is set:
        return (set(set.__iter__(value)),), [], {}
    if base is tuple and hasattr(type(value), "_fields"):
        return tuple(tuple.__iter__(value)), [], {}
    if base is tuple or base in state_comparison.ATOMS:
        return base.__getnewargs__(value), [], {}
    return None


class Unrestored(Exception):
    """Raised with a part that only the code of an instance's class can restore."""


class _Copied(list):
    """The list to which copy.deepcopy appends each object as soon as its copy is complete.

    Attributes:
        originals: These objects, by the id of their copy.
        attributes: Pairs of a copy and the attributes that it had at that moment, for classes that may leave
            some out of their pickles.
    """

    def __init__(self, memo):
        list.__init__(self)
        self._memo = memo
        self.originals, self.attributes = {}, []

    def append(self, original):
        list.append(self, original)
        twin = self._memo.get(id(original), original)
        self.originals[id(twin)] = original
        if type(twin) not in _CONTAINERS and _defines(type(twin), _WRITING):
            self.attributes.append((twin, state_comparison.attributes(twin)))


class Copies(state_comparison.Comparison):
    """Runs constructors and __setstate__ on copies, since the program that reads the pickle will not.

    The copies are deep, because these methods may change the parts that they get. One memo for the whole
    value copies each part only once.
    """

    def __init__(self):
        state_comparison.Comparison.__init__(self)
        self._has_given_up = False
        self._memo = {}
        self._copied = self._memo[id(self._memo)] = _Copied(self._memo)

    def restored(self, value, reduced):
        """Return the attributes that unpickling gives an instance, as _own_attributes does.

        Raises Unrestored if it adds more than plain data and parts of the value.
        """
        if self._has_given_up:
            raise Unrestored("attributes that another instance restores")
        name = "parts that cannot be copied"
        try:
            import copy

            if hasattr(type(value), "__deepcopy__"):  # which unpickling does not call
                twin = copy._reconstruct(value, self._memo, *reduced)
            else:
                twin = copy.deepcopy(value, self._memo)
            own, theirs = _own_attributes(value), _own_attributes(twin)
            omitted = _omitted(own, reduced)  # perhaps because they cannot be pickled
            if not omitted and self.difference(own, theirs) is None:
                return own
            merged = theirs[0] and dict(theirs[0]), dict(theirs[1])
            for usual, restored in zip(own, merged):
                for key in restored or ():
                    name = "the part %r" % key
                    is_written = key in usual and key not in omitted
                    if is_written and self.difference(usual[key], restored[key]) is None:
                        restored[key] = usual[key]
                    else:
                        restored[key] = self._of_originals(restored[key])
            return merged
        except MemoryError:
            raise
        except Exception:
            raise Unrestored(name)

    def _of_originals(self, part):
        """Return plain data with the value's own parts in place of their copies. Raises ValueError."""
        kind, originals = type(part), self._copied.originals
        if kind in state_comparison.ATOMS:
            return part
        if id(part) in originals and self.difference(originals[id(part)], part) is None:
            return originals[id(part)]
        if kind not in _CONTAINERS:
            raise ValueError(kind)
        items = part.items() if kind is dict else part
        return kind([self._of_originals(each) for each in items])

    def give_up_if_entangled(self):
        """Return whether an instance has set attributes of another one, such as the link to its parent.

        That one's pickle may lack them, and may be written already. So from now on nothing is restored.
        """
        for twin, before in self._copied.attributes:
            now = state_comparison.attributes(twin)
            if [name for name in now if name not in before or before[name] is not now[name]]:
                self._has_given_up = True
        return self._has_given_up

    def instance(self, value):
        """Treat an object and its copy as equal: the object is checked separately when it is written."""
        return id(self._memo.get(id(value), value)), {}

    def _array(self, value, plain):
        if type(value) is not type(plain):
            return self.instance(value)
        return state_comparison.Comparison._array(self, value, plain)


def _with_keywords(value):
    """Reduce a value with the keywords of __new__, for which protocol 3 would have a functools.partial."""
    reduced = value.__reduce_ex__(
        2 if hasattr(type(value), "__getnewargs_ex__") else state_comparison.PROTOCOL
    )
    if getattr(reduced[0], "__name__", "") != "__newobj_ex__":
        return reduced
    cls, args, keywords = reduced[1]
    return (new, (cls, args, keywords)) + tuple(reduced[2:])


def by_name(module):
    """Reduce a module to its name. Some objects refer to the module of their array type."""
    return import_module, (module.__name__,)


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
