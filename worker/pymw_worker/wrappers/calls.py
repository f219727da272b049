"""Makes the calls of a job that has several, and records how each of them ended.

A restarted job continues at the same call.
"""

import binascii
import copy
import os
import pickle
import re
import sys
import time

from pymw_worker import checkpoint, errors, names, text
from pymw_worker.formats.outcome import KILLED
from pymw_worker.pickling import values
from pymw_worker.task_api import call_findings, progress_file, reports, series

PAUSE = 30.0  # seconds between two checkpoints, at least
COST = 20  # and at least this many times the duration of the last one
MAX_TRACEBACKS = 50  # in the log of a job of PyMW 1.8.0 and earlier
MAX_TRACED = 1 << 20  # bytes of tracebacks after which a job's log takes no other
_LONGEST_TRACEBACK = 1 << 18  # bytes, as for a single call
SEVERAL = "pymw_calls"  # the keyword argument by which OneOrSeveral knows a job with several calls

CRASHED = "(crashed)"  # in the place of an exception's type, for a call that has ended its process
LACKING = "(lacking)"  # the same for a call that needs a module which this computer does not have
UNRETURNABLE = "(unreturnable)"  # the same for a call whose value cannot be pickled
MAX_CRASHES = 20  # before any call has ended: then the computer is suspected, and the job fails

_SPLIT_PAUSE = 0.05  # seconds between two looks for names.SPLIT, which would slow down the shortest calls
_lexists = os.path.lexists  # taken now, because a call may replace it
_LOOKUPS = "pymw_worker.task_process.lookups"  # it tells which call has lacked what; only workers import it
_FINDINGS = "pymw_worker.task_process.findings"  # the processes of other libraries lack it
_CALL_CHECKS = "pymw_worker.task_process.call_checks"  # only functions with a State have checks
_ADDRESS = re.compile(" at 0x[0-9a-fA-F]+")
# The cause of these may be the computer, or data that all calls share: the worker handles them for the job.
_FATAL = (MemoryError, ImportError, errors.Unloadable)
# On a shared disk all computers have the same modules, and the job's earlier calls have had their effects.
_FATAL_ON_SHARED_DISK = (MemoryError, errors.Unloadable)
_ATOMS = (type(None), bool, int, float, complex, text.BYTES, text.TEXT)
_function_module = []  # task_process/function.py, once a call has needed it


class Calls(object):
    """Wraps a function so that one task calls it several times.

    Without `is_sent`, the values stay in this process and are not copied, like the value of a single call.
    """

    _has_separate_tasks = False  # whether the program can end or repeat a single one of the calls

    def __init__(self, function, is_sent=True):
        self._is_sent = is_sent
        self.function = function
        self.__name__ = getattr(function, "__name__", type(function).__name__)

    def __call__(self, calls, seconds=None, stops=False, survives=False, in_parts=False, are_submits=False):
        """Make the calls.

        Args:
            calls: In the form that `load` describes.
            seconds: The time after which no other call begins; None for no limit.
            stops: Whether no call begins after one that raises.
            survives: Whether the worker should go on with the next call if one crashes its process.
            in_parts: Whether the project may get calls before the job ends, and have these left out later.
            are_submits: Whether the program has submitted the calls one by one.

        Returns:
            The values of the calls that were made, and the failures. A call that raised has the value None,
            and its number leads to the exception's type, its message, and its pickle in base64 or None.
            One that has crashed has the type CRASHED, and the cause in the place of its traceback. Its
            message is outcome.KILLED or "".
            Outside of a slot, where no results are compared, the tracebacks and the seconds per call follow.
            If the project makes use of `in_parts`, the position of the first call that was made comes before
            the values, so that a reader which does not know of it refuses the result.
        """
        ended = _Ended(calls, seconds, in_parts)
        call_checks = sys.modules.get(_CALL_CHECKS)
        if call_checks is not None:
            call_checks.begin_sharing()
        try:
            marks = self._marks(ended, len(calls), are_submits)
            return _Job(self, calls, ended, marks, stops, survives).run()
        finally:
            ended.close()
            if call_checks is not None:
                call_checks.end_sharing()

    def _marks(self, ended, count, are_submits):
        """Return the Marks of task_process/call_ends.py; None if the calls get no records of their own."""
        slot = os.environ.get(names.SLOT_VARIABLE)
        if not (slot and (are_submits or self._has_separate_tasks)) or sys.platform == "wasi":
            return None
        from pymw_worker.task_process.call_ends import Marks

        return Marks(slot, ended.first + len(ended.values), count, are_submits)


