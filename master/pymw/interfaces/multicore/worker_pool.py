"""The workers of MulticoreInterface: decides which one gets which tasks, and records how the tasks ended.

All state is changed here, under one lock, by short methods that never wait and never call the listener. Their
callers start processes and call the listener without holding the lock.
"""

from __future__ import annotations

import heapq
import pickle
import threading
import time
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import count
from typing import Any

from pymw_packager.temporary_folder import TemporaryFolder

from pymw.errors import InterfaceError
from pymw.interfaces.base import Task
from pymw.interfaces.multicore.bundle_files import BundleFiles
from pymw.interfaces.multicore.launching import ProcessOptions
from pymw.interfaces.multicore.process import Process
from pymw.interfaces.multicore.worker import BATCH, SHORT, TINY, Entry, TaskTimes, Worker
from pymw.interfaces.pool import batch as pool_batch
from pymw.interfaces.pool import call as pool_call
from pymw.interfaces.pool import shared
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_TRIES = 3  # consecutive processes that may end before one has started a task
_GRACE = 5.0  # seconds for an idle process to end by itself
_PAUSE = 0.02  # seconds between checks whether it has
_SHOWN = (*pool_batch.PRINTED, pool_batch.LOGGED)  # kinds of messages that are not for the master
_REMEDY = "free memory, raise the limit on processes (ulimit -u), or use fewer workers"

Reports = list[tuple[Task, Ending]]


