"""Canonical pickles: equal bytes for equal values, however and in whichever process a value was made.

An ordinary pickle depends on more than the value: on which equal parts are the same object (two equal strings
in a source file are, but not if one was read from a file), and on the order in which a set iterates. Here

* texts, numbers, tuples and other immutable values are written each time that they occur. Only mutable
  objects, such as lists, dictionaries and arrays, are written once and referred to afterwards;
* sets and frozensets are written in the order of their elements' own canonical bytes;
* types whose pickles differ between versions of Python or of libraries have one form (reducers.py);
* dictionaries keep their order, because the caller can see it. It is the same in all replicas, because tasks
  run with PYTHONHASHSEED=0;
* classes and functions that were sent by value in a code bundle are written by their names in the user's
  program, such as __main__.NAME. So a value never contains code.

Values that would become far too large without references (x = (x, x), sixty times) and sets that contain
themselves get an ordinary pickle.

The protocol is 3 under Python 3. Protocol 4 divides a pickle into frames, in different places under
Python 3.6 and 3.7, so that equal values would have different bytes; it adds only strings of 4 GiB and more.
Protocol 2 writes bytes as Latin-1 text. Python 2 has no newer one than 2, but see like_python_3.py.
"""

import pickle
import sys
import types

from pymw_worker import text
from pymw_worker.errors import Unreturnable
from pymw_worker.pickling import (
    added_attributes,
    batches,
    lost_classes,
    omitted_attributes,
    returned_parts,
    state_comparison,
    value_paths,
)
from pymw_worker.pickling.reducers import Forms

if text.PYTHON_3:
    PROTOCOL = 3
    _PurePickler = pickle._Pickler
else:
    import cPickle

    PROTOCOL = 2
    _PurePickler = pickle.Pickler

# Limits of a pickle without a memo: this many bytes always, and this many times the memoised pickle. The
# count includes the bytes of strings, and a few for each object.
ALLOWANCE = 1 << 24
FACTOR = 16
OBJECT = 8

_STRINGS = {text.BYTES: 1, text.TEXT: 1}
_IMMUTABLE = dict.fromkeys(state_comparison.ATOMS + (tuple,))
_SETS = {set: 1, frozenset: 1}
# The containers for which this Python's pickler in C may write other batches than canonical pickles have.
_BATCHED = {list: 1, dict: 1} if sys.version_info >= (3, 15) else {}
_WORTH_A_PICKLER = 50  # values; it must be over three, because a shorter tuple has no MARK
_LARGEST_BATCH = 1 << 24  # as a _Survey counts; the pickler in C makes two copies of a batch
_NAMED = (type, types.FunctionType)
_HEAP_TYPE = 1 << 9  # Py_TPFLAGS_HEAPTYPE: a class that Python code has defined
_TUPLE_MAKERS = ("collections", "typing")  # the modules whose methods any class of named tuples may have
_CREATED = "__pymw_made__"  # marks modules that this one has created


class _TooLarge(Exception):
    """Raised when more has been written than the budget allows."""


def dumps(value, restore=True):
    """Return the canonical pickle of a value. Raises Unreturnable or MemoryError.

    restore: whether __setstate__ and constructors may run on copies (instances.Copies). It must be False for
    a value that a stranger has sent.
    """
    # Parts are tried singly only after a failure: a thousand objects' attributes may share a large one.
    forms = Forms(None, restore, lambda attribute: True)
    try:
        try:
            return _dumps(value, forms)
        except MemoryError:
            raise
        except:  # includes SystemExit, which the value's own code may raise
            if not (forms.has_errors or forms.sent_attributes):
                raise
            return _dumps(value, Forms(_can_pickle, restore, _can_add))
    except MemoryError:
        raise
    except:
        error = sys.exc_info()[1]
        message = "a value of type %s cannot be pickled: %s" % (type_name(value), text.reason(error))
        raise Unreturnable(message + _remedy(value))