class _Outcome(object):
    """How one call has ended.

    Attributes:
        pickle: Of its value, if that has been pickled.
        failure: If it has failed: its entry in the failures that Calls returns.
        trace: Its traceback, if it has failed.
        marks: What Marks.measure has returned for it.
        findings: As CallFindings has found them.
    """

    value = pickle = failure = trace = marks = findings = None


class _Job(object):
    """Makes the calls that have not ended. The arguments are a Calls, and those of its call."""

    def __init__(self, wrapper, calls, ended, marks, stops, survives):
        self._function = wrapper.function
        self._is_sent = wrapper._is_sent
        self._has_separate_tasks = wrapper._has_separate_tasks
        self._calls = calls
        self._ended = ended
        self._marks = marks
        self._stops = stops
        self._survives = survives
        self._lookups = sys.modules.get(_LOOKUPS) if self._has_separate_tasks else None
        self._getpid = os.getpid
        self._reads = sys.modules.get(names.READS)
        self._task = self._reads and self._reads.current()  # only a run wants to know what calls read
        self._process = os.getpid()
        self._has_slot = ended.has_slot
        self._marker = _CallMarker()
        self._series = series.Series(self._attempt, self._accept)
        findings = sys.modules.get(_FINDINGS) if self._is_sent else None
        self._findings = call_findings.CallFindings(findings and findings.of_files)

    def run(self):
        """Return what Calls does."""
        ended, make, last = self._ended, self._series.make, len(self._calls) - 1
        try:
            if self._task:
                self._task.call.forget_arguments()
            ended.write_journal()
            position = ended.position()
            while position <= last and ended.may_begin_call(self._task) and make(position, position == last):
                position += 1
            if self._getpid() != self._process:
                return None
            self._series.settle()
        finally:
            self._series.close()
            self._findings.close()
        self._marker.close()
        return ended.result(self._series.closing_seconds)

    def _attempt(self, position):
        """Make one call, and return its _Outcome; None in a fork that the function has made."""
        ended, marks, findings, outcome = self._ended, self._marks, self._findings, _Outcome()
        if self._has_slot:
            ended.begin_call(position)
        if marks:
            marks.begin()
        if position + 1 in self._marker.crashes:
            description, is_kill = self._marker.crashes[position + 1]
            # The description differs between systems, so it is not part of the result.
            outcome.failure = (CRASHED, is_kill and KILLED or "", None)
            outcome.trace = "the task's process %s\n" % description
        else:
            if self._has_slot:
                self._marker.set(position + 1, self._survives and ended.may_go_on())
            earlier_lookups = self._lookups and self._lookups.count()
            call = self._calls[position]
            findings.position, findings.found = position, None
            try:  # not in a method of its own: tracebacks skip exactly one frame of ours
                args, kwargs = (call, {}) if type(call) is tuple else load(call)
                if self._task:
                    self._reads.note_call(self._function, args, kwargs)
                value = self._function(*args, **kwargs)
                args = kwargs = None
                if type(value) not in _ATOMS and self._is_sent:
                    value, outcome.pickle = _fixed_with_pickle(value, self._has_separate_tasks)
                outcome.value = value
            except series.Spoiled:
                raise
            except:
                # In a fork that the function has made, function.call ends the process.
                if self._getpid() != self._process or not self._take_exception(outcome, earlier_lookups):
                    raise
            outcome.findings, findings.position = findings.found, None
            if self._getpid() != self._process:
                return None
            if self._task:
                self._task.end_call(position if self._has_separate_tasks else None)
        if marks:
            outcome.marks = marks.measure(position, outcome.trace)
        if (marks and outcome.marks is None) or (outcome.failure and self._ends_with(outcome.failure)):
            self._series.confirm()  # the next call must not begin if this one ends the job
        return outcome

    def _ends_with(self, failure):
        return self._stops and failure[0] != CRASHED

    def _accept(self, outcome):
        """Add a call to those that have ended; return whether the job continues."""
        if outcome is None:
            return False
        goes_on = not self._marks or self._marks.write_end(outcome.marks)
        if outcome.findings or self._findings.of_last_call:  # first, because the value may leave at once
            self._findings.save(self._ended.position(), outcome.findings)
            self._ended.is_report_full = self._findings.is_full()
        self._ended.add(outcome)
        if outcome.failure and outcome.failure[0] == CRASHED:
            return True
        return goes_on and not (self._stops and self._ended.failures)

    def _take_exception(self, outcome, earlier_lookups):
        """Record the exception that is being handled; return False if it must end the whole job instead.

        Args:
            earlier_lookups: The count of _LOOKUPS before the call.
        """
        fault = _fault_of_job()
        if fault is None:
            outcome.failure, outcome.trace = _failure()
            return True
        module = self._missing_module(fault, earlier_lookups)
        if module:
            _, outcome.trace = _failure()
            outcome.failure = (LACKING, "No module named '%s'" % module, None)
        return bool(module)

    def _missing_module(self, fault, earlier_lookups):
        """Return the module whose lack has caused a fault, if the job can continue without it."""
        if issubclass(type(fault), errors.Unloadable):
            is_of_import = fault.kind == errors.Unloadable.MODULE
        else:
            is_of_import = issubclass(type(fault), ImportError)
        if is_of_import and self._lookups is not None and self._ended.may_go_on():
            return self._lookups.take_missing_module(earlier_lookups)
        return None


