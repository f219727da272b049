"""Decides whether the comparison of large variables may wait for further calls, which might then be repeated.

    ROWS = {n: [n, n + 1] for n in range(20000)}
    master.map(lambda n: ROWS[n][1], range(5000))     # a comparison takes as long as fifty calls

It waits for _PATIENCE times its own duration, while task_api/series.py holds the calls' outcomes. A call may
be repeated only if it has had no effect, and was short. So it is confirmed earlier in these cases:

* An effect, an import or a wait is announced. If the comparison then finds a change, the call ends before it.
* It takes long. A tick interrupts it for the comparison.

Nothing waits if effects could pass unseen (effects.py). A function that has had an effect, or has changed a
large variable, never waits again.

Compiled code announces nothing, and no tick interrupts it. So a call may have written, or have run for a
second, before a comparison finds an earlier change. That call is *final*: it is not repeated, and the master
raises DoubtError for it.
"""

import sys
import time

from pymw_worker.task_api import series
from pymw_worker.task_process import announcements, channels, compiled_code, effects, ticks

_PATIENCE = 20
_COST_OF_WAIT = 3e-4  # seconds that it takes to begin and end one
_QUICK = 5e-5  # seconds of a comparison that costs no more than observing a call
_FINAL_CALL = 1.0  # seconds after which a call is not repeated, as the manual promises
_LONG_CALL = 0.5  # seconds; with a tick, it is well below that
# A loop of short sleeps gets all its ticks in our substitute, and our comparison calls ctypes.string_at.
_ACTING_FOR_CALLER = (announcements.__name__, "ctypes")
# Taken now, because a call may replace them.
_clock = getattr(time, "perf_counter", time.time)
_processor_clock = getattr(time, "process_time", time.time)

_outstanding = []  # the Waiting whose comparison is
_hooks = []  # has an entry once the audit hook is installed, which cannot be undone


