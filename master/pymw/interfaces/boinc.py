"""The BOINC interface: runs tasks on volunteers' computers.

Each task is a job of a BOINC project. All tasks of a function share its code bundle, which is staged once;
the arguments of a task are a small file. Results are untrusted, so they are never unpickled.
"""

from __future__ import annotations

import copy
import logging
import math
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
from pymw.boinc import servers
from pymw.boinc.protocol.abilities import Overview
from pymw.boinc.protocol.backend import (
    Backend,
    FinishedJob,
    Job,
    LimitExceeded,
    NotStaged,
    Unreachable,
    batch_of,
)
from pymw.boinc.protocol.endings import ending_of
from pymw.boinc.protocol.job_names import labelled
from pymw.boinc.protocol.task_messages import TaskMessages, joined
from pymw.boinc.protocol.waiting_reasons import Delays, Reason, with_card
from pymw.errors import ArgumentError, InterfaceError, PyMWError, RunError
from pymw.files.publishing import Outgoing
from pymw.interfaces import boinc_backends, boinc_jobs
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.boinc_collected import CollectedJobs
from pymw.interfaces.boinc_copies import Copies
from pymw.interfaces.boinc_jobs import JobMaker
from pymw.interfaces.environments import NotReadyError
from pymw.interfaces.held_tasks import HeldTasks
from pymw.interfaces.packing.job import comparing
from pymw.programs.code_bundle import CodeBundle
from pymw.results.worker_files import Outputs
from pymw.tasks import agreement as agreements
from pymw.tasks import dependence, ending
from pymw.tasks.agreement import Agreement, Function
from pymw.tasks.counts import FunctionCounts
from pymw.tasks.declarations import Interfaces
from pymw.tasks.dependence import Dependence
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

__all__ = ["BOINCInterface", "Manager"]  # noqa: F822  __getattr__ finds Manager

