"""Gives one pickled form to types that versions of Python and of libraries would pickle differently.

Replicas are compared by their bytes, and programs read pickles of other versions. Types that are not listed
here have the same pickles everywhere, or define their own.

Nothing is imported here: a value's module is loaded already, and the files of an unpacked Python may have
been removed while the task ran.
"""

import pickle
import sys
import types

from pymw_worker import old_paths, text
from pymw_worker.pickling import (
    added_attributes,
    arrays,
    frames,
    instances,
    methods,
    molecules,
    raised,
    returned_parts,
    tables,
    tensors,
    zones,
)

__name__ = old_paths.name_in_pickles(__name__)

_PATHS = ("PurePosixPath", "PosixPath", "PureWindowsPath", "WindowsPath")
# Immutable types: each occurrence is written, whether or not two are the same object.
_VALUES = (
    "datetime.date datetime.datetime datetime.time datetime.timedelta datetime.timezone decimal.Decimal "
    "uuid.UUID zoneinfo.ZoneInfo fractions.Fraction"
).split()
_BUILT_IN = (types.BuiltinFunctionType, types.ModuleType, type(len), type(range(0)), slice, type(Ellipsis))
_CHANGEABLE = arrays.CHANGEABLE + tuple(tables.CHANGEABLE) + frames.CHANGEABLE + molecules.CHANGEABLE
_CHANGEABLE += tensors.CHANGEABLE


class Forms(object):
    """The canonical reducers (forms) for the types in one pickle.

    Attributes:
        table: the reducers by class, as in a pickler's dispatch_table.
        copies: the instances.Copies on which reducers try classes' code; None if it must not run.
        forgetful: the classes whose pickles omit the attributes that were added to an instance.
        may_omit_attributes: whether the value has an instance with such an attribute.
        sent_attributes: (id of the instance, name) for those that the pickle has nevertheless.

    Args:
        can_pickle: as in raised.by_name.
        restore: as in values.dumps.
        can_add: tells whether the value of such an attribute can be pickled; None to add none.
    """

    def __init__(self, can_pickle=None, restore=True, can_add=None):
        self.table = pickle.dispatch_table  # that of copyreg; Python 2's pickler in C has no other
        if text.PYTHON_3:
            self.table = self.table.copy()
        self.has_errors = False
        self.forgetful = set()
        self.may_omit_attributes = False
        self.sent_attributes = set()
        self._can_add = can_add
        self._can_pickle = can_pickle
        self.copies = instances.Copies() if restore else None

    def learn(self, kind):
        """Add a class to the table if it has a form; return whether its objects are mutable."""
        # A class that is made at run time may have none, and the class of Cython's functions a descriptor.
        if not isinstance(kind.__module__, (str, text.TEXT)):
            return True
        if added_attributes.are_possible_in(kind):
            self.forgetful.add(kind)
        reducer = self._reducer(kind)
        is_value = kind in _BUILT_IN or "%s.%s" % (kind.__module__, kind.__name__) in _VALUES
        is_mutable = not is_value and (reducer in (None, _method) or reducer in _CHANGEABLE)
        if reducer is None and not is_value:
            reducer = instances.reducer(kind, self.copies)
        if kind in self.forgetful and (reducer is not None or kind not in pickle.dispatch_table):
            reducer = self.with_data(reducer)
        if reducer is not None:
            self.table[kind] = reducer
        return is_mutable or issubclass(kind, BaseException)

    def with_data(self, reducer):
        """Return a form with an object's added attributes, if possible. None stands for its own pickle."""
        if self._can_add is None or sys.version_info < (3, 8):
            return reducer
        return returned_parts.with_data(reducer or _own_pickle, self._can_add, self.sent_attributes)

    def _reducer(self, kind):
        if raised.has_form(kind):
            self.has_errors = True
            return lambda error: raised.by_name(error, self._can_pickle)
        return _standard_reducer(kind) or _library_reducer(kind)


