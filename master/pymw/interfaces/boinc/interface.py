"""BOINCInterface: answers the master, and runs the thread that collects results."""

from __future__ import annotations

import logging
import threading
import time
import uuid
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from pymw_packager.layers.plan import Plan
from pymw_packager.user_path import user_path
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats.arguments import Live

from pymw import results
from pymw.boinc.protocol.abilities import Overview
from pymw.boinc.protocol.backend import Backend, DiskFull, FinishedJob, JobState, Unreachable
from pymw.boinc.protocol.job_names import batch_of, labelled
from pymw.boinc.protocol.waiting_reasons import Delays, Reason, with_card
from pymw.errors import InterfaceError, PyMWError, RunError
from pymw.files.publishing import Outgoing
from pymw.interfaces.abilities import LeftJob
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.boinc import backends, part_reader, signing_key
from pymw.interfaces.boinc.jobs import JobMaker
from pymw.interfaces.boinc.replacer import Replacer
from pymw.interfaces.boinc.reporter import Reporter
from pymw.interfaces.boinc.submitter import Submitter
from pymw.interfaces.held_tasks import HeldTasks
from pymw.interfaces.job_table import Job, Stage
from pymw.interfaces.packing.job import PackedJob
from pymw.programs.code_bundle import CodeBundle
from pymw.system import doubts, full_disks, patience
from pymw.tasks import agreement as agreements
from pymw.tasks import call_handles, checks, dependence, ending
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
_ADOPTED_AT_ONCE = 100  # jobs whose results are fetched, and then saved
_SILENCE = 20.0  # seconds without an answer of the project, after which closing no longer waits for it
_LAST_CHANCE = 2.0  # seconds that each step of closing gets all the same: the network may be back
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
        arguments = " ".join(custom_args)
        try:
            task_key = signing_key.load_key(self._backend, user_path(key) if key else None)
            self._jobs = JobMaker(self._backend, task_key, arguments, self.preparation, str(project_home))
        except BaseException:
            self._backend.close()
            raise
        self._batch = f"pymw_{uuid.uuid4().hex[:12]}"
        self._held = HeldTasks(self._start_held)
        self._table = self.job_table
        self._submitter = Submitter(self, self._backend, self._jobs, self._held, self._live, self._note_name)
        self._replacer = Replacer(self, self._backend, self._jobs, self._submitter)
        self._copies = self._replacer.copies
        self._reporter = Reporter(self, self._backend, self._jobs, self._copies)
        self._reporting = threading.RLock()  # held while ends are reported: their files must not be removed
        self._left_jobs: dict[str, LeftJob] = {}  # of the run's earlier programs
        self.origin: dict[str, Any] = _origin(project_home, custom_args, key, account)
        self._delays = Delays(self._backend.reasons)
        self._batches = {self._batch}
        self._full_disks = WarnOnce()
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
        memory: float | str | None = None,
        disk: float | str | None = None,
        deadline: float | None = None,
        max_result: float | str | None = None,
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
        checks.new_sizes({"memory": memory, "disk": disk, "max_result": max_result})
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
        # The jobs of a run never end early, because its program may be away by then.
        self.recalls_jobs = self._backend.is_embedded and not self.has_run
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
        if self.run_leftovers is not None:
            self._left_jobs = self.run_leftovers.jobs()
            if self._left_jobs and not self._backend.is_embedded:
                self._copies.note_earlier(self.run_leftovers.call_seconds())
            self._table.expect({name: job.calls for name, job in self._left_jobs.items()})
        self._thread.start()

    def _record_batch(self) -> None:
        """Save this program's batch in the run, so that a later program removes it if this one is killed."""
        if self.run_leftovers is None:
            return
        project = self.origin["project_home"]
        with suppress(RunError):  # saving the first task reports it
            self.run_leftovers.save(project, self.run_leftovers.load(project) | {self._batch})

    @property
    def default_agreement(self) -> Agreement | None:
        return None if self._jobs.agreement == agreements.BITWISE else self._jobs.agreement

    def read(self, data: bytes) -> Any:
        """Read a volunteer's value without unpickling it, unless the master trusts the project."""
        return self._read(data)

    def room(self) -> int:
        """Return how many more jobs the project can have."""
        most = dependence.MOST_CALLS if self.has_run else _MAX_JOBS
        return 0 if self._backend.is_full() else most - self._table.count_submitted() - len(self._held)

    def dependence(self) -> Dependence:
        has_jobs = self._table.count_submitted() > 0
        applies = {
            dependence.DISK_FULL: self._backend.is_full(),
            dependence.PACKAGES: len(self._held) or self._replacer.lacks_packages,
            dependence.COMPARES: has_jobs and self._reporter.compares and self.compares_results(),
        }
        reasons = tuple(reason for reason, is_so in applies.items() if is_so)
        return Dependence(self._table.count_unconfirmed(), reasons, self._submitter.platforms)

    def check(self, task: Task) -> None:
        """Raise InterfaceError if the task can never get its packages, or the project does not take it."""
        super().check(task)
        self._reporter.check_cancelled()
        # An error would end the program, which could then not collect what its run has queued.
        if not self._left_jobs:
            self._jobs.require_releases(task.options)
        if task.bundle is not None and not task.options.shared_disk:
            task.bundle.require_all_modules()
        if task.bundle is not None:
            self._jobs.environments.check(task.bundle, task.options)

    def will_publish(self, files: Mapping[str, Outgoing]) -> None:
        self._jobs.announcer.add(files)

    def room_for_outputs(self, options: Options) -> int:
        """Return the option disk; 0 if results must agree, which files with a time in them would prevent."""
        demand = self._jobs.demand
        return (options.disk or demand.disk) if demand.min_quorum == 1 else 0

    def plan(self, bundle: CodeBundle, options: Options) -> Plan:
        with self._submitter.making:
            return self._jobs.environments.plan(bundle, options)

    def renew(self, tasks: list[Task]) -> None:
        """Replace the waiting jobs of these tasks soon, if their terms have changed."""
        self._table.request_review(filter(None, map(self._table.job_of, tasks)))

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

    def takes_parts(self, options: Options) -> bool:
        """Return False where no heartbeat could bring them, and where only whole results can be compared."""
        return self._backend.is_embedded and not (options.runtime or options.gpu or self.compares_results())

    def compares_results(self) -> bool:
        """Return whether several computers get a task."""
        return self._jobs.demand.target_nresults > 1

    def patience(self, options: Options) -> float | None:
        """Return the time limit plus three deadlines, in case no worker reports that it has passed."""
        deadline = options.deadline or self._jobs.demand.delay_bound
        return options.timeout and options.timeout + _DEADLINES * deadline

    def start(self, tasks: list[Task]) -> None:
        """Stage new code bundles, and submit a job for each task; wait while the network is down."""
        if self.packer is not None:
            self._submit(tasks)
            return
        jobs = [Job.own(task) for task in tasks]
        for job in jobs:
            self._table.enter(job)
            if job.task.cancelled():  # before the table had it
                self._table.remove(job.task)
        try:
            self._submit(tasks)
        except Exception:
            for job in jobs:
                self._table.end(job, "it cannot be submitted")
            raise

    def _submit(self, tasks: list[Task]) -> None:
        """Submit the jobs of tasks, and wait while the network is down or a disk is full.

        A failure cancels the jobs that may have arrived. So after one, the portions begin small: the disk may
        have room for only some jobs, which then end and make room for the next.
        """
        end = time.monotonic() + _OUTAGE_SECONDS
        outages = WarnOnce()
        submitted, portion = 0, len(tasks)
        while submitted < len(tasks):
            if self._table.error is not None:
                raise self._table.error
            try:
                self._submitter.start(tasks[submitted : submitted + portion])
            except (PyMWError, OSError) as error:
                is_full = _lacks_room(error)
                if self._closing.is_set() or not (is_full or isinstance(error, Unreachable)):
                    raise
                # A disk may be full again and again, for as long as the program runs.
                warnings = self._full_disks if is_full else outages
                warnings.warn(f"{error}; PyMW keeps trying", topic=is_full)
                # The jobs that fill a project's disk may take weeks.
                is_late = time.monotonic() > end and not isinstance(error, DiskFull)
                with self.preparation.stage(str(error), is_fixable=True):
                    if is_late or self._closing.wait(_POLL_SECONDS):
                        raise
                portion = 1
            else:
                submitted, portion = submitted + portion, 2 * portion
                end = time.monotonic() + _OUTAGE_SECONDS
        self._release_files()

    def _release_files(self) -> None:
        """Let the project delete the code and the data of earlier rounds, if new ones have come."""
        with self._submitter.making:
            try:
                self._jobs.release_unused(lambda: {*self._copies.unfinished(), *self._table.in_project()})
            except (PyMWError, OSError) as error:  # the next round tries again
                log.info("the project cannot delete unused data now: %s", error)

    def _start_held(self, tasks: list[Task]) -> None:
        """Try again to submit tasks that wait for their packages. An error ends them."""
        try:
            self._submit(tasks)
        except Exception as error:
            for task in tasks:
                self._held.release(task)
            if not self._closing.is_set():
                self._submitter.refuse(list(filter(None, map(self._table.job_of, tasks))), error)

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        """Take over the jobs of an earlier program; report those that have ended at once."""
        named = [(task, name) for task, name in tasks if name]
        # Include the batches of unknown jobs: the earlier program may have been killed while submitting them.
        self._batches.update(batch_of(name) for _, name in named)
        if self.packer is None:
            for task, name in named:  # also cancelled ones: the run saves any values that they have
                self._table.adopt(Job.own(task), name)
        jobs = [job for task, _ in named if (job := self._table.job_of(task)) is not None]
        missing = set[Task]()
        try:
            for start in range(0, len(jobs), _ADOPTED_AT_ONCE):
                missing.update(self._adopt_some(jobs[start : start + _ADOPTED_AT_ONCE]))
        except Exception:
            for job in jobs:
                self._table.end(job, "the project cannot be asked for it")
            raise
        return [task for task, _ in named if task not in missing]

    def _adopt_some(self, jobs: list[Job]) -> list[Task]:
        """Confirm jobs of an earlier program, and report those that have ended. Return the missing ones."""
        if self._closing.is_set():
            raise InterfaceError("the program is ending")
        existing = self._backend.existing_jobs([job.name for job in jobs])
        # The thread that collects results has skipped the ends of these jobs.
        finished = self._backend.finished_jobs(sorted(existing))
        existing -= {each.name for each in finished if each.is_removed}  # a copy of the run has collected it
        # Before they are confirmed: a job that is replaced must have given up its finished calls.
        self._report_delivered([job for job in jobs if job.name in existing])
        missing = []
        for job in jobs:
            if job.name in existing:
                self._note_name(job.name, job.task)
                left = self._left_jobs.get(job.name)
                self._table.confirm(job, left.terms if left else frozenset())
            elif self._table.end(job, "the project no longer has it"):
                missing.append(job.task)
        self._report_ended(finished)
        return missing

    def cancel(self, task: Task) -> None:
        """Cancel a job. A volunteer's client learns of it at its next request.

        The project is told soon, about all cancelled jobs together: a program may cancel thousands at once.
        """
        self._held.release(task)
        self._table.remove(task)

    def recall_jobs(self, names: Sequence[str]) -> set[str]:
        return self._backend.recall(names)

    def progress(self, task: Task) -> float:
        """Return the progress on the computer that has done the most."""
        return self._reporter.messages_of(task).progress

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        names = {task: job.name for task in tasks if (job := self._table.job_of(task)) and job.name}
        reasons = self._delays.of(list(names.values()))
        return self._held.reasons(tasks) | {
            task: with_card(self._copies.explained(name, reasons[name]), task.options.card)
            for task, name in names.items()
            if name in reasons
        }

    def delay(self) -> str:
        return self._delays.fixable

    def records(self, task: Task) -> bytes:
        return self._reporter.messages_of(task).records

    def output(self, task: Task) -> tuple[str, str]:
        return self._reporter.messages_of(task).output

    def close(self) -> None:
        """Cancel unfinished jobs, and remove this program's batches from the project."""
        self.run_leftovers = None  # only `detach` learns which batches a run still needs
        self.detach(lambda: ())

    def detach(self, wanted: Callable[[], Collection[str]]) -> None:
        """Close, but leave the wanted jobs and their batches in the project."""
        if self._closing.is_set():
            return
        self._closing.set()
        try:
            if threading.current_thread() is self._thread:  # in a callback of the program
                self._wait_unless_silent(self._held.close)
            else:
                self._wait_unless_silent(self._end_threads)
            # If the network was silent, the thread may still be there, and its answer may come at any time.
            self._submitter.stop_replacing()
            with self._reporting:
                left = set(wanted())
            if not self._wait_unless_silent(partial(self._remove_all_except, left)):
                log.warning("the project does not answer, so it keeps the tasks that are no longer needed")
        finally:
            self._backend.close()

    def _end_threads(self) -> None:
        self._held.close()
        if self._thread.is_alive():
            self._thread.join()

    def _wait_unless_silent(self, step: Callable[[], None]) -> bool:
        """Take a step of closing; return False if the project does not answer. Raises what it raises."""
        earliest = time.monotonic() + _LAST_CHANCE
        return patience.call(
            step, lambda: time.monotonic() < earliest or self._backend.silent_seconds() < _SILENCE
        )

    def _remove_all_except(self, left: set[str]) -> None:
        """Cancel this program's jobs and remove its batches, except for those that a later program needs."""
        self._table.add_cancelled(self._table.submitted().keys() - left)
        self._table.add_cancelled(self._copies.unfinished())
        self._reporter.tell_cancelled()
        with suppress(PyMWError):  # the project's pages keep these counts
            self._reporter.tell_progress(self._batch, self._batches)
        needed = {batch_of(name) for name in left}
        for batch in self._batches - needed:
            self._backend.forget(batch)
        self._remove_leftovers(needed)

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

    def postpone(self, jobs: Sequence[str]) -> bool:
        """Only an embedded project has priorities."""
        assert self.run_leftovers is not None
        terms = frozenset({call_handles.POSTPONED})
        self.run_leftovers.save_terms(dict.fromkeys(jobs, terms))
        for name in jobs & self._left_jobs.keys():
            self._left_jobs[name] = self._left_jobs[name]._replace(terms=terms)
        if self._backend.is_embedded:
            for start in range(0, len(jobs), _ADOPTED_AT_ONCE):
                self._backend.postpone(jobs[start : start + _ADOPTED_AT_ONCE])
        return self._backend.is_embedded

    def cancel_left(self, jobs: Sequence[str], only_unsent: bool) -> set[str]:
        states = self._backend.job_states(jobs)
        spared = (JobState.TAKEN, JobState.DONE, JobState.FAILED) if only_unsent else (JobState.DONE,)
        cancelled = [name for name in jobs if states.get(name) not in spared]
        self._backend.cancel([name for name in cancelled if name in states])
        return set(cancelled)

    def withdraw(self, left: Collection[str]) -> None:
        """Cancel the jobs of earlier programs, and remove their batches from the project."""
        for batch in {batch_of(name) for name in left}:
            self._backend.forget(batch)

    def overview(self) -> Overview | None:
        return self._backend.overview()

    def get_status(self) -> dict[str, Any]:
        """Return how many jobs are open, and the project's own status."""
        return {"jobs": self._table.count_submitted(), **self._backend.status()}

    def _live(self, task: Task) -> Live | None:
        """Return the messages that a task should send: none unless a single future could show them."""
        if task.work.shares_jobs or isinstance(task, PackedJob):
            return None
        return Live(self.message_seconds if self._backend.takes_messages else 0, task.options.live_output)

    def _note_name(self, name: str, task: Task) -> None:
        self._reporter.note_name(name, task)

    def _report_ended(self, jobs: Sequence[FinishedJob]) -> None:
        """Report the ends of jobs, unless the program is leaving: then they stay for a later one."""
        for cancelled in (self._table.named(job.name) for job in jobs if job.cancelled):
            if cancelled is not None and self.packer is not None:
                self.packer.take_back(cancelled)
        part_reader.read_finished(self._backend, self._table, jobs)
        with self._reporting:
            if not self._closing.is_set():
                self._reporter.report_ended(jobs, self._batches)

    def _report_delivered(self, jobs: Iterable[Job]) -> None:
        """Do the same for the calls that these unfinished jobs have delivered."""
        if self.packer is None or not self._backend.is_embedded:
            return
        with_parts = part_reader.read_unfinished(self._backend, jobs)
        with self._reporting:
            if not self._closing.is_set():
                self.packer.report_delivered(with_parts)

    # The thread that collects results.

    def _collect(self) -> None:
        """Report finished jobs, and jobs that are being worked on, until `close`."""
        next_status = time.monotonic() + _STATUS_SECONDS
        while not self._closing.is_set():
            try:
                if not self._backend.is_full():
                    self._reporter.tell_cancelled()
                    if self.packer is not None:
                        self.packer.send_recalls()
                    self._reporter.tell_agreements(self._batches)
                if finished := self._backend.poll(_POLL_SECONDS):
                    self._report_ended(finished)
                    self._replacer.replace_wrong_sizes()
                if time.monotonic() >= next_status and not self._closing.is_set():
                    open_jobs = self._follow_all_jobs()
                    next_status = time.monotonic() + _STATUS_SECONDS * max(1, open_jobs / _MAX_JOBS)
            except PyMWError as error:
                if not self._backend.may_recover(error):
                    # An older server may lack a call, and its own words would not name the cure.
                    too_old = self._jobs.releases.of_server()
                    self._fail(InterfaceError(f"{too_old.text} ({error})") if too_old else error)
                    return
                self._closing.wait(_POLL_SECONDS)
            except Exception as cause:  # otherwise the program would wait forever
                if self._closing.is_set():  # it has stopped waiting for this thread, and closed the backend
                    return
                doubts.log_exception("results cannot be collected")
                failure = InterfaceError(f"results cannot be collected: {type(cause).__name__}: {cause}")
                failure.__cause__ = cause
                self._fail(failure)
                return

    def _follow_all_jobs(self) -> int:
        """Take the steps that look at every job; return the number of jobs."""
        self._reporter.report_started()
        self._report_delivered(self._table.submitted(Stage.SENT, Stage.TAKEN).values())
        self._reporter.read_messages(self._batch, self._batches)
        names = list(self._table.submitted())
        self._replacer.replace_lost_and_outdated(self._delays.look(names))
        self._replacer.stop_cancelled_submits()
        self._replacer.copy_overdue(self.max_copies)
        self._reporter.tell_progress(self._batch, self._batches)
        self._reporter.check_cancelled()
        self._reporter.advise(self._batch)
        self._reporter.tell_collected()
        return len(names)

    def _fail(self, error: PyMWError) -> None:
        """End all tasks with an error, because the project has become unusable."""
        if not self._closing.is_set():
            jobs = self._table.fail(error)
            self.listener.ended([(job.task, Ending(ending.REFUSED, error=error)) for job in jobs])


def _lacks_room(error: Exception) -> bool:
    """Return whether a job must wait for room on a disk. A run reports its own disk to the program."""
    return isinstance(error, DiskFull) or (full_disks.is_cause(error) and not isinstance(error, RunError))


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
