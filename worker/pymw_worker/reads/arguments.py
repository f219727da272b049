"""Finds the files that a call's arguments name: compiled code and other programs open them unseen."""

import functools
import os
import sys
import types

from pymw_worker import dictionaries
from pymw_worker.reads import program_outputs
from pymw_worker.task_api import repeated_imports, watched_functions

_NUMBERS = frozenset([int, float, bool, complex, type(None)])
_FUNCTIONS = (types.FunctionType, types.BuiltinFunctionType, type)
_SEQUENCES = (list, tuple, set, frozenset)
_ARRAYS = (("numpy", "ndarray"), ("pandas", "Series"))
_BYTES = type("".encode("ascii"))
_LONGEST_PATH = 1024
_DEEPEST = 7
# A list of a million words must not cost a million lookups. So the search ends after this many items in a
# row that are no files, and a list of paths is searched to its end.
_MISSES_IN_SEQUENCE = 16
_MISSES_IN_MAPPING = 200
_MISSES_IN_CALL = 1000

_access = watched_functions.ACCESS.unwatched


def paths_in(called, values, is_program):
    """Return the existing paths in a call's arguments, and in those that a partial or an object brings.

    With `is_program`, the call runs in the program's own process.
    """
    if type(called) is types.FunctionType and called.__code__.co_filename.startswith("<pymw "):
        called = [cell.cell_contents for cell in called.__closure__ or ()]  # an initializer comes before it
    if type(called) is types.FunctionType and (called.__defaults__ or called.__kwdefaults__):
        values += _defaults_of(called)
    is_plain = type(called) in _FUNCTIONS or type(called).__module__.startswith("pymw_worker.")
    if is_plain and _NUMBERS.issuperset(map(type, values)):  # the quick way for most short calls
        return ()
    search = _Search(is_program)
    search.look_at_all(values, _MISSES_IN_CALL, 0)
    if not is_plain:
        search.look_at_all([called], 1, 0)
    return search.paths


def _defaults_of(function):
    return (function.__defaults__ or ()) + tuple((function.__kwdefaults__ or {}).values())


class _Search(object):
    def __init__(self, is_program):
        self.paths = []
        self._is_program = is_program
        self._misses_left = _MISSES_IN_CALL

    def look_at_all(self, values, most_misses, depth):
        misses = 0
        for value in values:
            earlier = len(self.paths)
            if type(value) not in _NUMBERS:
                self._look_at(value, depth)
            if len(self.paths) > earlier:
                misses = 0
                self._misses_left = _MISSES_IN_CALL
                continue
            misses += 1
            self._misses_left -= 1
            if misses >= most_misses or self._misses_left <= 0:
                return

    def _look_at(self, value, depth):
        kind = type(value)  # isinstance would run the value's own code
        if issubclass(kind, str):
            word = str.__str__(value)
            self._try(word)
            if word.startswith("-") and "=" in word[:_LONGEST_PATH]:  # as in --mesh=wing.h5
                self._try(word.partition("=")[2])
        elif kind is _BYTES:
            self._try(value[: _LONGEST_PATH + 1].decode(sys.getfilesystemencoding(), "replace"))
        elif kind.__module__.startswith("pathlib"):
            self._try(str(value))
        elif depth >= _DEEPEST:
            return
        elif issubclass(kind, _SEQUENCES):
            base = [each for each in _SEQUENCES if issubclass(kind, each)][0]
            most_misses = _MISSES_IN_MAPPING if hasattr(kind, "_fields") else _MISSES_IN_SEQUENCE
            self.look_at_all(base.__iter__(value), most_misses, depth + 1)
        else:
            self._look_at_object(value, kind, depth)

    def _look_at_object(self, value, kind, depth):
        earlier = len(self.paths)
        self.look_at_all(_parts_of(value, kind), _MISSES_IN_MAPPING, depth + 1)
        found = self.paths[earlier:]
        # The settings of a whole program also name its outputs. A path that is passed alone is for the call.
        if found and (issubclass(kind, dictionaries.DICTS) or _has_settings(kind)):
            program = os.getpid() if self._is_program else os.getppid()
            self.paths[earlier:] = [path for path in found if not program_outputs.has(path, program)]

    def _try(self, path):
        try:
            if 0 < len(path) <= _LONGEST_PATH and _access(path, os.F_OK):
                self.paths.append(path)
        except ValueError:  # it has a null, or a lone surrogate
            pass


def _parts_of(value, kind):
    if issubclass(kind, dictionaries.DICTS):
        return dictionaries.values_of(value)
    if issubclass(kind, functools.partial):
        defaults = _defaults_of(value.func) if type(value.func) is types.FunctionType else ()
        return (value.func,) + value.args + tuple(value.keywords.values()) + defaults
    if (kind.__module__.partition(".")[0], kind.__name__) in _ARRAYS:  # such as a row of a table of samples
        return _strings_in(value)
    if kind is types.MethodType:
        return (value.__self__,)
    if kind.__name__ == "BatchedCalls":  # of joblib
        return getattr(value, "items", ())
    if not _has_settings(kind):
        return ()
    slots = [slot for slot in vars(kind).values() if type(slot) is types.MemberDescriptorType]  # novm
    parts = [_value_of(slot, value) for slot in slots if kind is not types.SimpleNamespace]  # novm
    try:
        return parts + list(object.__getattribute__(value, "__dict__").values())
    except AttributeError:
        return parts


def _strings_in(array):
    if array.dtype.kind not in "OUT":
        return ()
    return array.flat if type(array).__name__ == "ndarray" else array


def _has_settings(kind):
    """Return whether the attributes of a class's instances are the user's, as in a dataclass."""
    if kind.__name__ in ("Namespace", "SimpleNamespace") or kind.__module__ == "__main__":
        return not issubclass(kind, type)
    path = getattr(sys.modules.get(kind.__module__), "__file__", None)
    is_of_pymw = kind.__module__.partition(".")[0] in ("pymw", "pymw_worker")
    return bool(path) and not (is_of_pymw or issubclass(kind, type) or repeated_imports.is_library(path))


def _value_of(slot, instance):
    try:
        return slot.__get__(instance)
    except AttributeError:
        return None
