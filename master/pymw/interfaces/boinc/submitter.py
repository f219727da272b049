"""Gives a BOINC project the jobs of tasks, and new jobs in the place of lost or outdated ones."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Mapping

from pymw_worker.formats.arguments import Live

from pymw.boinc.protocol.backend import Backend, Job, LimitExceeded, NotStaged, batch_of
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ArgumentError, PyMWError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.boinc.copies import Copies
from pymw.interfaces.boinc.job_table import JobTable
from pymw.interfaces.boinc.jobs import JobMaker
from pymw.interfaces.environments import NotReadyError
from pymw.interfaces.held_tasks import HeldTasks
from pymw.tasks import ending
from pymw.tasks.ending import Ending

log = logging.getLogger("pymw")


class Submitter:
    """Submits the jobs of one program.

    Args:
        interface: Its listener learns of jobs' names, and of tasks that the project refuses.
        held: Gets the tasks whose packages are not ready.
        live: Returns the messages that a task should send while it runs.

    Attributes:
        batch: The program's batch, whose name begins those of its jobs. Set it before the first job.
        making: Only one thread at a time makes jobs. That may take long, because of their layers, and
            results must not wait: so the thread that collects them skips its steps meanwhile.
        copies: The further jobs of overdue tasks.
    """

    def __init__(
        self,
        interface: Interface,
        backend: Backend,
        jobs: JobMaker,
        table: JobTable,
        held: HeldTasks,
        live: Callable[[Task], Live | None],
    ) -> None:
        self.batch = ""
        self.making = threading.RLock()
        self.copies = Copies(backend, self._make_copy)
        self._interface = interface
        self._backend = backend
        self._jobs = jobs
        self._table = table
        self._held = held
        self._live = live
        self._last_number = 0

    def start(self, tasks: list[Task]) -> None:
        """Stage new code bundles, and submit a job for each task. Raises PyMWError, OSError."""
        with self.making:
            self._start(tasks)

    def _start(self, tasks: list[Task], replaces: bool = False) -> None:
        """Submit jobs. If they replace others, a run keeps the old names until they have arrived."""
        listener = self._interface.listener
        tasks_by_name: dict[str, Task] = {}
        jobs: dict[str, Job] = {}
        for task in tasks:
            name = self._new_name()
            if (job := self._make(name, task)) is not None:
                tasks_by_name[name], jobs[name] = task, job
        handles = [(task, name) for name, task in tasks_by_name.items()]
        if not replaces:
            listener.note(handles)
        # Add them before submitting, because a job may end before `submit` returns.
        self._table.submitting = tasks_by_name.keys()
        self._add(tasks_by_name)
        self._table.add_platforms({name: job.platforms for name, job in jobs.items() if job.platforms})
        try:
            self._submit(jobs, tasks_by_name, self.batch)
            if replaces:
                listener.note(handles)
        except (PyMWError, OSError) as error:
            for task in tasks_by_name.values():  # the project may have some of the jobs
                self._interface.cancel(task)
            if not isinstance(error, LimitExceeded) or not error.jobs:
                raise
            refusal = Ending(ending.REFUSED, error=error)
            listener.ended([(tasks_by_name[name], refusal) for name in error.jobs])
            self._start([task for name, task in tasks_by_name.items() if name not in error.jobs], replaces)
        finally:
            self._table.submitting = frozenset()
        self._release_blobs()

    def _new_name(self) -> str:
        self._last_number += 1
        return f"{self.batch}_{self._last_number}"

    def _add(self, tasks: Mapping[str, Task]) -> None:
        self._table.add(tasks)
        for task in tasks.values():
            if task.cancelled():  # while its job had no name here
                self._interface.cancel(task)

    def _submit(self, jobs: Mapping[str, Job], tasks: Mapping[str, Task], batch: str) -> None:
        try:
            self._backend.submit(list(jobs.values()), batch)
        except NotStaged:  # the project has removed the files after a long time without use
            self._jobs.stage_again()
            again = [job for name in jobs if (job := self._make(name, tasks[name])) is not None]
            self._backend.submit(again, batch)

    def _release_blobs(self) -> None:
        """Let the project delete the large data of earlier rounds, if new data have come."""
        if not self._jobs.blobs.has_new:
            return
        unfinished = {*self.copies.unfinished(), *self._table.in_project()}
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
        with self.making:
            demand = self._jobs.demand_of(task, bundle, self._interface.job_limits(task.options)[0])
            if isinstance(demand, NotReadyError):
                self._table.cancel(task)  # if the project has lost it, the task gets a new one
                self._held.hold(task, str(demand))
                return None
            self._held.release(task)
            if not isinstance(demand, PyMWError):
                try:
                    return self._jobs.make(name, task, bundle, call, demand, self._live(task))
                except ArgumentError as error:  # one of its files has changed
                    demand = error
        self._interface.listener.ended([(task, Ending(ending.REFUSED, error=demand))])
        return None

    def _make_copy(self, task: Task) -> Job | None:
        """Return another job for a task that has one; None if that is impossible now. Raises PyMWError."""
        call, bundle = task.call, task.bundle
        if call is None or bundle is None:
            return None
        demand = self._jobs.demand_of(task, bundle, self._interface.job_limits(task.options)[0])
        if isinstance(demand, PyMWError):
            return None
        try:
            return self._jobs.make(self._new_name(), task, bundle, call, demand, self._live(task))
        except ArgumentError:  # one of its files has changed since
            return None

    # Called by the thread that collects results.

    def copy_overdue(self, most: int) -> None:
        """Keep up to `most` copies of each overdue job on a stock server."""
        if self._backend.is_embedded or not self.making.acquire(blocking=False):
            return
        try:
            self.copies.look(self._table.tasks(), most)
        finally:
            self.making.release()

    def submit_lost(self) -> None:
        """Resubmit the jobs that the project has lost."""
        tasks = self._table.submitted()
        lost = sorted(self._backend.lost(list(tasks)))
        if lost:
            log.warning("the project no longer has %d tasks: submitting them again", len(lost))
            self._jobs.stage_again()
        for batch in {batch_of(name) for name in lost}:
            jobs = {name: self._make(name, tasks[name]) for name in lost if batch_of(name) == batch}
            self._submit({name: job for name, job in jobs.items() if job is not None}, tasks, batch)

    def submit_for_new_platforms(self, reasons: Mapping[str, Reason]) -> None:
        """Replace waiting jobs that lack the layers of a new platform: their signed list cannot grow.

        A job that has started would lose its results so far, so it stays unless `reasons` say that it needs
        other computers, as for a quorum.
        """
        if not self.making.acquire(blocking=False):
            return
        try:
            waiting = [task for task in self._table.tasks().values() if not task.running()]
            with self._jobs.environments.updated(waiting) as outdated:
                if outdated:
                    self._replace(list(outdated))
            stranded = [name for name, reason in reasons.items() if reason.needs_other_computers]
            if old := self._lacking_platforms(stranded):
                self._replace(old)
        except (PyMWError, OSError) as error:
            log.warning("waiting tasks cannot go to a new platform yet: %s", error)
        finally:
            self.making.release()

    def _lacking_platforms(self, names: list[str]) -> list[Task]:
        """Return the tasks of those jobs whose replacements could go to more platforms."""
        platforms_now = self._jobs.environments.platforms
        return [task for task, had in self._table.with_platforms(names) if platforms_now(task) - set(had)]

    def submit_with_more_packages(self) -> None:
        """Replace waiting jobs that would fail for lack of a package which their tasks have got since."""
        if not self._table.has_outdated() or not self.making.acquire(blocking=False):
            return
        try:
            self._replace([task for task in self._table.take_outdated() if not task.running()])
        except (PyMWError, OSError) as error:  # then each of them fails once, and is submitted again
            log.warning("waiting tasks cannot get their new packages yet: %s", error)
        finally:
            self.making.release()

    def submit_better_jobs(self) -> None:
        """Let the packer replace waiting jobs whose numbers of calls have turned out wrong."""
        repack = self._interface.repack
        if repack is None or not self.making.acquire(blocking=False):
            return
        try:
            repack(self._replace)
        finally:
            self.making.release()

    def _replace(self, tasks: list[Task], new: list[Task] | None = None) -> None:
        """Replace the jobs of tasks by new ones, for the same or for `new` tasks. On failure they stay."""
        old = self._table.take(tasks)
        try:
            self._start(list(old.values()) if new is None else new, replaces=True)
        except BaseException:
            self._add(old)
            raise
        self._table.add_cancelled(old)
