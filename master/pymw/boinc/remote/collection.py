"""Fetches the outcomes of jobs: their output files, or the reasons why they failed."""

from __future__ import annotations

import contextlib
import heapq
import itertools
import logging
import math
import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import Executor
from dataclasses import replace
from pathlib import Path

from pymw_worker.boinc.exit_codes import true_status

from pymw.boinc.protocol import endings
from pymw.boinc.protocol.abilities import Comparison
from pymw.boinc.protocol.backend import FinishedJob, Replica, Unreachable
from pymw.boinc.protocol.jobs import LOG_NBYTES
from pymw.boinc.protocol.markup import Fields
from pymw.boinc.protocol.statuses import ErrorMask
from pymw.boinc.remote import replies
from pymw.boinc.remote.http import ReplyTooLarge
from pymw.boinc.remote.job_states import CANCELLED, DONE, ERROR, JobStates
from pymw.boinc.remote.replies import LARGEST_ID, Rejected
from pymw.boinc.remote.rpc import Rpc
from pymw.errors import ProjectError
from pymw.system import files
from pymw.tasks import log_facts

log = logging.getLogger(__name__)
_PAUSE = 10.0  # seconds after a write error, such as a full disk, until files are fetched again
_GIVE_UP = 86_400.0  # seconds for which an ended job waits to be fetched
_FETCHED = 100  # jobs that are fetched before they are reported
_ROUND_SECONDS = 10.0  # after which no more of them are begun
_UNDO_SECONDS = 30.0  # for pymw_assimilator to turn a stated failure into an error
_NO_JOB, _NO_FILE = "no such job", "no such file"
# The output files of an earlier program's job: the result, the log, the task's own files.
_MAX_NBYTES = (1 << 30, LOG_NBYTES, 1 << 34)


class Unwritable(ProjectError):
    """This computer cannot store an output file now."""


