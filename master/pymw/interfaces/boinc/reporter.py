"""Reports between a BOINC project and a master: how jobs start and end, and how far the program is."""

from __future__ import annotations

import copy
import logging
import math
import time
from collections.abc import Collection, Sequence

from pymw.boinc.protocol.backend import Backend, FinishedJob
from pymw.boinc.protocol.endings import ending_of
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.boinc.collected import CollectedJobs
from pymw.interfaces.boinc.copies import Copies
from pymw.interfaces.boinc.job_table import JobTable
from pymw.interfaces.boinc.jobs import JobMaker, agreeing
from pymw.results.worker_files import Outputs
from pymw.tasks.counts import FunctionCounts
from pymw.tasks.ending import Ending

_HEARTBEAT_SECONDS = 10.0  # between two signs to an embedded project that the program still runs
_JOBS_PER_STATUS = 500

log = logging.getLogger("pymw")


class Reporter:
    """Keeps one program and its project informed of each other.

    Args:
        interface: Its listener learns which tasks have started and ended.
    """

    def __init__(
        self, interface: Interface, backend: Backend, jobs: JobMaker, table: JobTable, copies: Copies
    ) -> None:
        self._interface = interface
        self._backend = backend
        self._jobs = jobs
        self._table = table
        self._copies = copies
        self._collected = CollectedJobs(backend)
        # The counts that the project has; None once it has changed them itself, at the end of a job.
        self._told: dict[str, FunctionCounts] | None = None
        self._next_heartbeat = self._next_advice = 0.0

    # From the project to the program.

    def report_ended(self, jobs: Sequence[FinishedJob]) -> None:
        """Report the ends of the tasks that these jobs decide."""
        reports = []
        for task, job in self._table.take_ended(jobs, self._copies.settle):
            self._note_worker(task, job)
            reports.append((task, self._take_ending(task, job)))
        if reports:
            self._told = None
            self._interface.listener.ended(reports)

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
        """Return how a task has ended, with its files and records, and count its result as collected."""
        files = None
        # In a run, the job may be from a program that did not ask for what files=True brings back now.
        if task.options.outputs and (job.files is not None or not task.options.sends_named_files):
            most = task.options.disk or self._jobs.demand.disk
            files = Outputs(job.files, task.owner.place(task), most)
        end = ending_of(job, self._jobs.limit(task.options), self._interface.read, files)
        messages = self._table.take_messages(job.name)
        end.records = end.records or messages.records
        if job.result is not None:
            self._collected.add(job.name, task, end)
        return end

    def report_started(self) -> None:
        """Report which tasks volunteers are working on."""
        listener = self._interface.listener
        waiting = [(name, task) for name, task in self._table.tasks().items() if not task.running()]
        for start in range(0, len(waiting), _JOBS_PER_STATUS):
            part = dict(waiting[start : start + _JOBS_PER_STATUS])
            for name, worker in self._backend.working(list(part)).items():
                listener.started(part[name], worker)
        listener.room_again()  # a pause for more short calls may be over

    def read_messages(self, own_batch: str, batches: Collection[str]) -> None:
        """Read the messages of running tasks, in this program's batch and in those of earlier ones."""
        for batch in list(batches):
            for name, messages in self._backend.messages(batch):
                # Another computer may still be running a job that has ended.
                if name in self._table or batch != own_batch:
                    self._table.add_messages(name, messages)

    def advise(self, batch: str) -> None:
        """Tell the author, once, if most of the processors' time goes to something that they can change."""
        if not self._table or time.monotonic() < self._next_advice:
            return
        self._next_advice = time.monotonic() + _HEARTBEAT_SECONDS
        if advice := self._backend.advice(batch):
            log.warning("%s", advice)
            self._next_advice = math.inf

    # From the program to the project.

    def tell_progress(self, own_batch: str, batches: set[str]) -> None:
        """Tell the project how far the program is: it sees only jobs, and not the calls that wait for one."""
        # The master's threads change the counts meanwhile.
        counts = {name: copy.copy(each) for name, each in dict(self._interface.function_counts).items()}
        is_due = counts != self._told or time.monotonic() >= self._next_heartbeat
        earlier = sorted(batches - {own_batch})
        if counts and is_due and self._backend.note_calls(own_batch, counts, earlier):
            self._told, self._next_heartbeat = counts, time.monotonic() + _HEARTBEAT_SECONDS

    def tell_agreements(self, batches: Collection[str]) -> None:
        """Ask the user's functions which results agree, and tell the project."""
        if not self._table.comparers:
            return
        for batch in list(batches):
            for comparison in self._backend.comparisons(batch):
                if comparer := self._table.comparers.get(comparison.job):
                    results = agreeing(comparison, comparer.function, comparer.limit, self._interface.read)
                    self._backend.end_comparison(comparison.result, results)

    def tell_cancelled(self) -> None:
        """Tell the project which jobs are no longer needed."""
        self._table.add_cancelled(self._copies.take_losers())
        if names := self._table.cancelled():
            self._backend.cancel(sorted(names))
            self._table.remove_cancelled(names)

    def tell_collected(self) -> None:
        """Let the project delete the large files of jobs whose values the program has."""
        self._collected.release(self._interface.run_leftovers)
