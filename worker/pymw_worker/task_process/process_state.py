"""Restores the current directory and the environment variables after a call, for task_changes.py."""

import os
import time


class ProcessState(object):
    """Both of them at one moment. Raises OSError if the directory has been removed."""

    def __init__(self):
        self._folder = os.getcwd()
        self._environment = _environment()

    def restore(self):
        """Undo their changes since."""
        if _environment() != self._environment:
            self._restore_environment()
        try:
            has_moved = os.getcwd() != self._folder
        except OSError:  # it was in a temporary directory
            has_moved = True
        if has_moved:
            os.chdir(self._folder)

    def _restore_environment(self):
        variables = dict([map(os.fsdecode, pair) for pair in self._environment.items()])  # novm
        has_other_zone = os.environ.get("TZ") != variables.get("TZ")
        for name in set(os.environ).difference(variables):
            del os.environ[name]
        os.environ.update([pair for pair in variables.items() if os.environ.get(pair[0]) != pair[1]])
        if has_other_zone and hasattr(time, "tzset"):  # the C library keeps the zone that it has read
            time.tzset()


def _environment():
    """Return the environment variables as os.environ keeps them: decoding them takes long."""
    return dict(getattr(os.environ, "_data", os.environ))