def _failure():
    """Return the failure and the traceback of the exception that is being handled."""
    kind, error, frames = sys.exc_info()
    message = _ADDRESS.sub("", text.message_of(error))
    if kind is errors.Unreturnable:  # a project counts the failures that the log names
        return (UNRETURNABLE, message, None), _shortened(message + "\n")
    try:
        pickler = reports.host() or values  # the master's process pools can send the program's classes
        pickled = str(binascii.b2a_base64(pickler.dumps(error)).decode("ascii"))
    except Exception:
        pickled = None
    trace = text.traceback_of(kind, error, frames.tb_next)
    return (values.type_name(error), message, pickled), _shortened(trace)


def _shortened(trace):
    return text.to_text(text.to_bytes(trace)[-_LONGEST_TRACEBACK:])


class _CallMarker(object):
    """Keeps the number of the running call in a file, which the supervisor reads if this process crashes.

    The file is mapped into memory. A write for each call would slow down short calls, and a call that closes
    all descriptors would make it reach another file. Without a slot or a mapping, nothing is recorded.
    supervisor/crashes.py describes its contents.

    Attributes:
        crashes: How earlier processes of this job have died, by the number of their call: a description,
            and whether it was a kill.
    """

    def __init__(self):
        self._memory = None
        self.crashes = {}
        slot = os.environ.get(names.SLOT_VARIABLE)
        if not slot:
            return
        path = os.path.join(slot, names.CALL_NUMBER)
        try:
            import mmap

            if os.path.exists(path):
                self._read_crashes(path)
            stream = open(path, "w+b")
            try:
                stream.write(self._content(0, False))
                stream.flush()
                self._memory = mmap.mmap(stream.fileno(), 0)
            finally:
                stream.close()
        except (ImportError, EnvironmentError):
            pass

    def _read_crashes(self, path):
        stream = open(path, "rb")
        try:
            lines = text.to_text(stream.read()).splitlines()
        finally:
            stream.close()
        for line in lines[1:]:
            number, description = line.split(" ", 1)
            self.crashes[int(number)] = (description, number in lines[0].split())

    def set(self, number, goes_on=False):
        """Record the number of the call that begins, from 1, and whether the job goes on if it crashes."""
        if self._memory is not None:
            self._memory[:] = self._content(number, goes_on)

    def close(self):
        """Record that no call runs any more."""
        if self._memory is not None:
            self.set(0)
            self._memory.close()

    def _content(self, number, goes_on):
        return ("%9d   %s" % (number, "+" if goes_on else " ")).encode("ascii")


class OneOrSeveral(Calls):
    """Wraps a function so that all jobs of a map have the same bundle, however many calls they make."""

    _has_separate_tasks = True

    def __call__(*args, **kwargs):
        """Make the calls of Calls if the keyword SEVERAL is given; otherwise call the function itself."""
        self, args = args[0], args[1:]  # the function may have a keyword argument named self
        if kwargs.pop(SEVERAL, False):
            return Calls.__call__(self, *args)
        return self.function(*args, **kwargs)