_MAX_JOBS = 10_000  # in the project at a time, of a master without a run, so that priorities still matter
_POLL_SECONDS = 1.0  # seconds to wait for finished jobs in one call
_STATUS_SECONDS = 2.0  # seconds between checks of who works on what
_HEARTBEAT_SECONDS = 10.0  # between two signs to an embedded project that the program still runs
_OUTAGE_SECONDS = 86_400.0  # for which new tasks wait for the network: laptops sleep and travel
_JOBS_PER_STATUS = 500
_DEADLINES = 3  # after this many, and a task's time limit, the master itself stops the task
_OF_SET_BOINC_ARGS = (
    *("target_nresults", "min_quorum", "max_total_results", "max_error_results"),
    *("max_nbytes", "delay_bound", "seconds", "memory", "disk", "cores"),
)
_TURN_SECONDS = 10.0
_JOBS_PER_SECOND = 10  # that end in a large project: a processor is free soon enough, and the server keeps up
_NOTHING = TaskMessages()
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
    _next_heartbeat = _next_advice = 0.0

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
        self._backend: Backend = boinc_backends.open_backend(project_home, custom_app_dir, account)
        try:
            task_key = boinc_jobs.load_key(self._backend, user_path(key) if key else None)
        except BaseException:
            self._backend.close()
            raise
        self._batch = f"pymw_{uuid.uuid4().hex[:12]}"
        self._jobs = JobMaker(self._backend, task_key, " ".join(custom_args), self.preparation)
        self._held = HeldTasks(self._start_held)
        self._copies = Copies(self._backend, self._make_copy)
        self._collected = CollectedJobs(self._backend)
        self.origin: dict[str, Any] = _origin(project_home, custom_args, key, account)
        self._delays = Delays(self._backend.reasons)
        # By job, including ended ones: users' functions that compare results, and maximum sizes of these.
        self._functions: dict[str, tuple[Function, int]] = {}
        self._lock = threading.Lock()
        self._tasks: dict[str, Task] = {}
        self._names: dict[Task, str] = {}
        self._platforms: dict[str, tuple[str, ...]] = {}  # of this program's jobs with layers
        # Messages of jobs, including those of an earlier program that are adopted later.
        self._messages: dict[str, TaskMessages] = {}
        self._cancelled: list[str] = []  # the project has not been told about these yet
        self._outdated: set[str] = set()  # jobs whose tasks have got more packages since
        self._batches = {self._batch}
        self._last_number = 0
        # The counts that the project has; None once it has changed them itself, at the end of a job.
        self._told: dict[str, FunctionCounts] | None = None
        self._making = threading.RLock()
        self._submitting: Collection[str] = frozenset()  # jobs that the project is about to receive
        self._error: PyMWError | None = None  # once set, the project is unusable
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
        if self.trusted:
            try:
                boinc_backends.require_closed(self.origin["project_home"], self._backend)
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
        return 0 if self._backend.is_full() else most - len(self._names) - len(self._held)

    def dependence(self) -> Dependence:
        with self._lock:
            platforms = next(reversed(self._platforms.values()), ())
        applies = {
            dependence.DISK_FULL: self._backend.is_full(),
            dependence.PACKAGES: len(self._held),
            dependence.COMPARES: self._names and self._functions and self.compares_results(),
        }
        reasons = tuple(reason for reason, is_so in applies.items() if is_so)
        return Dependence(len(self._held), reasons, platforms)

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
        with self._making:
            return self._jobs.environments.plan(bundle, options)

    def renew(self, tasks: list[Task]) -> None:
        """Replace the waiting jobs of these tasks soon."""
        with self._lock:
            self._outdated.update(self._names[task] for task in tasks if task in self._names)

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
        while self._error is None:
            try:
                with self._making:
                    self._start(tasks)
                return
            except Unreachable as error:  # the jobs that may have arrived are cancelled
                outages.warn(f"{error}; PyMW keeps trying", topic=type(error).__name__)
                with self.preparation.stage(str(error), is_fixable=True):
                    if time.monotonic() > end or self._closing.wait(_POLL_SECONDS):
                        raise
        raise self._error

    def _start_held(self, tasks: list[Task]) -> None:
        """Try again to submit tasks that wait for their packages. An error ends them."""
        try:
            self.start(tasks)
        except Exception as error:
            for task in tasks:
                self.cancel(task)
            if not self._closing.is_set():
                self.listener.ended([(task, Ending(ending.REFUSED, error=error)) for task in tasks])

    def _start(self, tasks: list[Task], replaces: bool = False) -> None:
        """Submit jobs. If they replace others, a run keeps the old names until they have arrived."""
        tasks_by_name: dict[str, Task] = {}
        jobs: dict[str, Job] = {}
        for task in tasks:
            self._last_number += 1
            name = f"{self._batch}_{self._last_number}"
            if (job := self._make(name, task)) is not None:
                tasks_by_name[name], jobs[name] = task, job
        handles = [(task, name) for name, task in tasks_by_name.items()]
        if not replaces:
            self.listener.note(handles)
        # Add them before submitting, because a job may end before `submit` returns.
        self._submitting = tasks_by_name.keys()
        self._add(tasks_by_name)
        with self._lock:
            self._platforms.update((name, job.platforms) for name, job in jobs.items() if job.platforms)
        try:
            self._submit(jobs, tasks_by_name, self._batch)
            if replaces:
                self.listener.note(handles)
        except (PyMWError, OSError) as error:
            for task in tasks_by_name.values():  # the project may have some of the jobs
                self.cancel(task)
            if not isinstance(error, LimitExceeded) or not error.jobs:
                raise
            refusal = Ending(ending.REFUSED, error=error)
            self.listener.ended([(tasks_by_name[name], refusal) for name in error.jobs])
            self._start([task for name, task in tasks_by_name.items() if name not in error.jobs], replaces)
        finally:
            self._submitting = frozenset()
        self._release_blobs()

    def _release_blobs(self) -> None:
        """Let the project delete the large data of earlier rounds, if new data have come."""
        if not self._jobs.blobs.has_new:
            return
        with self._lock:
            unfinished = {*self._tasks, *self._cancelled, *self._copies.unfinished()}
        try:
            self._jobs.blobs.release_unused(unfinished)
        except (PyMWError, OSError) as error:  # the next round tries again
            log.info("the project cannot delete unused data now: %s", error)

    def _make(self, name: str, task: Task) -> Job | None:
        """Return the job of a task; None if it is no longer needed, is held, or the project cannot run it."""
        call, bundle = task.call, task.bundle
        if call is None or bundle is None:  # it was cancelled meanwhile
            self._held.release(task)
            return None
        with self._making:
            demand = self._jobs.demand_of(task, bundle, self.job_limits(task.options)[0])
            if isinstance(demand, NotReadyError):
                self._cancel_job(task)  # if the project has lost it, the task gets a new one
                self._held.hold(task, str(demand))
                return None
            self._held.release(task)
            if not isinstance(demand, PyMWError):
                try:
                    return self._jobs.make(name, task, bundle, call, demand, self._live(task))
                except ArgumentError as error:  # one of its files has changed
                    demand = error
        self.listener.ended([(task, Ending(ending.REFUSED, error=demand))])
        return None

    def _make_copy(self, task: Task) -> Job | None:
        """Return another job for a task that has one; None if that is impossible now. Raises PyMWError."""
        call, bundle = task.call, task.bundle
        if call is None or bundle is None:
            return None
        demand = self._jobs.demand_of(task, bundle, self.job_limits(task.options)[0])
        if isinstance(demand, PyMWError):
            return None
        self._last_number += 1
        name = f"{self._batch}_{self._last_number}"
        try:
            return self._jobs.make(name, task, bundle, call, demand, self._live(task))
        except ArgumentError:  # one of its files has changed since
            return None

    def _copy_overdue(self) -> None:
        if self._backend.is_embedded or not self._making.acquire(blocking=False):
            return
        try:
            with self._lock:
                tasks = dict(self._tasks)
            self._copies.look(tasks, self.max_copies)
        finally:
            self._making.release()

    def _submit(self, jobs: Mapping[str, Job], tasks: Mapping[str, Task], batch: str) -> None:
        try:
            self._backend.submit(list(jobs.values()), batch)
        except NotStaged:  # the project has removed the files after a long time without use
            self._jobs.stage_again()
            again = [job for name in jobs if (job := self._make(name, tasks[name])) is not None]
            self._backend.submit(again, batch)

    def _submit_lost(self) -> None:
        """Resubmit the jobs that the project has lost."""
        with self._lock:
            tasks = {name: task for name, task in self._tasks.items() if name not in self._submitting}
        lost = sorted(self._backend.lost(list(tasks)))
        if lost:
            log.warning("the project no longer has %d tasks: submitting them again", len(lost))
            self._jobs.stage_again()
        for batch in {batch_of(name) for name in lost}:
            jobs = {name: self._make(name, tasks[name]) for name in lost if batch_of(name) == batch}
            self._submit({name: job for name, job in jobs.items() if job is not None}, tasks, batch)

    def _submit_for_new_platforms(self, reasons: Mapping[str, Reason]) -> None:
        """Replace waiting jobs that lack the layers of a new platform: their signed list cannot grow.

        A job that has started would lose its results so far, so it stays unless `reasons` say that it needs
        other computers, as for a quorum.
        """
        if not self._making.acquire(blocking=False):  # making layers takes long, and results must not wait
            return
        try:
            with self._lock:
                waiting = [task for task in self._tasks.values() if not task.running()]
            with self._jobs.environments.updated(waiting) as outdated:
                if outdated:
                    self._replace(list(outdated))
            stranded = [name for name, reason in reasons.items() if reason.needs_other_computers]
            if old := self._lacking_platforms(stranded):
                self._replace(old)
        except (PyMWError, OSError) as error:
            log.warning("waiting tasks cannot go to a new platform yet: %s", error)
        finally:
            self._making.release()

    def _lacking_platforms(self, names: Sequence[str]) -> list[Task]:
        """Return the tasks of those jobs whose replacements could go to more platforms."""
        with self._lock:
            self._platforms = {name: had for name, had in self._platforms.items() if name in self._tasks}
            tasks = {name: self._tasks[name] for name in names if name in self._platforms}
        platforms_now = self._jobs.environments.platforms
        return [task for name, task in tasks.items() if platforms_now(task) - set(self._platforms[name])]

    def _submit_with_more_packages(self) -> None:
        """Replace waiting jobs that would fail for lack of a package which their tasks have got since."""
        if not self._outdated or not self._making.acquire(blocking=False):
            return
        try:
            with self._lock:
                tasks = [task for name, task in self._tasks.items() if name in self._outdated]
                self._outdated.clear()
            self._replace([task for task in tasks if not task.running()])
        except (PyMWError, OSError) as error:  # then each of them fails once, and is submitted again
            log.warning("waiting tasks cannot get their new packages yet: %s", error)
        finally:
            self._making.release()

    def _submit_better_jobs(self) -> None:
        if self.repack is None or not self._making.acquire(blocking=False):
            return
        try:
            self.repack(self._replace)
        finally:
            self._making.release()

    def _replace(self, tasks: list[Task], new: list[Task] | None = None) -> None:
        """Replace the jobs of tasks by new ones, for the same or for `new` tasks. On failure they stay."""
        with self._lock:
            old = {self._names.pop(task): task for task in tasks if task in self._names}
            for name in old:
                self._tasks.pop(name, None)
        try:
            self._start(list(old.values()) if new is None else new, replaces=True)
        except BaseException:
            self._add(old)
            raise
        with self._lock:
            self._cancelled += old

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        """Take over the jobs of an earlier program; report those that have ended at once."""
        existing = self._backend.existing_jobs([name for _, name in tasks if name])
        adopted = {name: task for task, name in tasks if name in existing}
        # Include the batches of unknown jobs: the earlier program may have been killed while submitting them.
        self._batches.update(batch_of(name) for _, name in tasks if name)
        self._record(adopted)  # also those of cancelled tasks: the run saves their values, if they have any
        # The thread that collects results has skipped the ends of these jobs.
        finished = self._backend.finished_jobs(sorted(existing))
        for job in finished:
            if job.is_removed:  # a copy of this run has collected it, so its task is computed again
                self._cancel_job(adopted.pop(job.name))
        self._report(finished)
        return list(adopted.values())

    def cancel(self, task: Task) -> None:
        """Cancel a job. A volunteer's client learns of it at its next request.

        The project is told soon, about all cancelled jobs together: a program may cancel thousands at once.
        """
        self._held.release(task)
        self._cancel_job(task)

    def _cancel_job(self, task: Task) -> None:
        with self._lock:
            name = self._names.pop(task, None)
            if name is not None:
                self._messages.pop(name, None)
                self._tasks.pop(name, None)
                self._cancelled.append(name)

    def progress(self, task: Task) -> float:
        """Return the progress on the computer that has done the most."""
        return self._messages_of(task).progress

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        names = {task: name for task in tasks if (name := self._names.get(task))}
        reasons = self._delays.of(list(names.values()))
        return self._held.reasons(tasks) | {
            task: with_card(self._copies.explained(name, reasons[name]), task.options.card)
            for task, name in names.items()
            if name in reasons
        }

    def delay(self) -> str:
        return self._delays.fixable

    def records(self, task: Task) -> bytes:
        return self._messages_of(task).records

    def output(self, task: Task) -> tuple[str, str]:
        return self._messages_of(task).output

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
        with self._lock:
            self._cancelled += self._tasks.keys() - set(left)
            self._cancelled += self._copies.unfinished()
        try:
            self._cancel_jobs()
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
        return {"jobs": len(self._names), **self._backend.status()}

    def _live(self, task: Task) -> Live | None:
        """Return the messages that a task should send: none for a map's calls, which have no futures."""
        if task.work.shares_jobs:
            return None
        return Live(self.message_seconds if self._backend.takes_messages else 0, task.options.live_output)

    def _add(self, tasks: Mapping[str, Task]) -> None:
        self._record(tasks)
        for task in tasks.values():
            if task.cancelled():  # while its job had no name here
                self.cancel(task)

    def _record(self, tasks: Mapping[str, Task]) -> None:
        with self._lock:
            if self._error is not None:  # `_fail` has ended the others, and would miss these
                raise self._error
            for name, task in tasks.items():
                if callable(agree := task.options.agreement or self._jobs.agreement):
                    self._functions[name] = comparing(agree, task), self._jobs.limit(task.options)
            self._tasks.update(tasks)
            self._names.update((task, name) for name, task in tasks.items())

    # The thread that collects results.

    def _collect(self) -> None:
        """Report finished jobs, and jobs that are being worked on, until `close`."""
        next_status = time.monotonic() + _STATUS_SECONDS
        while not self._closing.is_set():
            try:
                if not self._backend.is_full():
                    self._cancel_jobs()
                    self._compare()
                if finished := self._backend.poll(_POLL_SECONDS):
                    self._report(finished)
                    self._submit_better_jobs()
                if time.monotonic() >= next_status:
                    self._submit_lost()
                    self._report_started()
                    self._submit_with_more_packages()
                    self._copy_overdue()
                    self._read_messages()
                    with self._lock:
                        names = list(self._tasks)
                    self._submit_for_new_platforms(self._delays.look(names))
                    self._tell_progress()
                    self._advise()
                    self._collected.release(self.run_leftovers)
                    # These steps look at every job.
                    next_status = time.monotonic() + _STATUS_SECONDS * max(1, len(names) / _MAX_JOBS)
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

    def _tell_progress(self) -> None:
        """Tell the project how far the program is: it sees only jobs, and not the calls that wait for one."""
        # The master's threads change the counts meanwhile.
        counts = {name: copy.copy(each) for name, each in dict(self.function_counts).items()}
        is_due = counts != self._told or time.monotonic() >= self._next_heartbeat
        earlier = sorted(self._batches - {self._batch})
        if counts and is_due and self._backend.note_calls(self._batch, counts, earlier):
            self._told, self._next_heartbeat = counts, time.monotonic() + _HEARTBEAT_SECONDS

    def _advise(self) -> None:
        """Tell the author, once, if most of the processors' time goes to something that they can change."""
        if not self._tasks or time.monotonic() < self._next_advice:
            return
        self._next_advice = time.monotonic() + _HEARTBEAT_SECONDS
        if advice := self._backend.advice(self._batch):
            log.warning("%s", advice)
            self._next_advice = math.inf

    def _compare(self) -> None:
        """Ask the user's functions which results agree."""
        if not self._functions:
            return
        for batch in list(self._batches):
            for comparison in self._backend.comparisons(batch):
                if comparison.job in self._functions:
                    agreeing = boinc_jobs.agreeing(comparison, *self._functions[comparison.job], self.read)
                    self._backend.end_comparison(comparison.result, agreeing)

    def _cancel_jobs(self) -> None:
        with self._lock:
            self._cancelled += self._copies.take_losers()
            # A project ignores the cancellation of a job that it does not have yet.
            names = {name for name in self._cancelled if name not in self._submitting}
        if names:
            self._backend.cancel(sorted(names))
            with self._lock:
                self._cancelled = [name for name in self._cancelled if name not in names]

    def _report(self, jobs: Sequence[FinishedJob]) -> None:
        with self._lock:
            ended = [(self._tasks.pop(job.name), job) for job in self._copies.settle(jobs, self._tasks)]
            for task, _ in ended:
                self._names.pop(task, None)
        reports = []
        for task, job in ended:
            self._note_worker(task, job)
            reports.append((task, self._take_ending(task, job)))
        if reports:
            self._told = None
            self.listener.ended(reports)

    def _note_worker(self, task: Task, job: FinishedJob) -> None:
        """Record which computer has finished a task, and how long it has taken."""
        worker = f"computer {job.by['host']}" if "host" in job.by else None
        if not task.running():
            self.listener.started(task, worker)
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
        end = ending_of(job, self._jobs.limit(task.options), self.read, files)
        messages = self._messages.pop(job.name, _NOTHING)
        end.records = end.records or messages.records
        if job.result is not None:
            self._collected.add(job.name, task, end)
        return end

    def _report_started(self) -> None:
        """Report which tasks volunteers are working on."""
        with self._lock:
            waiting = [(name, task) for name, task in self._tasks.items() if not task.running()]
        for start in range(0, len(waiting), _JOBS_PER_STATUS):
            part = dict(waiting[start : start + _JOBS_PER_STATUS])
            for name, worker in self._backend.working(list(part)).items():
                self.listener.started(part[name], worker)
        self.listener.room_again()  # a pause for more short calls may be over

    def _messages_of(self, task: Task) -> TaskMessages:
        return self._messages.get(self._names.get(task, ""), _NOTHING)

    def _read_messages(self) -> None:
        """Read the messages of running tasks."""
        for batch in list(self._batches):
            for name, message in self._backend.messages(batch):
                # Another computer may still be running a job that has ended.
                if name in self._tasks or batch != self._batch:
                    self._messages[name] = joined(self._messages.get(name, _NOTHING), message)

    def _fail(self, error: PyMWError) -> None:
        """End all tasks with an error, because the project has become unusable."""
        with self._lock:
            self._error = error
            tasks = list(self._names)
            self._names.clear()
            self._tasks.clear()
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


def __getattr__(name: str) -> Any:
    """Find the class Manager, which the original PyMW had in this module."""
    if name == "Manager":
        return servers.find("stock.manager:Manager")
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
