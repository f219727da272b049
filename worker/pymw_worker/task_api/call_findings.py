"""Says which of a job's calls a finding holds for, so that it does not fail the others.

    pymw: in calls 3-3: pymw: file: sought 0 state3.pickle
    pymw: in calls 5-: pymw: the task differs from its program: missing-variable STEPS

A range without an end holds for all further calls, unless a later line repeats it with one. So a million
calls with the same finding need only two lines, and a report that is cut off never clears a call.
"""

try:
    from _thread import _local  # novm
except ImportError:
    from thread import _local  # novm

IN_CALLS = "pymw: in calls "

_ROOM = 1 << 18  # characters: the job's report about its files must still fit into the same file

_here = _local()  # calls: other libraries' workers run tasks in several threads


class CallFindings(object):
    """Collects the findings of the calls that this thread makes, until it is closed.

    Args:
        write: Saves a list of the job's lines; None if nothing is collected.

    Attributes:
        position: Of the running call; None between calls.
        found: The running call's lines, each with the first call that it holds for; None if it has none.
        of_last_call: The lines that were saved last, each with the beginning of its open range, or None.
    """

    def __init__(self, write):
        self.position = self.found = None
        self._write = write
        self._room = _ROOM
        self.of_last_call = {}
        # If a call runs a job itself, the findings of that job are the call's.
        self._collects = write is not None and running() is None
        if self._collects:
            _here.calls = self

    def is_full(self):
        """Return whether further findings would hold for all calls."""
        return self._room <= 0

    def add(self, lines, first):
        """Note lines about the running call, and about those since the position `first` unless it is None."""
        self.found = self.found or {}
        for line in lines:
            self.found.setdefault(line, self.position if first is None else first)

    def save(self, position, found):
        """Save the `found` of a call whose outcome counts. The calls must come in their order."""
        found = found or {}
        if self.is_full():
            self._write(sorted(found))
            return
        earlier, self.of_last_call = self.of_last_call, {}
        lines = []
        for line, first in sorted(found.items()):
            if line not in earlier or first < position:
                lines.append(in_calls(first, position, line))
                self.of_last_call[line] = earlier.get(line)
            elif earlier[line] is None:
                lines.append(in_calls(position, "", line))
                self.of_last_call[line] = position
            else:
                self.of_last_call[line] = earlier[line]
        for line, first in earlier.items():
            if first is not None and line not in found:
                lines.append(in_calls(first, position - 1, line))
        if lines:
            self._room -= sum(map(len, lines))
            self._write(lines)

    def close(self):
        """Stop collecting."""
        if self._collects:
            _here.calls = None


def in_calls(first, last, line):
    """Return a line with the positions of the first and the last call that it holds for."""
    return "%s%s-%s: %s" % (IN_CALLS, first, last, line)


def running():
    """Return the CallFindings if this thread is making one of a job's several calls; otherwise None."""
    calls = getattr(_here, "calls", None)
    return calls if calls is not None and calls.position is not None else None


def position():
    """Return the position of that call, or None."""
    calls = running()
    return None if calls is None else calls.position
