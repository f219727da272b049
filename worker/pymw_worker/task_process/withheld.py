"""Makes a task fail if it reads a variable that its program has not sent.

    # config.py
    STEPS = int(os.environ.get("STEPS", 10))       # 500 in the program, but 10 after this process's import

    master.submit(lambda name: getattr(config, name, 0), "STEPS")  # must return neither 10 nor 0

So a stand-in takes the place of each such value (unsent.py). No stand-in can prevent `value is other`, so
the usual ways to reach one raise as well: as an attribute of its module or class, or through a function that
names it. pymw/programs/graph/withheld.py chooses the variables.
"""

import dis
import os
import sys
import types
import warnings

from pymw_worker.errors import Withheld
from pymw_worker.task_process import findings, program_lookups, unsent

CODE = "__code__"  # in the place of a variable's name: the owner is a function that needs a withheld one

_ABSENT = object()
_STAR_IMPORTS = ("IMPORT_STAR", "CALL_INTRINSIC_1")  # the latter since Python 3.12
# A function's new code needs as many variables of a closure as the old one has.
_REFUSING_FUNCTION = """
def outer(%(cells)s):
    def withheld(*args, **kwargs):
        raise __import__("sys").modules[%(module)r].refusal(%(name)r, %(message)r)
        return [%(cells)s]
    return withheld
"""

_undo = []  # (function, arguments) of the calls that put back what `withhold` has replaced
refused = set()  # the names that the running call's own code has read


def withhold(owner, name, message, special_methods, lineage, environment=()):
    """Make each use of a variable raise Withheld, until `release` is called.

    The owner is a module, class, function or dictionary. See unsent.stand_in for the next three arguments.
    `environment` has the names of the environment variables from which the program's import took the value.
    """
    if [each for each in environment if each in os.environ]:
        return  # this computer's owner has provided it, or a file that the user has listed
    if name == CODE:
        _refuse_calls(owner, message)
        return
    is_class = isinstance(owner, type)
    # A stand-in with __get__ raises when it is looked up in a class. An instance's own attribute still wins.
    methods = [method for method in special_methods if method not in ("__get__", "__set__", "__delete__")]
    methods.append("__repr__")
    if is_class:
        methods.append("__get__")
    stand_in = unsent.stand_in(message, methods, lineage, lambda message: refusal(name, message))
    _undo.append((_put_back, (owner, name, stand_in, _names_of(owner).get(name, _ABSENT))))
    _put(owner, name, stand_in)
    if isinstance(owner, types.ModuleType):
        setattr(_guarded_class_of(owner), name, _Guard(name, stand_in, message))


def refusal(name, message):
    """Return the exception for a use of a withheld variable, and note that use."""
    frame = sys._getframe(1)
    while frame.f_back is not None and frame.f_globals.get("__name__") in (__name__, unsent.__name__):
        frame = frame.f_back
    if program_lookups.is_own_call(frame):  # libraries look at all attributes, and ignore any error
        refused.add(name)
    return Withheld(message)


def report_caught():
    """Report the refusals of a call that has returned all the same: its value is not the program's."""
    for name in sorted(refused):
        findings.report(findings.WITHHELD_VARIABLE, name)


def release():
    """Put back all that was withheld: the next function may have these variables, or import their readers."""
    while _undo:
        function, arguments = _undo.pop()
        function(*arguments)


def _names_of(owner):
    if isinstance(owner, dict):
        return owner
    return vars(owner)


def _put(owner, name, value):
    if isinstance(owner, type) and value is _ABSENT:
        type.__delattr__(owner, name)
    elif isinstance(owner, type):
        type.__setattr__(owner, name, value)
    elif value is _ABSENT:
        del _names_of(owner)[name]
    else:
        _names_of(owner)[name] = value


def _put_back(owner, name, stand_in, value):
    if _names_of(owner).get(name) is stand_in:  # otherwise a task has assigned it
        _put(owner, name, value)


class _Guard(object):
    """An attribute of a module's class, which raises for as long as the module has the stand-in."""

    def __init__(self, name, stand_in, message):
        self._name = name
        self._stand_in = stand_in
        self._message = message

    def __get__(self, module, cls=None):
        if module is None or self._name not in vars(module):
            raise AttributeError(self._name)
        value = vars(module)[self._name]
        if value is self._stand_in and not _takes_all_names(sys._getframe(1)):
            raise refusal(self._name, self._message)
        return value

    def __set__(self, module, value):
        vars(module)[self._name] = value

    def __delete__(self, module):
        del vars(module)[self._name]


def _takes_all_names(frame):
    """Return whether a frame runs `from module import *` or inspect.getmembers, which use no value."""
    if frame.f_globals.get("__name__") == "inspect":
        return True
    return dis.opname[frame.f_code.co_code[frame.f_lasti]] in _STAR_IMPORTS


def _guarded_class_of(module):
    """Give a module a class of its own, once, and return it."""
    cls = type(module)
    if "_pymw_guarded" not in vars(cls):
        _undo.append((setattr, (module, "__class__", cls)))
        # Picklers know a module by its exact class, as does joblib's when a task starts its own processes.
        names = {"_pymw_guarded": True, "__module__": cls.__module__, "__reduce__": _by_name}
        module.__class__ = type(cls.__name__, (cls,), names)
    return type(module)


def _by_name(module):
    return __import__, (
        module.__name__,
        None,
        None,
        ["__name__"],
    )  # with a list, it returns a submodule itself


def _refuse_calls(function, message):
    cells = ["cell%d" % number for number in range(len(function.__code__.co_freevars))]
    fields = {"cells": ", ".join(cells), "module": __name__, "name": function.__name__, "message": message}
    text = _REFUSING_FUNCTION % fields
    names = {}
    eval(compile(text, "<%s>" % function.__name__, "exec"), names)
    _undo.append((_set_code, (function, function.__code__)))
    _set_code(function, names["outer"](*cells).__code__)


def _set_code(function, code):
    catcher = warnings.catch_warnings()  # novm
    catcher.__enter__()
    try:
        warnings.simplefilter("ignore")  # Python 3.13 warns if only one of the two codes is a generator's
        function.__code__ = code
    finally:
        catcher.__exit__(None, None, None)
