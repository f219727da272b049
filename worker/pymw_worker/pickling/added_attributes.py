"""Finds the attributes that a program has given to an object whose library leaves them out of its pickle.

    table.mode = "mm"     # pandas pickles neither this attribute, which hides a method,
    table.unit = "mm"     # nor this one
    column.str.upper()    # pandas 2 caches `str` in the instance: that entry is its own

An instance's entry belongs to the library only if the library has put it there. A class with its own methods
for pickling has decided what belongs to its instances, and is left alone.
"""

import types
import weakref

# By package, the classes whose pickles have none of their instances' attributes, or only the library's.
_FORGETFUL = {
    "collections": ("Counter", "defaultdict"),
    "datetime": ("date", "time", "timedelta"),
    "decimal": ("Decimal",),
    "fractions": ("Fraction",),
    "numpy": ("ndarray",),
    "pandas": ("DataFrame", "Index", "Series"),
    "pathlib": ("PurePath",),
}
_FORGETFUL_NAMES = frozenset([name for names in _FORGETFUL.values() for name in names])
_PICKLING_METHODS = ("__reduce__", "__reduce_ex__", "__getstate__", "__setstate__")
# By class, the attributes that its library sets besides the private ones.
_OWN_NAMES = {
    "memmap": ("filename", "mode", "offset"),  # a copy is not in that file
    "MultiIndex": ("sortorder",),  # its pickle has that
}
_UNLISTED_OF_TABLES = ("_attrs", "_metadata", "_typ")  # `_internal_names_set` may lack these

_layouts = weakref.WeakKeyDictionary()  # by class


def are_possible_in(kind):
    """Return whether the instances of a class may have attributes that their pickles lack."""
    for cls in kind.__mro__:
        if cls.__name__ in _FORGETFUL_NAMES:  # the quick way for most classes
            return _layout_of(kind) is not None
    return False


def of(obj):
    """Return the attributes of such an instance that are not the library's own."""
    return _layout_of(type(obj)).added_to(obj)


def are_all_added(kind):
    """Return whether a class is forgetful, and its library itself keeps no attributes in the instances."""
    return bool(are_possible_in(kind)) and _layout_of(kind).is_empty


def is_own_name(kind, name):
    """Return whether the library of a forgetful class keeps something in its instances under this name."""
    return name in _layout_of(kind).own_names


def is_cached_property(kind, name):
    """Return whether a class computes an attribute, and may then keep it in the instance."""
    member = getattr(kind, name, None)
    is_method = hasattr(member, "__call__")  # noqa: B004  Python 3.0 lacks `callable`
    return hasattr(member, "__get__") and not (hasattr(member, "__set__") or is_method)


def has_own_pickling(cls):
    """Return whether a class itself defines how its instances are pickled."""
    return cls is not object and any(name in vars(cls) for name in _PICKLING_METHODS)


def _layout_of(kind):
    """Return the _Layout of a class; None if its instances' pickles omit nothing."""
    try:
        return _layouts[kind]
    except KeyError:
        pass
    library = _forgetful_library(kind)
    others = [cls for cls in kind.__mro__[:-1] if _package_of(cls) != library]
    takes_attributes = others or kind.__dictoffset__
    layout = None
    if library and takes_attributes and not any(map(has_own_pickling, others)):
        layout = _Layout(kind, library)
    _layouts[kind] = layout
    return layout


class _Layout(object):
    """Tells the library's entries in the instances of one class from those of the program."""

    def __init__(self, kind, library):
        bases = [cls for cls in kind.__mro__ if _package_of(cls) == library]
        self._has_dictionary = bool(kind.__dictoffset__)
        self._slots = [name for cls in kind.__mro__ if cls not in bases for name in _slots_of(cls)]
        self.own_names = set([name for cls in bases for name in _OWN_NAMES.get(cls.__name__, ())])
        self._is_table = hasattr(bases[0], "_internal_names_set")
        if self._is_table:
            self.own_names.update(bases[0]._internal_names_set, _UNLISTED_OF_TABLES)
        # An Index or a masked array has private attributes that its library does not list.
        self._owns_private = library in ("numpy", "pandas") and len(bases) > 1 and not self._is_table
        self.is_empty = len(bases) == 1 and library in ("collections", "numpy")

    def added_to(self, obj):
        """Return the program's attributes of an instance."""
        entries = self._entries_of(obj)
        if self.own_names.issuperset(entries):  # the quick way for most instances
            return {}
        added = {}
        for name, value in list(entries.items()):
            if name not in self.own_names and isinstance(name, str) and not self._is_own(obj, name, value):
                added[name] = value
        return added

    def _entries_of(self, obj):
        entries = {}
        if self._has_dictionary:
            entries = object.__getattribute__(obj, "__dict__") or entries
        if self._slots:
            entries = dict(entries)
        for name in self._slots:
            try:
                entries[name] = object.__getattribute__(obj, name)
            except AttributeError:  # it has no value
                pass
        return entries

    def _is_own(self, obj, name, value):
        if self._owns_private and name.startswith("_"):
            self.own_names.add(name)  # so that the next instance takes the quick way
            return True
        if self._is_table and name in obj._metadata:  # pandas pickles these
            return True
        return _is_cached_accessor(type(obj), name, value)


def _is_cached_accessor(kind, name, value):
    member = next((vars(cls)[name] for cls in kind.__mro__ if name in vars(cls)), None)  # novm
    if type(member).__name__ != "CachedAccessor":  # pandas 3 has none
        return False
    # Not isinstance: the accessor `dt` creates an instance of another class of its module.
    return type(value).__module__ == getattr(kind, name).__module__


def _slots_of(cls):
    return [name for name, member in vars(cls).items() if type(member) is types.MemberDescriptorType]


def _forgetful_library(kind):
    """Return the package of a class's forgetful base, or None. A lazy module is not asked, and stays so."""
    for cls in kind.__mro__:
        package = _package_of(cls)
        if cls.__name__ in _FORGETFUL.get(package, ()):
            return package
    return None


def _package_of(cls):
    return str(getattr(cls, "__module__", "")).partition(".")[0]
