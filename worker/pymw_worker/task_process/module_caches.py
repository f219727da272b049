"""Keeps the values of dropped calls out of the functools caches of the program's imported modules."""

import functools
import sys


class ModuleCaches(object):
    """The cached functions and methods of the modules with some names."""

    def __init__(self, module_names):
        self._functions = []
        for name in module_names:
            self._functions.extend(_cached_functions(name))
        self.note()

    def note(self):
        """Take note that the caches hold only values of confirmed calls."""
        self._misses = list(map(_misses_of, self._functions))

    def clear_changed(self):
        """Empty those that have got a value since. The others may hold a model that loads slowly."""
        for function, misses in zip(self._functions, self._misses):
            if _misses_of(function) != misses:
                function.cache_clear()
        self.note()


def _cached_functions(module_name):
    cached_type = type(functools.lru_cache()(len))  # novm
    values = list(getattr(sys.modules.get(module_name), "__dict__", {}).values())
    for cls in [value for value in values if issubclass(type(value), type)]:
        for value in vars(cls).values():
            values.append(value.__func__ if type(value) in (staticmethod, classmethod) else value)
    return [value for value in values if type(value) is cached_type and hasattr(value, "cache_info")]


def _misses_of(function):
    return function.cache_info().misses
