"""Tasks on any concurrent.futures.Executor: thread and process pools, loky, Dask, Parsl, executorlib, MPI."""

from __future__ import annotations

import concurrent.futures
import logging
import os
import pickle
import threading
import time
from collections import deque
from collections.abc import Sequence
from concurrent.futures import BrokenExecutor, Executor
from itertools import islice
from typing import Any

from pymw_packager.temporary_folder import TemporaryFolder

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import InterfaceError
from pymw.files import file_names
from pymw.future import Attempt
from pymw.interfaces import cores
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.own_processes import OwnProcesses
from pymw.interfaces.pool import call as pool_call
from pymw.interfaces.pool import here, output_files, reading
from pymw.interfaces.pool.code import Missing
from pymw.interfaces.pool.live import Files, TaskFeedback
from pymw.tasks import checks, ending
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending

_LARGE = 1 << 15  # bytes of a code bundle that is not sent with every task
# What Dask and Parsl raise when a worker has died; not imported, as neither may be there.
_DEATHS = {"ExecutorlibSocketError", "KilledWorker", "ManagerLost", "WorkerLost"}
_PAUSE = 1.0  # seconds between looks at a cluster, whose workers come and go
# Tasks for each worker that an adaptive cluster gets in advance. Dask adds a worker for every five seconds of
# work that it sees, and a map's tasks take a twentieth of a second or more: so the cluster at least doubles.
_BACKLOG = 200
# The cluster keeps each waiting task in memory, with a copy of the code if a new worker has lacked that.
_BACKLOG_BYTES = 1 << 28
_WARNING_DELAY = 10.0  # seconds without a worker until a warning
_NO_WORKERS = "the cluster has no workers: see what its batch system says about their jobs"

log = logging.getLogger("pymw")

EngineFuture = concurrent.futures.Future[Any]


