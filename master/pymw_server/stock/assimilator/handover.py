"""Copies the results of finished workunits from the upload folder and the database to TASK_DIR.

It processes hundreds at a time. The order makes it safe to kill the daemon at any moment. First, the output
files get their final names and are synced to the disk; then the journals of their batches get lines; then the
database is updated, after which BOINC deletes its own copies. Interrupted work is repeated, but not
duplicated: if the database may not have been updated, the journal is read first.
"""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from pymw.boinc.protocol import endings
from pymw.boinc.protocol.backend import FinishedJob
from pymw.boinc.protocol.endings import Attempt
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.statuses import ErrorMask
from pymw.errors import ProjectError
from pymw.system import files
from pymw_worker import names
from pymw_worker.system import durable

from pymw_server.stock import task_folder
from pymw_server.stock.assimilator import outputs
from pymw_server.stock.assimilator.conventions import Level, Log, Stop
from pymw_server.stock.assimilator.finished_workunits import (
    FinishedWorkunit,
    FinishedWorkunits,
    ReturnedResult,
)
from pymw_server.stock.assimilator.outputs import LostOutput, ReportedOutput, UnreadableOutput
from pymw_server.stock.home import ServerHome
from pymw_server.stock.task_folder import BatchFolder, TaskFolder

# BOINC's tools may create workunits with other names, but no PyMW program waits for them.
_NAME = re.compile(r"\w[\w.\-]*_\w+", re.ASCII)
_LONGEST = 2.0  # seconds of a round: the program of its first workunit waits for the others
_FEW = 8  # workunits whose files are synced one by one: other programs may write much to the same file system


@dataclass
class _Delivery:
    """The data for the folder of one batch in a round.

    Attributes:
        batch: the folder.
        lines: for its journal, by workunit.
        done: workunits that need no more work.
        jobs: names of the jobs in the lines.
    """

    batch: BatchFolder
    lines: dict[int, bytes] = field(default_factory=dict)
    done: list[int] = field(default_factory=list)
    jobs: list[str] = field(default_factory=list)

    @property
    def name(self) -> str:
        return self.batch.folder.name


