"""Gives tasks to the interface when it has room for them, and settles them when they have ended.

     the program's threads      the thread "pymw dispatcher"        the interface's threads
    add ───► TaskQueue ───────► _start ───► Interface.start ──────► started ───► Limits
                 ▲              _enforce_limits ───► time_out ────► ended
                 └────────────────────── another attempt ───────────┤
    result ◄─── Future ◄─── settle ◄─── keep ◄──────────────────────┘

The thread that reports a task's end also reads its value and settles it, so the program's callbacks run
there. In a run, `keep` leaves that to the thread that writes to the disk: values are saved first.

The threads share the queue, the limits, the set `_running` and the counts, under one lock. The rules:

* Never call the interface or settle a future with the lock held. Interfaces report from their own threads,
  and callbacks may submit or cancel: either would deadlock.
* Only the thread that removes a task from `_running` handles its end. So an attempt ends once, even if a
  result, a time limit and `cancel` meet.
* A task enters `_running` together with the number of its new attempt (`_begin_attempts`). So `_current` can
  drop every report of an earlier attempt, whenever it arrives.
* Every change that may let a task start calls `_tell`. The thread sleeps only if the count of those calls is
  the same as before it looked, so no wakeup is lost.
* No exception may end the thread while tasks are open: nothing else would settle them (`_fail_all`).
"""

from __future__ import annotations

import copy
import logging
import threading
import time
import weakref
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, ExitStack, nullcontext, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from pymw import results
from pymw.boinc.protocol.waiting_reasons import Share
from pymw.dispatching import account, call_counts
from pymw.dispatching.attempt_findings import AttemptFindings
from pymw.dispatching.checkpoints import Checkpoints
from pymw.dispatching.copied_generators import CopiedGenerators
from pymw.dispatching.marks import Marks
from pymw.dispatching.proven_doubts import ProvenDoubts
from pymw.dispatching.stage_display import StageDisplay
from pymw.dispatching.task_findings import TaskFindings
from pymw.dispatching.task_queue import Limits, TaskQueue
from pymw.dispatching.time_left import TaskSources
from pymw.dispatching.width import Width
from pymw.errors import DoubtError, InterfaceError, PyMWError, UntrustedResult
from pymw.files.returning import file_report
from pymw.files.returning.differences import Differences, Workers
from pymw.files.returning.file_report import FileReport
from pymw.files.returning.output_files import FOLDER, OutputFiles
from pymw.files.returning.shared_files import SharedFiles
from pymw.files.task_folder import TaskFolders
from pymw.future import Owner, Recall, Reports
from pymw.interfaces.base import Interface, Task
from pymw.programs.command import Command
from pymw.results.origins import Readers
from pymw.system import doubts, interrupts, program_end
from pymw.system.unread import UnreadFailures
from pymw.tasks import ending, wrong_values
from pymw.tasks.ending import Ending
from pymw.tasks.findings import Findings

if TYPE_CHECKING:
    from pymw.dispatching.narrow_computers import ExcludedPlatforms, NarrowIntegers, Repetitions
    from pymw.dispatching.printed_output import PrintedOutput
    from pymw.dispatching.repairs.repairer import Repairer
    from pymw.dispatching.waiting_display import Stoppable
    from pymw.programs.user_function import UserFunction

Settled = tuple[Task, Any, BaseException | None, Ending]

log = logging.getLogger("pymw")

Match = Callable[[list[Any], list[Any]], tuple[Any, Any]]
_START_TIMEOUT = 10.0  # seconds
_END_TIMEOUT = 5.0  # seconds for the thread to end: the interface may be slow to take a task
_MATCH_PAUSE = 1.0  # seconds until a scheduler that found no match is called again
_MAX_HANDED_OVER = 100_000  # tasks in one call of the interface
# Another attempt would end in the same way.
_HOPELESS = (ending.UNLOADABLE, ending.UNRETURNABLE, ending.UNREAD)


