"""BOINCInterface: answers the master, and runs the thread that collects results."""

from __future__ import annotations

import logging
import threading
import time
import uuid
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pymw_packager.layers.plan import Plan
from pymw_packager.user_path import user_path
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats.arguments import Live

from pymw import results
from pymw.boinc.protocol.abilities import Overview
from pymw.boinc.protocol.backend import (
    Backend,
    Unreachable,
    batch_of,
)
from pymw.boinc.protocol.job_names import labelled
from pymw.boinc.protocol.waiting_reasons import Delays, Reason, with_card
from pymw.errors import InterfaceError, PyMWError, RunError
from pymw.files.publishing import Outgoing
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.boinc import backends, jobs
from pymw.interfaces.boinc.job_table import Comparer, JobTable
from pymw.interfaces.boinc.jobs import JobMaker
from pymw.interfaces.boinc.reporter import Reporter
from pymw.interfaces.boinc.submitter import Submitter
from pymw.interfaces.held_tasks import HeldTasks
from pymw.interfaces.packing.job import comparing
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks import agreement as agreements
from pymw.tasks import dependence, ending
from pymw.tasks.agreement import Agreement
from pymw.tasks.declarations import Interfaces
from pymw.tasks.dependence import Dependence
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

_MAX_JOBS = 10_000  # in the project at a time, of a master without a run, so that priorities still matter
_POLL_SECONDS = 1.0  # seconds to wait for finished jobs in one call
_STATUS_SECONDS = 2.0  # seconds between checks of who works on what
_OUTAGE_SECONDS = 86_400.0  # for which new tasks wait for the network: laptops sleep and travel
_DEADLINES = 3  # after this many, and a task's time limit, the master itself stops the task
_OF_SET_BOINC_ARGS = (
    *("target_nresults", "min_quorum", "max_total_results", "max_error_results"),
    *("max_nbytes", "delay_bound", "seconds", "memory", "disk", "cores"),
)
_TURN_SECONDS = 10.0
_JOBS_PER_SECOND = 10  # that end in a large project: a processor is free soon enough, and the server keeps up
_JOBS_UNTIL_LATE = 8  # with several calls, that a computer can finish one after the other in time

log = logging.getLogger("pymw")