class Collection:
    """Fetches the outcomes of jobs. Any thread may use it."""

    def __init__(self, rpc: Rpc, jobs: JobStates, folder: Path, executor: Executor) -> None:
        """Download into `folder`, several files at once through `executor`."""
        self._rpc = rpc
        self._jobs = jobs
        self._folder = folder
        self._executor = executor
        self._downloads = itertools.count(1)
        self._lock = threading.Lock()
        self._waiting_since: dict[str, float] = {}  # of the jobs that could not be fetched
        self._last_tries: dict[str, float] = {}  # of the same
        self._next_try = 0.0
        self._stated_since: dict[int, float] = {}  # by result

    def fetch(self, names: Iterable[str], until: float = math.inf) -> list[FinishedJob]:
        """Return the outcomes of these jobs. Raises ProjectError.

        All of them must have ended. Jobs are skipped if the project does not answer now, if their files
        cannot be written now, or if their turn comes after the monotonic time `until`.
        """
        jobs = list(names) if time.monotonic() >= self._next_try else []
        errors = {}  # by batch
        for batch in {batch.name: batch for batch in map(self._jobs.batch_of, jobs)}.values():
            if not batch.jobs <= batch.job_ids.keys():
                try:
                    batch.job_ids.update(self._rpc.job_ids(batch.id))
                except Unreachable as error:
                    errors[batch.name] = error
                except Rejected:  # the project has removed it
                    self._jobs.lose(list(batch.jobs))

        def fetch_one(job: str) -> FinishedJob | None:
            if not self._jobs.status(job):
                return None
            if error := errors.get(self._jobs.batch_of(job).name):
                return self._postpone(job, error)
            return self._fetch(job) if time.monotonic() < until else None

        return [finished for finished in self._executor.map(fetch_one, jobs) if finished is not None]

    def fetch_some(self, names: Iterable[str]) -> list[FinishedJob]:
        """Fetch as many of these jobs as is quick. Raises ProjectError.

        New jobs come first, and the others take turns, so that no job holds up another.
        """
        in_turn = heapq.nsmallest(_FETCHED, names, key=lambda job: self._last_tries.get(job, 0.0))
        return self.fetch(in_turn, time.monotonic() + _ROUND_SECONDS)

    def comparisons(self, batch: str) -> Iterator[Comparison]:
        """Fetch the results that the program must compare. Each one's files exist until the next one."""
        for job, result, earlier in self._rpc.comparisons(batch):
            files = {name: self._output(job, name, 0) for name in (result, *earlier)}
            yield Comparison(job, result, files[result], {name: files[name] for name in earlier})
            for path in files.values():
                path.unlink(missing_ok=True)

    def missing(self, names: Iterable[str]) -> list[str]:
        """Return the jobs that the project has deleted. Raises Unreachable, ProjectError."""
        return [name for name, is_there in self._executor.map(self._find, names) if not is_there]

    def _find(self, job: str) -> tuple[str, bool]:
        try:
            self._rpc.completed_job(job)
        except Rejected as error:
            return job, error.reason != _NO_JOB
        return job, True

    def _fetch(self, job: str) -> FinishedJob | None:
        """Return the outcome of a job; None if it must be fetched later."""
        self._last_tries[job] = time.monotonic()
        try:
            finished = self._outcome(job)
        except Unreachable as error:
            return self._postpone(job, error)
        except Unwritable as error:
            if not self._may_wait(job, error):
                raise
            self._next_try = time.monotonic() + _PAUSE
            return None
        with self._lock:
            self._waiting_since.pop(job, None)
            if finished is not None:
                self._last_tries.pop(job, None)
        return finished

    def _postpone(self, job: str, error: Unreachable) -> FinishedJob | None:
        """Return None while a job may wait for the project's answer, and then its failure."""
        self._last_tries[job] = time.monotonic()
        if self._may_wait(job, error):
            return None
        with self._lock:
            self._waiting_since.pop(job, None)
            self._last_tries.pop(job, None)
        return _unavailable(job, error)

    def _may_wait(self, job: str, error: ProjectError) -> bool:
        """Note that a job cannot be fetched now, and return whether there is time left for it."""
        now = time.monotonic()
        with self._lock:
            if not self._waiting_since:
                log.warning("%s; results stay at the project until this changes", error)
            since = self._waiting_since.setdefault(job, now)
        return now - since <= _GIVE_UP

    def _outcome(self, job: str) -> FinishedJob | None:
        if self._jobs.status(job) == CANCELLED:
            return FinishedJob(job, reason=endings.failure_reason(job, ErrorMask.CANCELLED), cancelled=True)
        try:
            fields = self._rpc.completed_job(job)
            read = self._success if self._jobs.status(job) == DONE else self._failure
            finished = read(job, fields)
            return finished and replace(finished, has_parts=bool(fields.integer("has_parts")))
        except (Rejected, ReplyTooLarge) as error:
            is_gone = isinstance(error, Rejected) and error.reason.startswith(_NO_JOB)
            if is_gone and self._jobs.status(job) != ERROR:
                self._jobs.reopen(job)  # an earlier state of the project was restored
                return None
            return _unavailable(job, error)

    def _success(self, job: str, fields: Fields) -> FinishedJob | None:
        canonical_id = fields.integer("canonical_resultid", high=LARGEST_ID)
        if not canonical_id:  # see stock/assimilator/stated_failures.py
            if fields.integer("error_mask"):
                return self._failure(job, fields)
            self._jobs.reopen(job)
            return None
        if true_status(0, replies.stderr(fields)):
            now = time.monotonic()
            if now < self._stated_since.setdefault(canonical_id, now) + _UNDO_SECONDS:
                return None
        for result in self._rpc.results(self._job_id(job)):
            if result.id == canonical_id and result.outputs:
                numbers = range(min(result.outputs, len(_MAX_NBYTES)))
                outputs = [self._output(job, result.name, number) for number in numbers] + [None, None]
                return FinishedJob(job, outputs[0], outputs[1], by=_by(fields), files=outputs[2])
        return FinishedJob(job, reason=f"the job {job} has ended, and the project has removed its output")

    def _output(self, job: str, result: str, number: int) -> Path:
        # Two threads may fetch the same job, as when a run continues. Neither may empty or remove a file
        # that the other is reading.
        path = self._folder / f"{job}.{number}.{next(self._downloads)}"
        max_nbytes = self._jobs.max_nbytes(job, number) or _MAX_NBYTES[number]
        try:
            with files.error_context(path, "written", kind=Unwritable), path.open("w+b") as file:
                self._rpc.output(result, number, file, max_nbytes)
        except ProjectError:
            path.unlink(missing_ok=True)  # an incomplete file also needs space
            raise
        return path

    def _failure(self, job: str, fields: Fields) -> FinishedJob:
        mask = fields.integer("error_mask")
        exit_status, stderr = None, ""
        if "exit_status" in fields:
            exit_status, stderr = fields.integer("exit_status", low=-(2**31)), replies.stderr(fields)
        elif not mask & ErrorMask.CANCELLED:
            exit_status, stderr = self._attempts(job)
        disagrees = mask & (ErrorMask.TOO_MANY_SUCCESSES | ErrorMask.TOO_MANY_TOTAL)
        return FinishedJob(
            job,
            reason=endings.failure_reason(job, mask),
            exit_status=exit_status,
            stderr=stderr,
            cancelled=bool(mask & ErrorMask.CANCELLED),
            by=_by(fields),
            disagreeing=tuple(self._replicas(job)) if disagrees else (),
        )

    def _replicas(self, job: str) -> Iterator[Replica]:
        """Fetch the results of a job without a valid one."""
        for result in self._rpc.results(self._job_id(job)):
            if result.outputs:
                host = result.host or self._rpc.result_page(result.id).host
                with contextlib.suppress(Rejected, ReplyTooLarge):  # it may have been removed already
                    yield Replica(str(host or "?"), self._output(job, result.name, 0))

    def _attempts(self, job: str) -> tuple[int | None, str]:
        """Return the last exit status other than 0, and a description of all attempts."""
        exit_status, descriptions = None, []
        for result in self._rpc.results(self._job_id(job)):
            page = self._rpc.result_page(result.id)
            exit_status = page.exit_status or exit_status
            if page.host:
                outcome = result.state.lower()
                descriptions.append(
                    endings.describe(result.name, page.host, outcome, page.exit_status, page.stderr)
                )
        return exit_status, "\n".join(descriptions)

    def _job_id(self, job: str) -> int:
        return self._jobs.batch_of(job).job_ids.get(job, 0)


def _unavailable(job: str, error: ProjectError) -> FinishedJob:
    reason = f"the job {job} has ended, but its output is unavailable: {error}"
    is_removed = isinstance(error, Rejected) and _NO_FILE in error.reason
    is_unreachable = isinstance(error, Unreachable)
    return FinishedJob(job, reason=reason, is_removed=is_removed, is_unreachable=is_unreachable)


def _by(fields: Fields) -> dict[str, str]:
    """Return which computer did the work, and how long it took. Stock servers do not name the computer."""
    by = log_facts.of_computer(
        fields.text("hostid", 64), fields.text("platform", 64), "join_script" in fields
    )
    by |= log_facts.of_quorum(fields.text("quorum", 1200).split())
    if "elapsed_time" in fields:
        by["cpu"] = f"{fields.number('cpu_time'):.3f}"
        by["elapsed"] = f"{fields.number('elapsed_time'):.3f}"
    return by
