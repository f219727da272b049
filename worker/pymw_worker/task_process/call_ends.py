"""Marks the end of each call's output, in a job whose calls the program has submitted one by one.

A mark also says that the call was fit to share its job. The program repeats an unmarked call separately.
The copies of wrappers/calls.py in bundles import this module, so its path and its methods are a format.
"""

# Taken now, because a task may replace it.
from os import write

from pymw_worker.task_api import reports
from pymw_worker.task_process import leaving, left_files

MARK = "pymw %s ends call %s"  # with the job's token and the call's position; a line break follows


class CallEnds(object):
    """The marks of one job. Its token is random, so that no call prints a mark by accident."""

    def __init__(self, slot, token):
        self._slot = slot
        self._token = token
        self._files = left_files.watch_of_process(slot)
        self._c_libraries = leaving.c_libraries()

    def begin(self):
        """Take note that a call begins."""
        reports.begin(self._slot)

    def end(self, position):
        """Mark the end of a call, and return True; return False if the job must stop instead."""
        # Its future would get no reports, and later calls would find its files.
        if reports.current().calls or self._files.have_calls_left_files():
            return False
        leaving.flush_streams()
        for library in self._c_libraries:
            library.fflush(None)
        line = (MARK % (self._token, position) + "\n").encode("ascii")
        try:
            write(1, line)
            write(2, line)
        except EnvironmentError:  # the call has closed a stream
            return False
        return True
