"""Keeps apart those lookups and writes of a task that may fail it, from all that file_watch.py reports.

    if os.path.exists("settings.json"): ...         # counts: the call has another value without this file
    if os.path.exists("old.txt"): os.remove(...)    # does not
    logging.basicConfig(filename="study.log")       # nor does this file, which has no results

The master decides, because only it knows what the program has (pymw/files/returning/lost_work.py).
"""

import os
import re
import time

from pymw_worker.files import lookup_purpose
from pymw_worker.names import SLOT_VARIABLE
from pymw_worker.task_api import call_findings, series

# The kinds of lines in the report, besides those of file_watch.py:
SOUGHT = "sought"  # a path that a call has looked for in vain
SEARCHED = "searched"  # like LISTED, for a pattern of a call
LEFT = "left"  # a file that one of the several calls of a job has written and left
INCIDENTAL = (
    "incidental"  # a log, or a file that only an import, an initializer or an earlier job has written
)
CONTENTS = "contents"  # an input with a new time and its old size; the number is from `number_of`

_MAX_NOTED = 1000
_PAUSE, _PAUSE_FACTOR = 0.05, 20  # seconds between two looks at a folder, and the same in their durations
_CACHE = re.compile(r"cache|(\A|/)joblib(/|\Z)", re.IGNORECASE)

# By name: the state after loading the function; None if no change counts. A kept process still has these.
_incidental = {}
# By name: the state of what a call has made after missing it. A kept process still has these, too.
_substitutes = {}


def is_cache(name):
    """Return whether a path is in a folder of a kind in which libraries keep what they can compute again."""
    return bool(_CACHE.search(name))


def number_of(digest):
    """Return the number by which the report identifies contents, given their hexadecimal SHA-256."""
    return int(digest[:14], 16)


class Evidence(object):
    """The evidence of one task.

    Args:
        state_of: Returns what changes with the file of some name; None if there is no such file.

    Attributes:
        has_begun: Whether the function is loaded.
    """

    def __init__(self, state_of):
        self.has_begun = False
        self._state_of = state_of
        self._sought = {}  # by name: whether it counts even if the task creates that path
        self._patterns = set()
        self._remembered = set()  # the names and patterns whose answers stay in a cache
        self._substitutes = _substitutes if SLOT_VARIABLE in os.environ else {}
        self._written = set()
        self._left = {}  # the state of each file when it was last reported
        self._next_look = 0.0
        self._first_unseen = None  # the position of the first call since the last look

    def begin(self):
        """Note that a call begins."""
        self.has_begun = True
        self.accept(list(self._written))
        self._written = set()
        self._next_look = time.time() + _PAUSE

    def accept(self, names):
        """Note that the present contents of these files are no call's work."""
        for name in names[:_MAX_NOTED]:
            state = self._state_of(name)
            may_note = _incidental[name] is not None if name in _incidental else len(_incidental) < _MAX_NOTED
            if state and may_note:
                _incidental[name] = state

    def end_job(self, written):
        """Note that these files are reported. They stay in a kept process, and must not fail its next job."""
        if SLOT_VARIABLE in os.environ:
            self.accept(written)

    def note_missed(self, name, is_certain):
        """Note a path that a call has not found. If it `is_certain`, it counts even if it appears later."""
        if len(self._sought) < _MAX_NOTED:
            self._sought[name] = is_certain or self._sought.get(name, False)
            self._note_purpose(name)

    def note_pattern(self, pattern):
        """Note a call's search."""
        if len(self._patterns) < _MAX_NOTED:
            self._patterns.add(pattern)
            self._note_purpose(pattern)

    def _note_purpose(self, name):
        if len(self._remembered) < _MAX_NOTED and lookup_purpose.is_remembered():
            self._remembered.add(name)

    def is_remembered(self, name):
        """Return whether later calls of this process may use the answer for a path or a pattern."""
        return name in self._remembered

    def is_substitute(self, name):
        """Return whether an earlier call has made a path after missing it: it is not the program's."""
        return name in self._substitutes and self._substitutes[name] == self._state_of(name)

    def note_found(self, name):
        """Note that a call has read a file, which it may have missed before."""
        self._sought.pop(name, None)

    def forget_call(self):
        """Note that a call has raised an exception. What it has done must not fail the job's others."""
        self._sought = dict([item for item in self._sought.items() if item[0] in self._remembered])
        self._patterns &= self._remembered
        if call_findings.running():
            self.accept(list(self._written))
            self._written = set()

    def may_concern_call(self):
        """Return whether one of a job's several calls has just returned, and may have something to report."""
        position = call_findings.position()
        if position is None:
            return False
        if self._first_unseen is None or position < self._first_unseen:  # a series may repeat calls
            self._first_unseen = position
        return bool(self._sought or self._patterns or self._written) or self._is_look_due()

    def _is_look_due(self):
        return time.time() >= self._next_look or series.current().is_last

    def note_written(self, name, is_incidental):
        """Note a file that is opened for writing."""
        if is_incidental and len(_incidental) < _MAX_NOTED:
            _incidental[name] = None
        elif len(self._written) < _MAX_NOTED:
            self._written.add(name)

    def take_sought(self, has_appeared):
        """Return the missed paths since the last time, without the uncertain ones that have appeared."""
        sought, self._sought = self._sought, {}
        appeared = set(filter(has_appeared, sought))
        for name in appeared:
            if sought[name] and (len(self._substitutes) < _MAX_NOTED or name in self._substitutes):
                self._substitutes[name] = self._state_of(name)
        return [name for name in sorted(sought) if sought[name] or name not in appeared]

    def take_patterns(self):
        """Return the patterns since the last time."""
        patterns, self._patterns = self._patterns, set()
        return patterns

    def take_written(self, before):
        """Return the files that the last call has opened and left, given the states before the job."""
        names, self._written = self._written, set()
        return self._newly_left([name for name in names if self._state_of(name) != before.get(name)])

    def take_unseen(self, find_changed):
        """Return the other files that calls have left, and the first such call. Short calls share a look."""
        if not self._is_look_due():
            return [], None
        began = time.time()
        names = [name for name in find_changed() if self._state_of(name) != self._left.get(name)]
        self._next_look = time.time() + max(_PAUSE, _PAUSE_FACTOR * (time.time() - began))
        first, self._first_unseen = self._first_unseen, None
        return self._newly_left(names), first

    def _newly_left(self, names):
        left = [name for name in sorted(names) if self._state_of(name) and not self._is_incidental(name)]
        for name in left:
            self._left[name] = self._state_of(name)
        return left[:_MAX_NOTED]

    def incidental(self):
        """Return the files that may be left behind."""
        return list(filter(self._is_incidental, sorted(_incidental)))

    def _is_incidental(self, name):
        return name in _incidental and _incidental[name] in (None, self._state_of(name))