class _Ended(object):
    """Collects the values and failures of the calls that have ended, as Calls returns them.

    Attributes:
        first: The position of the call whose value is the first.
        is_report_full: Whether there is no room for the findings of further calls.
        has_slot: Whether the job runs in a slot. Elsewhere, calls have no marker, and need no `begin_call`.
    """

    def __init__(self, calls, seconds, in_parts):
        self.is_report_full = False
        self._calls = calls
        self._seconds = seconds
        self._slot = os.environ.get(names.SLOT_VARIABLE)
        self.has_slot = bool(self._slot)
        self._last_look = 0.0
        self._journal = _open_journal(self._slot) if in_parts else None
        self._journaled = 0  # values
        self.first = self._journal.first if self._journal else 0
        self.values, self.failures, self._traces = _saved_calls(self.first)
        if self._journal is not None:
            self._read_journal()
        self._traced = sum([len(text.to_bytes(trace)) for trace in self._traces.values()])
        self._began = self._saved = time.time()
        self._pause = PAUSE
        # A broken computer may have caused both kinds.
        self._crashes = len([each for each in self.failures.values() if each[0] in (CRASHED, LACKING)])

    def may_begin_call(self, task=None):
        """Return whether there is time and room for another call, given the Task of reads/watch.py."""
        if self._seconds is not None:  # otherwise no other job would get the rest
            if self.values and self._is_late():
                return False
            if self._traced >= MAX_TRACED or self.is_report_full or (task and task.is_full()):
                return False
        # Later values could not leave either. The program divides the job, and finds the faulty call.
        return self._journal is None or not self._journal.has_unreturnable

    def add(self, outcome):
        """Add the next call's _Outcome."""
        if outcome.failure is not None:
            self._add_failure(outcome.failure, outcome.trace)
        self.values.append(outcome.value)
        if self._journal is not None and not _is_check_outstanding():  # or a part would leave unchecked
            self.write_journal(outcome.pickle)

    def _add_failure(self, failure, trace):
        position = self.position()
        self.failures[position] = failure
        if self._traced < MAX_TRACED or failure[0] == CRASHED:
            self._traces[position] = trace
        if failure[0] in (CRASHED, LACKING):
            self._crashes += 1
        if failure[0] == CRASHED:  # a checkpoint is due, since without a journal each crash repeats calls
            self._saved -= self._pause
        elif self._slot:  # otherwise there is no log
            self._traced += len(text.to_bytes(trace))

    def position(self):
        """Return the position of the first call that has not ended."""
        return self.first + len(self.values)

    def _read_journal(self):
        """Add the calls that earlier processes have ended since the checkpoint: the project may have them."""
        for value, failure, trace in self._journal.earlier_calls(self.position()):
            if failure is not None:
                self.failures[self.position()] = failure
            if trace:
                self._traces[self.position()] = trace
            self.values.append(value)

    def write_journal(self, last_pickle=None):
        """Add the calls that have ended. Crashes wait until a call has shown that the computer is sound."""
        if self._journal is None or len(self.values) == self._crashes:
            return
        for index in range(self._journaled, len(self.values)):
            position = self.first + index
            if position in self.failures:
                self._journal.add_failure(self.failures[position], self._traces.get(position, ""))
            else:
                is_last = index == len(self.values) - 1
                self._journal.add_value(self.values[index], last_pickle if is_last else None)
        self._journaled = len(self.values)

    def begin_call(self, position):
        """Make progress and checkpoints apply to this call of a job that has a slot."""
        file_limit = sys.modules.get("pymw_worker.task_process.file_limit")  # only workers import it
        if file_limit is not None:
            file_limit.begin_call()
        progress_file.begin_part(position - self.first, len(self._calls) - self.first)
        checkpoint.begin_call(position, (self.first, self.values, self.failures, self._traces))
        now = time.time()
        if self.values and not 0 <= now - self._saved < self._pause:
            try:
                checkpoint.save_calls()
            except Exception:  # a value cannot be pickled, or the disk is full: reported when the task ends
                self._pause *= 2
            self._saved = time.time()
            self._pause = max(self._pause, COST * (self._saved - now))

    def _is_late(self):
        """Return whether the job's time is over, or its project has asked it to begin no further call."""
        now = time.time()
        if self._slot and not 0 <= now - self._last_look < _SPLIT_PAUSE:
            self._last_look = now
            if _lexists(os.path.join(self._slot, names.SPLIT)):
                return True
        return not 0 <= now - self._began < self._seconds

    def may_go_on(self):
        """Return whether the job should go on if the next call crashes.

        A broken computer crashes in all calls, and must not use up a run's work. So a job in which no call
        ends fails as a whole, and goes to another computer.
        """
        if len(self.values) > self._crashes:
            return True
        return self._crashes + 1 < min(MAX_CRASHES, len(self._calls) - self.first)

    def result(self, closing_seconds):
        """Return what the task returns; the tracebacks, in which replicas may differ, go into the log."""
        pieces = []
        for number, trace in sorted(self._traces.items()):
            pieces.append("in call %d of this job:\n" % (number + 1) + trace)
        traces = text.to_text("").join(pieces)
        if not self._slot:
            seconds = max(0.0, time.time() - self._began - closing_seconds) / (len(self.values) or 1)
            return self.values, self.failures, traces, seconds
        if traces:
            stream = open(os.path.join(self._slot, names.TRACEBACK), "wb")
            try:
                stream.write(text.to_bytes(traces))
            finally:
                stream.close()
        if self._journal is None:
            return self.values, self.failures
        return self.first, self.values, self.failures

    def close(self):
        """Close the journal: Windows removes no open file, and this process may be kept."""
        if self._journal is not None:
            self._journal.discard()


