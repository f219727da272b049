"""Runs one task in a worker process, and reports how it ended."""

from __future__ import annotations

import os
import pickle
import platform
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from pymw_worker import text
from pymw_worker.errors import FormatError, Unreturnable
from pymw_worker.formats import outcome
from pymw_worker.pickling import values
from pymw_worker.system import durable
from pymw_worker.task_api import written_files
from pymw_worker.task_process import function

from pymw.interfaces.pool import code as codes
from pymw.interfaces.pool import output_files, reading, returned, variables
from pymw.interfaces.pool.code import Code, Unloadable
from pymw.interfaces.pool.live import Files, TaskFeedback
from pymw.interfaces.pool.output_files import OutputRequest
from pymw.interfaces.pool.streams import Streams
from pymw.interfaces.pool.surroundings import Surroundings
from pymw.programs.changes.immutable import ATOMS
from pymw.results import call_record
from pymw.results.call_record import CallLog, CallRecord
from pymw.tasks import ending, log_facts
from pymw.tasks.ending import Ending

# The fields of an Ending that are sent: the first ones, without empty ones at the end.
Report = tuple[Any, ...]

_MAX_TRACEBACK = 1 << 18  # characters
# After a shorter call, the master syncs the files together with those of other calls. A longer one may have
# written so much that its run would stall.
_SHORT_CALL = 0.05  # seconds
_frames = BaseException.__dict__["__traceback__"]  # a class may override the attribute
_OURS = ("pymw.interfaces.pool.", "pymw_worker.")


class Outcome(NamedTuple):
    """How a task has ended, without its output, which may still be held.

    Attributes:
        head: The first fields of its report.
        left: The files that it has left.
        records: Those of its reports.
        reads: What it has read, if a run wants to know.
        unsynced: The files that the master must sync.
    """

    head: Report
    left: list[str]
    records: bytes
    reads: str
    unsynced: list[str]
    started: float
    finished: float

    def report(self, streams: Streams) -> Report:
        """Return the task's report, with the output since the last one."""
        head = self.head
        details = (*streams.take(), self.left, self.records, *self.unsynced)
        if len(head) == 2 and not any(details):
            return (head[1], self.reads, self.started, self.finished)
        empty_fields = ("", "", "")[len(head) - 2 :]
        return (*head, *empty_fields, *details, self.reads, self.started, self.finished)


def run(
    digest: str,
    data: codes.Source | None,
    call: bytes,
    streams: Streams,
    live: TaskFeedback,
    scratch: str | None = None,
    wanted: OutputRequest | None = None,
    is_beside_master: bool = False,
) -> Outcome:
    """Call the function of a bundle with pickled arguments. Raises only Missing, and series.Spoiled.

    With `is_beside_master`, the master sees the same files, so that the report may leave their sync to it.
    """
    started = time.time()
    streams.install()
    left: list[str] = []
    watched = reading.begin_task(digest, scratch, wanted and wanted.place)
    try:
        code = codes.load(digest, data, scratch)
        live.portable = code.portable
        folder = None if wanted is None else output_files.make(wanted)
        with code.place(folder):
            output_files.watch(digest)
            if wanted is None or folder is None:
                report = _outcome(code, call)
            else:
                with output_files.completed(folder, wanted):
                    report = _outcome(code, call)
            left = output_files.stop_watching()
        if wanted is not None and report[0] in (ending.VALUE, ending.EXCEPTION):
            left = [] if output_files.keep(wanted, code.inputs()) else left
    except codes.Missing:
        raise
    except (Exception, SystemExit) as error:  # the function's own are caught elsewhere
        report = _not_run(error)
    finally:
        reads = reading.text_of(watched) if watched else ""
        if wanted is not None:
            output_files.remove(wanted)
    unsynced: list[str] = []
    try:
        unsynced = _sync_or_hand_over(scratch, wanted, is_beside_master, time.time() - started)
    except OSError as error:
        report = _not_run(FormatError(f"the task's files cannot be put on the disk: {text.reason(error)}"))
    return Outcome(report, left, live.records, reads, unsynced, started, time.time())


