"""One worker of MulticoreInterface, and how many tasks it gets at a time.

It stays when its process is replaced.
"""

from __future__ import annotations

import pickle
from collections.abc import Collection, Mapping
from typing import Any

from pymw_packager.temporary_folder import TemporaryFolder
from pymw_worker.formats import bundle, container

from pymw.errors import InterfaceError
from pymw.interfaces.base import Task
from pymw.interfaces.multicore.bundle_files import BundleFiles
from pymw.interfaces.multicore.process import Process
from pymw.interfaces.pool import output_files, source_variables
from pymw.interfaces.pool.code import BundleFile
from pymw.interfaces.pool.shared import NO_LIMIT
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks.ending import Ending
from pymw.tasks.pace import Pace

BATCH = 0.03  # seconds of work in a batch, which make its overhead (some 0.5 ms) negligible
SHORT = 0.1  # seconds: a worker with a longer batch gets no second one, which would have to wait
TINY = 0.0005  # seconds of work that are not worth sharing between workers
_MAX_BATCH = 4096  # tasks
_KEPT = 10_000  # functions whose times are kept
_WITHIN = 0.1  # share of its time limit that a task may take and still be in a batch with others


class Entry:
    """A task of the interface.

    Attributes:
        number: Its position in the order of arrival.
        batch: Its batch; None while it waits.
        position: Its position among its worker's tasks.
        told: Whether the listener knows that it has started.
        worker: The name of the worker that must run it; None for any.
        is_special: Whether some workers cannot run it, or not at every moment.
        late: How it ends, once it has exceeded its time limit.
        cards: As LocalCards.of returns them, if it needs one.
    """

    def __init__(self, task: Task, number: int, cards: Mapping[int, Any] | None = None) -> None:
        self.task = task
        self.number = number
        self.batch: Batch | None = None
        self.position = -1
        self.told = False
        self.wanted = True
        self.late: Ending | None = None
        self.cards = cards
        self.worker: str | None = None if cards else task.worker
        options = task.options
        self.is_special = (
            options.fresh or options.timeout is not None or task.worker is not None or bool(cards)
        )


class Batch:
    """Tasks that were sent together, from the position `first` on, and estimated to take `seconds`.

    It holds the files of the bundles whose digests are `held` (BundleFiles).
    """

    def __init__(self, first: int, entries: list[Entry], seconds: float, held: Collection[str]) -> None:
        self.first = first
        self.entries = entries
        self.seconds = seconds
        self.held = held
        for position, entry in enumerate(entries, first):
            entry.batch, entry.position, entry.told = self, position, False

    def at(self, position: int) -> Entry | None:
        """Return the task at a position, if it is in this batch."""
        index = position - self.first
        return self.entries[index] if 0 <= index < len(self.entries) else None

    def open(self) -> list[Entry]:
        """Return the tasks that this batch still has to run."""
        return [entry for entry in self.entries if entry.batch is self]


class TaskTimes:
    """Learns how long tasks take, by the digest of their function's bundle."""

    def __init__(self) -> None:
        self._paces: dict[str, Pace] = {}
        self._batches = Pace(memory=1)  # of all functions, as a batch may mix them; only limits growth
        self.typical = 1  # how many tasks of the most recent kind form a batch

    def seconds(self, task: Task) -> float | None:
        """Return the estimated seconds of a task.

        None if it must run in a separate batch: it may take long, or has a time limit.
        """
        if task.bundle is None or task.options.fresh:
            return None
        pace, limit = self._paces.get(task.bundle.digest), task.options.timeout
        return pace.seconds if pace and (limit is None or pace.seconds <= _WITHIN * limit) else None

    def most(self) -> int:
        """Return the maximum number of tasks in a batch: not many more than in the last one."""
        return min(_MAX_BATCH, self._batches.most)

    def note_batch(self, tasks: int) -> None:
        """Let batches grow after one with this many tasks. Those that print are reported one by one."""
        self._batches.note(max(1, tasks), 0.0)

    def learn(self, times: dict[str, list[float]]) -> None:
        """Learn from the seconds of tasks that have ended together, by the digest of their bundle."""
        if times:
            self._batches.note(sum(map(len, times.values())), sum(map(sum, times.values())))
        for digest, seconds in times.items():
            pace = self._paces.setdefault(digest, Pace(memory=0.5))
            pace.note(len(seconds), sum(seconds))
            self.typical = min(self.most(), pace.calls_in(BATCH))
        while len(self._paces) > _KEPT:
            del self._paces[next(iter(self._paces))]