class ExecutorInterface(Interface):
    """Runs tasks on an executor of another library, which stays open when this is closed.

    Each task is one call of the executor's submit. If the executor cannot stop a running task, its value is
    dropped. Threads of this program (ThreadPoolExecutor) use functions and arguments themselves, not copies,
    and their output is not captured, because threads share sys.stdout.

    If the executor breaks, its tasks fail with WorkerDied, and later ones with InterfaceError. The threads of
    one worker, as in Dask, share their current directory, so tasks with `files` or `outputs` take turns.
    With executorlib's `block_allocation=True`, a worker that dies may fail later tasks too.
    """

    kind_with_bundles = Interfaces.EXECUTOR
    must_start_early = True

    def __init__(self, executor: Executor, width: int | None = None) -> None:
        """Use an executor that runs `width` tasks at once; None keeps asking it. Raises InterfaceError."""
        if not callable(getattr(executor, "submit", None)):
            raise InterfaceError(f"{executor!r} is not an executor: it has no submit method")
        if width is not None and checks.whole("width", width, None) < 1:
            raise InterfaceError(f"the width is {width}: it must be 1 or more")
        self._is_watched = width is None
        self._workers = width or _workers_of(executor)  # a cluster may have none
        self.width = self.chunk_width = self._workers or 1  # an adaptive cluster grows only if it has tasks
        self.wanted_backlog = _backlog_of(executor, self.width) if self._is_watched else 0
        self._has_workers = True
        self.in_process = _has_threads(executor)
        self.executor = executor
        self._lock = threading.Lock()
        self._calls: dict[Attempt, EngineFuture | None] = {}  # None until the executor has it
        self._sent: dict[str, int] = {}  # how often each large code bundle was sent, by digest
        self._held: deque[Attempt] = deque()  # those that must not wait in the executor; see `_must_hold`
        self._unstarted: dict[Attempt, None] = {}  # those that wait in the executor, the oldest first
        self._lives: dict[Attempt, TaskFeedback | Files] = {}  # progress and reports of running tasks
        self._number = 0  # of the last task
        self._folder: TemporaryFolder | None = None
        self._busy = 0  # calls that the executor has, wanted or not
        self._closed = False
        self._stopped = threading.Event()
        self._numbered: dict[int, Attempt] = {}  # as the executor knows them, while it has them
        self._own_processes: OwnProcesses | None = None
        self._watches_threads = False
        self._key = here.register(self._run_numbered)

    def open(self, listener: Listener) -> None:
        """Begin to serve, and to watch the number of workers."""
        super().open(listener)
        if self._is_watched:
            threading.Thread(target=self._watch, name="pymw cluster", daemon=True).start()

    def _watch(self) -> None:
        """Follow the number of workers, and warn when a cluster has none."""
        last = time.monotonic()  # when there was a worker, or nothing to do
        while not self._stopped.wait(_PAUSE):
            try:
                workers = _workers_of(self.executor)
                backlog = _backlog_of(self.executor, workers or 1)
            except Exception:  # the cluster is closed, or cannot be reached now
                workers = backlog = 0
            if (workers, backlog) != (self._workers, self.wanted_backlog):
                self._resize(workers, backlog)
            now = time.monotonic()
            last = now if workers or not self._busy else last
            lacks_workers = now - last > _WARNING_DELAY
            if lacks_workers and self._has_workers:
                log.warning("tasks are waiting: %s", _NO_WORKERS)
            self._has_workers = not lacks_workers

    def _resize(self, workers: int, backlog: int) -> None:
        with self._lock:
            self._workers = workers
            self.wanted_backlog = backlog
            self.width = self.chunk_width = workers or 1
        self._note_starts()
        self._submit_held()
        self.listener.room_again()

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        """Return why tasks wait, if the cluster has no workers."""
        return {} if self._has_workers else {task: Reason("no workers", _NO_WORKERS, True) for task in tasks}

    def delay(self) -> str:
        return "" if self._has_workers else _NO_WORKERS

    def room(self) -> int:
        """Return room for two tasks for each that can run: no worker waits, and priorities still matter."""
        with self._lock:
            wanted = 2 * self.width + self.wanted_backlog
            return 0 if self._closed else max(0, wanted - self._busy - len(self._held))

    def start(self, tasks: list[Task]) -> None:
        """Submit tasks, or hold them until the executor has fewer."""
        attempts = [task.attempt for task in tasks]
        with self._lock:
            self._calls.update(dict.fromkeys(attempts))
        for attempt in attempts:
            with self._lock:
                is_held = _has_limit(attempt) or self._must_hold(attempt)
                if is_held:
                    self._held.append(attempt)
            if not is_held:
                self._submit(attempt)
        self._submit_held()

    def cancel(self, task: Task) -> None:
        """Cancel a task that waits in the executor; the value of one that runs is dropped."""
        attempt = task.attempt
        with self._lock:
            future = self._calls.pop(attempt, None)
            self._lives.pop(attempt, None)
            if attempt in self._held:
                self._held.remove(attempt)
        if self._own_processes is not None:
            self._own_processes.cancel(task)
        if future is not None:
            future.cancel()

    def close(self) -> None:
        """Cancel the waiting tasks, but leave the executor open."""
        with self._lock:
            self._closed = True
            self._stopped.set()
            futures = [future for future in self._calls.values() if future is not None]
            self._calls.clear()
            self._held.clear()
            folder, self._folder = self._folder, None
            if self._watches_threads:
                self._watches_threads = False
                reading.end()
        for future in futures:
            future.cancel()
        if self._own_processes is not None:
            self._own_processes.close()
        if folder is not None:
            folder.remove()
        here.forget(self._key)

    def progress(self, task: Task) -> float:
        """Return the task's progress, if it runs on this computer."""
        if self._own_processes is not None and _has_files(task):
            return self._own_processes.interface.progress(task)
        live = self._lives.get(task.attempt)
        return live.progress if live is not None else 0.0

    def records(self, task: Task) -> bytes:
        """Return what the task has reported, if it runs on this computer."""
        if self._own_processes is not None and _has_files(task):
            return self._own_processes.interface.records(task)
        live = self._lives.get(task.attempt)
        return live.records if live is not None else b""

    def get_status(self) -> dict[str, Any]:
        """Return the original's num_total_workers and num_active_workers."""
        with self._lock:
            workers = self.width if self._workers else 0
            return {"num_total_workers": workers, "num_active_workers": min(workers, self._busy)}

    def _must_hold(self, attempt: Attempt) -> bool:
        """Return whether the executor has too many calls to get this one. The caller has the lock."""
        if _has_limit(attempt):  # its time would pass in the executor's queue
            return self._busy >= self.width
        if self.in_process or self._busy < 2 * self.width:
            return False
        return self._busy * _bytes_of(attempt.task) > _BACKLOG_BYTES

    def _submit_held(self) -> None:
        while True:
            with self._lock:
                if not self._held or self._must_hold(self._held[0]) or self._closed:
                    return
                attempt = self._held.popleft()
            self._submit(attempt)

    def _submit(self, attempt: Attempt, whole: bool = False) -> None:
        """Submit an attempt; with `whole` including its code, even if the processes should have that."""
        with self._lock:
            if attempt not in self._calls:
                return
            self._busy += 1
        try:
            future = self._call(attempt, whole)
        except Exception as error:
            with self._lock:
                self._busy -= 1
            self._report(attempt, _refused(error))
            return
        with self._lock:
            wanted = attempt in self._calls
            if wanted:
                self._calls[attempt] = future
            if wanted and not self.in_process:
                self._unstarted[attempt] = None
        if not wanted:
            future.cancel()
        self._note_starts()
        future.add_done_callback(lambda done: self._done(attempt, done))

    def _note_starts(self) -> None:
        """Report the oldest attempts as started, two for each worker: executors do not say what runs.

        An Executor can still cancel the others. A time limit begins only with a worker.
        """
        with self._lock:
            running = self._busy - len(self._unstarted)
            startable = (each for each in self._unstarted if self._workers or not _has_limit(each))
            attempts = list(islice(startable, max(0, 2 * self.width - running)))
            for attempt in attempts:
                del self._unstarted[attempt]
            tasks = [attempt.task for attempt in attempts if attempt in self._calls]
        for task in tasks:
            self.listener.started(task)

    def _call(self, attempt: Attempt, whole: bool) -> EngineFuture:
        task = attempt.task
        if self.in_process:
            return self.executor.submit(self._run_here, attempt, task.call)
        code = task.bundle
        assert code is not None
        data: bytes | None = code.local
        if len(code.local) > _LARGE and not whole:
            # Each process caches it. One that lacks it raises Missing, and `_done` submits the task again.
            times = self._sent[code.digest] = self._sent.get(code.digest, 0) + 1
            data = code.local if times <= self.width else None
        number, files = self._files_of(attempt)
        wanted = output_files.wanted_of(task)
        self._numbered[number] = attempt
        try:
            future = self.executor.submit(
                here.run, self._key, number, code.digest, data, task.call, files, wanted, self.has_run
            )
        except BaseException:
            del self._numbered[number]
            raise
        future.add_done_callback(lambda _: self._numbered.pop(number))
        return future

    def _files_of(self, attempt: Attempt) -> tuple[int, str]:
        """Return a new number for a call, and the path of the files for its progress and reports."""
        with self._lock:
            if self._folder is None and not self._closed:
                self._folder = TemporaryFolder()
            number = self._number = self._number + 1
            path = f"{self._folder.path}{os.sep}{number}" if self._folder is not None else ""
            self._lives[attempt] = Files(path)
        return number, path

    def _run_numbered(self, number: int) -> Ending | None:
        """Run a task when the executor turns out to use threads of this process."""
        attempt = self._numbered.get(number)
        if attempt not in self._calls or (call := attempt.task.call) is None:  # it was cancelled, or late
            return None
        task = attempt.task
        if not _has_files(task):
            return self._run_here(attempt, pickle.loads(call))
        with self._lock:
            if attempt not in self._calls:  # it was cancelled, or this is closed
                return None
            if self._own_processes is None:
                self._own_processes = OwnProcesses(self.width, self.hash_seed, self.has_run)
            end = self._own_processes.start(task)
        return end.result()

    def _run_here(self, attempt: Attempt, call: tuple[tuple[Any, ...], dict[str, Any]]) -> Ending | None:
        """Run an attempt in the calling thread of the pool."""
        task = attempt.task
        if not self.listener.started(task, threading.current_thread().name):
            return None
        assert task.work is not None
        live = self._lives[attempt] = TaskFeedback()
        with self._lock:
            if self.has_run and not (self._watches_threads or self._closed):
                self._watches_threads = True
                reading.begin(file_names.program_homes(), is_program=True)
        return pool_call.run_in_thread(task.work.function, *call, live, self.has_run)

    def _done(self, attempt: Attempt, future: EngineFuture) -> None:
        """Report an attempt that the executor has finished. Called in any thread."""
        with self._lock:
            self._busy -= 1
            self._unstarted.pop(attempt, None)
        if not future.cancelled() and isinstance(future.exception(), Missing):
            self._submit(attempt, whole=True)
            return
        if future.cancelled():
            end = Ending(ending.LOST, message="the executor cancelled the task")
        elif (error := future.exception()) is not None:
            end = _failure(error)
        else:
            result = future.result()
            end = pool_call.ending_of(result[1], result[0]) if type(result) is tuple else result
        self._report(attempt, end)
        self._note_starts()
        self._submit_held()

    def _lose(self, end: Ending) -> None:
        """Fail all tasks that the executor has: it will never report them."""
        with self._lock:
            lost = [attempt for attempt in self._calls if attempt not in self._held]
            for attempt in lost:
                del self._calls[attempt]
        self.listener.ended([attempt.report(end) for attempt in lost])

    def _report(self, attempt: Attempt, end: Ending | None) -> None:
        with self._lock:
            is_wanted = attempt in self._calls
            self._calls.pop(attempt, None)
            live = self._lives.pop(attempt, None)
            if isinstance(live, Files):
                live.clear_records()
        if is_wanted and end is not None:
            self.listener.ended([attempt.report(end)])
        else:
            self.listener.room_again()


