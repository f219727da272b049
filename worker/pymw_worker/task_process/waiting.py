"""Decides whether the comparison of large variables may wait for further calls, which might then be repeated.

    ROWS = {n: [n, n + 1] for n in range(20000)}
    master.map(lambda n: ROWS[n][1], range(5000))     # a comparison takes as long as fifty calls

It waits for _PATIENCE times its own duration, while task_api/series.py holds the calls' outcomes. A call may
be repeated only if it has had no effect, and was short. So it is confirmed earlier in these cases:

* Python announces an effect or an import. If the comparison then finds a change, the call ends before it.
* It takes long. A timer interrupts it for the comparison.

Nothing waits if effects could pass unseen (effects.py), nor after a call that has blocked, as for a server's
answer. A function that has had an effect, or has changed a large variable, never waits again.

Compiled code announces nothing, so its writes show only afterwards. If just that call ends a wait in which
a variable has changed, it is *final*: it is not repeated, and the master warns of its value.
"""

import sys
import time

from pymw_worker.task_api import series
from pymw_worker.task_process import effects, ticks

_PATIENCE = 20
_LONG_CALL = 0.5  # seconds; with a tick, it is well below the second that the manual promises
_clock = getattr(time, "perf_counter", time.time)  # taken now, because a call may replace it

_outstanding = []  # the Waiting whose comparison is
_hooks = []  # has an entry once the audit hook is installed, which cannot be undone


class Waiting(object):
    """Times the comparisons of one function's large variables.

    Args:
        compare: Returns their changes, as a dictionary. It never raises.
        start_over: Gives the next call the program's variables.
        warn: Reports such changes.
        namespaces: The dictionaries of the program's modules.

    Attributes:
        is_call_final: Whether the last call must not be repeated, although it is spoiled.
    """

    def __init__(self, compare, start_over, warn, namespaces):
        self._compare = compare
        self.start_over = start_over
        self._warn = warn
        self.is_call_final = False
        self._is_allowed = not effects.can_call_c(namespaces)
        self._has_channels = None  # see effects.has_open_channels; None if that must be found out again
        self._patience = 0.0  # seconds; so the first call never waits
        self._due = 0.0
        self._series = None  # of the last call, if that was observed
        self._is_in_function = False
        self._began = 0.0
        self._counts = None
        self._module_count = 0
        self._has_announced = self._has_written = False
        self._is_quiet = False  # whether the last call was short, and has neither acted nor blocked

    def note_entry(self):
        """Take note that other functions may have run since the last call."""
        self._has_channels = None

    def enter_function(self):
        """Begin to observe a call, whose arguments are loaded. Raises series.Spoiled."""
        present = series.current()
        self._series, self._is_quiet, self._has_written = None, False, False
        if present is None or not self._is_allowed:
            return
        if present.waiting is None and (present.is_last or not effects.can_be_seen()):
            return
        self._series = present
        if self._has_announced:  # since the last call: the arguments may have opened a file
            self._has_announced, self._has_channels = False, None
            present.confirm()
        if present.is_spoiled:
            raise series.Spoiled
        effects.hold_output()
        self._module_count = len(sys.modules)
        self._counts = effects.counts()
        self._began = _clock()
        self._is_in_function = True

    def leave_function(self):
        """Find out what the call has done besides computing."""
        if not self._is_in_function:
            return
        self._is_in_function = False
        has_blocked = self._read_counts()
        has_acted = self._has_written or self._has_announced
        self._has_announced = False
        if len(sys.modules) != self._module_count:  # an import writes its bytecode, but only once
            self._has_channels = None
        elif has_acted:
            self._is_allowed = False
        else:
            self._is_quiet = not has_blocked and _clock() - self._began < _LONG_CALL

    def _read_counts(self):
        """Note whether the call has written since the last reading; return whether it has blocked."""
        effects.flush_output()
        before, now = self._counts, effects.counts()
        if before is None or now is None:  # another reading may succeed, but the call may have done anything
            self._has_written = True
            return True
        self._has_written = self._has_written or now[0] != before[0]
        return now[1] != before[1]

    def end_call(self, may_wait):
        """Return the changes by the call that has ended, unless they can wait; None if it is spoiled."""
        present = series.current()
        is_unconfirmed = present is not None and present.waiting is self
        is_quiet, self._is_quiet = self._is_quiet, False
        if may_wait and is_quiet and not present.is_last and not present.is_spoiled:
            if is_unconfirmed and _clock() < self._due and ticks.can_arrive(_on_tick):
                return {}
            if present.waiting is None and self._begin():
                return {}
        if not is_unconfirmed:
            return self._timed_comparison()
        present.confirm()
        return None if present.is_spoiled else {}

    def _begin(self):
        """Leave the comparison to the series; return False if that is not possible."""
        self._due = self._began + self._patience
        if _clock() >= self._due:
            return False
        if self._has_channels is None:
            self._has_channels = effects.has_open_channels()
        if self._has_channels or not ticks.start(_on_tick):
            return False
        if not _hooks:
            _hooks.append(sys.addaudithook(_on_event))  # novm
        self._series.waiting = self
        _outstanding[:] = [self]
        return True

    def end(self):
        """Take note that the series no longer waits."""
        del _outstanding[:]
        ticks.stop()

    def _timed_comparison(self):
        began = _clock()
        changes = self._compare()
        seconds = _clock() - began
        self._patience = _PATIENCE * seconds
        series.count_comparison(seconds)
        if changes:
            self._is_allowed = False
        return changes

    def finds_change(self):
        """Make the outstanding comparison."""
        changes = self._timed_comparison()
        self.is_call_final = bool(changes) and self._has_written
        if self.is_call_final:
            self._warn(changes)
        return bool(changes)

    def confirm_early(self):
        """Make the outstanding comparison, if there is one, perhaps in the middle of a call."""
        if self not in _outstanding:
            return
        was_in_function, self._is_in_function = self._is_in_function, False
        try:
            if was_in_function:
                self._has_written = self._has_written or effects.has_written_since(self._counts)
            self._series.confirm()
        finally:
            if was_in_function:  # the writes that release the earlier calls are not this one's
                self._counts = effects.counts()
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

    def _take_tick(self, frame):
        # Our own code must not be left halfway. The next tick comes soon.
        if not self._is_in_function or frame is None or _is_ours(frame):
            return
        now = _clock()
        if now >= self._due or now - self._began >= _LONG_CALL or self._series.is_spoiled:
            self.interrupt()


def _on_event(event, arguments):
    if _outstanding and event != "builtins.id":  # that one comes millions of times
        _outstanding[0]._take_event(event, arguments)


def _on_tick(number, frame):
    if _outstanding:
        _outstanding[0]._take_tick(frame)


def _is_ours(frame):
    return str(frame.f_globals.get("__name__")).startswith(("pymw.", "pymw_worker."))
