"""Makes the record of each call of a group, from the marks of task_process/call_ends.py.

A record only points into the end of its job's output. So a group needs no more memory for its output than a
single call, and its log has no more of it.
"""

import binascii
import re
from collections import deque

from pymw_worker.formats import call_logs, log
from pymw_worker.supervisor import process
from pymw_worker.task_process import call_ends

_NOTHING = "".encode("ascii")
_OPENING = call_ends.OPENING.encode("ascii")
_CLOSING = ";".encode("ascii")
_MARK = re.compile(_OPENING + "([a-z])([ +/=0-9A-Za-z]{1,490});".encode("ascii"))
_NUMBERS = re.compile("[0-9]{1,15}( [0-9]{1,15}){1,2}\\Z".encode("ascii"))
_LONGEST_QUIET = 0.02  # seconds
_MOST_TRACED = 1 << 20  # bytes of tracebacks; the oldest give way, as they have mostly left in parts


class _End(object):
    """What a stream says about one call. Its output lies between the offsets `start` and `stop`."""

    __slots__ = ("cpu", "elapsed", "start", "stop", "traceback")

    def __init__(self, start, stop, elapsed, cpu, traceback):
        self.start = start
        self.stop = stop
        self.elapsed = elapsed
        self.cpu = cpu
        self.traceback = traceback


class MarkedTail(log.Tail):
    """The Tail of a stream without its marks. A task can write any of them.

    Attributes:
        ends: the _End of each call, by its position.
        first_end: the first of them.
        next_call: the position of the call that is marked next; None if the process marks none.
        marked: the offset of the last call's end.
    """

    def __init__(self, kept=log.KEPT):
        log.Tail.__init__(self, kept)
        self.ends = {}
        self.first_end = None
        self.next_call = None
        self.marked = 0
        self._count = 0  # of the job's calls
        self._unclosed = _NOTHING  # the last bytes, if a mark begins with them
        self._trace = None  # the Tail of the running call's traceback
        self._traced = deque()  # the ends that have a traceback
        self._traced_bytes = 0

    def add(self, piece):
        data, start = self._unclosed + piece, 0
        for mark in _MARK.finditer(data):
            self._print(data[start : mark.start()])
            self._take_mark(mark.group(1).decode("ascii"), mark.group(2))
            start = mark.end()
        self._unclosed = _unclosed_mark(data[start:])
        self._print(data[start : len(data) - len(self._unclosed)])

    def read(self):
        data, cut = log.Tail.read(self)
        return data + self._unclosed, cut

    def quiet_seconds(self):
        """Return how long further marks may wait: waking up for each would slow down short calls.

        That must neither delay the job's end, nor let a task that prints much wait at a full pipe.
        """
        last = self.ends and self.ends.get(self.next_call - 1)
        if not last or self._total + self._traced_bytes > log.PIECE:
            return 0.0
        seconds_left = (self._count - self.next_call) * last.elapsed / 1e6
        return min(_LONGEST_QUIET, seconds_left / 2)

    def _print(self, data):
        if data:
            log.Tail.add(self, data)

    def _take_mark(self, kind, words):
        if kind == call_ends.TRACE:
            self._take_trace(words)
        elif _NUMBERS.match(words):
            numbers = list(map(int, words.split()))
            if kind == call_ends.FIRST:
                self.next_call, self._count = numbers[:2]
            elif numbers[2:] and numbers[0] < call_logs.MOST_CALLS:
                self._take_end(*numbers)

    def _take_trace(self, words):
        try:
            piece = binascii.a2b_base64(words)
        except binascii.Error:
            return
        if piece:
            self._trace = self._trace or log.Tail(_MOST_TRACED)
            self._trace.add(piece)

    def _take_end(self, position, elapsed, cpu):
        traceback = self._trace.read()[0] if self._trace else _NOTHING
        end = self.ends[position] = _End(self.marked, self._total, elapsed, cpu, traceback)
        self.first_end = self.first_end or end
        self.marked = self._total
        self.next_call = position + 1  # last: on Windows, another thread reads the ends before it
        if traceback:
            self._trace = None
            self._traced.append(end)
            self._traced_bytes += len(traceback)
        while self._traced_bytes > _MOST_TRACED:
            oldest = self._traced.popleft()
            self._traced_bytes -= len(oldest.traceback)
            oldest.traceback = _NOTHING


