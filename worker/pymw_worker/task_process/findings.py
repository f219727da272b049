"""Saves what a task's process finds out about its calls, until the supervisor adds it to a log.

A function may replace, redirect, close or flood its streams, and close all descriptors. So findings go into
files of the slot, which are opened anew each time. Modules that travel in bundles look this one up in
sys.modules, so its name and the functions `of_process` and `of_files` are a format.
"""

import os

# Taken now, because a task may replace them, and files/ watches their calls.
from os import close, write
from os import open as open_descriptor

from pymw_worker import names, text
from pymw_worker.formats import log
from pymw_worker.pickling import omitted_attributes
from pymw_worker.system import durable
from pymw_worker.task_api import call_findings, series

LOST_ATTRIBUTE = "lost-attribute"  # a finding like those of call_checks.py, but about a returned value
LOST_CLASS = "lost-class"
MISSING_VARIABLE, MISSING_ARGV = "missing-variable", "missing-argv"  # program_lookups.py finds these
WITHHELD_VARIABLE = "withheld-variable"  # a call has caught the error of withheld.py
# The findings of this module that may fail a call, like call_checks.PROVEN.
PROVEN = (MISSING_VARIABLE, MISSING_ARGV, WITHHELD_VARIABLE)

# The most bytes of each file. Together they fit into one stream of a log.
_LIMITS = {names.FINDINGS: log.KEPT // 4, names.FILE_REPORT: log.KEPT * 3 // 4}
_APPEND = os.O_WRONLY | os.O_CREAT | os.O_APPEND | getattr(os, "O_BINARY", 0)
_PRIVATE = int("600", 8)
_NEWLINE = "\n".encode("ascii")


class _File(object):
    """One of the two files, which gets each line once."""

    def __init__(self, slot, name):
        self._path = os.path.join(slot, name)
        self._room = _LIMITS[name]
        self._written = set()

    def add(self, lines):
        """Append the lines that are new."""
        new = [line for line in lines if line not in self._written]
        if not new or self._room <= 0:
            return
        self._written.update(new)
        data = _encoded(new)
        self._room -= len(data)
        if not self._append(data):
            _write_to_stderr(new)

    def _append(self, data):
        """Return False if the task has used up the disk or its descriptors."""
        try:
            descriptor = open_descriptor(self._path, _APPEND, _PRIVATE)
            try:
                return write(descriptor, data) == len(data)
            finally:
                close(descriptor)
        except EnvironmentError:
            return False


def _write_to_stderr(lines):
    try:
        write(2, _encoded(lines))
    except EnvironmentError:
        pass


def _encoded(lines):
    return "".encode("ascii").join(map(text.to_bytes, lines))


_receivers = dict.fromkeys(_LIMITS, _write_to_stderr)


def of_process(lines):
    """Save lines that hold for all later jobs of this process, too."""
    _receivers[names.FINDINGS](lines)


def of_files(lines):
    """Save lines that hold only for the present job, as those about its files do."""
    _receivers[names.FILE_REPORT](lines)


def of_call(lines, first=None):
    """Save lines that hold only for the running call, or for all calls since the position `first`."""
    calls = call_findings.running()
    if calls is None:
        series.hold(lambda: of_files(lines))
    else:
        calls.add(lines, first)


def begin_process(slot):
    """Let `of_process` write into this slot."""
    _receivers[names.FINDINGS] = _File(slot, names.FINDINGS).add
    omitted_attributes.report_to(_of_lost_attribute)


def begin_job(slot):
    """Let `of_files` write a new file into this slot."""
    _receivers[names.FILE_REPORT] = _File(slot, names.FILE_REPORT).add


def send_to(receiver):
    """Pass all further lists of lines to a function, in a process that has no supervisor."""
    _receivers[names.FINDINGS] = receiver
    # These lines may fail their own task, so they must not reach an earlier one whose report is still held.
    _receivers[names.FILE_REPORT] = lambda lines: series.hold(lambda: receiver(lines))
    omitted_attributes.report_to(_of_lost_attribute)


def _of_lost_attribute(name):
    if name.endswith(omitted_attributes.CLASS):
        report(LOST_CLASS, name[: -len(omitted_attributes.CLASS)])
    else:
        report(LOST_ATTRIBUTE, name)


def report(finding, name, is_remembered=False):
    """Save a finding in the form of call_checks.py. One that a cache remembers holds for later calls, too."""
    from pymw_worker.task_process import call_checks  # few tasks need it

    save = of_call if finding in PROVEN and not is_remembered else of_process
    save(["%s%s %s\n" % (call_checks.REPORT, finding, name)])


class Reader(object):
    """Reads the findings of one job in the supervisor, given the folder with the task's files for it."""

    def __init__(self, outbox):
        self._outbox = outbox
        self._offsets = dict.fromkeys(_LIMITS, 0)

    def after(self, stderr):
        """Return a task's stderr, as in RunFacts, with the new findings after it. Raises EnvironmentError."""
        printed, cut = stderr
        contents = [(name, self._whole_lines(name)) for name in sorted(_LIMITS)]
        for name, lines in contents:
            printed += lines[self._offsets[name] :]
            self._offsets[name] = len(lines)
        excess = max(0, len(printed) - log.KEPT)
        return printed[excess:], cut + excess

    def _whole_lines(self, name):
        path = os.path.join(self._outbox, name)
        if not os.path.isfile(path):
            return "".encode("ascii")
        data = durable.read_plain(path, _LIMITS[name])
        return data[: data.rfind(_NEWLINE) + 1]