def _remedy(value):
    """Return the end of a message that names the part of a value that cannot be pickled; "" if unknown."""
    forms = Forms(None, False)
    survey = _RememberingSurvey(forms, None, {})
    try:
        try:
            _pickled(_fast_pickler, value, survey, forms, False)
            return ""
        except Exception:
            path = value_paths.path_to(survey.last, value)
    except:  # the value's own code may raise anything
        return ""
    if not path:
        return ""
    is_code = isinstance(survey.last, (types.FunctionType, types.MethodType))
    kind = "code, which cannot come back from a volunteer" if is_code else "a " + type_name(survey.last)
    return "; value%s is %s: in the task, set it or the object that has it to None" % (path, kind)


def _can_pickle(value):
    try:
        _dumps(value, Forms(None, False))
    except:
        return False
    return True


def _can_add(attribute):
    """Return whether an attribute's value can be pickled. Unlike `_can_pickle`, it reports no losses."""
    try:
        _within_limits(attribute, Forms(None, False))
    except Exception:
        return False
    return True


def _dumps(value, forms):
    data = _within_limits(value, forms)
    if forms.may_omit_attributes:
        omitted_attributes.report(value, forms.sent_attributes)
    if forms.copies is not None and forms.copies.give_up_if_entangled():
        return _within_limits(value, forms)
    return data


def _within_limits(value, forms):
    try:
        return _canonical(value, forms, ALLOWANCE)
    except _TooLarge:
        ordinary = _ordinary(value, forms)
    except RuntimeError:  # a set that contains itself; Python 2's RecursionError is a RuntimeError
        return _ordinary(value, forms)
    try:
        return _canonical(value, forms, FACTOR * len(ordinary))
    except _TooLarge:
        return ordinary


def _canonical(value, forms, budget):
    survey = _Survey(forms, budget)
    data = _pickled(_fast_pickler, value, survey, forms, True)
    known = _Survey(forms, budget, survey.met_twice)
    if survey.met_twice or survey.has_sets:
        return _pickled(_OrderingPickler, value, known, forms, False)
    if survey.has_other_batches:
        return _pickled(_BatchingPickler, value, known, forms, False)
    return data


def _ordinary(value, forms):
    return _pickled(_fast_pickler, value, _Survey(forms, None, {}), forms, False)


def _pickled(make_pickler, value, survey, forms, without_memo):
    stream = text.BytesIO()
    pickler = make_pickler(stream, survey, forms)
    pickler.fast = without_memo
    pickler.dump(value)
    return stream.getvalue()


def _fast_pickler(stream, survey, forms):
    """Return a pickler in C. Under Python 3 it looks for persistent_id in its class."""
    if text.PYTHON_3:
        own = {"persistent_id": staticmethod(survey.look()), "dispatch_table": forms.table}
        return type("Pickler", (pickle.Pickler,), own)(stream, PROTOCOL)
    pickler = cPickle.Pickler(stream, PROTOCOL)
    pickler.persistent_id = survey.look()
    return pickler


class _OrderingPickler(_PurePickler):
    """Writes sets in the order of their elements' bytes, and refers only to mutable objects.

    The pickler in C cannot do either.
    """

    dispatch = _PurePickler.dispatch.copy()

    def __init__(self, stream, survey, forms):
        _PurePickler.__init__(self, stream, PROTOCOL)
        self.persistent_id = survey.look()
        self.dispatch_table = forms.table
        self.forms = forms
        self.met_twice = survey.met_twice

    def memoize(self, obj):
        if id(obj) in self.met_twice:
            _PurePickler.memoize(self, obj)

    def save_set(self, obj):
        ordered = list(obj)
        if len(ordered) > 1:
            ordered.sort(key=lambda element: _canonical(element, self.forms, ALLOWANCE))
        self.save_reduce(type(obj), (ordered,), obj=obj)

    dispatch[set] = save_set
    dispatch[frozenset] = save_set


