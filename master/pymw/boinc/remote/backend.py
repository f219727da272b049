"""A project on another computer as a backend. It needs only the project's URL and an account key.

The secret task key stays on this computer: the project receives only signed files.
"""

from __future__ import annotations

import logging
import math
import re
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from pymw_packager import hashing
from pymw_packager.layers.targets import Target
from pymw_packager.names import APP
from pymw_packager.releases import CURRENT
from pymw_packager.temporary_folder import TemporaryFolder
from pymw_packager.warn_once import WarnOnce
from pymw_worker.system import durable

from pymw.boinc.protocol import job_names, project_facts, project_releases, project_status, rpc_format
from pymw.boinc.protocol.abilities import Advice, Comparison, FailedCalls, Overview, Receipt, StoredPiece
from pymw.boinc.protocol.backend import (
    DescribedBackend,
    DiskFull,
    FinishedJob,
    Job,
    JobState,
    LimitExceeded,
    NotStaged,
    Unreachable,
)
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.layer_list import LAYERS_APP
from pymw.boinc.protocol.project_facts import Facts
from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.boinc.protocol.project_status import Status
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import SENT, Reason
from pymw.boinc.remote import account_key, contents, rpc
from pymw.boinc.remote.account_key import AccountKey
from pymw.boinc.remote.collection import Collection, Unwritable
from pymw.boinc.remote.http import HttpClient, ReplyTooLarge
from pymw.boinc.remote.job_states import (
    CANCELLED,
    DONE,
    ERROR,
    UNSENT,
    WORKING,
    JobStates,
    RemoteBatch,
)
from pymw.boinc.remote.limits import SMALLEST_PIECE, FileTooLarge
from pymw.boinc.remote.news import News
from pymw.boinc.remote.replies import Rejected
from pymw.boinc.remote.rpc import Rpc
from pymw.boinc.remote.submission import JOBS_IN_BATCH, Submission
from pymw.errors import ProjectError, PyMWError
from pymw.system.files import error_context
from pymw.system.patience import DaemonExecutor
from pymw.tasks import agreement as agreements
from pymw.tasks.counts import FunctionCounts

log = logging.getLogger(__name__)

_RETRY_SECONDS = 180.0  # seconds for which failed calls are repeated
_LAST_RETRY_SECONDS = 20.0  # the same at the program's end
_GIVE_UP = 86_400.0  # seconds without an answer after which a project is given up: laptops sleep
_SOONEST, _LATEST = 0.5, 10.0  # seconds between polls: longer ones if nothing has happened for some time
_BESIDE_NEWS = 2.0  # the least such seconds if the project tells when jobs end: polls only show their starts
_OVERLAP = 30.0  # seconds of the server's time that are queried twice: its computers' clocks may differ
_MESSAGES = 5.0  # seconds between queries for messages of running tasks
_SWEEP = 300.0  # seconds after which all jobs are queried, whether or not they have changed
_CONNECTIONS = 4
_BATCHES_IN_QUERY = 50
_JOBS_IN_ABORT = _FILES_IN_RELEASE = 200
_NO_BATCH = "no batch named "  # how the project rejects a query for an unknown one
_STATES = {UNSENT: JobState.UNSENT, WORKING: JobState.TAKEN, DONE: JobState.DONE}
_REASONS = 200  # jobs in one query for reasons
_FRESH = 1.0  # seconds for which the project's releases are not asked for again
_OWN_RELEASE = {project_releases.HEADER: str(CURRENT)}


