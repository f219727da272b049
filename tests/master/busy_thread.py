"""Acts as another thread that changes the tables of the process while PyMW reads them.

A real thread rarely runs at the wrong moment. This one runs before each line and each call of a built-in
function, during the first calls of each of PyMW's functions.
"""

import copyreg
import logging
import os
import sys
import threading
from collections import Counter
from contextlib import contextmanager
from itertools import cycle
from types import ModuleType

_NAMES = [f"busy_{number}" for number in range(5)]
_MAX_CALLS = 200  # later calls of the same function are not interrupted, to save time


class _Table:
    """Gets the entries one by one, and then loses them in the same way."""

    def __init__(self, put, remove, entries):
        steps = [(put, entry) for entry in entries.items()]
        steps += [(remove, (key,)) for key in entries]
        self._steps = cycle(steps)
        self._remove = remove
        self._keys = list(entries)

    def change(self):
        step, arguments = next(self._steps)
        step(*arguments)

    def restore(self):
        for key in self._keys:
            self._remove(key)


def entries_of(dictionary, entries):
    """These entries come and go."""
    return _Table(dictionary.__setitem__, lambda key: dictionary.pop(key, None), entries)


def modules():
    """An import adds a module, and removes it if it fails."""
    return [entries_of(sys.modules, {name: ModuleType(name) for name in _NAMES})]


def registries():
    """What libraries add while they are imported."""
    loggers = {name: logging.Logger(name) for name in _NAMES}
    reducers = {type(name, (), {"__module__": "busy"}): repr for name in _NAMES}
    return [
        entries_of(logging.root.manager.loggerDict, loggers),
        entries_of(copyreg.dispatch_table, reducers),
    ]


def environment():
    """Some libraries have a variable only while they are imported."""
    return [entries_of(os.environ._data, {os.environ.encodekey(name): b"1" for name in _NAMES})]


def attributes(*owners):
    """A program defines globals, and a library gets submodules and attributes."""
    return [_attributes_of(owner) for owner in owners]


def _attributes_of(owner):
    def put(name, value):
        setattr(owner, name, value)

    def remove(name):
        if name in vars(owner):
            delattr(owner, name)

    return _Table(put, remove, dict.fromkeys(_NAMES, 0))


@contextmanager
def changing(tables):
    """Change the tables all the time, while this thread and new ones run PyMW's code."""
    is_changing = threading.Lock()
    calls = Counter()

    def change():
        if is_changing.acquire(blocking=False):
            try:
                for table in tables:
                    table.change()
            finally:
                is_changing.release()

    def trace_call(frame, *_):
        calls[frame.f_code] += 1
        if calls[frame.f_code] > _MAX_CALLS:
            return None
        is_traced = str(frame.f_globals.get("__name__")).startswith(("pymw", "os", "collections"))
        return trace_line if is_traced else None

    def trace_line(*_):
        change()
        return trace_line

    def profile(frame, event, _):
        if event == "c_call" and frame.f_trace is not None:
            change()

    for module in (threading, sys):
        module.settrace(trace_call)
        module.setprofile(profile)
    try:
        yield
    finally:
        for module in (threading, sys):
            module.settrace(None)
            module.setprofile(None)
        with is_changing:
            for table in tables:
                table.restore()
