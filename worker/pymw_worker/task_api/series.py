"""Makes calls one after another, and holds their outcomes until it is certain that they began rightly.

Comparing a large variable after each short call would take most of the time. So task_process/waiting.py may
leave that to the series. The following calls are *unconfirmed*: they may have begun with an earlier call's
change. Their outcomes and their output are held. If the comparison finds no change, these are released in
their order. Otherwise they are dropped, and the calls are made again.

A job with several calls is a series (wrappers/calls.py), and so is a batch of `multicore`.
"""

import os
import time

try:
    from _thread import _local  # novm
except ImportError:
    from thread import _local  # novm

_MOST_HELD = 1 << 20  # bytes of output
# Taken now, because a call may replace them.
_getpid = os.getpid
_clock = getattr(time, "perf_counter", time.time)

_here = _local()  # series: other libraries' workers run tasks in several threads
_holding = []  # the Series that has unconfirmed calls; no other thread runs then
_doubts = []  # has an entry if no call of this process may be repeated


class Spoiled(BaseException):
    """Ends a call that may have begun with an earlier call's change. Its series makes it again."""


class Series(object):
    """Makes calls in this thread, until it is closed.

    Args:
        attempt: Makes a call, and returns its outcome without passing it on.
        accept: Passes an outcome on, and returns whether further calls may be made.

    Attributes:
        goes_on: Whether `accept` has always returned True.
        is_last: Whether the running call is the last one of its function.
        waiting: The Waiting whose comparison is outstanding; None if there is none.
        is_spoiled: Whether that comparison has found a change.
        closing_seconds: The part of the last call's time that a series takes only once, as for the comparison
            at its end. If that counted as work, short calls would seem long, and would never share a series.
    """

    def __init__(self, attempt, accept):
        before_effect()  # an outer series could not take these calls back
        self._attempt = attempt
        self._accept = accept
        self.goes_on = True
        self.is_last = False
        self.waiting = None
        self.is_spoiled = False
        self.closing_seconds = 0.0
        self._unconfirmed = []  # the calls
        self._held = []  # the functions that release their output and outcomes
        self._held_before_call = 0  # how many of them belong to the calls before the last
        self._held_bytes = 0
        self._checkers = set()
        self._process = _getpid()
        self._outer = current()
        _here.series = self

    def make(self, call, is_last=False):
        """Make a call; return whether further ones may follow."""
        self.is_last = is_last
        self.closing_seconds = 0.0
        if self.waiting is None:
            self.goes_on = self._accept(self._attempt(call))
        else:
            self._make_unconfirmed(call)
        if is_last:
            self.settle()
        return self.goes_on

    def _make_unconfirmed(self, call):
        self._unconfirmed.append(call)
        self._held_before_call = len(self._held)
        _holding[:] = [self]
        try:
            outcome = self._attempt(call)
        except:  # an earlier call's change may have caused any exception
            self.confirm()
            if not self.is_spoiled or self.waiting.is_call_final:
                raise
        else:
            hold(lambda: self._take(outcome))
        if self.is_spoiled:
            self._repeat()

    def _take(self, outcome):
        self.goes_on = self.goes_on and self._accept(outcome)

    def confirm(self):
        """Make the outstanding comparison now, and release what is held unless it finds a change."""
        if self.waiting is None or self.is_spoiled or _getpid() != self._process:
            return
        began, earlier_seconds = _clock(), self.closing_seconds
        self.is_spoiled = self.waiting.finds_change()
        if not self.is_spoiled:
            for release in self._end_waiting():
                release()
        if self.is_last:  # passing on the earlier calls' outcomes is not its work either
            self.closing_seconds = earlier_seconds + _clock() - began

    def _end_waiting(self):
        """Forget the unconfirmed calls, and return what is held."""
        self.waiting.end()
        held = self._held
        self.waiting, self.is_spoiled = None, False
        self._unconfirmed, self._held, self._held_bytes = [], [], 0
        del _holding[:]
        return held

    def _repeat(self):
        """Make the unconfirmed calls again, except for a last one that has already had an effect."""
        waiting, calls = self.waiting, self._unconfirmed
        held = self._end_waiting()
        of_final_call = []
        if waiting.is_call_final:
            calls.pop()
            of_final_call = held[self._held_before_call :]
        waiting.start_over()
        for call in calls:
            if self.goes_on:
                self.make(call)
        for release in of_final_call:
            release()

    def postpone(self, checker):
        """Let `settle` call checker.after_series(); return False if the running call is the last."""
        if not self.is_last:
            self._checkers.add(checker)
        return not self.is_last

    def settle(self):
        """Leave no call unconfirmed, and no check outstanding."""
        self.confirm()
        if self.is_spoiled:
            self._repeat()
        while self._checkers:
            self._checkers.pop().after_series()

    def close(self):
        """End the series. If an exception has kept it from settling, its unconfirmed calls are lost."""
        _here.series = self._outer
        waiting = self.waiting
        if waiting is not None:
            self._end_waiting()
            waiting.start_over()


def current():
    """Return the Series that this thread makes; None for none."""
    return getattr(_here, "series", None)


def expect_unseen_effects():
    """Take note that calls may use the network or a shared disk, so that none may be repeated."""
    _doubts[:] = [None]


def may_repeat():
    """Return False after `expect_unseen_effects`."""
    return not _doubts


def postpone(checker):
    """Do what the present Series' `postpone` does; return False if there is none."""
    series = current()
    return series is not None and series.postpone(checker)


def count_comparison(seconds):
    """Take note of the time that a comparison has taken."""
    series = current()
    if series is not None and series.is_last:
        series.closing_seconds += seconds


def hold(release, size=0):
    """Call a function that passes on `size` bytes of the running call, as soon as that call is confirmed."""
    if _holding and size:
        _holding[0]._held_bytes += size
        if _holding[0]._held_bytes > _MOST_HELD:
            _holding[0].waiting.confirm_early()
    if _holding:
        _holding[0]._held.append(release)
    else:
        release()


def before_effect():
    """Confirm the running call, which is about to do what cannot be held. Raises Spoiled."""
    if _holding:
        _holding[0].waiting.interrupt()
