"""Cuts parts from the journal of a running job, and prepares it for a restart. It unpickles nothing.

A failure in the journal may be that of a damaged Python or layer, which a later start repairs. So it counts,
for a part and for a restart, only when the computer has passed a check after it (JobState.checked).
"""

import os

from pymw_worker import names
from pymw_worker.formats import journal, log, parts
from pymw_worker.supervisor import deliver, recorder, workspace
from pymw_worker.system import durable
from pymw_worker.task_process import findings

_PART_BYTES = 1 << 18  # after which a part takes no further call
_LARGEST_RECORD = 1 << 28  # bytes, if the job states no limit
_DRAIN = 0.005  # seconds for the output that the calls have printed before they ended
_CHECK_PAUSE = 20  # times the duration of the last check of the computer, which reads many files
_READABLE = int("644", 8)
_NO_OUTPUT = "".encode("ascii"), 0


def prepare(slot, files, first, limit):
    """Ask the job's next process for a journal, and remove the end that does not count from an earlier one.

    Raises EnvironmentError, and then leaves the journal as it is.

    Args:
        files, first, limit: as for JournalReader.
    """
    limit = limit or _LARGEST_RECORD
    workspace.remove(slot.path(names.JOURNAL))
    durable.write_in_place(slot.path(names.JOURNAL), ("%d %d\n" % (first, limit)).encode("ascii"))
    next_call = first
    if os.path.lexists(files.journal):
        next_call = _truncate(files, first, limit)
    files.state.checked = min(files.state.checked, next_call)


def _truncate(files, first, limit):
    """Keep only the records that count; return the position after them."""
    next_call, size = first, 0
    stream = durable.open_plain(files.journal, "r+b")
    try:
        for position, record in journal.records(stream, first, limit):
            if _needs_check(files.state, position, record):
                break
            next_call, size = position + 1, stream.tell()
        stream.truncate(size)
    finally:
        stream.close()
    return next_call


def _needs_check(state, position, record):
    return record.kind == parts.FAILURE and position >= state.checked