class Worker:
    """A worker's name, its process (None if it has none now), and the batches of that process.

    All methods must be called with the pool's lock held.
    """

    def __init__(self, number: int, scratch: TemporaryFolder, files: BundleFiles) -> None:
        self.name = f"worker {number}"
        self.process: Process | None = None
        self.card: Any = None  # the graphics card that its next process gets, if any
        self.is_wanted = False  # whether to start a process
        self.is_worn = False  # whether to replace the process, for a task that needs a fresh one
        self.batches: list[Batch] = []
        self.facts: dict[str, str] = {}
        self.broken: InterfaceError | None = None  # why its process is ending, if the initializer has failed
        self.limited = False
        self.seen = (-1, 0.0)  # position, and since when
        self.failures = 0  # consecutive processes that ended before starting a task
        self._scratch = scratch
        self._files = files
        self._next = 0  # position of the next task; continues across processes
        self._known: set[str] = set()

    def take_process(self, process: Process) -> None:
        """Use this process from now on."""
        self.process = process
        self.is_wanted = False

    def drop_process(self) -> list[Entry]:
        """Remove the process; return its unfinished tasks."""
        left = [entry for batch in self.batches for entry in batch.open()]
        self.process = None
        while self.batches:
            self.drop_batch()
        self.facts = {}
        self.limited = self.is_worn = False
        self._known = set()
        return left

    def drop_batch(self) -> Batch:
        """Remove its first batch, and return it."""
        batch = self.batches.pop(0)
        self._files.release(batch.held)
        return batch

    def send(self, entries: list[Entry], seconds: float, at_start: Mapping[str, str]) -> None:
        """Send a batch to its process. Raises OSError without space for temporary files.

        `at_start` are the program's environment variables from which those of the process were made.
        """
        assert self.process is not None
        held: dict[str, BundleFile] = {}
        try:
            message, digests = self._message_for(entries, held, at_start)
        except BaseException:
            self._files.release(held)
            raise
        self.batches.append(Batch(self._next, entries, seconds, list(held)))
        self._next += len(entries)
        self._known.update(digests)
        self.process.served += 1
        self.process.connection.send(message)

    def _message_for(
        self, entries: list[Entry], held: dict[str, BundleFile], at_start: Mapping[str, str]
    ) -> tuple[bytes, Collection[str]]:
        """Return a batch as its process reads it, and the digests of the bundles in it. Raises OSError.

        Adds the bundles' files that it holds to `held`, by their digests.
        """
        assert self.process is not None
        bundles, tasks, scratch = {}, [], None
        for entry in entries:
            code, call = entry.task.bundle, entry.task.call
            assert code is not None
            if self._files.is_for(code) and code.digest not in held:
                held[code.digest] = self._files.hold(code)
            if code.digest not in self._known and code.digest not in bundles:
                bundles[code.digest] = held.get(code.digest) or code.local
                if _unpacks(code):
                    scratch = self.process.folder_in(self._scratch.path)
            wanted = output_files.wanted_of(entry.task) if entry.task.options.outputs else None
            changed = source_variables.changes(at_start, entry.task.variables)
            for name in self.process.variables_of_card:
                changed.pop(name, None)
            tasks.append((code.digest, call, wanted, changed))
        return pickle.dumps((self._next, bundles, scratch, tasks), pickle.HIGHEST_PROTOCOL), bundles

    def resend_code(self) -> None:
        """Send all code again, because the process has dropped functions."""
        self._known.clear()

    def at(self, position: int) -> Entry | None:
        """Return the task at a position, if this worker still has to run it."""
        for batch in self.batches:
            entry = batch.at(position)
            if entry is not None:
                return entry if entry.batch is batch and entry.position == position else None
        return None

    def current(self) -> Entry | None:
        """Return the current task of the process."""
        return self.at(self.process.state.position) if self.process is not None else None

    def limit(self, position: int) -> None:
        """Keep the process from starting tasks from this position on, until it has returned its batches."""
        assert self.process is not None
        self.limited = True
        self.process.state.limit = position

    def unlimit(self) -> None:
        """Remove the limit after all batches have been returned."""
        if self.limited and self.process is not None:
            self.limited = False
            self.process.state.limit = NO_LIMIT

    @property
    def needs_the_loop(self) -> bool:
        """Return whether a process must be started or replaced, or does not accept everything at once."""
        if self.process is None:
            return self.is_wanted
        return self.process.connection.is_sending or (self.is_worn and not self.batches)

    @property
    def must_report_start(self) -> bool:
        """Return whether the start of a task must be reported at once, to measure a time limit."""
        return any(
            entry.task.options.timeout and not entry.told
            for batch in self.batches
            if len(batch.entries) == 1
            for entry in batch.entries
        )


def _unpacks(code: CodeBundle) -> bool:
    """Return whether the bundle contains more than the function, so that the worker may have to unpack it."""
    return bool(code.large) or len(container.read(code.data, bundle.KIND).members) > 1