class WorkerPool:
    """Gives tasks to workers in batches, and collects how they ended.

    All methods, and those of the workers, must be called with the lock held.

    Attributes:
        lock: The lock.
        entries: The unfinished tasks.
        waiting: How many of them are not in a batch.
        leaving: Processes that were asked to end, and the monotonic times at which they are killed.
        printed: Output and logs of tasks, if the program shows them: kind of message, and data.
        variables: The program's environment variables from which those of the processes are made.
        has_leaked: Whether a process has grown too much.
    """

    def __init__(self, workers: int) -> None:
        self.lock = threading.RLock()
        self.scratch = TemporaryFolder(at_once=True)  # for files that functions bring with them
        files = BundleFiles(self.scratch, workers)
        self.workers = [Worker(number, self.scratch, files) for number in range(1, workers + 1)]
        self.times = TaskTimes()
        self.entries: dict[Task, Entry] = {}
        self.waiting = 0
        self.leaving: list[tuple[float, Process]] = []
        self.printed: deque[tuple[bytes, bytes]] = deque()
        self.settings = ProcessOptions()
        self.variables: Mapping[str, str] = {}
        self.has_leaked = self.closed = False
        self.failure: InterfaceError | None = None  # why it closed, if that was not intended
        # A heap by priority and number; cancelled tasks stay until their turn.
        self._backlog: list[tuple[float, int, Entry]] = []
        self._numbers = count()
        self._uses_cards = False

    def add(self, tasks: list[Task], cards: Mapping[Task, Mapping[int, Any]]) -> None:
        """Queue tasks. Those that need a graphics card are in `cards`, as LocalCards.of returns them."""
        for task in tasks:
            entry = self.entries[task] = Entry(task, next(self._numbers), cards.get(task) if cards else None)
            self._put(entry)
        self._uses_cards |= bool(cards)

    def waiting_for_cards(self) -> int:
        """Return how many of the waiting tasks need a graphics card."""
        return sum(bool(each.cards and each.wanted) for *_, each in self._backlog) if self._uses_cards else 0

    def drop(self, task: Task) -> None:
        """Forget a task; if it is running, kill its process, which is replaced when there is more work."""
        entry = self.entries.pop(task, None)
        if entry is None:
            return
        entry.wanted = False
        if entry.batch is None:
            self.waiting -= 1
            return
        for worker in self.workers:
            if worker.process is not None and worker.current() is entry:
                worker.process.was_killed = True
                worker.process.kill()

    def time_out(self, task: Task, end: Ending) -> bool:
        """Ask the process that runs a task to end; return False if no process runs it."""
        entry = self.entries.get(task)
        for worker in self.workers:
            if entry is not None and worker.process is not None and worker.current() is entry:
                worker.limit(entry.position + 1)  # the signal must not reach the next task
                if worker.current() is entry:
                    entry.late = end
                    worker.process.terminate()
                    return True
        return False

    def close(self) -> list[Process]:
        """Accept nothing more, and kill the processes that have a task. Return all that are still ending."""
        self.closed = True
        self.entries.clear()
        self._backlog.clear()
        self.waiting = 0
        processes = [process for _, process in self.leaving]
        self.leaving = []
        for worker in self.workers:
            process = worker.process
            worker.is_wanted = False
            if process is not None:
                if any(batch.open() for batch in worker.batches):  # a batch ends after its last report
                    process.kill()
                else:
                    process.let_end()
                processes.append(process)
                worker.drop_process()
        return processes

    def let_go(self) -> None:
        """Close the connections to the processes, which belong to the parent of this process."""
        self.lock = threading.RLock()  # another thread of the parent may have held it
        self.closed = True
        for process in [worker.process for worker in self.workers if worker.process is not None]:
            process.let_go()
        self.scratch.forget()

    # Sending.

    def _put(self, entry: Entry) -> None:
        entry.batch = None
        self.waiting += 1
        heapq.heappush(self._backlog, (-entry.task.options.priority, entry.number, entry))

    def free(self, worker: Worker) -> int:
        """Return how many batches a worker can take: two if they are short, so that it is never idle."""
        if worker.limited or worker.is_worn or len(worker.batches) > 1:
            return 0
        if self.settings.max_tasks:  # nothing may wait behind a task that turns out to be long
            return 0 if worker.batches else 1
        if not worker.batches:
            return 2 if self.times.typical > 1 else 1
        return 1 if worker.batches[0].seconds <= SHORT else 0

    def feed(self) -> Reports:
        """Send tasks to the processes, and request more processes if there are too few.

        Returns reports of tasks that cannot be sent.
        """
        refused: Reports = []
        for _ in range(2):  # a process has at most two batches
            # A process with a graphics card comes last, because an ordinary task would replace it.
            for worker in sorted(self.workers, key=lambda each: (len(each.batches), bool(each.card))):
                if not self.waiting:
                    return refused
                if worker.process is None:
                    worker.is_wanted = worker.failures < _TRIES
                elif self.free(worker):
                    entries, seconds = self._next_batch(worker)
                    refused += self._send(worker, entries, seconds) if entries else []
        return refused

    def _send(self, worker: Worker, entries: list[Entry], seconds: float) -> Reports:
        try:
            worker.send(entries, seconds, self.variables)
            if worker.process is not None and worker.process.served == self.settings.max_tasks:
                worker.is_worn = True
        except (OSError, MemoryError) as error:
            message = f"tasks cannot be sent to a worker process: {error or type(error).__name__}"
            return self._refuse(entries, InterfaceError(message, repr(error)))
        return []

    def _next_batch(self, worker: Worker) -> tuple[list[Entry], float]:
        """Take the next batch for this worker from the backlog; return it, and its estimated time."""
        backlog = self._backlog
        chosen: list[Entry] = []
        others = []  # tasks that must wait for another worker
        share = max(1, self.waiting // (2 * len(self.workers)))  # so that all end at about the same time
        most = 1 if self.settings.max_tasks else self.times.most()
        seconds = 0.0
        while backlog and len(chosen) < most and (len(chosen) < share or seconds < TINY):
            if worker.is_worn:
                break
            first = heapq.heappop(backlog)
            entry = first[2]
            if not entry.wanted:
                continue
            expected = self.times.seconds(entry.task)
            if (entry.is_special or worker.card) and not self._suits(worker, entry, expected is None):
                others.append(first)
            elif chosen and (expected is None or seconds + expected > BATCH):
                others.append(first)
                break
            else:
                chosen.append(entry)
                if expected is None:  # a task of unknown length is not batched, and counts as long
                    seconds += SHORT + 1
                    break
                seconds += expected
        for first in others:
            heapq.heappush(backlog, first)
        self.waiting -= len(chosen)
        return chosen, seconds

    def _suits(self, worker: Worker, entry: Entry, is_unmeasured: bool) -> bool:
        """Return whether a worker can run a task now."""
        options = entry.task.options
        if entry.worker not in (None, worker.name):
            return False
        card = entry.cards.get(self.workers.index(worker)) if entry.cards else None
        if entry.cards and card is None:
            return False
        if card is not worker.card:
            # Drivers read their variables once, so only a new process can have another card, or none.
            worker.card, worker.is_worn = card, True
            return False
        if options.fresh and worker.process is not None and worker.process.served:
            # Replace one process, unless another one is about to be replaced.
            if not any(other.is_worn or other.is_wanted for other in self.workers):
                worker.is_worn = True
            return False
        return not (worker.batches and (options.fresh or (is_unmeasured and options.timeout is not None)))

    # Receiving.

    def take_message(self, worker: Worker, message: bytearray) -> Reports:
        """Process a message from a worker. Return how tasks have ended."""
        view = memoryview(message)
        kind = bytes(view[:1])
        if kind in _SHOWN:
            self.printed.append((kind, bytes(view[1:])))
            return []
        if kind == pool_batch.FACTS:
            card = worker.process and worker.process.card
            worker.facts = {**pickle.loads(view[1:]), **(card.facts() if card else {})}
            return []
        if kind == pool_batch.BROKEN:  # it ends by itself, after sending what it has put into queues
            reason = bytes(view[1:]).decode("utf-8", "replace")
            worker.broken = InterfaceError(f"the initializer failed in a worker process: {reason}")
            return []
        reports = self._take_reports(worker, view[1:])
        if kind == pool_batch.REPORTS:
            return reports
        if kind == pool_batch.MISSING:
            worker.resend_code()
        self._end_batch(worker)
        return reports

    def _end_batch(self, worker: Worker) -> None:
        """Queue the tasks that a worker's first batch has not run, and check whether its process is worn."""
        for other in self.workers:  # there is enough memory again
            other.failures = 0
        done = worker.drop_batch()
        unfinished = done.open()
        self.times.note_batch(len(done.entries) - len(unfinished))
        for entry in unfinished:
            if entry.wanted:
                self._put(entry)
        if not worker.is_worn and worker.process is not None and worker.process.has_grown():
            worker.is_worn = self.has_leaked = True
        if not worker.batches:
            worker.unlimit()
            worker.is_worn = worker.is_worn or any(entry.task.options.fresh for entry in done.entries)

    def take_last_output(self, process: Process) -> None:
        """Take what a process has printed while the pool was being closed."""
        with suppress(MemoryError, OverflowError):  # a task has written to the socket
            for message in process.connection.receive():
                if message is not None and message[:1] in _SHOWN:
                    self.printed.append((bytes(message[:1]), bytes(message[1:])))

    def take_early(self, worker: Worker, reports: bytes) -> Reports:
        """Take reports that the process has not sent yet, because it is busy with a long task, or dead."""
        return self._take_reports(worker, memoryview(reports))

    def _take_reports(self, worker: Worker, reports: memoryview) -> Reports:
        ended: Reports = []
        times: dict[str, list[float]] = {}
        for position, report in shared.unpack(reports):
            entry = worker.at(position)
            if entry is None:  # it was taken early
                continue
            entry.batch = None
            end = pool_call.ending_of(report, worker.facts)
            if entry.late is not None and worker.process is not None:  # its handler of SIGTERM has ended it
                end = replace(entry.late, stdout=end.stdout, stderr=end.stderr, records=end.records)
                worker.process.was_killed = True
                worker.process.kill()
            elif entry.task.bundle is not None:
                times.setdefault(entry.task.bundle.digest, []).append(end.elapsed or 0.0)
            if entry.wanted and self.entries.pop(entry.task, None) is entry:
                entry.task.worker = worker.name
                ended.append((entry.task, end))
        self.times.learn(times)
        return ended

    def give_back(self, worker: Worker, position: int) -> None:
        """Return a worker's tasks from this position on to the queue, because it will not start them."""
        for batch in worker.batches:
            for entry in batch.open():
                if entry.position >= position and entry.wanted:
                    self._put(entry)
        self.times.typical = 1

    # Deaths.

    def take_death(self, worker: Worker, process: Process) -> Reports:
        """Handle the end of a worker's process: its current task fails, its other tasks run again."""
        if worker.broken is not None:
            return self.fail(worker.broken)
        ended = self.take_early(worker, process.state.reports())
        had_work = bool(worker.batches)
        guilty = worker.current()
        if guilty is not None and process.was_killed and guilty.late is None:
            guilty = None
        how, output, records = process.how(), process.last_words(), process.state.records
        for entry in worker.drop_process():
            if entry is not guilty and entry.wanted:
                self._put(entry)
        if guilty is not None and guilty.wanted:
            self.entries.pop(guilty.task, None)
            ended.append((guilty.task, _death(guilty, how, output, records)))
        if guilty is not None or process.was_killed:
            worker.failures = 0
        elif had_work:
            ended += self.take_failure(worker, how, output[1])
        return ended

    def take_failure(self, worker: Worker, how: str, details: str) -> Reports:
        """Handle a process that could not be started, or that ended before it started a task.

        Ends the waiting tasks if this happens to all processes.
        """
        worker.failures += 1
        if worker.failures < _TRIES or any(other.process is not None for other in self.workers):
            worker.is_wanted = bool(self.waiting) and worker.failures < _TRIES
            return []
        last = details.strip().rpartition("\n")[2]
        message = f"cannot keep a worker process running: the last one {how}"
        message += f" ({last})" if last else f"; {_REMEDY}"
        return self.refuse_all(InterfaceError(message, details))

    def refuse_all(self, error: InterfaceError) -> Reports:
        """End all waiting tasks."""
        for worker in self.workers:
            worker.failures = 0
            worker.is_wanted = False
        lost = [entry for _, _, entry in self._backlog if entry.wanted]
        self._backlog.clear()
        self.waiting = 0
        return self._refuse(lost, error)

    def _refuse(self, lost: list[Entry], error: InterfaceError) -> Reports:
        for entry in lost:
            self.entries.pop(entry.task, None)
        return [(entry.task, Ending(ending.REFUSED, message=str(error), error=error)) for entry in lost]

    def fail(self, error: InterfaceError) -> Reports:
        """Close permanently, and end all tasks with this error."""
        self.failure = error
        lost = self._refuse(list(self.entries.values()), self.failure)
        for process in self.close():
            process.wait(0)
            process.close()
        return lost

    def end_leaving(self, now: float) -> float:
        """Close processes that have ended by themselves; return the seconds until the next check."""
        remaining = []
        for deadline, process in self.leaving:
            if now > deadline:
                process.kill()
            if process.is_over:
                process.close()
            else:
                remaining.append((deadline, process))
        self.leaving = remaining
        return _PAUSE if remaining else 3600.0

    def retire(self, worker: Worker) -> None:
        """Let an idle process end; it is replaced when there is work."""
        assert worker.process is not None
        worker.process.let_end()
        self.leaving.append((time.monotonic() + _GRACE, worker.process))
        worker.drop_process()


def _death(entry: Entry, how: str, output: tuple[str, str], records: bytes) -> Ending:
    name = entry.task.work.name if entry.task.work is not None else "a task"
    end = entry.late or Ending(ending.DIED, message=f"the process that ran the task {name} {how}")
    return replace(end, stdout=output[0], stderr=output[1], records=records)