class RemoteBackend(DescribedBackend):
    """A project with a URL: on a stock BOINC server, or served by `pymw project serve`."""

    def __init__(self, url: str, account_file: Path | None = None) -> None:
        """Ask the project for its features. Raises ProjectError, KeyFileError.

        Without `account_file`, the key comes from the environment, or else from `pymw account add`.
        """
        self._http = HttpClient(url)
        self._folder = TemporaryFolder()
        try:
            key = account_key.find_key(self._http.url, account_file)
            self._facts = check_account(self._http, key)
            with error_context(Path(tempfile.gettempdir()), "written"):
                downloads = self._folder.path
        except BaseException:
            self._http.close()
            raise
        self.is_embedded = self.takes_messages = is_embedded(self._facts)
        self._closing = threading.Event()
        self._outages = WarnOnce()
        self._http.has_worked = True
        find = partial(account_key.find_key, self._http.url, account_file)
        self._rpc, self._last_rpc, self._quick_rpc = (
            Rpc(self._http, key, self._closing, retry_seconds, find)
            for retry_seconds in (_RETRY_SECONDS, _LAST_RETRY_SECONDS, 0.0)
        )
        self._rpc.interruption = self._interruption
        self._executor = DaemonExecutor(_CONNECTIONS, "pymw remote")
        self._jobs = JobStates()
        self._submission = Submission(self._rpc, self._executor, self._closing)
        self._blob_uploads = Submission(self._rpc, self._executor, self._closing, is_brief=True)
        self._collection = Collection(self._quick_rpc, self._jobs, downloads, self._executor)
        self._news = News(self._quick_rpc, self._jobs, downloads, is_offered=self.is_embedded)
        self._lock = threading.RLock()
        self._last_numbers: dict[str, int] = {}  # by batch: the number of its last BOINC batch
        self._unconfirmed: dict[str, int] = {}  # by batch: the number of one whose submission has failed
        self._bundles: dict[str, bytes | Path] = {}
        self._reported: list[FinishedJob] = []
        self._changes_since, self._last_sweep = 0.0, 0.0
        self._last_answer = self._last_change = time.monotonic()
        self._next_query = 0.0
        self._facts_time = time.monotonic()
        self._last_messages: dict[str, int] = {}  # by batch
        self._next_messages = 0.0
        self._last_status = Status()

    def _interruption(self, reason: str) -> AbstractContextManager[None]:
        return self.progress.interruption(reason)  # the interface replaces `progress` later

    def max_input(self) -> int:
        if self.is_embedded:
            return 0
        try:
            return self._submission.largest_piece()
        except ProjectError:  # the submission that follows waits for the project, or reports the cause
            return SMALLEST_PIECE

    def stage(self, data: bytes | Path, batch: str) -> str:
        if isinstance(data, Path):
            return self.stage_files([data], batch)[0]
        name = self._upload_bundle(data)
        self._bundles[name] = data
        return name

    def stage_temporary(self, path: Path, batch: str, is_shared: bool) -> str:
        name = self._upload_bundle(path)
        if is_shared:  # it is uploaded again if the project removes it
            durable.rename(path, self._folder.path / name)
            self._bundles[name] = self._folder.path / name
        return name

    def stage_blobs(self, data: bytes, batch: str) -> str:
        """Keep the file here. Each submission uploads it if the project lacks it."""
        name = job_names.remote_file("bundle", data)
        path = self._folder.path / name
        with error_context(path, "written"):
            path.write_bytes(data)
        self._bundles[name] = path
        return name

    def release_blobs(self, names: Sequence[str], batch: str) -> Sequence[str]:
        """Ask an embedded project to remove files. On a stock server they expire by themselves."""
        released = names[:_FILES_IN_RELEASE]
        if self.is_embedded:
            released = self._quick_rpc.release_files(released)
        for name in released:
            self._bundles.pop(name, None)
            (self._folder.path / name).unlink(missing_ok=True)
        return released

    def release_jobs(self, names: Sequence[str]) -> Sequence[str]:
        """Ask an embedded project to remove jobs. A stock server removes only whole BOINC batches."""
        if self.is_embedded:
            names = self._quick_rpc.release_jobs(names)
        else:
            for batch in self._jobs.batches_within(names):
                self._quick_rpc.retire_batch(batch.id)
        self._jobs.release(names)
        return names

    def _upload_bundle(self, data: bytes | Path) -> str:
        name = job_names.remote_file("bundle", data)
        self._submission.upload({name: data}, self.progress)
        return name

    def stage_files(self, paths: Sequence[Path], batch: str) -> list[str]:
        staged = [self._name_of(path) for path in paths]
        files = dict(zip(staged, paths, strict=True))
        # A file may be a layer, which a stock server gets in pieces; only its job will tell.
        if self.is_embedded:
            self._submission.upload(files, self.progress)
        self._bundles.update(files)
        return staged

    def _name_of(self, path: Path) -> str:
        with error_context(path, "read"):
            if self.is_embedded:  # as for programs on the project's computer
                return f"large_{hashing.sha256(path)[:32]}"
            return job_names.remote_file("bundle", path)

    def submit(self, jobs: Sequence[Job], batch: str) -> None:
        """Submit jobs as BOINC batches, which are named after the batch, with a number."""
        self._load(batch)
        new = [job for job in jobs if self._jobs.status(job.name) is None]
        for app, its_jobs in self._by_app(new).items():
            ready = self._for_layers_app(its_jobs, batch) if app == LAYERS_APP else its_jobs
            for start in range(0, len(ready), JOBS_IN_BATCH):
                with self._news.submitting():
                    self._submit(ready[start : start + JOBS_IN_BATCH], batch, app)

    def _for_layers_app(self, jobs: Sequence[Job], batch: str) -> list[Job]:
        layers = {layer.file: self._bundles[layer.file] for job in jobs for layer in job.layers}
        return self._with_layer_lists(jobs, batch, self._submission.upload_in_pieces(layers, self.progress))

    def _submit(self, jobs: Sequence[Job], batch: str, app: str) -> None:
        arguments = [job_names.remote_file("arguments", job.arguments) for job in jobs]
        files = dict(zip(arguments, (job.arguments for job in jobs), strict=True))
        try:
            self._upload_inputs(jobs, files)
        except FileTooLarge as error:
            error.jobs = frozenset(job.name for job in jobs if self._largest_input(job) >= error.nbytes)
            error.is_about_arguments = any(error.nbytes in self._sizes_of_arguments(job) for job in jobs)
            raise
        except DiskFull:  # those that have arrived would take the room of the next try, which has other names
            for start in range(0, len(arguments), _FILES_IN_RELEASE):
                self._quick_rpc.release_files(arguments[start : start + _FILES_IN_RELEASE])
            raise
        self._create([job.workunit(file, "") for job, file in zip(jobs, arguments, strict=True)], batch, app)

    def _upload_inputs(self, jobs: Sequence[Job], arguments: dict[str, bytes]) -> None:
        """Upload the jobs' blobs, then their other shared files and their arguments. Raises FileTooLarge."""
        # Uploading a bundle again extends its lifetime at the project, as long as these jobs may take.
        used = {
            name for job in jobs for name in (job.bundle, *job.data, *(layer.file for layer in job.layers))
        }
        bundles = {name: self._bundles[name] for name in used if name in self._bundles}
        blobs = {name: self._bundles[name] for job in jobs for name in job.lifetimes}
        others = {name: content for name, content in bundles.items() if name not in blobs}
        self._blob_uploads.upload(blobs, self.progress)
        self._submission.upload({**others, **arguments}, self.progress)

    def _sizes_of_arguments(self, job: Job) -> list[int]:
        """Return the bytes of those of a job's files that only its own calls need."""
        own = [self._bundles[name] for name, lifetime in job.lifetimes.items() if not lifetime]
        return [contents.size(content) for content in (job.arguments, *own)]

    def _largest_input(self, job: Job) -> int:
        staged = [self._bundles[name] for name in (job.bundle, *job.data) if name in self._bundles]
        return max(map(contents.size, [job.arguments, *staged]))

    def _create(self, workunits: Sequence[Workunit], batch: str, app: str) -> None:
        """Submit workunits as the next BOINC batch, or as several if the request is too large."""
        with self._lock:
            self._load(batch)
            self._last_numbers[batch] += 1
            number = self._last_numbers[batch]
        name = f"{batch}_{number}"
        try:
            batch_id = self._submission.submit(name, workunits, app)
        except ProjectError as error:
            if not isinstance(error, LimitExceeded) or len(workunits) == 1:
                self._unconfirmed[batch] = number  # it may have some of them: the next call asks for them
                # Another program with the same data may just have released them.
                if isinstance(error, Rejected) and error.number == rpc_format.NOT_STAGED:
                    raise NotStaged(str(error)) from error
                raise
            half = len(workunits) // 2
            self._create(workunits[:half], batch, app)
            self._create(workunits[half:], batch, app)
            return
        self._jobs.limit_outputs(
            {workunit.name: tuple(map(workunit.max_nbytes_of, workunit.outputs)) for workunit in workunits}
        )
        self._jobs.add(RemoteBatch(name, batch_id, {workunit.name for workunit in workunits}), {})
        self._last_change = time.monotonic()
        self._next_query = min(self._next_query, self._last_change + _BESIDE_NEWS * self._news.is_offered)

    def processors(self) -> int:
        return self._news.processors() if self.is_embedded else super().processors()

    def overview(self) -> Overview:
        return Overview(self._http.url, self.processors())

    def free_bytes(self) -> int | None:
        return self._news.free_bytes

    def silent_seconds(self) -> float:
        return self._http.silence.seconds()

    def may_recover(self, error: PyMWError) -> bool:
        return isinstance(error, Unreachable) and time.monotonic() - self._last_answer < _GIVE_UP

    def poll(self, seconds: float) -> list[FinishedJob]:
        """Return this program's jobs that have ended. Their files exist until the next call."""
        self._remove_files(self._reported)
        self._reported = []
        pause = (
            0.0 if self._jobs.unreported() else max(0.0, min(seconds, self._next_query - time.monotonic()))
        )
        arrived = self._news.wait(pause)
        if arrived is None and self._news.is_offered:  # a power failure of the server may have lost jobs
            self._last_sweep = -math.inf
        if arrived is None and self._closing.wait(pause):
            return []
        if time.monotonic() >= self._next_query:
            self._query_jobs()
            arrived = arrived or self._news.wait(
                0.0
            )  # which is quicker than to fetch what the query has found
        ended = self._jobs.unreported()
        finished = arrived or self._collection.fetch_some(ended)
        self._reported = [job for job in finished if self._jobs.mark_reported(job.name)]
        if ended and not finished:  # the project can't send them now
            self._closing.wait(seconds)
        return self._reported

    def messages(self, batch: str) -> list[tuple[str, TaskMessages]]:
        """Ask for messages of a batch's running tasks, at intervals."""
        is_time = time.monotonic() >= self._next_messages or batch not in self._last_messages
        if not (self.takes_messages and is_time and self._jobs.running_batches()):
            return []
        self._next_messages = time.monotonic() + _MESSAGES
        try:
            last = self._last_messages.get(batch, 0)
            self._last_messages[batch], messages = self._quick_rpc.messages(batch, last)
            return messages
        except (Unreachable, Rejected, ReplyTooLarge) as error:
            log.info("cannot get messages of running tasks now: %s", error)
            return []

    def delivered_calls(self, batch: str) -> Mapping[str, int]:
        try:
            return self._quick_rpc.delivered_calls(batch) if self.is_embedded else {}
        except (Unreachable, ReplyTooLarge):
            return {}

    def recall(self, names: Sequence[str]) -> set[str]:
        unbegun = self._quick_rpc.recall_jobs(names)
        self._jobs.mark_cancelled(unbegun)
        return unbegun

    def postpone(self, names: Sequence[str]) -> None:
        self._quick_rpc.postpone_jobs(names)

    def failed_calls(self, names: Sequence[str]) -> Mapping[str, FailedCalls]:
        try:
            return self._quick_rpc.failed_calls(names) if self.is_embedded else {}
        except (Unreachable, ReplyTooLarge):
            return {}

    def pieces(self, after: Mapping[str, int]) -> Sequence[StoredPiece]:
        return self._rpc.pieces(after)

    def note_calls(
        self, batch: str, functions: Mapping[str, FunctionCounts], earlier: Sequence[str]
    ) -> Receipt:
        try:
            return (
                self._quick_rpc.note_calls(f"{batch}_1", functions, earlier)
                if self.is_embedded
                else Receipt()
            )
        except Unreachable:
            return Receipt()

    def advice(self, batch: str) -> Advice | None:
        try:
            return self._quick_rpc.advice(batch) if self.is_embedded else None
        except (Unreachable, Rejected, ReplyTooLarge):  # advice is not worth a program's tasks
            return None

    def comparisons(self, batch: str) -> Iterator[Comparison]:
        """Fetch the results that the program must compare, if the project can send them now."""
        try:
            yield from self._collection.comparisons(batch)
        except (Unreachable, Rejected, ReplyTooLarge, Unwritable) as error:
            log.info("results cannot be compared now: %s", error)

    def end_comparison(self, result: str, agrees_with: str) -> None:
        """Report the earlier result that one agrees with. If the report is lost, the project asks again."""
        try:
            self._quick_rpc.end_comparison(result, agrees_with)
        except Unreachable as error:
            log.info("cannot report to the project which results agree: %s", error)

    def working(self, names: Sequence[str]) -> dict[str, str]:
        """Return which jobs volunteers have. Projects do not reveal who the volunteers are."""
        return {name: "a volunteer" for name in names if self._jobs.status(name) == WORKING}

    def reasons(self, names: Sequence[str]) -> dict[str, Reason]:
        """Ask an embedded project; a stock one only reports which jobs volunteers have."""
        if self.is_embedded:
            starts = range(0, len(names), _REASONS)
            parts = [self._quick_rpc.reasons(names[start : start + _REASONS]) for start in starts]
            return {name: reason for part in parts for name, reason in part.items()}
        known = {
            UNSENT: Reason("queue", "no computer has taken it yet"),
            WORKING: SENT,
        }
        states = {name: self._jobs.status(name) for name in names}
        reasons = {name: known[state] for name, state in states.items() if state in known}
        return self._explained(reasons)

    def targets(self) -> Sequence[Target]:
        """Ask an embedded project again: its app versions and its computers change while a program runs."""
        if self.is_embedded:
            with suppress(ProjectError):
                self._read_facts_again()
        return super().targets()

    def _status(self) -> Status:
        with suppress(ProjectError):  # the last one is better than none
            reply = self._http.ask("GET", project_status.FILE, headers=_OWN_RELEASE)
            self._last_status = project_status.parse(reply.body)
        return self._last_status

    def packaging_command(self) -> str:
        if not self.is_embedded:
            return super().packaging_command()
        try:
            return self._quick_rpc.packaging_command()
        except Unreachable:
            return "pymw-package"

    def releases(self) -> ProjectReleases:
        if time.monotonic() - self._facts_time >= _FRESH:
            self._read_facts_again()
        return super().releases()

    def server_remedy(self) -> str:
        if not self.is_embedded:
            return super().server_remedy()
        return "stop the server, and start it again with pymw project serve and the project's directory"

    def app_version_remedy(self, folders: Sequence[str]) -> str:
        if not self.is_embedded:
            return super().app_version_remedy(folders)
        try:
            return self._quick_rpc.app_version_remedy(folders)
        except Unreachable:
            return "the project's status on its server names the command that builds new ones"

    def _read_facts_again(self) -> None:
        """Learn of an upgrade of the project, and of its new app versions. Raises ProjectError."""
        self._facts = read_facts(self._http)
        self._facts_time = time.monotonic()

    def lost(self, names: Sequence[str]) -> set[str]:
        """Return the jobs that earlier answers of the project have shown to be missing."""
        return {name for name in names if self._jobs.status(name) is None}

    def existing_jobs(self, names: Sequence[str]) -> set[str]:
        """Return which jobs are in a batch that is not retired, except cancelled ones."""
        self._load_batches_of(names)
        cancelled = {job.name for job in self._fetch(names, ERROR, CANCELLED) if job.cancelled}
        return {name for name in names if self._jobs.status(name)} - cancelled

    def finished_jobs(self, names: Sequence[str]) -> list[FinishedJob]:
        """Return those of these jobs that have ended. Their files exist until `close`."""
        self._load_batches_of(names)
        finished = self._fetch(names, DONE, ERROR, CANCELLED)
        for job in finished:
            self._jobs.mark_reported(job.name)
        return finished

    def job_states(self, names: Sequence[str]) -> dict[str, JobState]:
        """Ask for the states only, without fetching any result."""
        self._load_batches_of(names)
        return {name: _STATES.get(self._jobs.status(name) or ERROR, JobState.FAILED) for name in names}

    def cancel(self, names: Sequence[str]) -> None:
        self._load_batches_of(names)
        running = self._jobs.running(names)
        for start in range(0, len(running), _JOBS_IN_ABORT):
            part = running[start : start + _JOBS_IN_ABORT]
            self._last_rpc.abort_jobs(part)
            self._jobs.mark_cancelled(part)

    def forget(self, batch: str) -> None:
        """Abort and retire the BOINC batches, so that the project removes their files."""
        for remote_batch in _remote_batches(batch, self._last_rpc):
            self._last_rpc.remove_batch(remote_batch.id)
        self._jobs.forget(f"{batch}_")

    def status(self) -> dict[str, Any]:
        """Return the number of this program's jobs in each state, and the project's counts of all jobs."""
        return {**self._jobs.counts(), **self._rpc.counts()}

    def close(self) -> None:
        """Close the connections, and remove downloaded files."""
        self._closing.set()
        self._executor.shutdown(wait=False)  # a request on a silent network ends only by its timeout
        self._http.close()
        self._folder.remove()

    def _query_jobs(self) -> None:
        """Ask for the states of the jobs. Raises ProjectError after too much time without an answer."""
        now = time.monotonic()
        try:
            sweep = now - self._last_sweep > _SWEEP
            batches = self._jobs.running_batches()
            server_times = [
                self._query_batches(batches[start : start + _BATCHES_IN_QUERY], sweep)
                for start in range(0, len(batches), _BATCHES_IN_QUERY)
            ]
            if server_times:
                self._changes_since = min(server_times) - _OVERLAP
                self._last_sweep = now if sweep else self._last_sweep
            self._last_answer = now
        except Unreachable as error:
            # The time of the last answer tells one outage from the next.
            self._outages.warn(f"{error}; PyMW keeps trying", topic=self._last_answer, show=log.warning)
            if now - self._last_answer > _GIVE_UP:
                raise
        if self._jobs.unreported():
            self._last_change = now
        soonest = _BESIDE_NEWS if self._news.is_offered else _SOONEST
        pause = min(max((now - self._last_change) / 10, soonest), _LATEST)
        self._next_query = time.monotonic() + pause

    def _query_batches(self, batches: Sequence[str], sweep: bool) -> float:
        since = 0.0 if sweep else self._changes_since
        try:
            server_time, statuses = self._quick_rpc.statuses(batches, since)
        except Rejected as error:
            gone = error.reason.removeprefix(_NO_BATCH)
            if gone not in batches:
                raise
            self._jobs.lose(self._jobs.running_in(gone))
            return self._changes_since + _OVERLAP
        self._jobs.update(statuses)
        if sweep:
            running = {job for batch in batches for job in self._jobs.running_in(batch)}
            absent = running - statuses.keys()
            if self.is_embedded:  # an embedded project, which reports all jobs
                self._jobs.lose(absent)
            else:  # a reply may be incomplete, so ask the project for the missing ones
                self._jobs.update(dict.fromkeys(self._collection.missing(absent), ERROR))
        return server_time

    def _load(self, batch: str) -> None:
        """Ask for a batch's jobs from earlier programs or a failed submission, unless they are known."""
        with self._lock:
            if batch in self._last_numbers and batch not in self._unconfirmed:
                return
            first = self._unconfirmed.get(batch, 0)  # this program may have released jobs of earlier ones
            remote_batches = [each for each in _remote_batches(batch, self._rpc) if _number(each) >= first]
            for each in remote_batches:
                try:
                    _, statuses = self._rpc.statuses([each.name], 0.0)
                except Rejected as error:
                    if error.reason.removeprefix(_NO_BATCH) != each.name:
                        raise
                    continue  # the project has lost it meanwhile, as by a restore
                self._jobs.add(RemoteBatch(each.name, each.id, set(statuses)), statuses)
                if each.state == rpc.ABORTED:
                    self._jobs.mark_cancelled(statuses)
            self._last_numbers[batch] = max(map(_number, remote_batches), default=max(0, first - 1))
            self._unconfirmed.pop(batch, None)

    def _load_batches_of(self, jobs: Sequence[str]) -> None:
        for batch in {batch_of(job) for job in jobs if batch_of(job)}:
            self._load(batch)

    def _fetch(self, jobs: Sequence[str], *statuses: str) -> list[FinishedJob]:
        return self._collection.fetch([job for job in jobs if self._jobs.status(job) in statuses])

    def _remove_files(self, jobs: Sequence[FinishedJob]) -> None:
        for job in jobs:
            for path in (job.result, job.log, job.files, *(replica.result for replica in job.disagreeing)):
                if path is not None:
                    path.unlink(missing_ok=True)