class _BatchingPickler(_OrderingPickler):
    """Writes what the pickler in C does up to Python 3.14, for a value that shares no part."""

    dispatch = _OrderingPickler.dispatch.copy()

    def save_container(self, obj):
        self.write(pickle.EMPTY_LIST if type(obj) is list else pickle.EMPTY_DICT)
        batches.write_items(obj, self.write, self.save_all)

    def save_all(self, values):
        """Write values in turn. The pickler in C is several times as fast, if it writes the same."""
        data = len(values) >= _WORTH_A_PICKLER and self._pickled_in_c(values)
        if data:
            self.write(data)
            return
        for value in values:
            self.save(value)

    def _pickled_in_c(self, values):
        """Return the opcodes for some values; None if they may differ, or if their copies would be large."""
        survey = _Survey(self.forms, _LARGEST_BATCH)
        try:
            data = _pickled(_fast_pickler, tuple(values), survey, self.forms, True)
        except _TooLarge:
            return None
        if survey.met_twice or survey.has_sets or survey.has_other_batches:
            return None
        return data[3:-2]  # without PROTO, its number and MARK, and without TUPLE and STOP

    dispatch[list] = save_container
    dispatch[dict] = save_container


class _Survey(object):
    """Examines each object before it is written.

    Attributes:
        met_twice: The mutable objects that occur more than once, by id. Unless they are given, each is
            written only the first time, so that the survey of an object that contains itself ends.
        has_sets: Whether the value has a set.
        has_other_batches: Whether the pickler in C ends one of its lists or dictionaries in another way.
    """

    def __init__(self, forms, budget, met_twice=None):
        self.has_sets = self.has_other_batches = False
        self.met_twice = met_twice
        self._goes_on = met_twice is not None
        if met_twice is None:
            self.met_twice = {}
        self._forms = forms
        self._budget = budget

    def look(self):
        """Return a persistent_id for a pickler: called with each object, None lets it be written as usual."""
        forms, budget, goes_on, spent = self._forms, self._budget, self._goes_on, [0]
        changeable = {list: True, dict: True, set: True, frozenset: False}
        forgetful = forms.forgetful
        met = {}

        def look(obj):
            kind = type(obj)
            if budget is not None:
                spent[0] += OBJECT
                if kind in _STRINGS:
                    spent[0] += len(obj)
                if spent[0] > budget:
                    raise _TooLarge()
            if kind in _IMMUTABLE:
                return None
            if kind not in changeable:
                if issubclass(kind, _NAMED):
                    _define_by_name(obj)
                    return None
                changeable[kind] = forms.learn(kind)
                if kind not in pickle.dispatch_table and _is_number_subclass(obj):
                    # It counts as mutable, because its attributes may lead back to it.
                    forms.table[kind], changeable[kind] = _form_of_numbers(forms), True
                may_run_code = forms.copies is not None
                if may_run_code and kind not in forms.table and lost_classes.is_lost(obj):
                    omitted_attributes.report_class(kind)
            if kind in forgetful and added_attributes.of(obj):
                forms.may_omit_attributes = True
            if goes_on:
                return None
            if changeable[kind]:
                if id(obj) in met:
                    self.met_twice[id(obj)] = obj
                    return 0
                met[id(obj)] = obj  # keeps the object alive, so that no other gets its id
            if kind in _BATCHED and batches.may_end_differently(obj):
                self.has_other_batches = True
            if kind in _SETS:
                # This pickle will not be used. Write only the elements: in its fast mode the pickler in C
                # miscounts frozensets.
                self.has_sets = True
                return list(obj)
            return None

        return look


def _is_number_subclass(obj):
    """Return whether it is of a subclass of numpy's numbers that readers can give it again."""
    kind = type(obj)
    if not text.PYTHON_3 or returned_parts.numpy_base(kind) is None:
        return False
    return returned_parts.is_plain_number(kind) and returned_parts.keeps_class(obj)


def _form_of_numbers(forms):
    with_data = forms.with_data(returned_parts.of_number)

    def reduce_number(number):
        reduction = with_data(number)
        for name in getattr(number, "__dict__", ()):
            if (id(number), name) not in forms.sent_attributes:
                omitted_attributes.report_name("%s.%s" % (type(number).__name__, name))
        return reduction

    return reduce_number


