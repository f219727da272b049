"""Reports the environment variables and the command line that a call looks for, and that it has not got.

    def simulate(seed):
        steps = int(os.environ.get("STEPS", 10))    # 500 in the program

Only the master knows what its program has. Libraries ask for much that changes no value, and imports run in
the program too, so only the program's own code counts, and only outside of imports.
"""

import os
import sys

from pymw_worker import names
from pymw_worker.files import lookup_purpose
from pymw_worker.task_process import findings

# These only pass on their caller's question.
_HELPERS = "os posixpath ntpath string collections collections.abc _collections_abc argparse optparse getopt"
_HELPERS = frozenset(_HELPERS.split() + [__name__])
_CHANGING = ("pop", "setdefault")  # methods of os.environ whose callers don't want the program's value


def begin():
    """Watch the lookups of this process from now on, and leave only the first word in sys.argv."""
    del sys.argv[1:]  # the program's modules may parse it when they are imported
    if sys.version_info >= (3, 4):
        sys.argv = _CommandLine(sys.argv)
        _watch_variables()


def name_program(path):
    """Set the only word of sys.argv."""
    list.__setitem__(sys.argv, slice(None), [path])


def is_own_call(frame):
    """Return whether a frame has the program's own code, and no module is being imported."""
    if not lookup_purpose.is_own_code(frame):
        return False
    while frame is not None:
        if frame.f_code.co_filename.startswith("<frozen importlib._bootstrap"):
            return False
        frame = frame.f_back
    return True


def _report(finding, name):
    frame = sys._getframe(1)
    while frame is not None and frame.f_globals.get("__name__") in _HELPERS:
        if frame.f_code.co_name in _CHANGING:
            return
        frame = frame.f_back
    if frame is not None and name != names.LAYERS_VARIABLE and is_own_call(frame):
        findings.report(finding, name, lookup_purpose.is_remembered())


def _watch_variables():
    kind = type(os.environ)
    original = kind.__getitem__
    given = frozenset(os.environ)  # if one of these is missing, the task has removed it

    def get(variables, name):
        try:
            return original(variables, name)
        except KeyError:
            missing = os.fsdecode(name)  # novm: os.environb has bytes
            if missing not in given and "\n" not in missing:
                _report(findings.MISSING_VARIABLE, missing)
            raise

    kind.__getitem__ = get


class _CommandLine(list):
    """A sys.argv that notices who wants more than the program's name, until it is given other words."""

    _is_given = False

    def _note(self):
        if not self._is_given and list.__len__(self) == 1:
            _report(findings.MISSING_ARGV, "sys.argv")

    def __getitem__(self, index):
        if index not in (0, slice(1), slice(0, 1)):
            self._note()
        return list.__getitem__(self, index)

    def __setitem__(self, index, value):
        self._is_given = self._is_given or index != 0
        list.__setitem__(self, index, value)

    def __len__(self):
        self._note()
        return list.__len__(self)

    def __iter__(self):
        self._note()
        return list.__iter__(self)

    def __contains__(self, word):
        self._note()
        return list.__contains__(self, word)

    def __reduce_ex__(self, protocol):
        return list, (list(self),)