def _remote_batches(batch: str, calls: Rpc) -> list[rpc.BatchStatus]:
    """Return the BOINC batches that a program's batch consists of."""
    name = re.compile(re.escape(batch) + "_[0-9]+")
    return [each for each in calls.batches(f"{batch}_") if name.fullmatch(each.name)]


def _number(batch: rpc.BatchStatus) -> int:
    return int(batch.name.rpartition("_")[2])


def check_account(http: HttpClient, key: AccountKey) -> Facts:
    """Check that an account may submit to a project, and return the project's features.

    Raises ProjectError.
    """
    facts = read_facts(http)
    try:
        Rpc(http, key, threading.Event(), 0.0).batches("")
    except Rejected as error:
        explanations = {
            rpc.BAD_KEY: f"does not know this account key: {account_key.where_to_get(is_embedded(facts))}",
            "no file access": "does not let this account submit jobs: ask the project's administrator to "
            "allow it",
        }
        if error.reason not in explanations:
            raise
        raise ProjectError(f"{http.url} {explanations[error.reason]}") from error
    return facts


def is_embedded(facts: Facts) -> bool:
    """Return whether a project with these features is an embedded one: only those can ask functions."""
    return agreements.FUNCTION in facts.agreements


def read_facts(http: HttpClient) -> Facts:
    """Return a project's features, which are public. Raises ProjectError."""
    reply = http.ask("GET", "pymw.json", headers=_OWN_RELEASE)
    if reply.status == 404 and http.ask("GET", "get_project_config.php").status == 404:
        raise ProjectError(
            f"{http.url} is not a project's URL: use the whole URL with which volunteers attach, which "
            "usually ends in /pymw/ for an embedded project"
        )
    if reply.status == 404:
        raise ProjectError(
            f"{http.url} cannot run PyMW's tasks yet: run `pymw_setup -p pymw_tasks --restart` in the "
            "project's directory on its server"
        )
    try:
        facts = project_facts.parse(reply.body)
        if reply.status != 200 or facts.app != APP:
            raise ValueError("is not from PyMW")
    except ValueError as error:
        raise ProjectError(f"{http.url}pymw.json {error}: is that the project's master URL?") from error
    return facts
