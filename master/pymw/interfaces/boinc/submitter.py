"""Gives a BOINC project the jobs of the table, under new names."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import NamedTuple

from pymw_worker.formats.arguments import Live

from pymw.boinc.protocol import backend as protocol
from pymw.boinc.protocol.backend import Backend, LimitExceeded, NotStaged
from pymw.errors import ArgumentError, PyMWError, RunError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.boinc import terms
from pymw.interfaces.boinc.jobs import JobMaker
from pymw.interfaces.boinc.terms import Terms
from pymw.interfaces.environments import NotReadyError
from pymw.interfaces.held_tasks import HeldTasks
from pymw.interfaces.job_table import Job
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

log = logging.getLogger("pymw")


class Refused(PyMWError):
    """A task cannot have a job, although other tasks can.

    Attributes:
        error: What the task raises.
    """

    def __init__(self, error: PyMWError) -> None:
        super().__init__(str(error))
        self.error = error


class _Submission(NamedTuple):
    """A job in the form that the project gets, its terms, and the options that it was made with."""

    request: protocol.Job
    terms: Terms
    options: Options


class Submitter:
    """Submits the jobs of one program.

    Args:
        interface: Has the table. Its listener learns of jobs' names, and of tasks that the project refuses.
        held: Gets the tasks whose packages are not ready.
        live: Returns the messages that a task should send while it runs.
        note_name: Is called with each job's name and task, before the project has it.

    Attributes:
        batch: The program's batch, whose name begins those of its jobs. Set it before the first job.
        platforms: Those of the latest job with packages; none if there is no such job.
        making: Only one thread at a time makes jobs. That may take long, because of their layers, and
            results must not wait: so the thread that collects them skips its steps meanwhile.
    """

    def __init__(
        self,
        interface: Interface,
        backend: Backend,
        jobs: JobMaker,
        held: HeldTasks,
        live: Callable[[Task], Live | None],
        note_name: Callable[[str, Task], None],
    ) -> None:
        self.batch = ""
        self.platforms: tuple[str, ...] = ()
        self.making = threading.RLock()
        self._interface = interface
        self._table = interface.job_table
        self._backend = backend
        self._jobs = jobs
        self._held = held
        self._live = live
        self._note_name = note_name
        self._last_number = 0
        self._exchanging = threading.Lock()
        self._may_exchange = True

    def start(self, tasks: list[Task]) -> None:
        """Stage new code bundles, and submit the job of each task. Raises PyMWError, OSError."""
        with self.making:
            try:
                self._start(tasks)
            except NotStaged:
                self._start(tasks)

    def _start(self, tasks: list[Task]) -> None:
        named: dict[Job, _Submission] = {}
        try:
            by_task = {task: self._make_or_hold(task) for task in tasks}
            for task, each in by_task.items():
                job = self._table.job_of(task)
                if job and each and self._table.name(job, each.request.name, each.terms):
                    named[job] = each
            self._save(named)  # first, so that a later program finds them if this one is killed now
            self._submit(named)
        except (PyMWError, OSError) as error:
            self._take_back(named)
            if not isinstance(error, LimitExceeded) or not error.jobs:
                raise
            self.refuse([job for job, each in named.items() if each.request.name in error.jobs], error)
            self._start([job.task for job in named])
            return
        self._review_renewed(named)
        for job in named:
            self._table.confirm(job)

    def replace(self, old: Collection[Job], new: Collection[Job], reason: str) -> None:
        """Submit new jobs in the place of old ones, which stay as they are if that fails.

        Call it with `making` held, in the thread that collects results: it must not miss a new job's end.
        Raises PyMWError, OSError.
        """
        named = {job: each for job in new if (each := self._make(job.task, self._new_name())) is not None}
        is_exchanged = False
        try:
            self._submit(named)
            is_exchanged = self._exchange(old, named, reason)
        finally:
            if not is_exchanged:
                self._table.add_cancelled(each.request.name for each in named.values())

    def stop_replacing(self) -> None:
        """Let all jobs stay as they are, even if the project still confirms a replacement."""
        with self._exchanging:
            self._may_exchange = False

    def _exchange(self, old: Collection[Job], named: Mapping[Job, _Submission], reason: str) -> bool:
        """Move calls into jobs that the project has confirmed; return False after `stop_replacing`."""
        with self._exchanging:
            if not self._may_exchange:
                return False
            self._save(named)  # only now, so that a later program never looks for a job that has not arrived
            names = {job: (each.request.name, each.terms) for job, each in named.items()}
            with self._table.lock:  # the promise must not come between these steps
                self._table.exchange(old, names, reason)
                self._review_renewed(named)
        return True

    def _review_renewed(self, named: Mapping[Job, _Submission]) -> None:
        """Request a review of jobs whose calls got other options meanwhile, which `renew` has missed."""
        for job, each in named.items():
            others = (call.options for call in job.open_calls() if call.options is not each.options)
            if any(options != each.options for options in others):
                self._table.request_review([job])

    def copy_of(self, task: Task) -> protocol.Job | None:
        """Return another job for a task that has one; None if it has ended. Raises PyMWError."""
        submission = self._make(task, self._new_name())
        return submission and submission.request

    def terms_of(self, bundle: CodeBundle, options: Options) -> Terms:
        """Return the terms of a job that is made now. Raises NotReadyError, InterfaceError."""
        width = self._jobs.width(bundle, options)  # first: `plan` may count computers anew
        plan = self._jobs.environments.plan(bundle, options)
        self.platforms = plan.runs_on or self.platforms
        return terms.of(options, self._jobs.demand, self._jobs.agreement, plan, width)

    def refuse(self, jobs: Collection[Job], error: BaseException) -> None:
        """End jobs that the project cannot get."""
        refused = [job for job in jobs if self._table.end(job, "the project cannot get it")]
        self._interface.listener.ended([(job.task, Ending(ending.REFUSED, error=error)) for job in refused])

    def _new_name(self) -> str:
        self._last_number += 1
        return f"{self.batch}_{self._last_number}"

    def _make_or_hold(self, task: Task) -> _Submission | None:
        """Return the job of a task; None if it is no longer needed, is held, or the project cannot run it."""
        submission = None
        if (job := self._table.job_of(task)) is not None:
            try:
                submission = self._make(task, self._new_name())
            except NotReadyError as error:
                self._held.hold(task, error)
                return None
            except Refused as refusal:
                self.refuse([job], refusal.error)
        self._held.release(task)
        return submission

    def _make(self, task: Task, name: str) -> _Submission | None:
        """Return the job of a task; None if it has ended. Raises NotReadyError, Refused, PyMWError."""
        call, bundle = task.call, task.bundle
        if call is None or bundle is None:
            return None
        options = task.options  # a package may be added meanwhile, and the terms must not claim it
        demand = self._jobs.demand_of(task, bundle, self._interface.job_limits(options)[0])
        if isinstance(demand, NotReadyError):
            raise demand
        if isinstance(demand, PyMWError):
            raise Refused(demand)
        try:
            request = self._jobs.make(name, task, bundle, call, demand, self._live(task))
        except ArgumentError as error:  # one of its files has changed
            raise Refused(error) from error
        self._note_name(name, task)
        return _Submission(request, self.terms_of(bundle, options), options)

    def _save(self, named: Mapping[Job, _Submission]) -> None:
        """Save the jobs' names and terms in the run, if there is one. Raises RunError."""
        if (run := self._interface.run_leftovers) is not None:
            run.save_terms({each.request.name: each.terms for each in named.values()})
        self._interface.listener.note([(job.task, each.request.name) for job, each in named.items()])

    def _take_back(self, jobs: Collection[Job]) -> None:
        """Cancel jobs whose submission has failed: the project may have some of them."""
        unfinished = [job for job in jobs if self._table.job_of(job.task) is job]
        for job in jobs:
            self._table.unname(job)
        with suppress(RunError):  # then a later program looks for them in vain
            self._interface.listener.note([(job.task, "") for job in unfinished])

    def _submit(self, named: Mapping[Job, _Submission]) -> None:
        try:
            self._backend.submit([each.request for each in named.values()], self.batch)
        except NotStaged:  # the project has removed the files after a long time without use
            self._jobs.stage_again()
            raise