class JournalReader(object):
    """The journal of one process of a job.

    Args:
        first: the position of its first call.
        files: the job's Workspace.
        captures: of the process's stdout and stderr.
        stopwatch: that has the job's seconds.
        limit: the most bytes of a value; None for no limit.
        is_damaged: a function that returns whether the task's Python or layers are damaged.

    Attributes:
        series: the value of the fact parts.SERIES; "" until there is a part.
        packages: as in RunFacts.
        recorder: the job's Recorder.
    """

    def __init__(self, first, files, captures, stopwatch, limit, is_damaged):
        self.series = ""
        self.packages = []
        self.recorder = recorder.Recorder(captures)
        self._awaited = None  # the position of the last call for whose marks a part has waited
        self._files = files
        self._captures = captures
        self._stopwatch = stopwatch
        self._limit = limit or _LARGEST_RECORD
        self._is_damaged = is_damaged
        self._offset = 0  # of the next record
        self._position = first  # of its call
        self._printed = [0, 0]  # the bytes of each stream before the next part
        self._findings = findings.Reader(files.outbox)
        self._last_cut = stopwatch.seconds()
        self._next_check = 0.0
        self._earlier_output = [_NO_OUTPUT, _NO_OUTPUT]

    def continue_after(self, earlier):
        """Take over the output of an earlier process's JournalReader: its calls will not print again."""
        self.series = earlier.series
        self._printed = earlier._printed
        self._last_cut = min(self._last_cut, earlier._last_cut)
        self._earlier_output = [earlier.output(0, _DRAIN), earlier.output(1, _DRAIN)]
        self.recorder.continue_after(earlier.recorder, self._earlier_output)

    def output(self, stream, timeout):
        """Return what Capture.finish does for stdout (0) or stderr (1), with that of earlier processes."""
        earlier, earlier_cut = self._earlier_output[stream]
        own, own_cut = self._captures[stream].finish(timeout)
        total = earlier_cut + len(earlier) + own_cut + len(own)
        kept = (earlier + own)[-log.KEPT :]
        return kept, total - len(kept)

    def end_after_running_call(self):
        """Tell the task to begin no further call."""
        path = os.path.join(self._files.folder, names.SPLIT)
        try:  # exclusively, because the task may have put a link there
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, _READABLE))
        except EnvironmentError:  # it exists already, or else the next heartbeat tries again
            pass

    def check_failures(self):
        """After the process has ended: decide whether its failures count. Raises EnvironmentError."""
        end = None
        stream = durable.open_plain(self._files.journal)
        try:
            for position, record in self._records(stream, self._limit):
                if _needs_check(self._files.state, position, record):
                    end = position + 1
        finally:
            stream.close()
        if end is not None and not self._check(end):
            workspace.remove(self._files.checkpoint)  # it may have these failures too

    def next_part(self, delivered, largest):
        """Return a Part with the next finished calls, except the job's first `delivered`; None if none is.

        It ends before a value with more than `largest` bytes, unless that is None.
        """
        limit = min(self._limit, largest or self._limit)
        try:
            records, end = self._read(delivered, limit)
            if not records or not self._may_leave(records):
                return None
            part = parts.Part(self._position, records, self._log(len(records)))
        except (EnvironmentError, MemoryError):  # the task may not have created the journal yet
            return None
        self._offset = end
        self._position += len(records)
        return part

    def _read(self, delivered, limit):
        """Skip the calls that the project has; return the next records, and the offset after them."""
        records, end = [], self._offset
        stream = durable.open_plain(self._files.journal)
        try:
            size = os.fstat(stream.fileno()).st_size
            for position, record in self._records(stream, limit):
                if self._awaits_marks(position):
                    break
                # The project refuses a part with the job's last call, which is written when none runs.
                if stream.tell() >= size and not deliver.running_call(self._files):
                    break
                end = stream.tell()
                if self._position < delivered:
                    self._offset = end
                    self._position += 1
                else:
                    records.append(record)
                if end - self._offset >= _PART_BYTES:
                    break
        finally:
            stream.close()
        return records, end

    def _awaits_marks(self, position):
        """Return whether a call's marks are still in the pipes. It waits once, as they may never come."""
        unmarked = self.recorder.next_call()
        if unmarked is None and self._captures and self._awaited is None:
            unmarked = position  # even the process's first mark may still be there
        if position != unmarked or position == self._awaited:
            return False
        self._awaited = position
        return True

    def _records(self, stream, limit):
        stream.seek(self._offset)
        return journal.records(stream, self._position, limit)

    def _may_leave(self, records):
        """Return False for records with a failure, until the computer has passed a check after it."""
        if parts.FAILURE not in [record.kind for record in records]:
            return True
        began = self._stopwatch.seconds()
        if self._next_check is None or began < self._next_check:
            return False
        if not self._check(self._position + len(records)):
            self._next_check = None
            return False
        self._next_check = began + _CHECK_PAUSE * (self._stopwatch.seconds() - began)
        return True

    def _check(self, end):
        """Return whether the computer is sound; the failures before this position then count."""
        if self._is_damaged():
            return False
        state = self._files.state
        state.checked = max(state.checked, end)
        self._files.remember()
        return True

    def _log(self, calls):
        self.series = self.series or workspace.new_secret()
        if not self.recorder.has_marks():
            stdout, stderr, logged = self._output(0), self._output(1), None
        else:
            stdout = stderr = _NO_OUTPUT
            positions = range(self._position, self._position + calls)
            logged = self.recorder.pack(positions, (self.output(0, 0), self.output(1, 0)))
        run = deliver.RunFacts("was still running", self._files.state, stdout, self._findings.after(stderr))
        run.packages = self.packages
        run.series = self.series
        facts = deliver.log_facts(self._files, run)
        del facts["cpu"], facts["memory"]  # they are known only for the whole job
        now = self._stopwatch.seconds()
        facts["elapsed"] = facts["call"] = "%.3f" % (now - self._last_cut)
        facts["calls"] = "%d" % calls
        self._last_cut = now
        return log.Log(facts, run.stdout[0], run.stderr[0], "", calls=logged)

    def _output(self, stream):
        """Return a stream's new lines, and the number of bytes before them, for calls without marks."""
        kept, cut = self.output(stream, _DRAIN)
        start = max(cut, self._printed[stream])
        lines = kept[start - cut : kept.rfind("\n".encode("ascii")) + 1]
        self._printed[stream] = start + len(lines)
        return lines, start
