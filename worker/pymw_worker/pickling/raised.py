"""Pickles exceptions so that they can be rebuilt without calling their constructors.

An ordinary pickle calls the class with `args`, which fails for classes with their own constructor, such as
`def __init__(self, code, where)`. Here an exception is written as its class, arguments and attributes, with
its cause and context. Attributes that cannot be pickled are left out. If its `__str__` needs one of
them, the rebuilt exception shows the worker's message.
"""

import re
import sys
import weakref

from pymw_worker import old_paths, text

__name__ = old_paths.name_in_pickles(__name__)

_HEAP_TYPE = 1 << 9  # Py_TPFLAGS_HEAPTYPE: a class that Python code has defined
_ADDRESS = re.compile(" at 0x[0-9a-fA-F]+")
_MESSAGE = "_pymw_message"  # the attribute with the message of an exception that cannot compute it any more
_printable_classes = weakref.WeakValueDictionary()  # by the id of their base, which they keep alive

# Replaces exceptions whose class cannot be imported here. The master sets its own class.
substitute = RuntimeError


def has_form(cls):
    """Return whether exceptions of a class can be rebuilt: not if the class is in a library's C code."""
    if not issubclass(cls, BaseException) or built_in(cls).__module__ not in ("builtins", "exceptions"):
        return False
    made_in_c = [base for base in cls.__mro__ if type(base.__dict__.get("__new__")) is type(len)]
    return not [base for base in made_in_c if base.__flags__ & _HEAP_TYPE]


def by_name(error, can_pickle=None):
    """Reduce an exception for programs that may lack its class, which is written as a name.

    Args:
        can_pickle: tells whether an argument or attribute can be pickled; None: all of them can.
    """
    cls = type(error)
    name = getattr(cls, "__qualname__", cls.__name__)
    module = "builtins" if cls.__module__ == "exceptions" else cls.__module__
    args, attributes, chain = _parts(error, can_pickle, without_address)
    words = without_address(text.message_of(error))
    return build_by_name, (module, name, words, args, attributes, chain)


def by_class(error, can_pickle=None):
    """Reduce an exception for a program that can unpickle the class itself."""
    cls = type(error)
    if issubclass(cls, Printable):  # its name leads to the original class
        cls = cls.__bases__[-1]
    return build, (cls,) + _parts(error, can_pickle, _same)


def without_address(value):
    """Return the value; remove memory addresses from text, because they would make replicas differ."""
    if isinstance(value, (text.TEXT, str)) and " at 0x" in value:
        return _ADDRESS.sub("", value)
    return value


def _same(value):
    return value


def _parts(error, can_pickle, clean):
    """Return (arguments, attributes, (cause, context, suppressed) or None)."""
    args = [clean(value) for value in _arguments(error)]
    attributes = dict([(name, clean(value)) for name, value in _attributes(error)])
    cause, context = [_python_attribute(error, name) for name in ("__cause__", "__context__")]
    if _python_attribute(error, "__suppress_context__") and context is not cause:
        context = None  # it is not displayed, and often depends on how a library works inside
    chain = [cause, context]
    if can_pickle is not None:
        # A single argument stands for the message, which may be a compiler's whole log, as in pyopencl.
        message = len(args) == 1 and text.message_of(error)
        args = [
            value if can_pickle(value) else without_address(message or _printable(value)) for value in args
        ]
        attributes = dict([(name, value) for name, value in attributes.items() if can_pickle(value)])
        chain = [value if can_pickle(value) else None for value in chain]
        if not _prints_with(type(error), tuple(args), attributes):
            attributes[_MESSAGE] = clean(text.message_of(error))
    if chain == [None, None]:
        return tuple(args), attributes, None
    return tuple(args), attributes, tuple(chain) + (_python_attribute(error, "__suppress_context__"),)


def _prints_with(cls, args, attributes):
    """Return whether an exception can be printed if it is built of these parts."""
    try:
        return is_printable(build(cls, args, attributes))
    except Exception:  # the program gets a substitute
        return True


def is_printable(error):
    """Return whether `str` and `repr` work for an exception. That runs code of its class."""
    try:
        str(error), repr(error)
    except:  # the class's own code may raise anything
        return False
    return True


def _python_attribute(error, name):
    """Return an attribute that Python itself sets, even if the class overrides it; None in Python 2."""
    place = BaseException.__dict__.get(name)
    if place is None:
        return None
    return place.__get__(error)


def _printable(value):
    try:
        return repr(value)
    except Exception:
        return "(a value that cannot be shown)"


def _arguments(error):
    """Return the arguments of the built-in constructor: more than `args` for an OSError with a file name."""
    try:
        return built_in(type(error)).__reduce__(error)[1]
    except Exception:
        return BaseException.__dict__["args"].__get__(error)


