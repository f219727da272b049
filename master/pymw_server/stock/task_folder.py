"""Reads and writes TASK_DIR, where pymw_assimilator puts the results of finished jobs for their programs.

    TASK_DIR/BATCH/             created by a program for its jobs, and removed when it has all results
        ended.jsonl             the journal: one line for each finished job; the first line of a job counts
        JOB.result  JOB.log     output files of the canonical result, which exist before the line does
        JOB.files               another one, if the task has output files
        said/JOB                messages of the running task (MessageFiles)
        JOB.replicas/COMPUTER   each computer's returned result, if too few agree
        bundles/NAME            an empty file for each code bundle in the project's download folder that this
                                batch needs: a bundle is removed when no batch needs it
        staging                 while jobs are submitted: their names, one on each line (staging.py)
    TASK_DIR/.lock              locked while bundles are staged or removed; created by pymw_setup

BATCH is a job's name up to the last underscore. If a batch has no folder, no program is waiting for its jobs.
A line of the journal is a JSON object with the fields of FinishedJob except the replicas. result and log tell
whether the file exists.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.backend import FinishedJob, Replica
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.errors import ProjectError
from pymw.system import files
from pymw.system.files import error_context
from pymw_packager import locks
from pymw_worker.system import durable
from pymw_worker.task_api import reports

JOURNAL, BUNDLES, LOCK = "ended.jsonl", "bundles", ".lock"
_LOCK_MODE = 0o666  # all users who can enter TASK_DIR can lock it
RESULT, LOG, FILES, REPLICAS = ".result", ".log", ".files", ".replicas"
_FIELDS: dict[str, Any] = {
    "name": str,
    "result": bool,
    "log": bool,
    "reason": str,
    "exit_status": (int, type(None)),
    "stderr": str,
    "cancelled": bool,
    "by": dict,
}

MESSAGES = "said"


@dataclass
class BatchFolder:
    """The folder of a batch.

    Attributes:
        folder: its path.
        read_to: the number of bytes of its journal that `poll` has read.
        seen: the jobs in these bytes.
    """

    folder: Path
    read_to: int = 0
    seen: set[str] = field(default_factory=set, repr=False)

    def exists(self) -> bool:
        """Return whether the folder exists, which means that its program needs it. Raises ProjectError."""
        with error_context(self.folder, "read"):
            try:
                self.folder.stat()
            except FileNotFoundError:
                return False
        return True

    def file(self, job: str, suffix: str) -> Path:
        """Return the path of a job's RESULT, LOG, FILES or REPLICAS."""
        return self.folder / (job + suffix)

    def replicas(self, job: str) -> tuple[Replica, ...]:
        """Return the computers' results for a job whose results do not agree. Raises OSError."""
        folder = self.file(job, REPLICAS)
        names = [path.name for path in folder.iterdir()] if folder.is_dir() else []
        return tuple(Replica(name, folder / name) for name in sorted(filter(str.isdecimal, names), key=int))

    def remove_files(self, job: str) -> None:
        """Remove the files of a job that its program has collected. Raises OSError."""
        with contextlib.suppress(PermissionError):  # asking again would not help
            for suffix in (RESULT, LOG, FILES):
                self.file(job, suffix).unlink(missing_ok=True)
        shutil.rmtree(self.file(job, REPLICAS), ignore_errors=True)

    def poll(self) -> list[FinishedJob]:
        """Return the jobs that have ended since the last call. Raises ProjectError."""
        with error_context(self.folder / JOURNAL, "read"):
            data = self._journal(self.read_to)
        self.read_to += len(data)
        finished = []
        for line in data.splitlines():
            job = self._read_line(line)
            if job is not None and job.name not in self.seen:
                self.seen.add(job.name)
                finished.append(job)
        return finished

    def recorded(self) -> set[str]:
        """Return the names of all jobs in the journal. Raises OSError."""
        jobs = map(self._read_line, self._journal(0).splitlines())
        return {job.name for job in jobs if job is not None}

    def record(self, lines: Iterable[bytes]) -> None:
        """Append lines to the journal, and wait until they are on the disk. Raises OSError."""
        path = self.folder / JOURNAL
        handle = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o666)
        try:
            end = os.lseek(handle, 0, os.SEEK_END)
            # An incomplete line of a killed writer must not corrupt the next one.
            torn = end > 0 and os.pread(handle, 1, end - 1) != b"\n"
            data = memoryview((b"\n" if torn else b"") + b"".join(lines))
            while data:
                data = data[os.write(handle, data) :]
            durable.sync_descriptor(handle)
        finally:
            os.close(handle)
        if end == 0:  # the file is new, so its name must reach the disk too
            files.sync_folder(self.folder)

    def _journal(self, start: int) -> bytes:
        """Return the complete lines after a position.

        The last line may be incomplete: it is being written, or its writer was killed.
        """
        try:
            with (self.folder / JOURNAL).open("rb") as journal:
                journal.seek(start)
                data = journal.read()
        except FileNotFoundError:
            return b""
        return data[: data.rfind(b"\n") + 1]

    def _read_line(self, line: bytes) -> FinishedJob | None:
        try:
            fields = json.loads(line)
        except (ValueError, RecursionError):
            return None  # an incomplete line of a killed writer; the complete one follows
        if not isinstance(fields, dict) or fields.keys() != _FIELDS.keys():
            return None
        if not all(isinstance(fields[name], kind) for name, kind in _FIELDS.items()):
            return None
        job, by = fields["name"], fields["by"]
        if batch_of(job) != self.folder.name or not all(isinstance(text, str) for text in by.values()):
            return None
        for name, suffix in (("result", RESULT), ("log", LOG)):
            fields[name] = self.file(job, suffix) if fields[name] else None
        disagreeing = () if fields["result"] else self.replicas(job)
        files = self.file(job, FILES)
        return FinishedJob(**fields, disagreeing=disagreeing, files=files if files.exists() else None)


