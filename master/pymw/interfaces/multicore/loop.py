"""The thread of MulticoreInterface: reads from workers, watches them, and starts processes."""

from __future__ import annotations

import selectors
import socket
import sys
import threading
import time
import warnings
from contextlib import suppress

from pymw_worker.posix import census
from pymw_worker.posix.memory_watch import MemoryWatch

from pymw import terminal
from pymw.errors import InterfaceError
from pymw.interfaces.base import Listener, Task
from pymw.interfaces.multicore.process import Process
from pymw.interfaces.multicore.worker import Entry, Worker
from pymw.interfaces.multicore.worker_pool import Reports, WorkerPool
from pymw.interfaces.pool import batch as pool_batch
from pymw.interfaces.pool import logged
from pymw.system import doubts, thread_warnings

# Seconds between checks: while a task with a time limit is about to start, while tasks are short, while long
# ones run. If a process has ended, but its child keeps the socket open, only such a check notices it.
_SOON, _OFTEN, _SELDOM, _NEVER = 0.002, 0.02, 0.5, 3600.0
_LEAST_RANKING_PAUSE = 0.1  # seconds
_STUCK = 0.05  # seconds in one task, after which the tasks behind it are given to other workers
_SETTLED = 0.002  # seconds after which a worker has seen a limit that we wrote, or will see it
_LEAK = (
    "a worker process has grown by 300 MB and is replaced: the tasks may have a memory leak; look for "
    "variables and caches that grow with each task"
)


def _warn_of_leak() -> None:
    with suppress(UserWarning):  # if the program has made warnings errors
        warnings.warn(_LEAK, UserWarning, stacklevel=1)


