"""Makes jobs again from their calls: lost ones, outdated ones, those of a wrong size, and copies."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from pymw_packager.plurals import counted
from pymw_packager.warn_once import WarnOnce

from pymw.boinc.protocol import backend as protocol
from pymw.boinc.protocol.backend import Backend, JobState, LimitExceeded
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import InterfaceError, PyMWError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.boinc.copies import Copies
from pymw.interfaces.boinc.jobs import JobMaker
from pymw.interfaces.boinc.submitter import Refused, Submitter
from pymw.interfaces.boinc.terms import Terms, lacks
from pymw.interfaces.environments import NotReadyError
from pymw.interfaces.job_table import Job, Stage
from pymw.interfaces.packing.advance import PORTION
from pymw.system import doubts
from pymw.tasks.options import Options

_MOST_AT_A_TIME = 10 * PORTION  # jobs; results are collected between two such steps
_NOT_IN_PART = (
    "waiting calls with shared_disk=True or network=True keep their earlier options, because they travel "
    "with calls that this start has not asked for, and must not run twice: to change that, ask for all "
    "calls, or stop this program, which then prints the command that withdraws them"
)

log = logging.getLogger("pymw")


class Replacer:
    """Replaces the jobs of one program. Only the thread that collects results uses it.

    Attributes:
        copies: The further jobs of overdue tasks.
        lacks_packages: Whether a job waits for its replacement because packages are not ready.
    """

    def __init__(self, interface: Interface, backend: Backend, jobs: JobMaker, submitter: Submitter) -> None:
        self.copies = Copies(backend, self._copy_of)
        self.lacks_packages = False
        self._interface = interface
        self._table = interface.job_table
        self._backend = backend
        self._jobs = jobs
        self._submitter = submitter
        self._warnings = WarnOnce()

    def replace_lost_and_outdated(self, reasons: Mapping[str, Reason]) -> None:
        """Replace the jobs that the project has lost, and waiting ones whose terms are out of date.

        A job that has started would lose its results so far, so it stays unless `reasons` say that it needs
        other computers, as for a quorum. Raises PyMWError if the project cannot be asked.
        """
        self._find_lost()
        with self._turn() as has_turn:
            if not has_turn:
                return
            self.lacks_packages = False
            if lost := self._table.submitted(Stage.LOST):
                self._jobs.stage_again()
                self._replace(list(lost.values()), "the project has lost it")
            self._find_new_platforms()
            stranded = [self._table.named(name) for name, why in reasons.items() if why.needs_other_computers]
            candidates = dict.fromkeys([*self._unstarted_to_review(), *filter(None, stranded)])
            self._replace(self._outdated(list(candidates)), "its options or packages have changed")

    def stop_cancelled_submits(self) -> None:
        """Move the companions of a cancelled submit that runs, because only a whole job can be killed."""
        packer = self._interface.packer
        with self._turn() as has_turn:
            if has_turn and packer is not None:
                self._replace(packer.unstopped_jobs(), "one of its calls was cancelled")

    def replace_wrong_sizes(self) -> None:
        """Let the packer replace waiting jobs whose numbers of calls have turned out wrong."""
        packer = self._interface.packer
        # It is not known yet whether computers have taken the unreviewed jobs of an earlier program.
        if packer is None or not self._interface.has_run or self._table.to_review():
            return
        with self._turn() as has_turn:
            if not has_turn:
                return
            try:
                for old, new in packer.better_jobs():
                    self._resize(old, new)
            except (PyMWError, OSError) as error:
                log.info("waiting jobs cannot be replaced by better ones now: %s", error)

    def _resize(self, old: list[Job], new: list[Job]) -> None:
        """Replace jobs, except those that computers have taken since the last look: their calls may run."""
        taken = self._backend.working([job.name for job in old])
        begun = {call for job in old if job.name in taken for call in job.open_calls()}
        remaining = []
        for job in new:
            if begun.isdisjoint(job.open_calls()):
                remaining.append(job)
            elif calls := [call for call in job.open_calls() if call not in begun]:
                remaining += self._jobs_for(calls)
        if remaining:
            waiting = [job for job in old if job.name not in taken]
            self._submitter.replace(waiting, remaining, "its number of calls has turned out wrong")

    def copy_overdue(self, most: int) -> None:
        """Keep up to `most` copies of each overdue job on a stock server.

        An embedded project copies jobs itself, but it cannot leave out the call that holds one up.
        """
        if self._backend.is_embedded:
            if self._interface.packer is not None:
                self._interface.packer.copy_overdue()
            return
        with self._turn() as has_turn:
            if has_turn:
                self.copies.look({name: job.task for name, job in self._table.submitted().items()}, most)

    @contextmanager
    def _turn(self) -> Iterator[bool]:
        """Yield whether this thread may make jobs now. Results must not wait for another that does."""
        has_turn = self._submitter.making.acquire(blocking=False)
        try:
            yield has_turn
        finally:
            if has_turn:
                self._submitter.making.release()

    def _find_lost(self) -> None:
        jobs = self._table.submitted(Stage.SENT, Stage.TAKEN)
        lost = self._backend.lost(list(jobs))
        if lost:
            log.warning("submitting %s again that the project no longer has", counted(len(lost), "task"))
        for name in lost:
            self._table.lose(jobs[name])

    def _find_new_platforms(self) -> None:
        waiting = {job.task: job for job in self._table.submitted(Stage.SENT).values()}
        try:
            if self._jobs.has_new_width():
                self._table.request_review(waiting.values())
            with self._jobs.environments.updated(list(waiting)) as outdated:
                self._table.request_review(waiting[task] for task in outdated)
        except (PyMWError, OSError) as error:
            log.warning("waiting tasks cannot go to a new platform yet: %s", error)

    def _unstarted_to_review(self) -> list[Job]:
        """Return the jobs to review that no computer has taken. The others stay as they are.

        So do jobs of releases that recorded no terms, until the project says that no computer can run them.
        """
        # An earlier program's job gets its terms only when the project has confirmed it.
        confirmed = [job for job in self._table.to_review() if job.stage is not Stage.SUBMITTING]
        self._table.finish_review([job for job in confirmed if not job.terms])
        jobs = [job for job in confirmed if job.terms and job.stage in (Stage.SENT, Stage.TAKEN)]
        states = self._backend.job_states([job.name for job in jobs]) if jobs else {}
        self._table.finish_review(job for job in jobs if states.get(job.name) is not JobState.UNSENT)
        return [job for job in jobs if states.get(job.name) is JobState.UNSENT]

    def _outdated(self, jobs: list[Job]) -> list[Job]:
        """Return the jobs that lack a term which they would get now, and that may be replaced."""
        known: dict[tuple[str, Options], Terms] = {}
        outdated = []
        for job in jobs:
            calls, options = job.open_calls(), _options_of(job)
            try:
                is_outdated = any(lacks(job.terms, terms) for terms in self._terms_now(job, options, known))
            except NotReadyError:
                self.lacks_packages = True
                continue
            except InterfaceError:  # its file of packages has been removed, for example
                is_outdated = False
            if is_outdated and self._would_repeat_effects(job):
                self._warnings.warn(_NOT_IN_PART, show=doubts.log)
            elif is_outdated:
                outdated.append(job)
                continue
            with self._table.lock:
                if job.open_calls() == calls and _options_of(job) == options:  # or it needs a new review
                    self._table.finish_review([job])
        return outdated

    def _would_repeat_effects(self, job: Job) -> bool:
        """Return whether calls with effects would run both in a job and in its replacement."""
        return job.task.options.has_effects and self._table.is_needed_later(job)

    def _terms_now(
        self, job: Job, of_calls: list[Options], known: dict[tuple[str, Options], Terms]
    ) -> Iterator[Terms]:
        """Yield the present terms for each of the options that a job's calls have."""
        bundle = job.task.bundle
        if bundle is None:
            return
        for options in of_calls:
            if (bundle.digest, options) not in known:
                known[bundle.digest, options] = self._submitter.terms_of(bundle, options)
            yield known[bundle.digest, options]

    def _replace(self, jobs: list[Job], reason: str) -> None:
        """Replace jobs by new ones with the same calls. Those for which that fails now come again."""
        jobs = [job for job in jobs if job.open_calls()][:_MOST_AT_A_TIME]
        for start in range(0, len(jobs), PORTION):
            try:
                self._replace_together(jobs[start : start + PORTION], reason)
            except (PyMWError, OSError) as error:
                self._warnings.warn(
                    f"waiting tasks cannot be submitted again yet: {error}", topic=type(error).__name__
                )
                return

    def _replace_together(self, jobs: list[Job], reason: str) -> None:
        """Replace jobs in one submission; one by one if some of them cannot be made."""
        try:
            self._submitter.replace(jobs, [new for job in jobs for new in self._remade(job)], reason)
        except (NotReadyError, Refused, LimitExceeded) as error:
            if len(jobs) > 1:
                for job in jobs:
                    self._replace_together([job], reason)
            elif isinstance(error, NotReadyError):
                self.lacks_packages = True
            elif jobs[0].stage is Stage.LOST:
                self._submitter.refuse(jobs, error.error if isinstance(error, Refused) else error)
            else:
                self._table.finish_review(jobs)
                self._warnings.warn(
                    f"waiting tasks keep their earlier options and packages: {error}", show=doubts.log
                )

    def _remade(self, job: Job) -> list[Job]:
        """Return new jobs with the calls of an old one."""
        return self._jobs_for(job.open_calls())

    def _jobs_for(self, calls: list[Task]) -> list[Job]:
        packer = self._interface.packer
        return list(map(Job.own, calls)) if packer is None else packer.jobs_for(calls)

    def _copy_of(self, task: Task) -> protocol.Job | None:
        """Return another job whose result can take the place of a job's; None if there cannot be one now."""
        job = self._table.job_of(task)
        if job is not None and task.call is None:  # an earlier program has made it
            remade = self._remade(job)
            is_equal = [(type(each.task), each.calls) for each in remade] == [(type(task), job.calls)]
            if not is_equal or self._table.has_unclaimed_calls(job):
                return None
            task = remade[0].task
        try:
            return self._submitter.copy_of(task)
        except (NotReadyError, Refused):
            return None


def _options_of(job: Job) -> list[Options]:
    """Return the options of a job's calls, each once."""
    return list({id(call.options): call.options for call in job.open_calls()}.values())
