"""Cuts parts from the journal of a running job (task_process/journal.py). It unpickles nothing."""

from pymw_worker import names
from pymw_worker.formats import log, parts
from pymw_worker.supervisor import deliver, workspace
from pymw_worker.system import durable

_PART_BYTES = 1 << 18  # after which a part takes no further call
_LARGEST_RECORD = 1 << 28  # bytes, if the job states no limit
_DRAIN = 0.005  # seconds for the output that the calls have printed before they ended
_CHECK_PAUSE = 20  # times the duration of the last check of the computer, which reads many files


def create(slot, first, limit):
    """Give the job's next process an empty journal for a JournalReader. Raises EnvironmentError."""
    workspace.remove(slot.path(names.JOURNAL))
    durable.write_in_place(slot.path(names.JOURNAL), _head(first, limit))


def _head(first, limit):
    return ("%d %d\n" % (first, limit or _LARGEST_RECORD)).encode("ascii")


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
    """

    def __init__(self, first, files, captures, stopwatch, limit, is_damaged):
        self.series = ""
        self.packages = []
        self._files = files
        self._captures = captures
        self._stopwatch = stopwatch
        self._limit = limit or _LARGEST_RECORD
        self._is_damaged = is_damaged
        self._offset = len(_head(first, limit))  # of the next record
        self._position = first  # of its call
        self._printed = [0, 0]  # the bytes of each stream before the next part
        self._last_cut = stopwatch.seconds()
        self._next_check = 0.0

    def next_part(self, delivered):
        """Return a Part with the next finished calls, except the job's first `delivered`; None if none is."""
        try:
            records, end = self._read(delivered)
            if not records or not self._may_leave(records):
                return None
            part = parts.Part(self._position, records, self._log(len(records)))
        except (EnvironmentError, MemoryError):  # the task removes the journal when it ends
            return None
        self._offset = end
        self._position += len(records)
        return part

    def _read(self, delivered):
        """Skip the calls that the project has; return the next records, and the offset after them."""
        records, end = [], self._offset
        stream = durable.open_plain(self._files.path(names.JOURNAL))
        try:
            stream.seek(self._offset)
            while end - self._offset < _PART_BYTES:
                record = parts.read_record(stream, self._limit)
                if record is None:
                    break
                end = stream.tell()
                if self._position < delivered:
                    self._offset = end
                    self._position += 1
                else:
                    records.append(record)
        finally:
            stream.close()
        return records, end

    def _may_leave(self, records):
        """Return False for records with a failure, until the computer has passed a check after it."""
        if parts.FAILURE not in [record.kind for record in records]:
            return True
        began = self._stopwatch.seconds()
        if self._next_check is None or began < self._next_check:
            return False
        if self._is_damaged():
            self._next_check = None
            return False
        self._next_check = began + _CHECK_PAUSE * (self._stopwatch.seconds() - began)
        return True

    def _log(self, calls):
        self.series = self.series or workspace.new_secret()
        run = deliver.RunFacts("was still running", self._files.state, self._output(0), self._output(1))
        run.packages = self.packages
        run.series = self.series
        facts = deliver.log_facts(self._files, run)
        del facts["cpu"], facts["memory"]  # they are known only for the whole job
        now = self._stopwatch.seconds()
        facts["elapsed"] = facts["call"] = "%.3f" % (now - self._last_cut)
        facts["calls"] = "%d" % calls
        self._last_cut = now
        return log.Log(facts, run.stdout[0], run.stderr[0], "")

    def _output(self, stream):
        """Return a stream's new lines, and the number of bytes before them."""
        kept, cut = self._captures[stream].finish(_DRAIN)
        start = max(cut, self._printed[stream])
        lines = kept[start - cut : kept.rfind("\n".encode("ascii")) + 1]
        self._printed[stream] = start + len(lines)
        return lines, start