def line_of(job: FinishedJob) -> bytes:
    """Return the journal's line for a job."""
    fields = {name: getattr(job, name) for name in _FIELDS}
    fields.update(result=job.result is not None, log=job.log is not None)
    return json.dumps(fields).encode("ascii") + b"\n"


@dataclass(frozen=True)
class TaskFolder:
    """A TASK_DIR."""

    path: Path

    def make(self) -> None:
        """Create the folder, if it does not exist. Raises ProjectError."""
        path = self.path / LOCK
        with error_context(self.path, "made"):
            self.path.mkdir(parents=True, exist_ok=True)
            if not path.exists():
                path.touch()
            if path.stat().st_uid == os.geteuid():
                path.chmod(_LOCK_MODE)

    def check(self) -> None:
        """Check that the folder exists and its file system is mounted. Raises ProjectError."""
        with error_context(self.path, "read"):
            try:
                (self.path / LOCK).lstat()
            except FileNotFoundError as error:
                raise ProjectError(
                    f"{self.path} is not a directory that pymw_setup has made, or its file system is not "
                    "mounted"
                ) from error

    def batch(self, name: str) -> BatchFolder:
        """Return the batch of this name, which may not exist."""
        return BatchFolder(self.path / name)

    def batches(self) -> list[str]:
        """Return the names of the batches with waiting programs."""
        return sorted(path.parent.name for path in self.path.glob(f"[!.]*/{BUNDLES}"))

    def create(self, name: str) -> BatchFolder:
        """Create the folder of a batch, with the permissions of TASK_DIR. Raises ProjectError."""
        self.check()  # otherwise it could be created in the mount point of a missing file system
        batch = self.batch(name)
        with error_context(batch.folder, "made"):
            folders = batch.folder, batch.folder / BUNDLES, batch.folder / MESSAGES
            for folder in folders:
                folder.mkdir(parents=True, exist_ok=True)
            mode = self.path.stat().st_mode & 0o7777
            for folder in folders:
                folder.chmod(mode)
        return batch

    def remove(self, name: str, drop: Callable[[str], None]) -> None:
        """Remove the folder of a batch, if it exists. Call it while `locked`. Raises OSError.

        Calls `drop` with the name of each code bundle that no other batch needs.
        """
        # It is renamed first, so that no process sees part of it, or writes into it.
        with contextlib.suppress(FileNotFoundError):
            durable.rename(self.path / name, self.path / f".removed-{name}")
        needed = {path.name for path in self.path.glob(f"[!.]*/{BUNDLES}/*")}
        # Include those that a killed program has renamed, but not removed.
        for folder in self.path.glob(".removed-*"):
            for bundle in {path.name for path in (folder / BUNDLES).glob("*")} - needed:
                drop(bundle)
            shutil.rmtree(folder, ignore_errors=True)

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Prevent other processes from staging or removing bundles in this block. Raises ProjectError."""
        self.check()
        path = self.path / LOCK
        with error_context(path, "opened"):
            try:
                handle = os.open(path, os.O_RDWR)  # NFS locks only writable files
            except PermissionError:  # an earlier pymw_setup created it for one user
                handle = os.open(path, os.O_RDONLY)
        try:
            locks.lock(handle)
            yield
        finally:
            os.close(handle)


def add_message(batch: Path, job: str, message: TaskMessages) -> None:
    """Add a message, if the program of a batch wants it. Raises OSError."""
    path = batch / MESSAGES / job
    if path.parent.is_dir():
        whole = task_messages.joined(_read(path) or TaskMessages(), message)
        files.write(path, [task_messages.text(whole).encode("ascii")], files.PUBLIC, sync=False)


def remove_message(batch: Path, job: str) -> None:
    """Remove the file of a job that has ended. Raises OSError."""
    (batch / MESSAGES / job).unlink(missing_ok=True)


def _read(path: Path) -> TaskMessages | None:
    try:
        return task_messages.read(path.read_text("ascii", "replace"), reports.MOST)
    except FileNotFoundError:
        return None


class MessageFiles:
    """Reads the messages of a batch's running tasks, for its program."""

    def __init__(self, batch: Path) -> None:
        self._folder = batch / MESSAGES
        self._seen: dict[str, int] = {}  # times of the files that have been read

    def poll(self) -> list[tuple[str, TaskMessages]]:
        """Return the combined messages of all tasks with new ones, with the jobs' names. Raises OSError."""
        messages = []
        try:
            with os.scandir(self._folder) as entries:
                times = {entry.name: entry.stat().st_mtime_ns for entry in entries}
        except FileNotFoundError:
            return []
        for job, time in times.items():
            if not job.endswith(".tmp") and self._seen.get(job) != time:
                message = _read(self._folder / job)
                messages += [(job, message)] if message else []
        self._seen = times
        return messages