class Loop:
    """Serves a pool until it is closed."""

    def __init__(self, pool: WorkerPool, listener: Listener, environment: dict[str, str]) -> None:
        self._pool = pool
        self._listener = listener
        self._environment = environment
        self._wake_reader, self._wake_writer = socket.socketpair()
        self._wake_reader.setblocking(False)
        self._wake_writer.setblocking(False)
        self._selector = selectors.DefaultSelector()
        self._selector.register(self._wake_reader, selectors.EVENT_READ)
        self._events: dict[Process, int] = {}  # events that the selector waits for
        self._wakes_at = 0.0  # when the thread next wakes without an event
        self._freed = False  # whether a worker can take more than before
        self._memory = MemoryWatch(self._process_ids)
        self._has_new_sizes = False  # whether tasks have run since the processes' memory was last ranked
        self._thread = threading.Thread(target=self._run, name="pymw multicore", daemon=True)
        self._thread.start()

    def feed(self) -> None:
        """Send tasks to the workers, after tasks were added or a process was killed."""
        with self._pool.lock:
            before = self._wakes_at
            refused = self._feed()
            must_wake = self._wakes_at < before
        if must_wake:
            self.wake()
        self._tell(refused)

    def _feed(self) -> Reports:
        """With the lock held: feed the pool, and make sure that the thread wakes in time."""
        pool = self._pool
        if pool.closed:
            return []
        refused = pool.feed()
        if any(worker.needs_the_loop for worker in pool.workers):
            pause = 0.0
        elif any(worker.batches for worker in pool.workers):
            pause = _SOON if any(worker.must_report_start for worker in pool.workers) else _OFTEN
        else:
            return refused
        self._wakes_at = min(self._wakes_at, time.monotonic() + pause)
        return refused

    def wake(self) -> None:
        """Make the thread look at the workers."""
        with suppress(OSError):  # it is full, or closed
            self._wake_writer.send(b".")

    def stop(self, timeout: float) -> None:
        """End the thread after the pool is closed."""
        self.wake()
        if self._thread is not threading.current_thread():
            self._thread.join(timeout)

    def let_go(self) -> None:
        """Close the files of the thread, which does not exist in this process."""
        self._selector.close()
        self._wake_reader.close()
        self._wake_writer.close()

    # Called in the thread.

    def _run(self) -> None:
        try:
            while not self._pool.closed:
                self._turn()
        except BaseException as error:
            if not self._pool.closed:
                doubts.log_exception("the multicore interface failed")
                message = (
                    f"the multicore interface failed: {type(error).__name__}: {error}; create a new master"
                )
                failure = InterfaceError(message, repr(error))
                failure.__cause__ = error
                with self._pool.lock:
                    lost = self._pool.fail(failure)
                self._tell(lost)
        self.let_go()

    def _turn(self) -> None:
        """Check the workers if it is time to, and wait for the next event."""
        self._see_to_workers()  # its locals, which hold values, are freed before we wait
        pause = min(self._rank_memory(), self._wakes_at - time.monotonic())
        for key, events in self._selector.select(max(0.0, pause)):
            if key.data is None:
                with suppress(BlockingIOError):
                    self._wake_reader.recv(4096)
            else:
                self._serve(key.data, events)
                self._has_new_sizes = True

    def _rank_memory(self) -> float:
        """Let Linux kill the processes first that hold much memory; return the seconds until that is due."""
        is_busy = any(worker.batches for worker in self._pool.workers)
        if not (is_busy or self._has_new_sizes):
            return _NEVER
        self._memory.look()  # only the kernel ends a task here
        self._has_new_sizes = is_busy or not self._memory.is_ranked
        return max(_LEAST_RANKING_PAUSE, float(self._memory.pause()))

    def _process_ids(self) -> list[int]:
        """Return the ids of the pool's processes, and of all that their tasks have started."""
        with self._pool.lock:
            pids = [worker.process.pid for worker in self._pool.workers if worker.process is not None]
        return list(census.with_descendants(pids))

    def _see_to_workers(self) -> None:
        pool = self._pool
        begun: list[tuple[Task, str]] = []
        ended: Reports = []
        with pool.lock:
            if pool.closed:
                return
            now = time.monotonic()
            if now >= self._wakes_at:
                self._wakes_at = now + self._look(now, begun, ended)
                ended += self._feed()
            self._register()
            wanted = [worker for worker in pool.workers if worker.is_wanted and worker.process is None]
            freed, self._freed = self._freed, False
        self.show()
        self._tell(ended, begun, freed)
        for worker in wanted:
            self._start(worker)

    def show(self) -> None:
        """Show the output and logs of tasks, before their ends are reported."""
        while self._pool.printed:
            kind, data = self._pool.printed.popleft()
            try:
                if kind == pool_batch.LOGGED:
                    logged.handle(data)
                else:
                    stream = sys.stdout if kind == pool_batch.PRINTED[0] else sys.stderr
                    terminal.show(stream, data.decode("utf-8", "replace"))
            except Exception:  # from one of the program's handlers
                doubts.log_exception("cannot show the output of a task")
        if self._pool.has_leaked and self._pool.settings.warns_of_leaks:
            self._pool.settings.warns_of_leaks = False
            thread_warnings.give(_warn_of_leak)

    def _tell(self, ended: Reports, begun: list[tuple[Task, str]] | None = None, freed: bool = False) -> None:
        """Report to the listener, which calls functions of the program that may raise any exception."""
        try:
            for task, worker in begun or ():
                self._listener.started(task, worker)
            if ended:
                self._listener.ended(ended)
            elif freed:
                self._listener.room_again()
        except BaseException:
            doubts.log_exception("a callback at the end of a task failed")

    # Sockets and processes.

    def _register(self) -> None:
        """With the lock held: register what to send and receive with the selector."""
        for worker in self._pool.workers:
            process = worker.process
            if process is None or process.cut_at is not None:
                continue
            events = selectors.EVENT_READ | (selectors.EVENT_WRITE if process.connection.is_sending else 0)
            if process not in self._events:
                self._selector.register(process.connection, events, worker)
            elif self._events[process] != events:
                self._selector.modify(process.connection, events, worker)
            self._events[process] = events

    def _forget(self, process: Process) -> None:
        """Stop listening to a process."""
        if self._events.pop(process, None) is not None:
            self._selector.unregister(process.connection)

    def _start(self, worker: Worker) -> None:
        """Start a process for a worker, which takes a few milliseconds."""
        pool = self._pool
        process = None
        ended: Reports = []
        try:
            process = Process(self._environment, pool.settings, worker.card)
        except Exception as error:  # including errors from pickling the initializer's arguments
            how = f"could not be started ({error or type(error).__name__})"
        with pool.lock:
            if not pool.closed:
                if process is not None:
                    worker.take_process(process)
                    process = None
                    self._wakes_at = time.monotonic()  # to listen to it, even if it gets no task
                else:
                    ended = pool.take_failure(worker, how, "")
                ended += self._feed()
        if process is not None:  # closed meanwhile
            process.wait(0)
            process.close()
        self._tell(ended)

    def _serve(self, worker: Worker, events: int) -> None:
        """Read from a worker, and send it as much as it can take."""
        ended: Reports = []
        with self._pool.lock:
            process = worker.process
            if process is None or self._pool.closed:
                return
            if events & selectors.EVENT_WRITE:
                process.connection.push()
            if events & selectors.EVENT_READ:
                self._read(worker, process, ended)
            ended += self._feed()
        self.show()
        self._tell(ended, freed=True)

    def _read(self, worker: Worker, process: Process, ended: Reports) -> None:
        """Process the messages of a process."""
        try:
            for message in process.connection.receive():
                if message is not None:
                    ended += self._pool.take_message(worker, message)
                    continue
                process.cut_at = self._wakes_at = time.monotonic()
        except Exception:  # a task has written to the socket, or there is not enough memory for a message
            doubts.log_exception(f"{worker.name} sent an invalid message and is being replaced")
            process.kill()
            process.cut_at = self._wakes_at = time.monotonic()
        if process.cut_at is not None:
            self._forget(process)

    # Checking workers.

    def _look(self, now: float, begun: list[tuple[Task, str]], ended: Reports) -> float:
        """Check all workers; return the seconds until the next check."""
        pool = self._pool
        pause = _NEVER
        for worker in pool.workers:
            process = worker.process
            if process is None or (process.cut_at is None and not worker.batches and not worker.is_worn):
                continue
            if process.is_over:
                if process.cut_at is None:  # a child of the task keeps the socket open
                    self._read(worker, process, ended)
                self._forget(process)
                ended += pool.take_death(worker, process)
                self._freed = True
                process.close()
            elif process.cut_at is not None or process.kill_at is not None:
                pause = min(pause, _SOON if process.kill_at is None else _OFTEN)
            elif worker.batches:
                pause = min(pause, self._look_at(worker, process, now, begun, ended))
            else:
                self._forget(process)
                pool.retire(worker)
                self._freed = True
        return min(pause, pool.end_leaving(now))

    def _look_at(
        self, worker: Worker, process: Process, now: float, begun: list[tuple[Task, str]], ended: Reports
    ) -> float:
        """Check a worker that has tasks."""
        entry = worker.current()
        if entry is None:
            return _SOON if worker.must_report_start else _OFTEN
        if not entry.wanted:
            process.was_killed = True
            process.kill()
            return _SOON
        if not entry.told:
            entry.told = True
            begun.append((entry.task, worker.name))
        if worker.seen[0] != entry.position:
            worker.seen = (entry.position, now)
        if now - worker.seen[1] <= _STUCK:
            return _OFTEN
        reports = process.state.reports()
        self._read(worker, process, ended)  # the output of tasks comes before their values
        ended += self._pool.take_early(worker, reports)
        if worker.current() is not entry or process.cut_at is not None:
            return _SOON
        return self._requeue_waiting_tasks(worker, entry)

    def _requeue_waiting_tasks(self, worker: Worker, entry: Entry) -> float:
        """Give the tasks behind a long one to other workers; return the seconds until the next check."""
        position = entry.position
        if not any(other.position > position for batch in worker.batches for other in batch.open()):
            return _SELDOM
        if not worker.limited:
            worker.limit(position + 1)
            return _SETTLED
        # The worker was at this task before we set the limit, and still is: it has seen it, or will.
        self._pool.give_back(worker, position + 1)
        return _OFTEN
