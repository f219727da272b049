"""The thread that saves the events of a run.

Events that arrive during a write are written together afterwards (group commit): the more there are, the less
each one costs. That includes the sync of the files that short calls have written. New tasks are written
when there is nothing more urgent.
"""

from __future__ import annotations

import math
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import replace

from pymw_worker import text
from pymw_worker.formats import outcome
from pymw_worker.system.syncing import Syncer

from pymw import results
from pymw.dispatching.dispatcher import Settled
from pymw.errors import RunError
from pymw.runs.record import TaskRecord, ending_row, task_row, times_row
from pymw.runs.store import HANDED, WAITING, Change, Changes, Row, Store
from pymw.system import interrupts
from pymw.tasks import ending

_NEW_AT_ONCE = 5000  # tasks that are written before checking for something more urgent


class _Batch:
    """The data of the next write."""

    def __init__(self) -> None:
        self.rows = Changes(list)
        # These become rows only when they are written, because a task may have got its first row by then.
        self.handed: list[tuple[TaskRecord, int]] = []
        self.ended: list[tuple[TaskRecord, Settled]] = []

    def __bool__(self) -> bool:
        return bool(self.handed or self.ended or any(self.rows.values()))


class Recorder:
    """Writes events from any thread to the store, in a separate thread."""

    def __init__(
        self,
        store: Store,
        kept: Callable[[list[Settled]], None],
        failed: Callable[[RunError, list[Settled]], None],
    ) -> None:
        """Start the thread.

        Args:
            kept: Called with ended tasks once they are on the disk.
            failed: Called once if writing becomes impossible, with the reason and the tasks whose endings are
                lost.
        """
        self.error: RunError | None = None
        self._store = store
        self._kept = kept
        self._failed = failed
        self._syncer = Syncer()
        self._lock = threading.RLock()  # a Condition reacquires an RLock without being interrupted
        self._change = interrupts.Condition(self._lock)
        self._written = interrupts.Condition(self._lock)
        self._new: deque[TaskRecord] = deque()
        self._batch = _Batch()
        self._round = 1  # the number of the batch that is being filled
        self._done = 0  # the last batch that is on the disk
        self._closing = False
        self._thread = threading.Thread(target=self._work, name="pymw recorder", daemon=True)
        self._thread.start()

    # Events. Any thread may call these methods.

    def write(self, *rows: tuple[Change, Row]) -> None:
        """Write these rows soon, in one transaction."""
        with self._lock:
            for change, row in rows:
                self._batch.rows[change].append(row)
            self._change.notify()

    def new(self, record: TaskRecord) -> None:
        """Write a task that the store does not have."""
        with self._lock:
            self._new.append(record)
            self._change.notify()

    def hand_over(self, tasks: list[tuple[TaskRecord, int]]) -> None:
        """Write that tasks go to the interface, with the attempts to add; wait until that is on the disk.

        Raises RunError.
        """
        with self._lock:
            self._batch.handed += tasks
            self._wait(self._round)

    def note(self, handles: list[tuple[TaskRecord, str]]) -> None:
        """Write the interface's handles; wait until they are on the disk. Raises RunError."""
        if not handles:  # an empty batch is never written, so the wait would have no end
            return
        with self._lock:
            self._batch.rows[Change.HANDLE] += [(handle, record.number) for record, handle in handles]
            self._wait(self._round)

    def flush(self) -> None:
        """Wait until all events so far are on the disk; return at once in `kept`. Raises RunError."""
        if threading.current_thread() is self._thread:
            return
        with self._lock:
            # The last batch may still be in progress, and new tasks are written a portion at a time.
            rounds = max(bool(self._batch), math.ceil(len(self._new) / _NEW_AT_ONCE))
            self._wait(self._round - 1 + rounds)

    def end(self, settled: list[tuple[TaskRecord, Settled]]) -> bool:
        """Write how tasks ended, and call `kept` later; return False if writing has become impossible."""
        with self._lock:
            if self.error:
                return False
            self._batch.ended += settled
            self._change.notify()
        return True

    def close(self) -> None:
        """Write the remaining events, and close the store. May be called twice, and by `kept`."""
        with self._lock:
            self._closing = True
            self._change.notify()
        if threading.current_thread() is not self._thread:
            self._thread.join()

    def _wait(self, mine: int) -> None:
        """With the lock held: wait until the batch with this number is on the disk."""
        self._change.notify()
        self._written.wait_for(lambda: self._done >= mine or self.error)
        if self._done < mine and self.error:
            raise RunError(str(self.error))  # a separate one for each thread: raising changes it

    # The thread.

    def _work(self) -> None:
        while self.error is None and (taken := self._next()) is not None:
            batch, new, number = taken
            try:
                self._sync_files(batch)
                self._store.write(self._changes(batch, new))
            except Exception as error:  # whatever it is, waiting threads must learn of it
                self._give_up(error, batch)
                with self._lock:  # the store must stay open: the interface asks it which work to keep
                    self._change.wait_for(lambda: self._closing)
                break
            with self._lock:
                self._done = number
                self._written.notify_all()
            if batch.ended:
                self._kept([settled for _, settled in batch.ended])
        self._store.close()

    def _next(self) -> tuple[_Batch, list[TaskRecord], int] | None:
        """Wait for the next data to write, and return it; None at the end."""
        with self._lock:
            while not (self._new or self._batch):
                if self._closing:
                    self.error = RunError("this master is closed, and so is its run")
                    self._written.notify_all()
                    return None
                self._change.wait()
            batch, self._batch = self._batch, _Batch()
            new = [self._new.popleft() for _ in range(min(len(self._new), _NEW_AT_ONCE))]
            number, self._round = self._round, self._round + 1
            return batch, new, number

    def _sync_files(self, batch: _Batch) -> None:
        """Put the files of a batch's calls on the disk. If that fails, so do the calls that wrote any."""
        paths = {path for _, (*_, end) in batch.ended for path in end.unsynced}
        try:
            if paths:
                self._syncer.sync_files(paths)
        except OSError as error:
            # Linux reports a failed write only once, so a second try could not tell whose file it was.
            batch.ended = [(record, _without_files(settled, error)) for record, settled in batch.ended]

    def _changes(self, batch: _Batch, new: list[TaskRecord]) -> Changes:
        changes = batch.rows
        for record, attempts in batch.handed:
            if record.arguments is None:
                changes[Change.HAND_OVER].append((attempts, record.number))
            else:  # it reached the interface before it was written
                changes[Change.NEW].append(task_row(record, HANDED, attempts))
        refused = [record for record, _ in batch.ended]  # tasks may end before they are handed over
        changes[Change.NEW] += [
            task_row(record, WAITING, 0) for record in refused + new if record.arguments is not None
        ]
        # A failure must not replace a value that the run has already.
        kept = [(record, end) for record, end in batch.ended if end[2] is None or not record.has_value]
        changes[Change.END] = [times_row(*ended) for ended in kept]
        changes[Change.ENDING] = [ending_row(*ended) for ended in kept]
        changes[Change.RELEASE] += [
            (record.number,) for record, end in batch.ended if end[2] and record.has_value
        ]
        return changes

    def _give_up(self, error: Exception, batch: _Batch) -> None:
        with self._lock:
            reason = error if isinstance(error, RunError) else RunError(f"the run cannot be written: {error}")
            self.error = reason
            lost = [settled for _, settled in batch.ended + self._batch.ended]
            self._written.notify_all()
        self._failed(reason, lost)


def _without_files(settled: Settled, error: OSError) -> Settled:
    """Return how a task has ended, given that the files of its batch could not be synced."""
    task, _, _, end = settled
    if not end.unsynced:
        return settled
    message = f"the task's files cannot be put on the disk: {text.reason(error)}"
    lost = replace(
        end, status=ending.UNRETURNABLE, data=None, value=None, type=outcome.BAD_FILES, message=message
    )
    return (task, None, results.failure(lost), lost)