def _sync_or_hand_over(
    scratch: str | None, wanted: OutputRequest | None, is_beside_master: bool, seconds: float
) -> list[str]:
    """Sync the files that a call has written, or return them for the master. Raises OSError."""
    if wanted is not None:
        written_files.sync(scratch, wanted.place)  # the master syncs the files that it is given
        return []
    # On Windows, a file that the master has open could not be replaced by the next call.
    if is_beside_master and os.name == "posix" and seconds < _SHORT_CALL:
        return list(written_files.hand_over(scratch))
    written_files.sync(scratch)
    return []


def _not_run(error: BaseException) -> Report:
    """Return the first fields of a report for an error before or after the call."""
    if isinstance(error, MemoryError):
        return (ending.MEMORY, None, "", "the task ran out of memory")
    if isinstance(error, Unloadable):
        cause = error.__cause__
        data = _pickled(cause) if cause is not None else None
        return (ending.UNLOADABLE, data, error.kind, text.message_of(error), _traceback(cause))
    if isinstance(error, SystemExit):
        message = "the function or its arguments called sys.exit while they were loaded"
        return (ending.UNLOADABLE, _pickled(error), "", message, _traceback(error))
    if isinstance(error, FormatError):
        return (ending.UNRETURNABLE, None, outcome.BAD_FILES, text.message_of(error))
    # The folder for its data files cannot be created.
    return (ending.UNLOADABLE, None, "", f"the task's files cannot be unpacked: {text.reason(error)}")


def ending_of(report: Report, facts: dict[str, str]) -> Ending:
    """Return the Ending for a report of the process with these facts."""
    unsynced: Sequence[str] = ()
    if len(report) == 4:
        data, reads, started, finished = report
        record = CallRecord(ending.VALUE, data)
    else:
        status, data, kind, message, trace, stdout, stderr, left, records, *rest = report
        *unsynced, reads, started, finished = rest
        log = CallLog.of_streams({"left": "\n".join(left)} if left else {}, stdout, stderr, records)
        record = CallRecord(status, data, kind, message, trace, log)
    end = call_record.ending_of(record, {**facts, log_facts.READS: reads} if reads else facts)
    end.started, end.finished = started, finished
    end.elapsed = finished - started
    end.unsynced = unsynced
    return end


def facts(system: str = "") -> dict[str, str]:
    """Return the facts about this process, by the names in docs/contributors/formats.md.

    `system` is platform.platform(), if the master has found that out: it starts another process.
    """
    return {
        "python": platform.python_version(),
        "platform": system or platform.platform(),
        "host": platform.node(),
        "pid": str(os.getpid()),
    }


def _outcome(code: Code, call: bytes) -> Report:
    """Return the first fields of a report."""
    args, kwargs = code.arguments(call)
    try:
        if variables.kept or variables.process.hands_on:
            with code.handed_on, variables.in_place(code.owners):
                value = _called(code.call, (args, kwargs), {})
        else:  # faster
            value = _called(code.call, (args, kwargs), {})
    except MemoryError as error:
        return (ending.MEMORY, None, "", "the task ran out of memory", _traceback(error))
    except BaseException as error:  # including SystemExit and KeyboardInterrupt: the function raised them
        return _raised(error, code.portable)
    return _returned(value, code.portable)


