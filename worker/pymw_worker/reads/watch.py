"""Follows the tasks of a process that works for a run.

    watch.begin(scope)
    task = watch.Task(key)      # then the function is loaded and called
    blocks = task.end()

Modules that all tasks need look this one up in sys.modules, so that a program without a run never imports it.
"""

import os
import sys
import threading

from pymw_worker.reads import calls, observers

_get_ident = threading.get_ident  # novm
_process = calls.process


def begin(scope, is_program=False):
    """Watch Python's functions from now on. With `is_program`, calls run in the program's own process."""
    _process.lock.acquire()
    try:
        _process.watchers += 1
        _process.scope, _process.is_program = scope, is_program
        observers.install()
    finally:
        _process.lock.release()


def end():
    """Undo one `begin`."""
    _process.lock.acquire()
    try:
        _process.watchers -= 1
        if not _process.watchers:
            observers.remove()
    finally:
        _process.lock.release()


class Task(object):
    """The task that this thread begins: one call, or several.

    Args:
        key: Tells its function from others that the process has loaded.
        folders: The task's own folders, which may be None.

    Attributes:
        report: The JobReport, if the task is a worker's job.
    """

    report = None

    def __init__(self, key, *folders):
        self._key, self._folders = key, folders
        self._blocks = {}
        self._thread = _get_ident()
        self._outer = _process.tasks.get(self._thread)
        self.call = calls.Call(key, folders)
        _process.tasks[self._thread] = self

    def end_call(self, position=None):
        """End one of several calls. One with a position in a group is a task of its own for the run."""
        call, self.call = self.call, calls.Call(self._key, self._folders)
        self._add(call.end())
        if self._blocks and position is not None and self.report is not None:
            self.report.add(position, list(self._blocks))
            self._blocks = {}

    def is_full(self):
        """Return whether further calls should go into another job."""
        return self.report is not None and self.report.is_full()

    def _add(self, blocks):
        for block in blocks:
            self._blocks[block] = None

    def end(self):
        """Return the blocks of formats/input_list.py for what the task has read."""
        del _process.tasks[self._thread]
        if self._outer is not None:
            _process.tasks[self._thread] = self._outer
        blocks = self.call.end()
        if not self._blocks:
            return blocks
        self._add(blocks)
        return list(self._blocks)


def is_on():
    """Return whether the process is being watched."""
    return _process.watchers > 0


def current():
    """Return the Task of this thread; None for none."""
    return _process.tasks.get(_get_ident())


def note_call(function, args, kwargs, folder=None):
    """Note what this thread is about to call, and the program's current folder if it has changed."""
    task = _process.tasks.get(_get_ident())
    if task is None:
        return
    if folder:
        _process.scope.add_home(folder)
    for module in _process.awaited:
        if module in sys.modules:
            observers.install()
    task.call.note_function(function, args + tuple(kwargs.values()) if kwargs else args)


def note_command(paths, variables):
    """Note the paths and the variables in the command line that this thread is about to run."""
    task = current()
    if task is not None:
        task.call.note_function(None, paths)
        task.call.uses_of(None).variables.update(variables)


if hasattr(os, "register_at_fork"):  # the thread that holds the lock is not in a fork
    os.register_at_fork(after_in_child=lambda: setattr(_process, "lock", threading.RLock()))  # novm
