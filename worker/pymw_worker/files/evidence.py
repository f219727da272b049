"""Keeps apart those lookups and writes of a task that may fail it, from all that file_watch.py reports.

    if os.path.exists("settings.json"): ...         # counts: the call has another value without this file
    if os.path.exists("old.txt"): os.remove(...)    # does not
    logging.basicConfig(filename="study.log")       # nor does this file, which has no results

The master decides, because only it knows what the program has (pymw/files/returning/lost_work.py).
"""

import re
import time

from pymw_worker import text

# The kinds of lines in the report, besides those of file_watch.py:
SOUGHT = "sought"  # a path that a call has looked for in vain
SEARCHED = "searched"  # like LISTED, for a pattern of a call
LEFT = "left"  # a file that was there at the end of a call of a job that continues
INCIDENTAL = "incidental"  # a log, or a file that only an import or an initializer has written

_MAX_NOTED = 1000
_MAX_LEFT = 50
_PAUSE, _PAUSE_FACTOR = 0.05, 20  # seconds between two looks at a folder, and the same in their durations
_REMOVING = frozenset(["remove", "unlink", "rmtree", "rmdir"])
_CACHE = re.compile(r"cache|(\A|/)joblib(/|\Z)", re.IGNORECASE)

# By name: the state after loading the function; None if no change counts. A kept process still has these.
_incidental = {}
_removes = {}  # the answers of `is_about_to_remove`, by code and position


def is_cache(name):
    """Return whether a path is in a folder of a kind in which libraries keep what they can compute again."""
    return bool(_CACHE.search(name))


def is_about_to_remove(frame):
    """Return whether the next function that a frame calls, after the present one, removes files."""
    if not text.PYTHON_3:
        return False
    place = frame.f_code, frame.f_lasti
    if place not in _removes:
        if len(_removes) >= _MAX_NOTED:
            _removes.clear()
        _removes[place] = bool(_REMOVING.intersection(_names_before_next_call(*place)))
    return _removes[place]


def _names_before_next_call(code, position):
    import dis

    names = []
    for step in getattr(dis, "get_instructions", lambda code: ())(code):  # since Python 3.4
        if step.offset > position:
            if step.opname.startswith("CALL") and names:
                break
            if step.opcode in dis.hasname:
                names.append(step.argval)
    return names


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
        self._sought = {}  # by name: whether the call has wanted the contents
        self._sought_by_call = {}  # the same for the running call
        self._patterns, self._new_patterns = set(), []
        self._written, self._left = set(), set()
        self._next_look = 0.0

    def begin(self):
        """Note that a call begins."""
        self.has_begun = True
        self.accept(list(self._written))
        self._written = set()
        self._next_look = time.time() + _PAUSE

    def accept(self, names):
        """Note that the present contents of these files are no call's work."""
        for name in names[:_MAX_NOTED]:
            _incidental.setdefault(name, self._state_of(name))

    def note_missed(self, name, wants_contents):
        """Note a path that a call has not found."""
        if len(self._sought_by_call) < _MAX_NOTED:
            self._sought_by_call[name] = wants_contents or self._sought_by_call.get(name, False)

    def note_found(self, name):
        """Note that a call has read a file, which it may have missed before."""
        self._sought_by_call.pop(name, None)

    def forget_call(self):
        """Note that a call has raised an exception. What it has missed must not fail the job's others."""
        self._sought_by_call = {}

    def end_call(self):
        """Note that a call has returned."""
        for name, wants_contents in self._sought_by_call.items():
            if len(self._sought) < _MAX_NOTED:
                self._sought[name] = wants_contents or self._sought.get(name, False)
        self._sought_by_call = {}

    def note_pattern(self, pattern):
        """Note a call's search."""
        if pattern not in self._patterns and len(self._patterns) < _MAX_NOTED:
            self._patterns.add(pattern)
            self._new_patterns.append(pattern)

    def note_written(self, name, is_incidental):
        """Note a file that is opened for writing."""
        if is_incidental and len(_incidental) < _MAX_NOTED:
            _incidental[name] = None
        elif len(self._written) < _MAX_NOTED:
            self._written.add(name)

    def take_sought(self, has_appeared):
        """Return the new missed paths, without those that were only tested for, and have appeared."""
        self.end_call()
        sought, self._sought = self._sought, {}
        return [name for name in sorted(sought) if sought[name] or not has_appeared(name)]

    def take_patterns(self):
        """Return the new patterns."""
        patterns, self._new_patterns = self._new_patterns, []
        return patterns

    def take_left(self, find_changed):
        """Return some files that a call has left. Now and then, `find_changed` adds compiled code's."""
        names, self._written = self._written, set()
        if len(self._left) >= _MAX_LEFT:
            return []
        now = time.time()
        if now >= self._next_look:
            names.update(find_changed())
            self._next_look = time.time() + max(_PAUSE, _PAUSE_FACTOR * (time.time() - now))
        names = sorted(names - self._left)
        left = [name for name in names if self._state_of(name) and not self._is_incidental(name)]
        self._left.update(left)
        return left

    def incidental(self):
        """Return the files that may be left behind."""
        return list(filter(self._is_incidental, sorted(_incidental)))

    def _is_incidental(self, name):
        return name in _incidental and _incidental[name] in (None, self._state_of(name))