def _called(function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    """Return the value of a call.

    Removes trace functions that it leaves behind: they would see, and disturb, the following code.
    """
    hooks: list[tuple[Callable[[Any], None], Any]]
    hooks = [(sys.setprofile, sys.getprofile()), (sys.settrace, sys.gettrace())]
    try:
        return function(*args, **kwargs)
    finally:
        for put_back, hook in hooks:
            try:
                put_back(hook)
            except BaseException:  # from the profile function, which Python has then removed
                put_back(hook)


def _returned(value: Any, portable: bool) -> Report:
    if type(value) in ATOMS:
        return (ending.VALUE, pickle.dumps(value, pickle.HIGHEST_PROTOCOL))
    try:
        return (ending.VALUE, returned.dumps(value, portable))
    except MemoryError as error:
        message = "the task ran out of memory while its value was pickled"
        return (ending.MEMORY, None, "", message, _traceback(error))
    except Unreturnable as error:
        return (ending.UNRETURNABLE, None, "", text.message_of(error))
    except BaseException as error:  # including SystemExit: the value's own code can raise anything
        name = values.type_name(value)
        message = f"the function returned a {name}, which cannot be pickled: {text.reason(error)}"
        return (ending.UNRETURNABLE, _pickled(error, portable), "", message)


def _pickled(error: BaseException, portable: bool = False) -> bytes | None:
    try:
        return returned.dumps(error, portable)
    except BaseException:
        return None


def _raised(error: BaseException, portable: bool) -> Report:
    trace = _traceback(error)
    missing = function.missing_module(error)
    if missing:
        return (ending.UNLOADABLE, None, missing.kind, text.message_of(missing), trace)
    data = _pickled(error, portable)
    name, message = values.type_name(error), text.message_of(error)
    return (ending.EXCEPTION, data, name, message, trace)


def _traceback(error: BaseException | None) -> str:
    """Return the traceback of an exception, without our own frames."""
    if error is None:
        return ""
    with suppress(BaseException):  # its class may override the attributes
        output_files.hide(error)
    return str(text.traceback_of(type(error), error, _frames.__get__(error), _OURS))[-_MAX_TRACEBACK:]


_streams: list[Streams] = []
_surroundings: list[Surroundings] = []
_alone = threading.Lock()
_before: list[Any] = []  # sys.stdout and sys.stderr, for each running task: some libraries use threads


def run_alone(
    digest: str,
    data: bytes | None,
    call: bytes,
    heard: str | None = None,
    wanted: OutputRequest | None = None,
    has_run: bool = False,
) -> tuple[dict[str, str], Report]:
    """Run one task in another library's process, which is left unchanged.

    Args:
        digest: The bundle's digest.
        data: The bundle; None if the process should know it.
        call: The pickled arguments.
        heard: The path of files for progress and reports, if the master is on this computer.
        wanted: The files to return.
        has_run: Whether a run saves the value, so that the task's files must be on the disk first, and
            its report must say what it has read.
    """
    live = TaskFeedback(Files(heard) if heard else None)
    with _alone:
        _before.append(_before[0] if _before else (sys.stdout, sys.stderr))
        if not _streams:
            _streams.append(Streams())
            durable.do_without_sync()  # files written here are deleted with the master
        is_only_task = len(_before) == 1 and threading.current_thread() is threading.main_thread()
    if has_run:
        written_files.begin()
        reading.begin()
    try:
        with live.accepting_reports():
            make = partial(run, digest, data, call, _streams[0], live, None, wanted)
            if not is_only_task:  # otherwise other tasks would lose their changes
                return facts(), make().report(_streams[0])
            if not _surroundings:
                _surroundings.append(Surroundings())
            _surroundings[0].note()  # the process is not ours, and may have changed since the last task
            return facts(), _surroundings[0].call(make).report(_streams[0])
    finally:
        if has_run:
            written_files.end()
            reading.end()
        with _alone:
            before = _before.pop()
            if not _before:
                codes.leave()
                sys.stdout, sys.stderr = before


def run_in_thread(
    function: Callable[..., Any],
    args: tuple[Any, ...],
    kwargs: dict[str, Any],
    live: TaskFeedback,
    has_run: bool,
) -> Ending:
    """Call a function in a thread of the master's own process; the value is not pickled."""
    started = time.time()
    watched = reading.begin_task("") if has_run else None
    if watched:
        reading.note_call(function, args, kwargs)
    with live.accepting_reports():
        try:
            value = function(*args, **kwargs)
            end = Ending(ending.VALUE, value=value, elapsed=time.time() - started)
        except BaseException as error:  # including SystemExit: it would silently end the pool's thread
            name, message = values.type_name(error), text.message_of(error)
            end = Ending(ending.EXCEPTION, None, name, message, _traceback(error), error=error)
    if watched and (reads := reading.text_of(watched)):
        end.facts = {log_facts.READS: reads}
    end.started, end.records = started, live.records
    return end
