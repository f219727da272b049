"""Reports between a BOINC project and a master: how jobs start and end, and how far the program is."""

from __future__ import annotations

import logging
import time
from collections.abc import Collection, Sequence
from typing import NamedTuple

from pymw_packager.warn_once import WarnOnce

from pymw.boinc.protocol.backend import Backend, FinishedJob
from pymw.boinc.protocol.endings import ending_of
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.task_messages import TaskMessages, joined
from pymw.errors import InterfaceError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.boinc.advice import fitted, topic_of
from pymw.interfaces.boinc.collected import CollectedJobs
from pymw.interfaces.boinc.copies import Copies
from pymw.interfaces.boinc.jobs import JobMaker, agreeing
from pymw.interfaces.job_table import Stage
from pymw.interfaces.packing.job import comparing
from pymw.results.worker_files import Outputs
from pymw.tasks import ending
from pymw.tasks.agreement import Function
from pymw.tasks.counts import FunctionCounts
from pymw.tasks.ending import Ending

_HEARTBEAT_SECONDS = 10.0  # between two signs to an embedded project that the program still runs
_JOBS_PER_STATUS = 500
_NO_MESSAGES = TaskMessages()
_CANCELLED = (
    "the project's owner has cancelled this program's tasks: to compute more, start it again or create a new "
    "Master"
)

log = logging.getLogger("pymw")


class _Comparer(NamedTuple):
    """The user's function that compares the results of a job, and the maximum bytes of a result."""

    function: Function
    limit: int