class BOINCInterface(Interface):
    """Sends tasks to the volunteers of a project."""

    any_python = True
    kind_with_bundles = Interfaces.BOINC
    has_runtimes = on_volunteers = shares_arguments = completes_calls = True
    job_seconds: float = 600.0
    """The longest run time in seconds that is planned for a job with calls of a map."""
    message_seconds: float = 60.0
    """Minimum seconds between two messages about a running task."""
    max_copies: int = 2
    """The most copies that an overdue job has at a time on a stock server; 0 turns copies off."""
    _processors = 0  # of the project's computers
    _next_count = 0.0  # when they are counted again

    def __init__(
        self,
        project_home: str | Path = "",
        custom_app_dir: str | Path | None = None,
        custom_args: Iterable[str] = (),
        task_path: str | Path = "tasks",
        key: str | Path | None = None,
        account: str | Path | None = None,
    ) -> None:
        """Open a project.

        Args:
            project_home: its folder or URL.
            custom_app_dir: folder with app versions built by pymw-package, which are added to an embedded
                project.
            custom_args: more arguments for the application.
            task_path: not used; pymw_setup chooses the folder for results on a stock server.
            key: file of the task key that signs; None: the project's, or the one from `pymw keys create`.
            account: file with the account key for a URL; None: use the key in the environment, or else the
                one saved by `pymw account add`.

        Raises:
            InterfaceError, ProjectError, KeyFileError: the project cannot be used.
        """
        self._backend: Backend = backends.open_backend(project_home, custom_app_dir, account)
        try:
            task_key = jobs.load_key(self._backend, user_path(key) if key else None)
        except BaseException:
            self._backend.close()
            raise
        self._batch = f"pymw_{uuid.uuid4().hex[:12]}"
        self._jobs = JobMaker(self._backend, task_key, " ".join(custom_args), self.preparation)
        self._held = HeldTasks(self._start_held)
        self._table = JobTable(self._comparer_of)
        self._submitter = Submitter(self, self._backend, self._jobs, self._table, self._held, self._live)
        self._copies = self._submitter.copies
        self._reporter = Reporter(self, self._backend, self._jobs, self._table, self._copies)
        self.origin: dict[str, Any] = _origin(project_home, custom_args, key, account)
        self._delays = Delays(self._backend.reasons)
        self._batches = {self._batch}
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._collect, name="pymw boinc", daemon=True)

    def set_boinc_args(
        self,
        target_nresults: int | None = None,
        min_quorum: int | None = None,
        max_nbytes: int | None = None,
        delay_bound: float | None = None,
        agreement: Agreement | None = None,
        max_total_results: int | None = None,
        *,
        seconds: float | None = None,
        memory: int | None = None,
        disk: int | None = None,
        deadline: float | None = None,
        max_result: int | None = None,
        max_error_results: int | None = None,
        cores: int | None = None,
    ) -> None:
        """Set the defaults of later tasks, for what their options do not set. None leaves a value unchanged.

        Args:
            target_nresults: computers that get the task; by default as many as must agree.
            min_quorum: results that must agree; by default the project's setting, or 1.
            max_nbytes: maximum size of its result, bytes; by default 64 MiB.
            delay_bound: seconds that a computer has for it; by default a week.
            agreement: when results agree (pymw.Options).
            max_total_results: the most computers that get the task if its results do not agree or some fail;
                by default 10.
            seconds: estimated run time of a task on a typical computer.
            memory: bytes of memory that it needs, by default 100 MB; computers with less do not get it.
            disk: bytes that it may write besides its result; by default 1 GB.
            deadline: another name for delay_bound, as in the options.
            max_result: another name for max_nbytes.
            max_error_results: failed results after which the task itself has failed; by default 2.
            cores: processors that it uses at once; by default 1.

        Raises:
            TypeError, ValueError: a value is invalid.
        """
        demand = self._jobs.demand.changed(
            target_nresults=target_nresults,
            min_quorum=min_quorum,
            max_nbytes=max_nbytes if max_result is None else max_result,
            delay_bound=delay_bound if deadline is None else deadline,
            max_total_results=max_total_results,
            seconds=seconds,
            memory=memory,
            disk=disk,
            max_error_results=max_error_results,
            cores=cores,
        )
        self._jobs.agreement = agreements.checked("agreement", agreement) or self._jobs.agreement
        self._jobs.demand = demand
        # `pymw retry` must not accept a single computer's result where the program would not.
        kept = {name: getattr(demand, name) for name in _OF_SET_BOINC_ARGS}
        self.origin["boinc_args"] = kept | Options(agreement=self._jobs.agreement).to_keep()

    def open(self, listener: Listener) -> None:
        """Start the thread that reports volunteers' results."""
        super().open(listener)
        self._jobs.combines_calls = bool(self.job_seconds)
        self._jobs.is_transient = not self.has_run
        if self.label:
            self._batch = labelled(self.label, self._batch)
            self._batches = {self._batch}
        self._submitter.batch = self._batch
        if self.trusted:
            try:
                backends.require_closed(self.origin["project_home"], self._backend)
            except BaseException:
                self.close()
                raise
        self._read = results.read_trusted if self.trusted else results.untrusted_reader(self.allow)
        self._record_batch()
        self._thread.start()

    def _record_batch(self) -> None:
        """Save this program's batch in the run, so that a later program removes it if this one is killed."""
        if self.run_leftovers is None:
            return
        project = self.origin["project_home"]
        with suppress(RunError):  # saving the first task reports it
            self.run_leftovers.save(project, self.run_leftovers.load(project) | {self._batch})

    def read(self, data: bytes) -> Any:
        """Read a volunteer's value without unpickling it, unless the master trusts the project."""
        return self._read(data)

    def room(self) -> int:
        """Return how many more jobs the project can have."""
        most = dependence.MOST_CALLS if self.has_run else _MAX_JOBS
        return 0 if self._backend.is_full() else most - len(self._table) - len(self._held)

    def dependence(self) -> Dependence:
        applies = {
            dependence.DISK_FULL: self._backend.is_full(),
            dependence.PACKAGES: len(self._held),
            dependence.COMPARES: self._table and self._table.comparers and self.compares_results(),
        }
        reasons = tuple(reason for reason, is_so in applies.items() if is_so)
        return Dependence(len(self._held), reasons, self._table.latest_platforms())

    def check(self, task: Task) -> None:
        """Raise InterfaceError if the task can never get its packages."""
        if task.bundle is not None:
            self._jobs.environments.check(task.bundle, task.options)

    def will_publish(self, files: Mapping[str, Outgoing]) -> None:
        self._jobs.announcer.add(files)

    def room_for_outputs(self, options: Options) -> int:
        """Return the option disk; 0 if results must agree, which files with a time in them would prevent."""
        demand = self._jobs.demand
        return (options.disk or demand.disk) if demand.min_quorum == 1 and self._backend.sends_files() else 0

    def plan(self, bundle: CodeBundle, options: Options) -> Plan:
        with self._submitter.making:
            return self._jobs.environments.plan(bundle, options)

    def renew(self, tasks: list[Task]) -> None:
        """Replace the waiting jobs of these tasks soon."""
        self._table.add_outdated(tasks)

    def attended_platforms(self, options: Options) -> Collection[str]:
        return self._jobs.attended_platforms(options)

    def job_limits(self, options: Options) -> tuple[float, int]:
        """Return the limits from the options and set_boinc_args."""
        deadline = options.deadline or self._jobs.demand.delay_bound
        max_nbytes = options.max_result or self._jobs.demand.max_nbytes
        return min(self.job_seconds, deadline / _JOBS_UNTIL_LATE), max_nbytes

    def turn_seconds(self) -> float:
        """Keep jobs short even while no other program waits: one may come at any time."""
        if not self._backend.is_embedded:  # a stock server's clients fetch hours of work anyway
            return super().turn_seconds()
        return max(_TURN_SECONDS, self.known_processors() / _JOBS_PER_SECOND)

    def max_input(self) -> int:
        return self._backend.max_input()

    def free_bytes(self) -> int | None:
        return self._backend.free_bytes()

    def known_processors(self) -> int:
        if time.monotonic() >= self._next_count:
            self._next_count = time.monotonic() + _STATUS_SECONDS
            with suppress(PyMWError):  # the last number is better than none
                self._processors = self._backend.processors()
        return self._processors

    def compares_results(self) -> bool:
        """Return whether several computers get a task."""
        return self._jobs.demand.target_nresults > 1

    def patience(self, options: Options) -> float | None:
        """Return the time limit plus three deadlines: workers of older app versions ignore the limit."""
        deadline = options.deadline or self._jobs.demand.delay_bound
        return options.timeout and options.timeout + _DEADLINES * deadline

    def start(self, tasks: list[Task]) -> None:
        """Stage new code bundles, and submit a job for each task; wait while the network is down."""
        end = time.monotonic() + _OUTAGE_SECONDS
        outages = WarnOnce()
        while self._table.error is None:
            try:
                self._submitter.start(tasks)
                return
            except Unreachable as error:  # the jobs that may have arrived are cancelled
                outages.warn(f"{error}; PyMW keeps trying", topic=type(error).__name__)
                with self.preparation.stage(str(error), is_fixable=True):
                    if time.monotonic() > end or self._closing.wait(_POLL_SECONDS):
                        raise
        raise self._table.error

    def _start_held(self, tasks: list[Task]) -> None:
        """Try again to submit tasks that wait for their packages. An error ends them."""
        try:
            self.start(tasks)
        except Exception as error:
            for task in tasks:
                self.cancel(task)
            if not self._closing.is_set():
                self.listener.ended([(task, Ending(ending.REFUSED, error=error)) for task in tasks])

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        """Take over the jobs of an earlier program; report those that have ended at once."""
        existing = self._backend.existing_jobs([name for _, name in tasks if name])
        adopted = {name: task for task, name in tasks if name in existing}
        # Include the batches of unknown jobs: the earlier program may have been killed while submitting them.
        self._batches.update(batch_of(name) for _, name in tasks if name)
        self._table.add(adopted)  # also those of cancelled tasks: the run saves any values that they have
        # The thread that collects results has skipped the ends of these jobs.
        finished = self._backend.finished_jobs(sorted(existing))
        for job in finished:
            if job.is_removed:  # a copy of this run has collected it, so its task is computed again
                self._table.cancel(adopted.pop(job.name))
        self._reporter.report_ended(finished)
        return list(adopted.values())

    def cancel(self, task: Task) -> None:
        """Cancel a job. A volunteer's client learns of it at its next request.

        The project is told soon, about all cancelled jobs together: a program may cancel thousands at once.
        """
        self._held.release(task)
        self._table.cancel(task)

    def progress(self, task: Task) -> float:
        """Return the progress on the computer that has done the most."""
        return self._table.messages_of(task).progress

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        names = {task: name for task in tasks if (name := self._table.name_of(task))}
        reasons = self._delays.of(list(names.values()))
        return self._held.reasons(tasks) | {
            task: with_card(self._copies.explained(name, reasons[name]), task.options.card)
            for task, name in names.items()
            if name in reasons
        }

    def delay(self) -> str:
        return self._delays.fixable

    def records(self, task: Task) -> bytes:
        return self._table.messages_of(task).records

    def output(self, task: Task) -> tuple[str, str]:
        return self._table.messages_of(task).output

    def close(self) -> None:
        """Cancel unfinished jobs, and remove this program's batches from the project."""
        self.run_leftovers = None  # only `detach` learns which batches a run still needs
        self.detach(lambda: ())

    def detach(self, wanted: Callable[[], Collection[str]]) -> None:
        """Close, but leave the wanted jobs and their batches in the project."""
        if self._closing.is_set():
            return
        self._closing.set()
        self._held.close()
        if self._thread.is_alive():
            self._thread.join()
        left = wanted()
        self._table.add_cancelled(self._table.tasks().keys() - set(left))
        self._table.add_cancelled(self._copies.unfinished())
        try:
            self._reporter.tell_cancelled()
            needed = {batch_of(name) for name in left}
            for batch in self._batches - needed:
                self._backend.forget(batch)
            self._remove_leftovers(needed)
        finally:
            self._backend.close()

    def _remove_leftovers(self, needed: set[str]) -> None:
        """Remove the batches of the run's earlier programs from which this one has adopted nothing."""
        if self.run_leftovers is None:
            return
        project = self.origin["project_home"]
        with suppress(PyMWError):  # they stay recorded, and the next program tries again
            recorded = self.run_leftovers.load(project)
            for batch in recorded - needed - self._batches:
                self._backend.forget(batch)
            self.run_leftovers.save(project, recorded & needed)

    def withdraw(self, left: Collection[str]) -> None:
        """Cancel the jobs of earlier programs, and remove their batches from the project."""
        for batch in {batch_of(name) for name in left}:
            self._backend.forget(batch)

    def overview(self) -> Overview | None:
        return self._backend.overview()

    def get_status(self) -> dict[str, Any]:
        """Return how many jobs are open, and the project's own status."""
        return {"jobs": len(self._table), **self._backend.status()}

    def _live(self, task: Task) -> Live | None:
        """Return the messages that a task should send: none for a map's calls, which have no futures."""
        if task.work.shares_jobs:
            return None
        return Live(self.message_seconds if self._backend.takes_messages else 0, task.options.live_output)

    def _comparer_of(self, task: Task) -> Comparer | None:
        """Return the user's function that compares a task's results; None if the project compares them."""
        agreement = task.options.agreement or self._jobs.agreement
        if not callable(agreement):
            return None
        return Comparer(comparing(agreement, task), self._jobs.limit(task.options))

    # The thread that collects results.

    def _collect(self) -> None:
        """Report finished jobs, and jobs that are being worked on, until `close`."""
        next_status = time.monotonic() + _STATUS_SECONDS
        while not self._closing.is_set():
            try:
                if not self._backend.is_full():
                    self._reporter.tell_cancelled()
                    self._reporter.tell_agreements(self._batches)
                if finished := self._backend.poll(_POLL_SECONDS):
                    self._reporter.report_ended(finished)
                    self._submitter.submit_better_jobs()
                if time.monotonic() >= next_status:
                    open_jobs = self._follow_all_jobs()
                    next_status = time.monotonic() + _STATUS_SECONDS * max(1, open_jobs / _MAX_JOBS)
            except PyMWError as error:
                if not self._backend.may_recover(error):
                    self._fail(error)
                    return
                self._closing.wait(_POLL_SECONDS)
            except Exception as cause:  # otherwise the program would wait forever
                log.exception("results cannot be collected")
                failure = InterfaceError(f"results cannot be collected: {type(cause).__name__}: {cause}")
                failure.__cause__ = cause
                self._fail(failure)
                return

    def _follow_all_jobs(self) -> int:
        """Take the steps that look at every job; return the number of jobs."""
        self._submitter.submit_lost()
        self._reporter.report_started()
        self._submitter.submit_with_more_packages()
        self._submitter.copy_overdue(self.max_copies)
        self._reporter.read_messages(self._batch, self._batches)
        names = list(self._table.tasks())
        self._submitter.submit_for_new_platforms(self._delays.look(names))
        self._reporter.tell_progress(self._batch, self._batches)
        self._reporter.advise(self._batch)
        self._reporter.tell_collected()
        return len(names)

    def _fail(self, error: PyMWError) -> None:
        """End all tasks with an error, because the project has become unusable."""
        tasks = self._table.fail(error)
        self.listener.ended([(task, Ending(ending.REFUSED, error=error)) for task in tasks])


def _origin(
    project_home: str | Path, custom_args: Iterable[str], key: str | Path | None, account: str | Path | None
) -> dict[str, Any]:
    """Return what another program needs to open the same project."""
    return {
        "name": "boinc",
        "project_home": _absolute(project_home),
        "custom_args": list(custom_args),
        "key": key and _absolute(key),
        "account": account and _absolute(account),
    }


def _absolute(path: str | Path) -> str:
    """Return a path that is valid in every folder, or the URL."""
    return str(path) if "://" in str(path) else str(user_path(path).absolute())