def _attributes(error):
    """Return (name, value) pairs from the instance's dictionary, its slots and built-in classes."""
    attributes = list(BaseException.__dict__["__dict__"].__get__(error).items())
    for cls in type(error).__mro__:
        if cls is ImportError and text.PYTHON_3:
            kept = [(name, cls.__dict__[name].__get__(error)) for name in ("name", "path")]
            attributes += [(name, value) for name, value in kept if value is not None]
        if cls.__flags__ & _HEAP_TYPE:
            for name, place in cls.__dict__.items():
                if type(place).__name__ == "member_descriptor":
                    try:
                        attributes.append((name, place.__get__(error)))
                    except AttributeError:  # it has no value
                        pass
    return attributes


def built_in(cls):
    """Return the built-in class that determines the memory layout of a class."""
    while cls.__flags__ & _HEAP_TYPE:
        cls = cls.__base__
    return cls


def build_by_name(module, name, words, args, attributes, chain=None):
    """Build an exception from its parts; a `substitute` with its name and message if its class is missing."""
    place = module
    if module == "builtins" and not text.PYTHON_3:
        place = "exceptions"
    try:
        __import__(place)
        cls = sys.modules[place]
        for part in name.split("."):
            cls = getattr(cls, part)
        return build(cls, args, attributes, chain)
    except Exception:
        return substitute(shown_as(module, name, words))


def shown_as(module, name, words):
    """Return an exception as text, like the last line of a traceback."""
    if module not in ("builtins", "__main__"):
        name = "%s.%s" % (module, name)
    return "%s: %s" % (name, words) if words else name


def build(cls, args, attributes, chain=None):
    """Build an exception from its parts without running code of its class. Raises TypeError."""
    base = built_in(cls)
    if not issubclass(base, BaseException):
        raise TypeError("%s is not an exception" % cls)
    error = base.__new__(cls, *args)
    try:
        base.__init__(error, *args)
    except Exception:  # they are arguments for the class's own constructor, not for the built-in one
        BaseException.__dict__["args"].__set__(error, args)
    furnish(error, attributes)
    if chain is not None:
        link(error, *chain)
    return error


def furnish(error, attributes):
    """Set the attributes of an exception without running code of its class."""
    own = BaseException.__dict__["__dict__"].__get__(error)
    for name, value in attributes.items():
        place = _slot(type(error), name)
        if place is None:
            own[name] = value
        else:
            place.__set__(error, value)
    if type(own.get(_MESSAGE)) is text.TEXT:
        show_message(error, own[_MESSAGE])


class Printable(object):
    """The first base of an exception that shows a message if its own class fails to."""

    __slots__ = ()

    def __init_subclass__(cls):
        """Keep the hooks of the exception's class from running."""

    def __str__(self):
        try:
            return super(Printable, self).__str__()
        except Exception:
            return _python_attribute(self, "__dict__").get(_MESSAGE, "")

    def __repr__(self):
        try:
            return super(Printable, self).__repr__()
        except Exception:
            return "%s(%r)" % (type(self).__name__, str(self))

    def __reduce_ex__(self, protocol):
        return by_class(self)


def show_message(error, message):
    """Let an exception show a message wherever its own methods fail. No code of its class runs.

    Python looks for these methods only in the class, so the exception gets a subclass with the same name.
    """
    cls = type(error)
    _python_attribute(error, "__dict__")[_MESSAGE] = message
    if issubclass(cls, Printable) or not cls.__flags__ & _HEAP_TYPE:
        return
    try:
        object.__dict__["__class__"].__set__(error, printable_subclass(cls))
    except TypeError:  # a compiled class may forbid subclasses
        pass


def printable_subclass(cls):
    """Return the class of the same name whose instances can show a message. Raises TypeError."""
    subclass = _printable_classes.get(id(cls))
    if subclass is None:
        names = {"__module__": cls.__module__, "__slots__": ()}
        names["__qualname__"] = getattr(cls, "__qualname__", cls.__name__)
        subclass = type.__new__(type(cls), cls.__name__, (Printable, cls), names)
        _printable_classes[id(cls)] = subclass
    return subclass


def _slot(cls, name):
    """Return the slot of an attribute; None if it is in the instance's dictionary."""
    for base in cls.__mro__:
        slot = base.__dict__.get(name)
        if type(slot).__name__ == "member_descriptor":
            return slot
    return None


def link(error, cause, context=None, suppressed=True):
    """Set cause and context, also of exceptions whose attributes cannot be set (frozen dataclasses)."""
    if text.PYTHON_3:
        BaseException.__dict__["__context__"].__set__(error, context)
        BaseException.__dict__["__cause__"].__set__(error, cause)
        BaseException.__dict__["__suppress_context__"].__set__(error, bool(suppressed))
