"""Stages the files with a program's large data once, and lets the project and its volunteers delete them.

    for step in range(100):                        # 100 files, of which only the last few may stay
        gradients = pool.map(partial(gradient, weights), batches)
        weights = weights - sum(gradients)

The program releases the files that it has stopped using. If it then needs one again, it uses many in turn,
and keeps that much more from then on. These files are a cache: an embedded project and its volunteers delete
them when they need the room.

When the program releases a file, an embedded project deletes it, and tells its clients to. A stock server
tells them nothing, so there a file has a lifetime on the volunteer's computer, which each job renews. It is
short at first, and grows for as long as the program keeps using the file.
"""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import NamedTuple

from pymw_worker.stay import messages

from pymw.boinc.protocol.backend import Backend
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.jobs import STICKY_SECONDS
from pymw.files import publishing
from pymw.programs.large_data.blob_files import BlobFile

_FIRST_LIFETIME = 900  # seconds
_GROWTH = 4  # of the lifetime; large steps, because a stock server keeps a template for each kind of job
# A later round may need a file that no job names now. It stays at least until the idle files that were used
# later have this many times its size, or this many bytes more. So small files never displace a large one.
_TIMES_ITS_SIZE, _BYTES_MORE = 4, 1 << 30
_REMEMBERED = 10_000  # released files


class StagedFile(NamedTuple):
    """A file's name in the project, and the seconds for which volunteers keep it after a job; 0 for none."""

    name: str
    lifetime: int


@dataclass
class _File:
    """A file that the project has.

    Attributes:
        name, batch: Those under which it was staged.
        size: The bytes of its blobs.
        is_shared: Whether later jobs are likely to need it.
        since: When it was staged (monotonic).
        jobs: The jobs that name it; some may have ended.
    """

    name: str
    batch: str
    size: int
    is_shared: bool
    since: float
    jobs: set[str] = field(default_factory=set)


class _Unused(NamedTuple):
    """A file to release, with its name in tasks, and the bytes of the files that were used after it."""

    key: str
    file: _File
    newer_bytes: int


class StagedBlobs:
    """The files with the blobs of one program's jobs. Not thread-safe.

    Attributes:
        has_new: Whether a file was staged since the last `release_unused`, which may then find more.
    """

    def __init__(self, backend: Backend) -> None:
        self.has_new = False
        self._backend = backend
        self._files: dict[str, _File] = {}  # by their names in tasks, the least recently used first
        self._first_job = ""  # that has had any
        self._staged_bytes = 0  # of all files so far
        # For each released file: `_staged_bytes` at that time, less the bytes of the files used after it.
        self._released = OrderedDict[str, int]()
        self._cycle = 0  # the most bytes of other files that the program has used between two uses of one

    def stage(self, file: BlobFile, job: str, what: str) -> StagedFile:
        """Stage a file for a job, unless the project has it. `what` has the blobs, for a message.

        Raises PyMWError.
        """
        self._first_job = self._first_job or job
        staged = self._files.pop(file.name, None)
        if staged is None:
            staged = self._stage(file, job, what)
        else:
            staged.is_shared = True
        self._files[file.name] = staged
        staged.jobs.add(job)
        return StagedFile(staged.name, _lifetime(time.monotonic() - staged.since) if staged.is_shared else 0)

    def _stage(self, file: BlobFile, job: str, what: str) -> _File:
        for blob in file.blobs:
            publishing.refuse_own_keys(blob.data, what)
        name = self._backend.stage_blobs(b"".join(file.pieces(compress=True)), batch_of(job))
        self.has_new = True
        is_shared = self._seems_shared(file, job)
        if file.name in self._released:
            is_shared = True
            self._note_cycle(self._staged_bytes - self._released.pop(file.name))
        self._staged_bytes += file.size
        return _File(name, batch_of(job), file.size, is_shared, time.monotonic())

    def _seems_shared(self, file: BlobFile, job: str) -> bool:
        """Return whether later jobs are likely to need a file that has just been staged."""
        # Further calls may have been submitted during the staging.
        if file.is_shared or all(blob.is_shared for blob in file.blobs):
            return True
        # A worker that stays leaves a large shared file to its client, so a wrong guess would cost seconds.
        if self._backend.is_embedded and file.size > messages.MOST_FILES:
            return False
        # Nothing is known at the first call, but most programs give the same array to all of them.
        return job == self._first_job

    def _note_cycle(self, nbytes: int) -> None:
        if self._backend.is_embedded or nbytes <= _BYTES_MORE:  # on a stock server, nothing gives way
            self._cycle = max(self._cycle, nbytes)

    def release_unused(self, unfinished: Collection[str]) -> None:
        """Release the files that newer ones have displaced, unless one of these jobs names them.

        Raises PyMWError.
        """
        unused = self._unused(unfinished)
        self.has_new = False
        for batch in {each.file.batch for each in unused}:
            by_name = {each.file.name: each for each in unused if each.file.batch == batch}
            for name in self._backend.release_blobs(list(by_name), batch):
                self._forget(by_name[name])

    def _unused(self, unfinished: Collection[str]) -> list[_Unused]:
        unused = []
        idle_bytes = newer_bytes = 0
        for key, file in reversed(self._files.copy().items()):  # `stage_again` needs no lock
            file.jobs = {job for job in file.jobs if job in unfinished}
            least = min(_TIMES_ITS_SIZE * file.size, file.size + _BYTES_MORE)
            is_kept = file.is_shared and idle_bytes <= max(least, self._cycle)
            if not file.jobs and is_kept:
                idle_bytes += file.size
            elif not file.jobs:
                unused.append(_Unused(key, file, newer_bytes))
            newer_bytes += file.size
        return unused

    def _forget(self, unused: _Unused) -> None:
        self._files.pop(unused.key, None)
        self._released[unused.key] = self._staged_bytes - unused.newer_bytes
        if len(self._released) > _REMEMBERED:
            self._released.popitem(last=False)

    def stage_again(self) -> None:
        """Stage each file again on its next use, because the project may have removed it."""
        self._files.clear()


def _lifetime(age: float) -> int:
    lifetime = _FIRST_LIFETIME
    while lifetime < age:
        lifetime *= _GROWTH
    return min(lifetime, STICKY_SECONDS)