class Handover:
    """Copies the results of finished workunits to TASK_DIR."""

    def __init__(
        self, home: ServerHome, finished: FinishedWorkunits, folder: TaskFolder, log: Log, stop: Stop
    ) -> None:
        self._home = home
        self._finished = finished
        self._folder = folder
        self._log = log
        self._stop = stop
        # Whether the database is up to date with the journals, except those of _uncertain batches.
        self._is_certain = False
        self._uncertain = set[str]()
        self._journaled: dict[str, set[str]] = {}
        self._blocked = set[str]()  # batches whose folders cannot be written in this sweep

    def begin_sweep(self, completed: bool) -> None:
        """Begin a sweep through all workunits. `completed` says whether the last one reached its end."""
        self._is_certain = completed
        self._uncertain, self._blocked = self._blocked, set()
        self._journaled.clear()

    def round(self, workunits: Sequence[FinishedWorkunit]) -> tuple[int, int]:
        """Process these workunits, or only the first ones if that takes long or the daemon must stop.

        Returns the number of processed workunits, and how many of them were marked as done. The others stay
        unchanged, and the log says why. Raises ProjectError if TASK_DIR or the database is unavailable.
        """
        self._folder.check()
        deliveries = self._deliveries(workunits)
        wanted = [workunit for workunit in workunits if deliveries[_batch_of(workunit)]]
        canonical = self._finished.canonical_results([workunit for workunit in wanted if workunit.canonical])
        failed = self._finished.attempts([workunit for workunit in wanted if workunit.id not in canonical])
        sync = len(wanted) <= _FEW
        done, looked_at, deadline = [], 0, time.monotonic() + _LONGEST
        for workunit in workunits:
            if self._stop.requested() or (looked_at and time.monotonic() > deadline):
                break
            looked_at += 1
            delivery = deliveries[_batch_of(workunit)]
            if delivery is None:
                self._log.write(Level.DEBUG, f"[{workunit.name}] no program waits for it")
                done.append(workunit.id)
            else:
                with self._writing(delivery):
                    result, tried = canonical.get(workunit.id), failed.get(workunit.id, [])
                    self._deliver(delivery, workunit, result, tried, sync)
        if not sync:
            with files.error_context(self._folder.path, "written"):
                files.sync(self._folder.path)
        for delivery in filter(None, deliveries.values()):
            with self._writing(delivery):
                self._record(delivery, sync)
            done += delivery.done
        self._finished.mark_done(done)
        return looked_at, len(done)

    def _deliveries(self, workunits: Sequence[FinishedWorkunit]) -> dict[str, _Delivery | None]:
        """Return a delivery for each batch; None for a batch without a waiting program."""
        deliveries: dict[str, _Delivery | None] = {}
        for name in {_batch_of(workunit) for workunit in workunits}:
            delivery = _Delivery(self._folder.batch(name))
            try:
                deliveries[name] = None if not name or self._is_removed(delivery.batch) else delivery
            except ProjectError as error:
                self._folder.check()
                self._block(delivery, str(error))
                deliveries[name] = delivery
        return deliveries

    def _is_removed(self, batch: BatchFolder) -> bool:
        """Return whether the program has removed a batch. Raises ProjectError if that is unknown."""
        if batch.exists():
            return False
        self._folder.check()
        return True

    def _deliver(
        self,
        delivery: _Delivery,
        workunit: FinishedWorkunit,
        result: ReturnedResult | None,
        tried: Sequence[Attempt],
        sync: bool,
    ) -> None:
        if delivery.name in self._blocked:
            return
        if workunit.name in self._recorded(delivery):
            delivery.done.append(workunit.id)
            return
        try:
            if result:
                job = self._success(delivery.batch, workunit, result, sync)
            else:
                job = self._failure(delivery.batch, workunit, tried, sync)
        except UnreadableOutput as error:
            if not self._stop.requested():  # stopping interrupts the copying of large files
                self._log.fault(workunit.name, f"[{workunit.name}] {error}; trying again later")
            return
        self._log.recovered(workunit.name)
        self._add(delivery, workunit, job)

    def _recorded(self, delivery: _Delivery) -> set[str]:
        """Return the jobs in the journal, if the database may not have marked them as done."""
        if self._is_certain and delivery.name not in self._uncertain:
            return set()
        if delivery.name not in self._journaled:
            self._journaled[delivery.name] = delivery.batch.recorded()
        return self._journaled[delivery.name]

    def _success(
        self, batch: BatchFolder, workunit: FinishedWorkunit, result: ReturnedResult, sync: bool
    ) -> FinishedJob:
        try:
            return self._copy_outputs(batch, workunit.name, result, sync)
        except LostOutput as error:
            tried = self._finished.attempts([workunit])[workunit.id]
            if workunit.error_mask:
                # BOINC validates a result that comes after its job was cancelled or has failed, and deletes
                # that result's files at the same time. Nothing is wrong with the server.
                return endings.failed(workunit.name, workunit.error_mask, tried)
            self._log.write(Level.CRITICAL, f"[{workunit.name}] {error}")
            return endings.lost(workunit.name, str(error), tried)

    def _failure(
        self, batch: BatchFolder, workunit: FinishedWorkunit, tried: Sequence[Attempt], sync: bool
    ) -> FinishedJob:
        mask = workunit.error_mask or ErrorMask.NO_CANONICAL_RESULT
        if mask & (ErrorMask.TOO_MANY_SUCCESSES | ErrorMask.TOO_MANY_TOTAL):
            self._copy_replicas(batch, workunit, sync)
        return endings.failed(workunit.name, mask, tried)

    def _copy_outputs(self, batch: BatchFolder, job: str, result: ReturnedResult, sync: bool) -> FinishedJob:
        outputs_by_name = outputs.find(result.expected, result.reported)
        if names.RESULT not in outputs_by_name:
            raise LostOutput(f"its output template has no {names.RESULT}")
        path = batch.file(job, task_folder.RESULT)
        self._copy(outputs_by_name[names.RESULT], path, sync)
        log = None
        if names.LOG in outputs_by_name:
            with contextlib.suppress(LostOutput):  # the worker may not have written one
                log = self._copy(outputs_by_name[names.LOG], batch.file(job, task_folder.LOG), sync)
        files = None
        if names.FILES in outputs_by_name:
            files = self._copy(outputs_by_name[names.FILES], batch.file(job, task_folder.FILES), sync)
        return FinishedJob(job, path, log, by=endings.facts(result.attempt, result.quorum), files=files)

    def _copy_replicas(self, batch: BatchFolder, workunit: FinishedWorkunit, sync: bool) -> None:
        """Copy the returned files of a workunit without a valid result, as far as they exist."""
        folder = batch.file(workunit.name, task_folder.REPLICAS)
        for result in self._finished.successes(workunit):
            output = outputs.find(result.expected, result.reported).get(names.RESULT)
            if output is not None:
                folder.mkdir(exist_ok=True)
                # The program removes its contents, perhaps as another user.
                folder.chmod(batch.folder.stat().st_mode & 0o7777)
                with contextlib.suppress(LostOutput):
                    self._copy(output, folder / str(result.attempt.host), sync)

    def _copy(self, output: ReportedOutput, target: Path, sync: bool) -> Path:
        # A killed daemon may have left a file of this name: replace it.
        temporary = target.with_name(f".{target.name}{durable.TEMPORARY}")
        temporary.unlink(missing_ok=True)
        try:
            source = self._home.in_upload(output.name)
            outputs.copy(output, source, temporary, sync, self._stop.requested)
            durable.rename(temporary, target)
            return target
        except BaseException as error:
            temporary.unlink(missing_ok=True)
            if isinstance(error, LostOutput) and not files.has_something(self._home.upload_dir):
                raise UnreadableOutput(
                    f"{self._home.upload_dir} is empty, as if its file system were not mounted"
                ) from error
            raise

    def _add(self, delivery: _Delivery, workunit: FinishedWorkunit, job: FinishedJob) -> None:
        delivery.lines[workunit.id] = task_folder.line_of(job)
        delivery.jobs.append(job.name)
        self._log.write(Level.DEBUG, f"[{workunit.name}] {job.reason or 'its result is handed over'}")

    def _record(self, delivery: _Delivery, sync: bool) -> None:
        if not delivery.lines:
            return
        if sync:
            files.sync_folder(delivery.batch.folder)
        delivery.batch.record(delivery.lines.values())
        for job in delivery.jobs:
            task_folder.remove_message(delivery.batch.folder, job)
        delivery.done += delivery.lines
        if delivery.name not in self._blocked:
            self._log.recovered(str(delivery.batch.folder))

    @contextlib.contextmanager
    def _writing(self, delivery: _Delivery) -> Iterator[None]:
        """Block a batch that cannot be written, so that the others can continue."""
        try:
            yield
        except OSError as error:
            if isinstance(error, FileNotFoundError) and self._is_removed(delivery.batch):
                delivery.done += delivery.lines
                delivery.lines.clear()
                return
            self._block(delivery, f"{delivery.batch.folder} cannot be written: {error.strerror}")

    def _block(self, delivery: _Delivery, message: str) -> None:
        self._blocked.add(delivery.name)
        self._log.fault(str(delivery.batch.folder), f"{message}; trying again")


def _batch_of(workunit: FinishedWorkunit) -> str:
    return batch_of(workunit.name) if _NAME.fullmatch(workunit.name) else ""
