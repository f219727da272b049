"""Remembers the code bundles and parcels that a program has staged, and releases those of long ago.

    for step in itertools.count():                 # each round's function has another variable
        results = master.map(simulate, seeds)

Unlike large data (blobs.py) these are usually small, so they are limited by their number.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable
from dataclasses import dataclass, field
from typing import Generic, TypeVar

from pymw.boinc.protocol.backend import Backend
from pymw.boinc.protocol.job_names import batch_of

T = TypeVar("T")
MOST_IDLE = 200  # files that no unfinished job names, and that later jobs may need again
_LEAST_USES = 100  # between two looks at all files


@dataclass
class _File(Generic[T]):
    """A staged file.

    Attributes:
        name, batch: Those under which it was staged.
        staged: What its caller keeps of it; None if the project may have removed it.
        jobs: The jobs that name it; some may have ended.
    """

    name: str
    batch: str
    staged: T | None
    jobs: set[str] = field(default_factory=set)


class StagedFiles(Generic[T]):
    """One kind of a program's staged files. Only the thread that makes jobs may use it."""

    def __init__(self, backend: Backend, name_of: Callable[[T], str]) -> None:
        """`name_of` returns a staged file's name in the project."""
        self._backend = backend
        self._name_of = name_of
        self._files: dict[Hashable, _File[T]] = {}  # the least recently used first
        self._uses_until_look = _LEAST_USES

    @property
    def is_due(self) -> bool:
        """Whether enough jobs were made to be worth a call of `release_unused`."""
        return self._uses_until_look <= 0

    def use(self, key: Hashable, job: str, stage: Callable[[], T]) -> T:
        """Return a file for a job. Unless the project has it, call stage(), and raise what that raises."""
        file = self._files.get(key)
        if file is not None and file.staged is not None:
            staged = file.staged
        else:
            staged = stage()
            file = _File(self._name_of(staged), batch_of(job), staged, file.jobs if file else set())
        self._files.pop(key, None)
        self._files[key] = file
        file.jobs.add(job)
        self._uses_until_look -= 1
        return staged

    def release_unused(self, unfinished: Collection[str]) -> None:
        """Release the files that newer ones have displaced, unless one of these jobs names them.

        Raises PyMWError, OSError.
        """
        self._uses_until_look = max(_LEAST_USES, len(unfinished))
        for file in self._files.values():
            file.jobs = {job for job in file.jobs if job in unfinished}
        idle = [key for key, file in self._files.items() if not file.jobs]
        displaced = {key: self._files[key] for key in idle[:-MOST_IDLE]}
        kept_names = {file.name for key, file in self._files.items() if key not in displaced}
        for file in displaced.values():
            file.staged = None  # after an error, the project may or may not have it
        for batch in {file.batch for file in displaced.values()}:
            names = {file.name for file in displaced.values() if file.batch == batch} - kept_names
            gone = kept_names.union(self._backend.release_blobs(sorted(names), batch))
            for key, file in displaced.items():
                if file.batch == batch and file.name in gone:
                    del self._files[key]

    def stage_again(self) -> None:
        """Stage each file again on its next use, because the project may have removed it."""
        for file in list(self._files.values()):
            file.staged = None