class ChunkRefused(Exception):
    """A run needs a task for each call of a chunk, because it has adopted values for some of them."""


class SpotChecks(Protocol):
    """Compares some values with this computer's (pymw.spot_checks)."""

    def note_submission(self, task: Task, args: tuple[Any, ...]) -> None:
        """Note a task that the program is about to submit."""

    def keeping_objects(self, work: UserFunction, pack: Callable[..., Any]) -> Callable[..., Any]:
        """Return what packs calls for a chunk, so that `ask_program` gets the program's own objects."""

    def ask_program(self, task: Task, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        """Make the call of a task that is about to be queued in a fork, if it is its function's first."""

    def note_cancelled(self, task: Task) -> None:
        """Note that a task will not end with a value."""

    def offer(self, settled: list[Settled]) -> None:
        """Look at tasks that have ended, after a run has saved them, and before the program gets them."""

    def stop(self) -> None:
        """End the checks at once."""

    def close(self) -> None:
        """Wait for the first checks, and report."""


class Dispatcher(Owner):
    """Runs the tasks of one master on one interface.

    Attributes:
        counts: Its tasks by outcome.
        sources: The maps, which may submit more tasks.
        generators: The random generators that its calls have drawn from.
        width: How many tasks the interface runs at once.
        keeps_running: Whether a task counts as running as soon as the interface has it.
        display: The progress bar, which ends with the dispatcher; None if there is none.
        printed: Shows what jobs have printed; None if that is not wanted.
        spot_checks: None unless the program has asked for them.
    """

    def __init__(
        self, interface: Interface, match: Match | None = None, files: OutputFiles | None = None
    ) -> None:
        """Open the interface, and start the thread.

        Args:
            match: Chooses a task and a worker, like the original's scheduler_func. None: the next task goes
                to any worker.
            files: Keeps the output files of tasks; None for the default folder.
        """
        self.counts = {"submitted": 0, "finished": 0, "failed": 0, "cancelled": 0}
        self._call_counts = call_counts.CallCounts()
        self.sources = TaskSources()
        self.width = Width(interface)
        self._begin()
        self._interface = interface
        self._readers = Readers(interface)
        self._files = files or OutputFiles(Path(FOLDER))
        self._folders = TaskFolders(interface.has_runtimes, interface.on_volunteers)
        workers = Workers(
            interface.in_place or interface.in_process, interface.on_volunteers, interface.has_runtimes
        )
        self._differences = Differences(workers, self._files.in_place)
        self._shared_files = SharedFiles()
        self.findings = TaskFindings()
        self.generators = CopiedGenerators(self.tasks, self.sources)
        self._proven = ProvenDoubts(interface, self.findings, self.generators)
        self._unread = UnreadFailures()
        self._repairer: Repairer | None = None
        self._repetitions: Repetitions | None = None
        self._integers: NarrowIntegers | None = None
        self._excluded: ExcludedPlatforms | None = None
        if interface.has_runtimes:  # elsewhere tasks have the program's own packages
            repairer = interrupts.import_module("pymw.dispatching.repairs.repairer")
            self._repairer = repairer.Repairer(interface, self.tasks, self._take_ends)
        if interface.on_volunteers:
            narrow = interrupts.import_module("pymw.dispatching.narrow_computers")
            self._repetitions, self._integers = narrow.Repetitions(interface), narrow.NarrowIntegers()
            self._excluded = narrow.ExcludedPlatforms()
        self._match = match
        self._limits = Limits()
        # By function: whether its first value was refused. If so, the program can't use any of its values.
        self._refused: weakref.WeakKeyDictionary[Any, BaseException | None] = weakref.WeakKeyDictionary()
        self._wakeups = 0  # counts the events that may give the thread something to do
        self._closing = self._ended = False
        self.is_to_finish = False
        self.keeps_running = False
        self.display: Stoppable | None = None
        self.printed: PrintedOutput | None = None
        self._thread = threading.Thread(target=self._work, name="pymw dispatcher", daemon=True)
        interface.function_counts = self._call_counts.functions
        interface.preparation.display = self._stage_display
        interface.open(self)
        try:
            self._thread.start()
        except RuntimeError:  # the program is ending, or there are too many threads
            interface.close()
            raise
        program_end.register(self)

    def _begin(self) -> None:
        self._lock = threading.RLock()  # a Condition reacquires an RLock without being interrupted
        self._idle = interrupts.Condition(self._lock)
        self._change = interrupts.Condition(self._lock)
        self._queue = TaskQueue()
        self._running: set[Task] = set()
        self._open = 0  # tasks that are not settled
        self.checkpoints = Checkpoints()
        self.spot_checks: SpotChecks | None = None

    # Called by the master.

    def add(self, task: Task) -> Task:
        """Queue a task, and return the one that makes its call. Raises RuntimeError after `close`."""
        work = task.work  # an Executor's task drops it when it has ended, which may be at once
        with interrupts.delayed, self._lock:
            if not self.is_open:
                raise RuntimeError("cannot schedule new futures after shutdown: this master is closed")
            if task.options.outputs:
                self._files.count(task)
            self._queue.put(task)
            self._count_new(work.name, task)
            self._tell()
        if self._refused.get(work) is not None:
            self._hold_back([work])
        return task

    def note_single_call(self, task: Task) -> None:
        """Note that the program has submitted a task by itself, and not as part of a map."""

    def _count_new(self, function: str, task: Task) -> None:
        """Count a submitted task. Call it with the lock held."""
        self._open += 1
        self.counts["submitted"] += 1
        self._call_counts.add_task(function, task.chunk)

    @property
    def is_open(self) -> bool:
        """Return whether new tasks are accepted."""
        return not (self._closing or self.is_to_finish)

    def tasks(self) -> list[Task]:
        """Return all tasks that are waiting or with the interface."""
        with self._lock:
            return [*self._running, *self._queue.tasks()]

    def state(self) -> dict[str, int]:
        """Return how many tasks are waiting and running, and the counts."""
        with self._lock:
            return {"waiting": len(self._queue), "running": len(self._running), **self.counts}

    def shares(self) -> list[Share]:
        """Return how many of the unfinished tasks have each kind of reason."""
        with self._lock:
            queued, handed_over = len(self._queue), list(self._running)
        if self._closing:  # the interface may be closed
            return []
        return account.shares(self._interface, handed_over, queued)

    def why_all(self) -> str:
        """Return why tasks have not ended: one line for each kind of reason."""
        return "\n".join(share.line for share in self.shares())

    def _stage_display(self) -> AbstractContextManager[None]:
        """Return what shows a long step of the interface. A progress bar has it as the reason of tasks."""
        if self.display is not None and self._open:
            return nullcontext()
        return StageDisplay(self._interface.preparation.reason)

    def wait(self, timeout: float | None = None) -> bool:
        """Wait until all tasks are settled; return False if the timeout ends first."""
        with self._lock:
            return self._idle.wait_for(lambda: self._open == 0, timeout)

    def finish(self) -> None:
        """Accept no more tasks, and close when the submitted ones have ended."""
        with self._lock:
            self.is_to_finish = True
            self._closing = self._closing or self._open == 0
            self._tell()

    def take_no_more(self) -> None:
        """Accept no more tasks, and keep the program from exiting until the others have ended."""
        self.finish()
        program_end.wait_for(self)
        end = time.monotonic() + _START_TIMEOUT
        while self._interface.must_start_early and time.monotonic() < end:
            tasks = self.tasks()
            if not tasks or any(task.running() or task.done() for task in tasks):
                break
            time.sleep(0.01)

    def close(self) -> None:
        """Accept no more tasks, stop the running ones, and close the interface. May be called twice."""
        with self._lock:
            self._closing = True
            self._tell()
        try:
            if self.spot_checks:
                self.spot_checks.close()
            if self._thread is not threading.current_thread():
                self._thread.join(_END_TIMEOUT)
        finally:  # even if Ctrl-C is pressed again
            self._end()
        self._unread.report_overlooked()

    def _end(self) -> None:
        """Close the interface and cancel the remaining tasks."""
        if self._ended:
            return
        if self._repairer:
            self._repairer.close()
        try:
            self._close_interface()  # first, so that no other task starts in place of a stopped one
        except Exception:  # but not Ctrl-C: after that, the program's end must close the interface
            self._stop_tasks()
            raise
        self._stop_tasks()

    def _stop_tasks(self) -> None:
        """Cancel the remaining tasks, and end all that has served them."""
        with self._lock:
            tasks = [*self._running, *self._queue.tasks()]
            self._running.clear()
        with ExitStack() as stack:  # every step, whatever the program's callbacks raise
            stack.callback(program_end.stop_waiting_for, self)
            stack.callback(self.checkpoints.close)
            if self.display is not None:
                stack.callback(self.display.stop)
            stack.callback(self._files.close)
            for task in reversed(tasks):
                stack.callback(task.stop)
            self._ended = True

    def _close_interface(self) -> None:
        self._interface.close()

    def forget(self) -> None:
        """Drop tasks and interface in a fork: they belong to the parent process."""
        self._begin()  # another thread of the parent may have held the lock
        self._closing = self._ended = True

    @property
    def can_detach(self) -> bool:
        """Return whether work continues after `close`, for a later program; only in a run."""
        return self.marks is not None

    @property
    def marks(self) -> Marks | None:
        """Return the calls of loops that the program has left; None unless they can outlive it."""
        return None

    def withdraw(self, task: Task, error: BaseException, end: Ending) -> None:
        """End a task with an error that is not its own. The work on a promised one continues."""
        if self.is_promised(task):
            self._remove(task)
        else:
            self._cancel_work(task)
        self.settle([(task, None, error, end)])

    # Called by futures.

    def note_cancelled(self, task: Task) -> None:
        self._cancel_work(task)
        if self.spot_checks:
            self.spot_checks.note_cancelled(task)
        self.checkpoints.remove([task])
        self._count({"cancelled": 1}, call_counts.cancelled(task))

    def note_repeated(self, task: Task) -> None:
        with self._lock:
            self._call_counts.remove_repeated(task)

    def recall(self, task: Task, when: Recall) -> bool:
        return not (task.done() or self._closing) and self._interface.recall(task, when)

    def is_behind(self, task: Task) -> bool:
        return self._interface.is_behind(task)

    def note_failure(self, task: Task, error: BaseException, end: Ending) -> None:
        # `isinstance` would run the code of the function's own exception.
        if type(error) is DoubtError or (end.status != ending.EXCEPTION and isinstance(error, PyMWError)):
            self._unread.add(task.work.name, error, task.submitted if task.work.map_name else None)

    def _cancel_work(self, task: Task) -> None:
        """Remove a task from the queue or the interface."""
        if self._remove(task):
            self._interface.cancel(task)
        if task.options.outputs:
            self._files.drop(task)

    def _remove(self, task: Task) -> bool:
        """Wait for a task no longer; return whether the interface has it."""
        with self._lock:
            is_running = task in self._running
            self._running.discard(task)
            self._queue.remove(task)
        return is_running

    def place(self, task: Task) -> Path:
        return self._files.place(task)

    def progress(self, task: Task) -> float:
        return self._interface.progress(task)

    def where(self, task: Task) -> tuple[bool, str]:
        with self._lock:
            is_handed_over = task in self._running
        reason = account.reasons(self._interface, [task])[task] if is_handed_over else None
        reason = reason or account.in_line(self._interface)
        return bool(reason.is_running), "" if reason is account.RUNNING else reason.text

    def output(self, task: Task) -> tuple[str, str]:
        return self._interface.output(task)

    def reports(self, task: Task, known: Reports) -> list[Any]:
        if task.end.records:
            return known.all(task.end.records, self.reader(task.end))
        return known.more(self._interface.records(task) if task.running() else b"", self._interface.read)

    # Called by the interface.

    def started(self, task: Task, worker: Any = None) -> bool:
        """Record that a worker has started a task; return False if the task is no longer needed."""
        if not task.run(worker):
            return False
        if task.options.timeout is not None and (limit := self._interface.patience(task.options)):
            with self._lock:
                self._limits.watch(task, limit)
                self._tell()
        return True

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        """Settle tasks that have ended, or queue them again."""
        self._take_ends(self._repairer.examined(self._current(reports)) if self._repairer else reports)

    def _current(self, reports: Iterable[tuple[Task, Ending]]) -> list[tuple[Task, Ending]]:
        """Return the reports without those of stale attempts, which have ended or were given up."""
        with self._lock:
            return [
                (task, end)
                for task, end in reports
                if task in self._running and end.attempt in (0, task.attempts)
            ]

    def _take_ends(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        with self._lock:
            reported = self._current(reports)
            self._running.difference_update([task for task, _ in reported])
            self._tell()
        now = time.time()
        settled: list[Settled] = []
        refused: list[Any] = []
        for task, end in reported:
            with doubts.Collecting(end.doubts):
                if self._repeats_on_64_bits(task, end):
                    continue
                value, error, end = self._read_end(task, end, now)  # noqa: PLW2901
            if (error is None and not end.is_repaired) or not self._try_again(task, end, error):
                settled.append((task, value, error, end))
            elif end.files:
                self._files.drop(task, end)
            if end.status in (ending.VALUE, ending.UNREAD) and task.work not in self._refused:
                is_refused = isinstance(error, UntrustedResult)
                # A copy, because the error itself must live only while the program can read it.
                self._refused[task.work] = copy.copy(error) if is_refused else None
                if is_refused:
                    refused.append(task.work)
            elif error is None and task.work in refused:  # the refusal concerns only some of its values
                self._refused[task.work] = None
                refused.remove(task.work)
        if settled:
            self.keep(settled)
        if refused:
            self._hold_back(refused)

    def _repeats_on_64_bits(self, task: Task, end: Ending) -> bool:
        """Look at the platform of an attempt; return whether its task is queued again for a wider one."""
        if self._excluded:
            self._excluded.check(task, end)
        if not (self._repetitions and self._repetitions.widen(task, end)):
            return False
        self._files.drop(task)  # or lines that it has appended would arrive twice
        return self._try_again(task, end, None)

    def _take_findings(self, task: Task, findings: Findings | None) -> str:
        """Warn of the findings of an attempt's job that no other call has taken, and return them."""
        lines = findings.take() if findings is not None else ""
        if lines:
            with doubts.Collecting(task.work.doubts):  # a process reports each finding only once
                self.findings.take(task.work.name, task.work.function, lines)
        return lines

    def _read_end(self, task: Task, end: Ending, now: float) -> tuple[Any, BaseException | None, Ending]:
        """Take an attempt's times, warnings and files; return its value, its error and the final ending."""
        findings, end.findings = end.findings, None
        lines = self._take_findings(task, findings)
        self._readers.note_origin(end)
        end.finished = now
        if end.duration is not None:
            end.started = now - end.duration
        if end.started is not None:  # the worker's time is more exact, and the only one for short tasks
            task.started = end.started
        if self._integers:
            self._integers.check(task, end)
        if task._has_unchosen_python:
            self.findings.check_python(end.facts.get("python", ""))
        report = file_report.read(lines, end.facts)
        has_report = bool(report)  # only once, because this runs for every task
        # An Executor shows the output itself, and a command's output is its value.
        if self.printed and not self.shows_output and not isinstance(task.work.function, Command):
            self.printed.show(task.work.name, end)
        lacking = self._differences.lacking(task, report) if has_report else []
        found = None
        if has_report or (findings is not None and findings.lines):
            found = AttemptFindings(self._differences, task, end, findings or Findings(), report)
        if has_report or task.options.outputs:
            end = self._take_files(task, end, report)
        value, error = results.value_of(end, self.reader(end))
        if found is not None:
            found.judge_files(end)
        if has_report or error is not None:
            raises = error is None and task.options.doubts == wrong_values.RAISE
            raised = {reason.cause for reason in found.of_files} if found and raises else set()
            self._differences.tell(task, end, error, report, lacking, raised)
        # The value of a task with several calls may hold their exceptions.
        if task.bundle and task.bundle.failure_note and (error is None or end.status == ending.EXCEPTION):
            end.advice = f"{end.advice}\n{task.bundle.failure_note}".strip()
        end.advise(error)
        if found is not None and (found.of_files or found.proven):
            error = self._proven.error_of(task, end, found, value, error)
        return value, error, end

    def _take_files(self, task: Task, end: Ending, report: FileReport) -> Ending:
        """Keep an attempt's output files, and return how it has ended then."""
        if report:
            self._shared_files.before_outputs(task, report)
        if task.options.outputs:
            end = self._files.keep(task, end, report)
        if report:
            self._shared_files.after_outputs(task, end, report)
        return end

    def settle(self, settled: list[Settled]) -> None:
        """Settle the futures of tasks that have ended."""
        ended: Counter[str] = Counter()
        outcomes: list[call_counts.Outcome] = []
        raised: BaseException | None = None
        if self.spot_checks:
            self.spot_checks.offer(settled)
        self.checkpoints.remove(
            [task for task, _, error, end in settled if wrong_values.has_value(error, end)]
        )
        for task, value, error, end in settled:
            work = task.work  # an Executor's task drops it when it has ended
            # Before the program gets the value, because a map's reader empties that of a chunk.
            of_calls = [] if task.done() else call_counts.ended(work.name, task.chunk, value, error, end)
            try:
                settled_now = task.settle(value, error, end)
            except BaseException as cause:  # Exceptions are logged by concurrent.futures
                settled_now = True
                if threading.current_thread() is threading.main_thread():  # Ctrl-C, or sys.exit
                    raised = cause
                else:
                    doubts.log_exception("a callback of the program (add_done_callback) failed")
            if settled_now:
                ended["finished" if error is None else "failed"] += 1
                outcomes += of_calls
        self._count(ended, outcomes)
        if raised is not None:
            raise raised

    def _count(self, ended: Mapping[str, int], outcomes: list[call_counts.Outcome]) -> None:
        """Count tasks that have ended, given their numbers by outcome, and the outcomes of their calls."""
        with self._lock:
            self._call_counts.add_outcomes(outcomes, is_open=self.sources.tasks_to_come() != 0)
            for how, number in ended.items():
                self.counts[how] += number
                self._open -= number
            if self._open == 0:
                self._idle.notify_all()
                if self.is_to_finish:
                    self._closing = True
                    self._tell()

    def _hold_back(self, refused: list[Any]) -> None:
        """End the other tasks of functions whose values are refused, instead of computing them in vain.

        In a run they stay undone: the same program computes them when it is restarted with another allow=.
        """
        for task in self.tasks():
            if task.work in refused:
                error = self._refused[task.work]
                skipped = f"not computed, because another value of this function was refused: {error}"
                self.withdraw(task, UntrustedResult(skipped), Ending(ending.REFUSED, error=error))

    def reader(self, end: Ending) -> results.Reader:
        return self._readers.of(end)

    def room_again(self) -> None:
        """Note that the interface may have room again."""
        with self._lock:
            self._tell()

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Save the interface's handles of tasks; only a run does."""

    def is_output(self, name: str) -> bool:
        """Return whether a task has written the program's file that has this name in tasks."""
        return self._files.holds(name)

    # Overridden by a run that keeps its results.

    def keep_text(self, name: str, text: str) -> None:
        """Save a text for later programs. Raises RunError."""

    def note_joblib_functions(self, functions: Iterable[Any]) -> None:
        """Save the names of the parameters that the calls of joblib's next batch have."""

    def keep_doubt(self, record: Any, message: str) -> None:
        """Add a doubt to a saved value, given its task's `record`. Raises RunError."""

    def kept_text(self, name: str) -> str:
        """Return the text that `keep_text` saved, perhaps in an earlier program; or "". Raises RunError."""
        return ""

    def identify(self, task: Task, args: tuple[Any, ...], kwargs: dict[str, Any], files: bytes = b"") -> None:
        """Complete a new task; `files` is the key of the files that it names. Raises FunctionError."""
        options, work = task.options, task.work
        self.generators.note_new(task, args)
        task.chunk = call_counts.chunk_of(task, args)
        # Tasks of the worker, which has the runtimes, run in another folder unless they share the disk.
        is_elsewhere = self._interface.has_runtimes and not options.shared_disk
        if task.bundle is not None and (options.files or options.outputs or is_elsewhere):
            group = work if work.shares_jobs else None
            task.bundle = self._folders.placed(task.bundle, options, group, task.writes)
        if not self.may_have_values:
            with doubts.Collecting(work.doubts):
                self._interface.check(task)

    @property
    def may_have_values(self) -> bool:
        """Whether a new task may get a stored value, so that it does not matter if it could run."""
        return False

    def packing(self, pack: Callable[[Any], Any]) -> Callable[[Any], Any]:
        """Return the function that packs the calls of a map's chunks, given the interface's."""
        return pack

    def has_saved(self, task: Task) -> bool:
        """Return whether a new task will get a stored value. Raises RunError."""
        return False

    def announce(self, tasks: list[Task]) -> list[Task]:
        """Prepare for the start of these tasks; return those that the interface does not have yet."""
        return tasks

    def keep(self, settled: list[Settled]) -> None:
        """Settle tasks that have ended; a run saves them first."""
        self.settle(settled)

    def _try_again(self, task: Task, end: Ending, error: BaseException | None) -> bool:
        """Queue a failed task again, if it has attempts left, or has got what it lacked."""
        has_retry = task.attempts - task.repairs <= task.options.retries and end.status not in _HOPELESS
        has_retry = has_retry and type(error) is not DoubtError
        is_free = end.is_repaired or end.is_provisional
        if self._closing or not (has_retry or is_free):
            return False
        with self._lock:
            if not task.wait_again():
                return False
            if is_free:
                task.repairs += 1
            log.info("attempt %d of a task failed, trying again: %s", task.attempts, type(error).__name__)
            self._queue.put(task, again=True)
            self._tell()
        return True

    # The thread that starts tasks.

    def _tell(self) -> None:
        """Make the thread look for work again. Call it with the lock held."""
        self._wakeups += 1
        self._change.notify()

    def _work(self) -> None:
        while not self._closing:
            try:
                self._turn()
            except BaseException as error:
                doubts.log_exception("starting tasks failed")
                wakeups = self._wakeups
                self._fail_all(error)
                self._rest(wakeups)  # or the same failure would repeat endlessly without any task
        if self.is_to_finish:
            self.close()

    def _turn(self) -> None:
        """Start the tasks that have room, stop overdue ones, and sleep until there is more to do."""
        wakeups = self._wakeups
        self.width.check()
        try:
            began = self._start_matched() if self._match else self._start_next()
        except InterfaceError as error:
            began = self._refuse_all(error)
        except Exception as cause:
            message = f"the interface failed when it was asked for room: {type(cause).__name__}: {cause}"
            doubts.log_exception("the interface failed when it was asked for room")
            began = self._refuse_all(_caused(message, cause))
        self._enforce_limits()
        if not began:
            self._rest(wakeups)

    def _fail_all(self, cause: BaseException) -> None:
        """End all tasks after an unexpected error: nothing else would end them."""
        error = _caused(f"tasks cannot be started: {type(cause).__name__}: {cause}", cause)
        with self._lock:
            running = list(self._running)
            self._limits = Limits()
        for task in running:
            with suppress(Exception):
                self._interface.cancel(task)
        self.ended([(task, Ending(ending.REFUSED, error=error)) for task in running])
        self._refuse_all(error)

    def _rest(self, wakeups: int) -> None:
        """Wait until something has happened since `wakeups`, or a time limit is reached."""
        with self._lock:
            pauses = [self._limits.next(), _MATCH_PAUSE if self._queue else None]
            if self._wakeups == wakeups and not self._closing:
                times = [min(pause, threading.TIMEOUT_MAX) for pause in pauses if pause is not None]
                self._change.wait(min(times, default=None))

    def _start_next(self) -> bool:
        """Give the interface the tasks that it has room for; return whether there were any."""
        if not self._has_waiting():
            return self._interface.no_task()
        room = self._interface.room()
        if room <= 0:
            return self._has_waiting() and self._interface.no_match()
        with self._lock:
            tasks = self._queue.take(min(room, _MAX_HANDED_OVER))
            self._begin_attempts(tasks)
        return self._start(tasks)

    def _begin_attempts(self, tasks: list[Task]) -> None:
        """Count tasks as running, each with its next attempt. Call it with the lock held."""
        self._running.update(tasks)
        for task in tasks:
            task.attempts += 1

    def _has_waiting(self) -> bool:
        with self._lock:
            return bool(self._queue)

    def _start_matched(self) -> bool:
        """Start the task that the user's scheduler chooses on the worker that it chooses."""
        with self._lock:
            tasks = self._queue.tasks()
        if not tasks:
            return self._interface.no_task()
        workers = self._interface.get_available_workers()
        if not workers:
            return self._interface.no_match()
        task, worker = self._matched(tasks, workers)
        with self._lock:
            if task is None or not self._queue.remove(task):
                task = None
            else:
                self._begin_attempts([task])
        if task is None:
            return self._interface.no_match()
        task.worker = worker
        return self._start([task])

    def _matched(self, tasks: list[Task], workers: list[Any]) -> tuple[Task | None, Any]:
        """Return the user's choice; the first task and worker if the function fails, as in the original."""
        assert self._match is not None
        try:
            task, worker = self._match(list(tasks), list(workers))
        except Exception:
            doubts.log_exception("the scheduler function failed: the first task goes to the first worker")
            return tasks[0], workers[0]
        return task or None, worker if worker in workers else workers[0]

    def _start(self, tasks: list[Task]) -> bool:
        # A backlog waits for workers that have yet to come, so the program must be able to cancel it.
        if self.keeps_running and not self._interface.wanted_backlog:
            tasks = [task for task in tasks if task.run()]
        try:
            if self._repairer:
                self._repairer.complete(tasks)
            for task in tasks:
                if task.options.outputs:
                    self._files.place(task)  # this reports errors
            self.checkpoints.identify(tasks)
            fresh = self.announce(tasks)
            if fresh:
                self._interface.start(fresh)
        except Exception as error:
            self.ended([(task, Ending(ending.REFUSED, error=error)) for task in tasks])
        return bool(tasks)

    def _refuse_all(self, error: InterfaceError) -> bool:
        """Fail the waiting tasks, because the interface reports that it can never run one."""
        with self._lock:
            tasks = self._queue.take()
        now = time.time()
        self.keep([(task, None, error, Ending(ending.REFUSED, error=error, finished=now)) for task in tasks])
        return False

    def _enforce_limits(self) -> None:
        """Stop tasks that have exceeded their time limit."""
        with self._lock:
            late = self._limits.expired()
        for task in late:
            if self._repairer and self._repairer.holds(task):  # it has ended in time
                continue
            message = f"the task ran for more than its limit of {task.options.timeout:g} s, and was stopped"
            end = Ending(ending.LATE, message=message, records=self._interface.records(task))
            if not self._interface.time_out(task, end):
                self._interface.cancel(task)
                self.ended([(task, end)])


def _caused(message: str, cause: BaseException) -> InterfaceError:
    error = InterfaceError(message, repr(cause))
    error.__cause__ = cause
    return error