def _is_check_outstanding():
    call_checks = sys.modules.get(_CALL_CHECKS)
    return call_checks is not None and call_checks.is_outstanding()


def _open_journal(slot):
    """Return the job's Journal; None if its project takes no parts."""
    if not slot:
        return None
    from pymw_worker.task_process.journal import Journal

    try:
        return Journal(os.path.join(slot, names.JOURNAL))
    except (EnvironmentError, ValueError):
        return None


def _saved_calls(first):
    """Return the values, failures and tracebacks in the checkpoint, if they begin at this position."""
    saved = checkpoint.load_calls()
    if saved and saved[0] == first:
        return saved[1:]
    return [], {}, {}


def _fault_of_job():
    """Return the exception that is being handled, or its Unloadable, if it may not be the call's own."""
    kind, error, frames = sys.exc_info()
    is_on_shared_disk = names.UNCONFINED_VARIABLE in os.environ
    if issubclass(kind, _FATAL_ON_SHARED_DISK if is_on_shared_disk else _FATAL):
        return error
    slot = os.environ.get(names.SLOT_VARIABLE)
    if not slot:
        return None
    from pymw_worker.task_process import faults, function

    return faults.of_computer(error, frames, slot, function.task_folder())


def fixed(value):
    """Return a value as it is now, since later calls may change a part of it that the function still has.

    It is pickled exactly as the value of a single call. Another pickler would give another value: the
    standard one replaces a method that was assigned to an object by the method of its class.
    """
    return _fixed_with_pickle(value)[0]


def _fixed_with_pickle(value, must_pickle=False):
    """Return what `fixed` does, and the value's pickle if that has made one; otherwise None.

    With `must_pickle`, it may raise Unreturnable.
    """
    if type(value) is tuple and not [part for part in value if type(part) not in _ATOMS]:
        return value, None
    host = reports.host()
    try:
        if host is not None:
            return host.fixed(value), None
        # The project compares the values in a job's result, and so they cannot stay pickles.
        pickled = values.dumps(value)
        return pickle.loads(pickled), pickled
    except MemoryError:
        raise
    except errors.Unreturnable:
        if must_pickle:  # otherwise the end of the job reports it
            raise
    except Exception:  # it cannot be loaded here
        pass
    try:
        return copy.deepcopy(value), None
    except Exception:
        return value, None


def load(call):
    """Return (args, kwargs) of a call.

    It is their pickle; or args as they are, if nothing can change them; or a list of such args, with Ellipsis
    in the places of others, and the pickle of ((others), {}).
    """
    if type(call) is tuple:
        return call, {}
    if type(call) is list:
        places, pickled = call
        others = list(_unpickled(pickled)[0])
        others.reverse()
        return tuple([others.pop() if place is Ellipsis else place for place in places]), {}
    return _unpickled(call)


def _unpickled(call):
    if not _function_module:  # the statement takes longer than unpickling small arguments
        from pymw_worker.task_process import function

        _function_module.append(function)
    return _function_module[0].load_call(call)