class Waiting(object):
    """Times the comparisons of one function's large variables.

    Args:
        compare: Returns their changes, as a dictionary. It never raises.
        start_over: Gives the next call the program's variables.
        report: Reports such changes, with which a final call may have begun.
        namespaces: The dictionaries of the program's modules.

    Attributes:
        is_call_final: Whether the last call must not be repeated, although it is spoiled.
    """

    def __init__(self, compare, start_over, report, namespaces):
        self._compare = compare
        self.start_over = start_over
        self._report = report
        self.is_call_final = False
        self._namespaces = namespaces
        self._ticks = ticks.Ticks(_on_tick)
        self._announcements = announcements.Announcements(self._take_announcement)
        self._is_allowed = True
        self._has_channels = None  # see channels.py; None if that must be found out again
        self._known_modules = 0  # how many the process had when they were last examined
        self._patience = None  # seconds; None until the first call, which never waits, has been compared
        self._due = 0.0
        self._series = None  # of the last call, if that was observed
        self._is_in_function = False
        self._began = 0.0
        self._processor_began = 0.0
        self._earlier_ticks = 0
        self._earlier_writes = None
        self._module_count = 0
        self._has_announced = self._has_written = self._has_blocked = self._is_overdue = False
        self._is_quiet = False  # whether the last call was short, and has neither acted nor blocked

    def note_entry(self):
        """Take note that other functions may have run since the last call."""
        self._has_channels = None

    def enter_function(self):
        """Begin to observe a call, whose arguments are loaded. Raises series.Spoiled."""
        present = series.current()
        self._series = None
        self._is_quiet = self._has_written = self._has_blocked = self._is_overdue = False
        if present is None or not self._is_allowed or self._patience == 0.0:
            return
        if present.waiting is None and (present.is_last or not effects.can_be_seen()):
            return
        self._series = present
        # The arguments may have opened a file, or imported a library.
        if self._has_announced or (present.waiting is self and len(sys.modules) != self._known_modules):
            self._has_announced, self._has_channels = False, None
            present.confirm()
        if present.is_spoiled:
            raise series.Spoiled
        effects.hold_output()
        self._module_count = len(sys.modules)
        self._earlier_writes = effects.count_writes()
        self._earlier_ticks = self._ticks.count
        self._processor_began = _processor_clock()
        self._began = _clock()
        self._is_in_function = True

    def leave_function(self):
        """Find out what the call has done besides computing."""
        if not self._is_in_function:
            return
        self._is_in_function = False
        effects.flush_output()
        self._gather_evidence()
        has_acted = self._has_written or self._has_announced
        self._has_announced = False
        if len(sys.modules) != self._module_count:  # an import writes its bytecode, but only once
            self._has_channels = None
        elif has_acted:
            self._is_allowed = False
        else:
            self._is_quiet = not self._has_blocked and _clock() - self._began < _LONG_CALL

    def _gather_evidence(self):
        """Note whether the call has written by now, or has run too long to be repeated."""
        self._has_written = self._has_written or effects.has_written_since(self._earlier_writes)
        if _clock() - self._began >= _FINAL_CALL:  # but the process may have been suspended
            computed = _processor_clock() - self._processor_began
            waited = (self._ticks.count - self._earlier_ticks) * ticks.PERIOD
            self._is_overdue = computed + waited >= _FINAL_CALL - ticks.PERIOD

    def end_call(self, may_wait):
        """Return the changes by the call that has ended, unless they can wait; None if it is spoiled."""
        present = series.current()
        is_unconfirmed = present is not None and present.waiting is self
        is_quiet, self._is_quiet = self._is_quiet, False
        if may_wait and is_quiet and not present.is_last and not present.is_spoiled:
            if is_unconfirmed and _clock() < self._due and self._ticks.can_arrive():
                return {}
            if present.waiting is None and self._begin():
                return {}
        if not is_unconfirmed:
            return self._timed_comparison()
        present.confirm()
        return None if present.is_spoiled else {}

    def _begin(self):
        """Leave the comparison to the series; return False if that is not possible."""
        self._due = self._began + (self._patience or 0.0)
        began = _clock()
        if began >= self._due:
            return False
        if self._can_act_unseen() or not self._ticks.start():
            return False
        self._announcements.install()
        if not _hooks:
            _hooks.append(sys.addaudithook(_on_event))  # novm
        self._series.waiting = self
        self._series.closing_seconds += _clock() - began
        _outstanding[:] = [self]
        return True

    def _can_act_unseen(self):
        if self._known_modules != len(sys.modules):
            self._known_modules = len(sys.modules)
            self._announcements.find()
            is_unknown = compiled_code.can_act_unseen(self._namespaces, effects.ARE_WRITES_COUNTED)
            if is_unknown or self._announcements.can_be_bypassed(self._namespaces):
                self._is_allowed = False
                return True
        if self._has_channels is None:
            self._has_channels = channels.are_open()
        return self._has_channels

    def end(self):
        """Take note that the series no longer waits."""
        del _outstanding[:]
        self._announcements.remove()
        self._ticks.stop()

    def _timed_comparison(self):
        began = _clock()
        changes = self._compare()
        seconds = _clock() - began
        self._patience = _PATIENCE * (seconds + _COST_OF_WAIT) if seconds > _QUICK else 0.0
        series.count_comparison(seconds)
        if changes:
            self._is_allowed = False
        return changes

    def finds_change(self):
        """Make the outstanding comparison."""
        changes = self._timed_comparison()
        self.is_call_final = bool(changes) and (self._has_written or self._is_overdue)
        if self.is_call_final:
            self._report(changes)
        return bool(changes)

    def confirm_early(self):
        """Make the outstanding comparison, if there is one, perhaps in the middle of a call."""
        if self not in _outstanding:
            return
        was_in_function, self._is_in_function = self._is_in_function, False
        try:
            if was_in_function:
                self._gather_evidence()
            self._series.confirm()
        finally:
            if was_in_function:  # the writes that release the earlier calls are not this one's
                self._earlier_writes = effects.count_writes()
            self._is_in_function = was_in_function

    def interrupt(self):
        """Confirm the running call, or end it by raising series.Spoiled."""
        self.confirm_early()
        if self._series.is_spoiled and not self.is_call_final:
            raise series.Spoiled

    def _take_event(self, event, arguments):
        if effects.is_effect(event, arguments):
            self._has_announced = True
        elif not effects.is_import(event, arguments):
            return
        if self._is_in_function:
            self.interrupt()

    def _take_announcement(self, acts):
        if self._is_in_function:  # otherwise PyMW itself calls that function
            self._has_announced = self._has_announced or acts
            self._has_blocked = True
            self.interrupt()

    def _take_tick(self, frame):
        # Our own code must not be left halfway. The next tick comes soon.
        if not self._is_in_function or frame is None or _is_ours(frame):
            return
        now = _clock()
        if now >= self._due or now - self._began >= _LONG_CALL or self._series.is_spoiled:
            self.interrupt()


def _on_event(event, arguments):
    if not _outstanding or event == "builtins.id":  # that one comes millions of times
        return
    # Since Python 3.14 each call through ctypes is announced, also those that compare, or gather evidence.
    if event == "ctypes.call_function" and _is_ours(sys._getframe(1)):
        return
    _outstanding[0]._take_event(event, arguments)


def _on_tick(number, frame):
    if _outstanding:
        _outstanding[0]._take_tick(frame)


def _is_ours(frame):
    while _module_of(frame) in _ACTING_FOR_CALLER and frame.f_back is not None:
        frame = frame.f_back
    return _module_of(frame).startswith(("pymw.", "pymw_worker."))


def _module_of(frame):
    return str(frame.f_globals.get("__name__"))
