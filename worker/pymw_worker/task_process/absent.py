"""Stand-ins for modules that this computer lacks, and for everything that a pickle takes from them.

A pickled function may refer to names that it never uses here: `plt` for a function that draws, `pymw.Master`
in an annotation. So the pickle is loaded all the same, and ModuleMissing is raised only when the task uses
such a name: calls it, computes with it, iterates over it, subclasses it.

An object of a library that is here in another version, such as an array of numpy 2 for numpy 1.24, is missed
at once: the functions of the library that is here would take its stand-in for data.

Every stand-in is a class, because a class can be used in `except`, in isinstance and in annotations. It has
no instances.
"""

import sys

from pymw_worker import text
from pymw_worker.errors import ModuleMissing

try:
    from abc import ABCMeta as _Meta  # so that a class can have both an abstract base and a stand-in  # novm
except ImportError:
    _Meta = type

_NAME, _CAUSE = "_pymw_absent_name", "_pymw_absent_cause"
_OTHER_VERSION = "_pymw_absent_in_this_version"
_PLAIN = (text.BYTES, text.TEXT, int, float, complex, list, tuple, dict, set, frozenset)

_loading = []  # not empty while a pickle is loaded


def begin():
    """Let each use of a stand-in return a stand-in, instead of raising, while a pickle is loaded."""
    _loading.append(True)


def end():
    """Let stand-ins raise ModuleMissing again. Call it once for each `begin`."""
    _loading.pop()


def stand_in(name, cause):
    """Return a stand-in for a module, or for something of one.

    Args:
        name: its full name, such as "numpy.random".
        cause: the exception that importing it raised.
    """
    is_here = name.split(".")[0] in sys.modules  # importing a part of it has loaded it, if it exists
    return _make(name, (Exception,), {_NAME: name, _CAUSE: cause, _OTHER_VERSION: is_here})


def subclass(name, bases, contents):
    """Return a class of the program whose bases contain a stand-in; None if they do not."""
    absent = [base for base in bases if isinstance(base, Absent)]
    if not absent:
        return None
    return _make(name, tuple(absent[:1]), dict(contents))


def _make(name, bases, contents):
    contents["__new__"] = staticmethod(_new)
    contents["__setstate__"] = staticmethod(_ignore)  # pickle calls it on what it takes for an instance
    begin()
    try:
        return Absent(str(name.split(".")[-1]), bases, contents)
    finally:
        end()


def _new(cls, *args, **kwargs):
    return cls()


def _ignore(*args):
    return None


class Absent(_Meta):
    """The class of all stand-ins."""

    def __new__(mcs, name, bases, contents, **keywords):
        """Create a stand-in. Raise ModuleMissing if the task itself subclasses one."""
        if not _loading:
            for base in bases:
                if isinstance(base, Absent):
                    base._used()
        return _Meta.__new__(mcs, name, bases, contents)

    def __init__(cls, name, bases, contents, **keywords):
        _Meta.__init__(cls, name, bases, contents)

    def _used(cls, *args, **kwargs):
        """Raise ModuleMissing; while a pickle is loaded, return a stand-in for the result instead."""
        if _loading:
            return cls
        raise cls._missing()

    def _missing(cls):
        cause = getattr(cls, _CAUSE)
        reason = text.reason(cause)
        if not isinstance(cause, ImportError):
            reason = "%s: %s" % (cause.__class__.__name__, reason)
        missing = ModuleMissing(
            "the task uses %s, which Python %d.%d on this computer cannot import: %s"
            % ((getattr(cls, _NAME),) + tuple(sys.version_info[:2]) + (reason,))
        )
        missing.__cause__ = cause
        return missing

    def __call__(cls, *args, **kwargs):
        """Act as `_used`, but raise even during loading if the library has another version."""
        if getattr(cls, _OTHER_VERSION):
            raise cls._missing()
        return cls._used()

    def __getattr__(cls, name):
        if name.startswith("__") and name.endswith("__") and name != "__version__":
            raise AttributeError(name)  # Python looks for its special methods
        if name == "__version__":
            return cls._used()
        part = stand_in("%s.%s" % (getattr(cls, _NAME), name), getattr(cls, _CAUSE))
        type.__setattr__(cls, name, part)  # the same one each time
        return part

    def __eq__(cls, other):
        if isinstance(other, _PLAIN):
            cls._used()
        return cls is other

    def __ne__(cls, other):
        return not cls == other

    def __hash__(cls):
        return id(cls)


# Results of operators while a pickle is loaded, where Python does not allow a stand-in.
_ANSWERS = {
    "bool": True,
    "nonzero": True,
    "contains": False,
    "len": 0,
    "index": 0,
    "int": 0,
    "float": 0.0,
    "iter": iter(()),
    "str": "",
    "format": "",
}


def _define_operators():
    """Let every operator on a stand-in raise ModuleMissing, except `|`, which annotations use."""
    binary = "add sub mul matmul truediv floordiv div mod divmod pow lshift rshift and xor".split()
    names = ["r" + name for name in binary] + binary
    names += "neg pos abs invert getitem setitem delitem lt le gt ge enter exit".split()
    for name in names + list(_ANSWERS):
        setattr(Absent, "__%s__" % name, _operator(name))


def _operator(name):
    def used(cls, *args, **kwargs):
        return _ANSWERS.get(name, cls._used())

    return used


_define_operators()
