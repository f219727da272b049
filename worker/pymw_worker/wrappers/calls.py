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
from pymw_worker.formats import outcome
from pymw_worker.pickling import values
from pymw_worker.task_api import progress_file, reports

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
_CALL_CHECKS = "pymw_worker.task_process.call_checks"  # only functions with a State have checks
_ADDRESS = re.compile(" at 0x[0-9a-fA-F]+")
# The cause of these may be the computer, or data that all calls share: the worker handles them for the job.
_FATAL = (MemoryError, ImportError, errors.Unloadable)
# On a shared disk all computers have the same modules, and the job's earlier calls have had their effects.
_FATAL_ON_SHARED_DISK = (MemoryError, errors.Unloadable)
_ATOMS = (type(None), bool, int, float, complex, text.BYTES, text.TEXT)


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
        task_changes = sys.modules.get("pymw_worker.task_process.task_changes")  # if the function has a State
        ended = _Ended(calls, seconds, in_parts)
        call_checks = None if in_parts else sys.modules.get(_CALL_CHECKS)  # parts would leave unchecked
        if call_checks is not None:
            call_checks.begin_sharing()
        if task_changes is not None:
            task_changes.begin_series()
        try:
            return self._call_all(ended, stops, survives, self._marks(ended, len(calls), are_submits))
        finally:
            ended.close()
            if call_checks is not None:
                call_checks.end_sharing()
            if task_changes is not None:
                task_changes.end_series()

    def _marks(self, ended, count, are_submits):
        """Return the Marks of task_process/call_ends.py; None if the calls get no records of their own."""
        slot = os.environ.get(names.SLOT_VARIABLE)
        if not (slot and (are_submits or self._has_separate_tasks)) or sys.platform == "wasi":
            return None
        from pymw_worker.task_process.call_ends import Marks

        return Marks(slot, ended.first + len(ended.values), count, are_submits)

    def _call_all(self, ended, stops, survives, marks):
        function, getpid, process = self.function, os.getpid, os.getpid()
        returned = ended.values
        marker = _CallMarker()
        lookups = sys.modules.get(_LOOKUPS) if self._has_separate_tasks else None
        for call in ended.next_calls():
            number = ended.first + len(returned) + 1
            if marks:
                marks.begin()
            if number in marker.crashes:
                ended.crash(*marker.crashes[number])
                if marks:
                    marks.end(number - 1, ended.last_trace)
                continue
            marker.set(number, survives and ended.may_go_on())
            earlier_lookups = lookups and lookups.count()
            try:  # not in a method of its own: tracebacks skip exactly one frame of ours
                if type(call) is tuple:
                    value = function(*call)
                else:
                    args, kwargs = load(call)
                    value = function(*args, **kwargs)
                    args = kwargs = None
                if type(value) not in _ATOMS and self._is_sent:
                    value, ended.last_pickle = _fixed_with_pickle(value, self._has_separate_tasks)
            except:
                # In a fork that the function has made, function.call ends the process.
                if getpid() != process or not ended.take_exception(lookups, earlier_lookups):
                    raise
                value = None
            if getpid() != process:
                return None
            returned.append(value)
            if marks and not marks.end(number - 1, ended.last_trace):
                break
            if stops and ended.failures:
                break
        marker.close()
        return ended.result()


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
        last_pickle: Of the last value, if it has been pickled.
        last_trace: The traceback of the last call, if it has failed.
    """

    def __init__(self, calls, seconds, in_parts):
        self._calls = calls
        self._seconds = seconds
        self._slot = os.environ.get(names.SLOT_VARIABLE)
        self._last_look = 0.0
        self._journal = _open_journal(self._slot) if in_parts else None
        self._journaled = 0  # values
        self.first = self._journal.first if self._journal else 0
        self.last_pickle = self.last_trace = None
        self.values, self.failures, self._traces = _saved_calls(self.first)
        if self._journal is not None:
            self._read_journal()
        self._traced = sum([len(text.to_bytes(trace)) for trace in self._traces.values()])
        self._began = self._saved = time.time()
        self._pause = PAUSE
        # A broken computer may have caused both kinds.
        self._crashes = len([each for each in self.failures.values() if each[0] in (CRASHED, LACKING)])

    def next_calls(self):
        """Yield the calls that have not ended, until the time limit."""
        for call in self._calls[self._position() :]:
            if self.values and self._is_late():
                return
            if self._traced >= MAX_TRACED and self._seconds is not None:  # another job has room for the rest
                return
            if self._slot:
                self._begin(self._position())
            # Later values could not leave either. The program divides the job, and finds the faulty call.
            if self._journal is not None and self._journal.has_unreturnable:
                return
            self.last_pickle = self.last_trace = None
            yield call

    def _position(self):
        """Return the position of the first call that has not ended."""
        return self.first + len(self.values)

    def _read_journal(self):
        """Add the calls that earlier processes have ended since the checkpoint: the project may have them."""
        for value, failure, trace in self._journal.earlier_calls(self._position()):
            if failure is not None:
                self.failures[self._position()] = failure
            if trace:
                self._traces[self._position()] = trace
            self.values.append(value)

    def _write_journal(self):
        """Add the calls that have ended. Crashes wait until a call has shown that the computer is sound."""
        if len(self.values) == self._crashes:
            return
        for index in range(self._journaled, len(self.values)):
            position = self.first + index
            if position in self.failures:
                self._journal.add_failure(self.failures[position], self._traces.get(position, ""))
            else:
                is_last = index == len(self.values) - 1
                self._journal.add_value(self.values[index], self.last_pickle if is_last else None)
        self._journaled = len(self.values)

    def _begin(self, number):
        """Make progress and checkpoints apply to this call."""
        if self._journal is not None:
            self._write_journal()
        file_limit = sys.modules.get("pymw_worker.task_process.file_limit")  # only workers import it
        if file_limit is not None:
            file_limit.begin_call()
        progress_file.begin_part(len(self.values), len(self._calls) - self.first)
        checkpoint.begin_call(number, (self.first, self.values, self.failures, self._traces))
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
        if self._seconds is None:
            return False
        now = time.time()
        if self._slot and not 0 <= now - self._last_look < _SPLIT_PAUSE:
            self._last_look = now
            if _lexists(os.path.join(self._slot, names.SPLIT)):
                return True
        return not 0 <= now - self._began < self._seconds

    def take_exception(self, lookups, earlier_lookups):
        """Record the exception that is being handled; return False if it must end the whole job instead.

        Args:
            lookups: The module _LOOKUPS; None if a missing module ends the job.
            earlier_lookups: Their count before the call.
        """
        fault = _fault_of_job()
        if fault is None:
            self._fail()
            return True
        return lookups is not None and self._lack(fault, lookups, earlier_lookups)

    def _fail(self):
        """Record the exception that is being handled."""
        kind, error, frames = sys.exc_info()
        number = self._position()
        message = _ADDRESS.sub("", text.message_of(error))
        if kind is errors.Unreturnable:
            self.failures[number] = (UNRETURNABLE, message, None)
            self._trace(message + "\n")  # a project counts the failures that the log names
            return
        try:
            pickler = reports.host() or values  # the master's process pools can send the program's classes
            pickled = str(binascii.b2a_base64(pickler.dumps(error)).decode("ascii"))
        except Exception:
            pickled = None
        self.failures[number] = (values.type_name(error), message, pickled)
        self._trace(text.traceback_of(kind, error, frames.tb_next))

    def _trace(self, trace):
        """Keep the running call's traceback for its record, and for the job's log while that has room."""
        data = text.to_bytes(trace)[-_LONGEST_TRACEBACK:]
        self.last_trace = text.to_text(data)
        if self._traced < MAX_TRACED:
            self._traces[self._position()] = self.last_trace
        if self._slot:  # otherwise there is no log
            self._traced += len(data)

    def _lack(self, fault, lookups, earlier_lookups):
        """Record the exception that is being handled if a module was missing; return whether it was."""
        if issubclass(type(fault), errors.Unloadable):
            is_of_import = fault.kind == errors.Unloadable.MODULE
        else:
            is_of_import = issubclass(type(fault), ImportError)
        module = is_of_import and self.may_go_on() and lookups.take_missing_module(earlier_lookups)
        if not module:
            return False
        self._fail()
        self.failures[self._position()] = (LACKING, "No module named '%s'" % module, None)
        self._crashes += 1
        return True

    def may_go_on(self):
        """Return whether the job should go on if the next call crashes.

        A broken computer crashes in all calls, and must not use up a run's work. So a job in which no call
        ends fails as a whole, and goes to another computer.
        """
        if len(self.values) > self._crashes:
            return True
        return self._crashes + 1 < min(MAX_CRASHES, len(self._calls) - self.first)

    def crash(self, description, is_kill):
        """Record that the next call has crashed an earlier process."""
        number = self._position()
        # The description differs between systems, so it is not part of the result.
        self.failures[number] = (CRASHED, is_kill and outcome.KILLED or "", None)
        self._traces[number] = self.last_trace = "the task's process %s\n" % description
        self.values.append(None)
        self._crashes += 1
        self._saved -= self._pause  # a checkpoint is due, since without a journal each crash repeats calls

    def result(self):
        """Return what the task returns; the tracebacks, in which replicas may differ, go into the log."""
        if self._journal is not None:
            self._write_journal()
        pieces = []
        for number, trace in sorted(self._traces.items()):
            pieces.append("in call %d of this job:\n" % (number + 1) + trace)
        traces = text.to_text("").join(pieces)
        if not self._slot:
            seconds = max(0.0, time.time() - self._began) / (len(self.values) or 1)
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
    from pymw_worker.task_process.function import load_call

    return load_call(call)