def _standard_reducer(kind):
    """Return the form for a class of the standard library, or for an enumeration; None for others."""
    if kind.__module__ == "datetime" and kind.__name__ in ("datetime", "time"):
        return _moment if text.PYTHON_3 else None
    if kind.__module__.startswith("pathlib") and kind.__name__ in _PATHS:
        return _path
    if kind.__module__ == "fractions" and kind.__name__ == "Fraction":
        return _fraction
    if kind.__module__ == "builtins" and kind.__name__ in ("frozendict", "sentinel"):  # of Python 3.15
        return _frozendict if kind.__name__ == "frozendict" else reduce_sentinel
    if kind is types.MethodType:
        return _method if text.PYTHON_3 else None
    if kind is types.ModuleType or "_pymw_guarded" in vars(kind):  # see task_process/withheld.py
        return instances.by_name
    enum = sys.modules.get("enum")
    if enum is not None and issubclass(kind, getattr(enum, "Enum", ())):
        return _member
    return None


def _library_reducer(kind):
    for library in (arrays, tables, frames, molecules, tensors, zones):
        reducer = library.reducer(kind)
        if reducer is not None:
            return reducer
    return None


def _own_pickle(obj):
    return obj.__reduce_ex__(3)  # values.PROTOCOL


def _moment(moment):
    """Reduce a time with protocol 4: protocol 3 loses `fold`, which marks the repeated hour in autumn."""
    return moment.__reduce_ex__(4)


def _method(method):
    """Reduce a method to its name, as pickle does; to its function if the name leads to another method."""
    if methods.is_found_by_name(method):
        return method.__reduce__()
    if type(method.__func__) is not types.FunctionType:
        raise pickle.PicklingError("the method %s is not part of its object's class" % method.__name__)
    return method.__func__.__get__, (method.__self__,)  # as after `result.copy = MethodType(f, result)`


def _fraction(fraction):
    return fraction.__class__, (fraction.numerator, fraction.denominator)


def _frozendict(mapping):
    return type(mapping), (dict(mapping),)


def reduce_sentinel(sentinel):
    """Reduce a sentinel to its names. The task's copy of its module may lack it, as after an argument."""
    return find_sentinel, (sentinel.__module__, sentinel.__name__)


def _path(path):
    """Reduce a path. A relative one means the same on all systems, so their replicas must agree on it."""
    if path.__class__.__name__ == "WindowsPath" and not path.anchor:
        return make_path, ("PosixPath", path.as_posix())
    return make_path, (path.__class__.__name__, str(path))


def _member(member):
    """Reduce a member of an enumeration to its value if that is plain, else to its name."""
    cls, value = member.__class__, member._value_
    if type(value) in (int, text.TEXT) or cls.__members__.get(member._name_) is not member:
        return cls, (value,)
    return getattr, (cls, member._name_)


# Pickles call these functions: their names and parameters are part of the format.


def find_sentinel(module, name):
    """Return the sentinel of this name among a loaded module's globals. It runs none of the module's code."""
    loaded = sys.modules.get(module)
    if issubclass(type(loaded), types.ModuleType):
        for value in list(vars(types.ModuleType)["__dict__"].__get__(loaded).values()):
            kind = type(value)
            is_sentinel = type(kind) is type and (kind.__module__, kind.__name__) == ("builtins", "sentinel")
            if is_sentinel and (value.__module__, value.__name__) == (module, name):
                return value
    raise ValueError("the sentinel %s is not a global of the module %s" % (name, module))


def make_path(kind, path):
    """Return a path of this system; a pure one if it was pure, or has a meaning only on another system."""
    import pathlib  # novm: pickles with paths come only from Pythons that have it

    if kind not in _PATHS:
        raise ValueError("%s is not a kind of path" % kind)
    pure = pathlib.PureWindowsPath if "Windows" in kind else pathlib.PurePosixPath
    here = pathlib.Path().__class__
    if kind.startswith("Pure"):
        return pure(path)
    if issubclass(here, pure):
        return here(path)
    foreign = pure(path)
    # Without a drive, a path is not absolute on Windows: so the program's /data/a.csv comes back as it was.
    # A backslash in a name would become a separator.
    if foreign.is_absolute() or foreign.drive or "\\" in foreign.as_posix():
        return foreign
    return here(foreign.as_posix())