class Reporter:
    """Keeps one program and its project informed of each other.

    Args:
        interface: Has the table. Its listener learns which tasks have started and ended.
    """

    def __init__(self, interface: Interface, backend: Backend, jobs: JobMaker, copies: Copies) -> None:
        self._interface = interface
        self._backend = backend
        self._jobs = jobs
        self._table = interface.job_table
        self._copies = copies
        self._collected = CollectedJobs(backend)
        self._comparers: dict[str, _Comparer] = {}  # by job, until the project is done with it
        # By job, including those of an earlier program that are adopted later.
        self._messages: dict[str, TaskMessages] = {}
        # The counts that the project has; None once it has changed them itself, at the end of a job.
        self._told: dict[str, FunctionCounts] | None = None
        self._next_heartbeat = self._next_advice = 0.0
        self._advice = WarnOnce()
        self._is_cancelled = False

    def note_name(self, name: str, task: Task) -> None:
        """Prepare for the results of a task's job, if a function of the user must compare them."""
        agreement = task.options.agreement or self._jobs.agreement
        if callable(agreement):
            self._comparers[name] = _Comparer(comparing(agreement, task), self._jobs.limit(task))

    @property
    def compares(self) -> bool:
        """Whether a function of the user compares the results of some job."""
        return bool(self._comparers)

    def messages_of(self, task: Task) -> TaskMessages:
        """Return all messages of a task's job so far."""
        job = self._table.job_of(task)
        return self._messages.get(job.name, _NO_MESSAGES) if job else _NO_MESSAGES

    # From the project to the program.

    def report_ended(self, jobs: Sequence[FinishedJob], batches: Collection[str]) -> None:
        """Report the ends of the tasks that these jobs decide. `batches` are this program's."""
        reports = []
        for task, job in self._take_decided(jobs):
            self._note_worker(task, job)
            reports.append((task, self._take_ending(task, job)))
        if reports:
            self._told = None
            self._interface.listener.ended(reports)
        # Also those that were cancelled or replaced, which no task waits for.
        self._collected.add(job.name for job in jobs if batch_of(job.name) in batches)

    def _take_decided(self, jobs: Sequence[FinishedJob]) -> list[tuple[Task, FinishedJob]]:
        """Remove the jobs that have ended from the table; return their tasks, each with its deciding end."""
        with self._table.lock:
            rows = {name: job for name in self._copies.originals(jobs) if (job := self._table.named(name))}
            decisive = self._copies.settle(jobs, {name: job.task for name, job in rows.items()})
            for finished in decisive:
                row = rows[finished.name]
                if row.stage is not Stage.TAKEN:  # or an Executor could still cancel them, as never begun
                    for call in list(row.calls.values()):
                        call.run()
                self._table.end(row, "the project has reported its end")
        return [(rows[finished.name].task, finished) for finished in decisive]

    def _note_worker(self, task: Task, job: FinishedJob) -> None:
        """Record which computer has finished a task, and how long it has taken."""
        worker = f"computer {job.by['host']}" if "host" in job.by else None
        if not task.running():
            self._interface.listener.started(task, worker)
        elif worker is not None:  # other computers may have worked on it, too
            task.worker = worker
        if task.bundle is not None and job.result is not None and "elapsed" in job.by:
            self._jobs.run_times.note(task.bundle.unbound_digest, float(job.by["elapsed"]))

    def _take_ending(self, task: Task, job: FinishedJob) -> Ending:
        """Return how a task has ended, with its files and records."""
        files = None
        # In a run, the job may be from a program that did not ask for what files=True brings back now.
        if task.options.outputs and (job.files is not None or not task.options.sends_named_files):
            most = task.options.disk or self._jobs.demand.disk
            try:
                files = Outputs(job.files, task.owner.place(task), most)
            except InterfaceError as error:  # the other tasks may need no folder
                return Ending(ending.REFUSED, error=error)
        end = ending_of(job, self._jobs.limit(task), self._interface.read, files)
        messages = self._messages.pop(job.name, _NO_MESSAGES)
        end.records = end.records or messages.records
        return end

    def report_started(self) -> None:
        """Report which tasks volunteers are working on."""
        listener = self._interface.listener
        waiting = list(self._table.submitted(Stage.SENT).items())
        for start in range(0, len(waiting), _JOBS_PER_STATUS):
            part = dict(waiting[start : start + _JOBS_PER_STATUS])
            for name, worker in self._backend.working(list(part)).items():
                self._table.take(part[name])
                listener.started(part[name].task, worker)
        listener.room_again()  # a pause for more short calls may be over

    def read_messages(self, own_batch: str, batches: Collection[str]) -> None:
        """Read the messages of running tasks, in this program's batch and in those of earlier ones."""
        for batch in list(batches):
            for name, messages in self._backend.messages(batch):
                # Another computer may still be running a job that has ended.
                if self._table.named(name) or batch != own_batch:
                    self._messages[name] = joined(self._messages.get(name, _NO_MESSAGES), messages)

    def advise(self, batch: str) -> None:
        """Tell the author, once, if a limit slows the program, or something that they can change in it."""
        if not self._table.count_submitted() or time.monotonic() < self._next_advice:
            return
        self._next_advice = time.monotonic() + _HEARTBEAT_SECONDS
        jobs = self._table.submitted().values()
        if advice := self._backend.advice(batch):
            self._advice.warn(fitted(advice, [job.task for job in jobs]), topic=topic_of(advice))

    # From the program to the project.

    def tell_progress(self, own_batch: str, batches: set[str]) -> None:
        """Tell the project how far the program is: it sees only jobs, and not the calls that wait for one."""
        # The master's threads change the counts meanwhile.
        counts = {name: each.copy() for name, each in dict(self._interface.function_counts).items()}
        is_due = counts != self._told or time.monotonic() >= self._next_heartbeat
        earlier = sorted(batches - {own_batch})
        if not (counts and is_due):
            return
        receipt = self._backend.note_calls(own_batch, counts, earlier)
        self._is_cancelled |= receipt.is_cancelled
        if receipt.is_shown:
            self._told, self._next_heartbeat = counts, time.monotonic() + _HEARTBEAT_SECONDS

    def check_cancelled(self) -> None:
        """Raise InterfaceError if the project has answered that its owner has cancelled this program."""
        if self._is_cancelled:
            raise InterfaceError(_CANCELLED)

    def tell_agreements(self, batches: Collection[str]) -> None:
        """Ask the user's functions which results agree, and tell the project."""
        if not self._comparers:
            return
        for batch in list(batches):
            for comparison in self._backend.comparisons(batch):
                if comparer := self._comparers.get(comparison.job):
                    results = agreeing(comparison, comparer.function, comparer.limit, self._interface.read)
                    self._backend.end_comparison(comparison.result, results)

    def tell_cancelled(self) -> None:
        """Tell the project which jobs are no longer needed."""
        self._table.add_cancelled(self._copies.take_losers())
        if names := self._table.cancelled():
            self._backend.cancel(sorted(names))
            self._table.remove_cancelled(names)
            for name in names:
                self._messages.pop(name, None)

    def tell_collected(self) -> None:
        """Let the project delete the jobs whose endings the program has."""
        for name in self._collected.release(self._interface.run_leftovers, self._table.in_project()):
            self._comparers.pop(name, None)
            self._messages.pop(name, None)