def _unclosed_mark(data):
    """Return the last bytes if they may be the beginning of a mark; otherwise none."""
    start = data.rfind(_OPENING[:1], -call_ends.LONGEST)
    rest = data[start:]
    may_be_mark = start >= 0 and _OPENING.startswith(rest[: len(_OPENING)]) and _CLOSING not in rest
    return rest if may_be_mark else _NOTHING


class Capture(process.Capture):
    """The Capture of a stream that may have marks.

    Attributes:
        marks: its MarkedTail.
    """

    def __init__(self, pipe, tail=None):
        self.marks = tail or MarkedTail()
        process.Capture.__init__(self, pipe, tail=self.marks)

    def quiet_seconds(self):
        return 0.0 if self.closed else self.marks.quiet_seconds()


class _Stream(object):
    """The marks of a job's stdout or stderr, with offsets in the output of all its processes."""

    def __init__(self, capture):
        self.tail = getattr(capture, "marks", None) or MarkedTail()  # the wasi runtime has no marks
        self._earlier_ends = {}
        self._earlier_bytes = 0
        self._earlier_marked = 0

    def continue_after(self, earlier, output):
        kept, cut = output
        for position in earlier.positions():
            self._earlier_ends[position] = earlier.end_of(position)
        self._earlier_bytes = cut + len(kept)
        self._earlier_marked = earlier.marked()

    def positions(self):
        return set(self._earlier_ends).union(list(self.tail.ends))

    def marked(self):
        return self._earlier_bytes + self.tail.marked if self.tail.ends else self._earlier_marked

    def end_of(self, position):
        own = self.tail.ends.get(position)
        if own is None:
            return self._earlier_ends.get(position)
        if not self._earlier_bytes:
            return own
        start, stop = self._earlier_bytes + own.start, self._earlier_bytes + own.stop
        if own is self.tail.first_end:  # that call may have printed before it was interrupted
            start = self._earlier_marked
        return _End(start, stop, own.elapsed, own.cpu, own.traceback)


class Recorder(object):
    """Makes a job's records, given the Captures of its stdout and stderr.

    The argument `outputs` of its methods has the job's stdout and stderr so far, as in RunFacts.
    """

    def __init__(self, captures):
        self._streams = list(map(_Stream, captures))
        self._had_marks = False

    def continue_after(self, earlier, outputs):
        """Take over the records of an earlier process's Recorder."""
        self._had_marks = earlier.has_marks()
        for stream, earlier_stream, output in zip(self._streams, earlier._streams, outputs):
            stream.continue_after(earlier_stream, output)

    def has_marks(self):
        """Return whether the job marks its calls, as a group of separate tasks does."""
        return self._had_marks or self.next_call() is not None

    def next_call(self):
        """Return the position of the first call whose marks have not arrived; None if no call gets any."""
        positions = [stream.tail.next_call for stream in self._streams]
        return min(positions) if positions and None not in positions else None

    def pack(self, positions, outputs):
        """Return the member `calls` of a log, with those of these calls that have a record."""
        (stdout, stderr), packed = self._streams, []
        traced = 0
        for position in positions:
            in_stdout, in_stderr = stdout.end_of(position), stderr.end_of(position)
            if in_stdout is None or in_stderr is None:
                continue
            call = call_logs.LoggedCall(in_stderr.elapsed, in_stderr.cpu)
            call.stdout = _between(outputs[0], in_stdout.start, in_stdout.stop)
            call.stderr = _between(outputs[1], in_stderr.start, in_stderr.stop)
            traced += len(in_stderr.traceback)
            if traced <= _MOST_TRACED:  # each earlier process may have left that much
                call.traceback = in_stderr.traceback
            packed.append(call.pack(position))
        return _NOTHING.join(packed)

    def complete(self, run):
        """Give a job's RunFacts all records, and leave in its streams only what no call has printed."""
        stdout, stderr = self._streams
        run.calls = self.pack(sorted(stderr.positions()), (run.stdout, run.stderr))
        if run.calls:
            run.stdout = _after(run.stdout, stdout.marked())
            run.stderr = _after(run.stderr, stderr.marked())


def _between(output, start, stop):
    kept, cut = output
    data = kept[max(0, start - cut) : max(0, stop - cut)]
    return data, stop - start - len(data)


def _after(output, start):
    kept, cut = output
    return kept[max(0, start - cut) :], max(start, cut)