def _has_limit(attempt: Attempt) -> bool:
    return attempt.task.options.timeout is not None


def _bytes_of(task: Task) -> int:
    """Return the size of a task's code and arguments. One that has ended may have dropped them."""
    code, call = task.bundle, task.call
    return 0 if code is None or call is None else len(code.local) + len(call)


def _has_files(task: Task) -> bool:
    return bool(task.options.files or task.options.outputs)


def _failure(error: BaseException) -> Ending:
    """Return the ending of a task that failed because of the executor, not its function."""
    if isinstance(error, BrokenExecutor) or type(error).__name__ in _DEATHS:
        message = (
            "a worker process of the executor has died: probably this task or another one crashed, or memory "
            f"ran out ({error})"
        )
        return Ending(ending.DIED, message=message)
    return _refused(error)


def _refused(error: BaseException) -> Ending:
    message = f"the executor cannot run the task: {type(error).__name__}: {error}"
    remedy = "; make a new executor" if isinstance(error, RuntimeError | BrokenExecutor) else ""
    failure = InterfaceError(message + remedy, repr(error))
    failure.__cause__ = error
    return Ending(ending.REFUSED, message=message, error=failure)


def _has_threads(executor: Executor) -> bool:
    """Return whether the executor runs calls in this process and interpreter."""
    if not isinstance(executor, concurrent.futures.ThreadPoolExecutor):
        return False
    interpreters: Any = getattr(concurrent.futures, "InterpreterPoolExecutor", ())
    return not isinstance(executor, interpreters)


def _backlog_of(executor: Any, width: int) -> int:
    """Return how many tasks should wait in an executor: none, unless it is Dask's and may still grow."""
    dask_client: Any = getattr(executor, "_client", None)
    adaptive: Any = getattr(getattr(dask_client, "cluster", None), "_adaptive", None)
    if getattr(adaptive, "periodic_callback", None) is None:  # also after `adaptive.stop()`
        return 0
    return _BACKLOG * width if len(dask_client.nthreads()) < adaptive.maximum else 0


def _workers_of(executor: Any) -> int:
    """Return how many calls the executor runs at once now; the number of cores if it doesn't say."""
    if (dask_client := getattr(executor, "_client", None)) is not None:
        return sum(dask_client.nthreads().values())
    for name in ("num_workers", "_max_workers", "max_workers"):
        number = getattr(executor, name, None)
        if isinstance(number, int) and number > 0:
            return number
    return cores.usable()