class _RememberingSurvey(_Survey):
    """Keeps the last object that the pickler has come to: after an error, it is the cause."""

    last = None

    def look(self):
        look = _Survey.look(self)

        def remember(obj):
            self.last = obj
            return look(obj)

        return remember


def _define_by_name(obj):
    """Let the pickler find a class or function under its name.

    It was sent by value, as it belongs to __main__ or to a module that this computer lacks, which is then
    created. Or a call has made the class, and its module has it by another name: P = namedtuple("Pt", ...).
    """
    if not obj.__module__:
        return
    module = sys.modules.get(obj.__module__)
    if module is not None and _is_nameless_tuple(obj, module):
        # The program makes a class with these fields. Each call of the task may have made another one.
        obj.__qualname__ = name_with_fields(obj.__name__, vars(obj))
        setattr(module, obj.__qualname__, obj)
        return
    if module is None:
        module = _create_module(obj.__module__)
    elif module is not sys.modules["__main__"] and not hasattr(module, _CREATED):
        if not getattr(obj, "__flags__", 0) & _HEAP_TYPE:  # a function, or a class that is built in
            return
    name = obj.__name__
    if getattr(obj, "__qualname__", name) == name and "<" not in name and not hasattr(module, name):
        # In a task's __main__ all that was sent has its name. So the task has made this one, and the program
        # may have another of that name.
        if hasattr(module, "_pymw_path") and hasattr(obj, "__qualname__"):
            name = obj.__qualname__ = name_with_fields(name, vars(obj))
        setattr(module, name, obj)


def _is_nameless_tuple(obj, module):
    """Return whether it is a class of named tuples that no global has, as those of DataFrame.itertuples."""
    if not (text.PYTHON_3 and isinstance(obj, type) and type(vars(obj).get("_fields")) is tuple):
        return False
    name = obj.__qualname__  # novm
    if name.endswith(")"):  # it has got such a name before
        return True
    if "<locals>" in name:  # the program's class would lack its methods
        methods = [value for value in vars(obj).values() if type(value) in (types.FunctionType, property)]
        return not [method for method in methods if getattr(method, "__module__", "") not in _TUPLE_MAKERS]
    is_of_program = hasattr(module, "_pymw_path") or hasattr(module, _CREATED)
    return "." not in name and not is_of_program and id(obj) not in map(id, list(vars(module).values()))


def name_with_fields(name, attributes):
    """Return a name such as Point(x, y) for a record or an enumeration, from its class's own attributes."""
    for key in ("_fields", "__dataclass_fields__", "_member_map_"):
        fields = attributes.get(key)
        if type(fields) is tuple or isinstance(fields, dict):
            names = [field for field in fields if type(field) is str]
            if key == "_member_map_":
                pairs = [(field, vars(fields[field]).get("_value_")) for field in names]
                names = ["%s=%r" % pair if type(pair[1]) in (int, str) else pair[0] for pair in pairs]
            # In a pickle, dots divide a name and a line's end ends it.
            return "%s(%s)" % (name, ", ".join(names).replace(".", " ").replace("\n", " "))
    return name


def _create_module(name):
    """Create a module and the packages that contain it, because pickle imports these as well."""
    parts = name.split(".")
    for depth in range(1, len(parts) + 1):
        path = ".".join(parts[:depth])
        if path not in sys.modules:
            sys.modules[path] = types.ModuleType(path)
            setattr(sys.modules[path], _CREATED, True)
    return sys.modules[name]


def type_name(value):
    """Return the full name of a value's class, such as `int` or `numpy.ndarray`."""
    return class_name(type(value))


def class_name(cls):
    """Return the full name of a class, without the module if it is built-in or of the user's program."""
    name = getattr(cls, "__qualname__", cls.__name__)
    if cls.__module__ in ("builtins", "__builtin__", "exceptions", "__main__"):
        return name
    return "%s.%s" % (cls.__module__, name)
