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
from typing import Any
from weakref import WeakValueDictionary

from pymw_packager.temporary_folder import TemporaryFolder

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import InterfaceError
from pymw.interfaces import cores
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.own_processes import OwnProcesses
from pymw.interfaces.pool import call as pool_call
from pymw.interfaces.pool import here, output_files
from pymw.interfaces.pool.code import Missing
from pymw.interfaces.pool.live import Files, TaskFeedback
from pymw.tasks import checks, ending
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending

_LARGE = 1 << 16  # bytes of a code bundle that is not sent with every task
# What Dask and Parsl raise when a worker has died; not imported, as neither may be there.
_DEATHS = {"ExecutorlibSocketError", "KilledWorker", "ManagerLost", "WorkerLost"}
_PAUSE = 1.0  # seconds between looks at a cluster, whose workers come and go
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
        """Use an executor that runs `width` tasks at once; None asks it. Raises InterfaceError."""
        if not callable(getattr(executor, "submit", None)):
            raise InterfaceError(f"{executor!r} is not an executor: it has no submit method")
        if width is not None and checks.whole("width", width, None) < 1:
            raise InterfaceError(f"the width is {width}: it must be 1 or more")
        self.width = width or _width_of(executor) or 1
        self.chunk_width = self.width
        self._is_watched = width is None and _workers_of(executor) is not None
        self._has_workers = True
        self.in_process = _has_threads(executor)
        self.executor = executor
        self._lock = threading.Lock()
        self._tasks: dict[Task, EngineFuture | None] = {}  # None while a task is being handed over
        self._sent: dict[str, int] = {}  # how often each large code bundle was sent, by digest
        self._held: deque[Task] = deque()  # with a time limit, until the executor has nothing that waits
        self._lives: dict[Task, TaskFeedback | Files] = {}  # progress and reports of running tasks
        self._number = 0  # of the last task
        self._folder: TemporaryFolder | None = None
        self._busy = 0  # calls that the executor has, wanted or not
        self._closed = False
        self._stopped = threading.Event()
        self._numbered: WeakValueDictionary[int, Task] = WeakValueDictionary()  # as the executor knows them
        self._own_processes: OwnProcesses | None = None
        self._key = here.register(self._run_numbered)

    def open(self, listener: Listener) -> None:
        """Begin to serve, and to watch a cluster."""
        super().open(listener)
        if self._is_watched:
            threading.Thread(target=self._watch, name="pymw cluster", daemon=True).start()

    def _watch(self) -> None:
        """Follow the cluster's number of workers, and warn when it has none."""
        last = time.monotonic()  # when there was a worker, or nothing to do
        while not self._stopped.wait(_PAUSE):
            try:
                workers = _workers_of(self.executor) or 0
            except Exception:  # the cluster is closed, or cannot be reached now
                workers = 0
            if workers and workers != self.width:
                self.width = self.chunk_width = workers
                self.listener.room_again()
                self._submit_held()
            now = time.monotonic()
            last = now if workers or not self._busy else last
            lacks_workers = now - last > _WARNING_DELAY
            if lacks_workers and self._has_workers:
                log.warning("tasks are waiting: %s", _NO_WORKERS)
            self._has_workers = not lacks_workers

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        """Return why tasks wait, if the cluster has no workers."""
        return {} if self._has_workers else {task: Reason("no workers", _NO_WORKERS, True) for task in tasks}

    def delay(self) -> str:
        return "" if self._has_workers else _NO_WORKERS

    def room(self) -> int:
        """Return room for two tasks for each that can run: no worker waits, and priorities still matter."""
        with self._lock:
            return 0 if self._closed else max(0, 2 * self.width - self._busy - len(self._held))

    def start(self, tasks: list[Task]) -> None:
        """Submit tasks. One with a time limit waits here until a worker is free."""
        with self._lock:
            for task in tasks:
                self._tasks[task] = None
            self._held.extend(task for task in tasks if task.options.timeout is not None)
        for task in tasks:
            if task.options.timeout is None:
                self._submit(task)
        self._submit_held()

    def cancel(self, task: Task) -> None:
        """Cancel a task that waits in the executor; the value of one that runs is dropped."""
        with self._lock:
            future = self._tasks.pop(task, None)
            self._lives.pop(task, None)
            if task in self._held:
                self._held.remove(task)
        if self._own_processes is not None:
            self._own_processes.cancel(task)
        if future is not None:
            future.cancel()

    def close(self) -> None:
        """Cancel the waiting tasks, but leave the executor open."""
        with self._lock:
            self._closed = True
            self._stopped.set()
            futures = [future for future in self._tasks.values() if future is not None]
            self._tasks.clear()
            self._held.clear()
            folder, self._folder = self._folder, None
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
        live = self._lives.get(task)
        return live.progress if live is not None else 0.0

    def records(self, task: Task) -> bytes:
        """Return what the task has reported, if it runs on this computer."""
        if self._own_processes is not None and _has_files(task):
            return self._own_processes.interface.records(task)
        live = self._lives.get(task)
        return live.records if live is not None else b""

    def get_status(self) -> dict[str, Any]:
        """Return the original's num_total_workers and num_active_workers."""
        with self._lock:
            return {"num_total_workers": self.width, "num_active_workers": min(self.width, self._busy)}

    def _submit_held(self) -> None:
        while True:
            with self._lock:
                if not self._held or self._busy >= self.width or self._closed:
                    return
                task = self._held.popleft()
            self._submit(task)

    def _submit(self, task: Task, whole: bool = False) -> None:
        """Submit a task; with `whole` including its code, even if the processes should have that."""
        with self._lock:
            if task not in self._tasks:
                return
            self._busy += 1
        try:
            future = self._call(task, whole)
        except Exception as error:
            with self._lock:
                self._busy -= 1
            self._report(task, None, _refused(error))
            return
        with self._lock:
            wanted = task in self._tasks
            if wanted:
                self._tasks[task] = future
        if not wanted:
            future.cancel()
        elif not self.in_process:
            self.listener.started(task)
        future.add_done_callback(lambda done: self._done(task, done))

    def _call(self, task: Task, whole: bool) -> EngineFuture:
        if self.in_process:
            return self.executor.submit(self._run_here, task, task.call)
        code = task.bundle
        assert code is not None
        data: bytes | None = code.local
        if len(code.local) > _LARGE and not whole:
            # Each process caches it. One that lacks it raises Missing, and `_done` submits the task again.
            times = self._sent[code.digest] = self._sent.get(code.digest, 0) + 1
            data = code.local if times <= self.width else None
        number, files = self._files_of(task)
        self._numbered[number] = task
        return self.executor.submit(
            here.run,
            self._key,
            number,
            code.digest,
            data,
            task.call,
            files,
            output_files.wanted_of(task),
        )

    def _files_of(self, task: Task) -> tuple[int, str]:
        """Return a new number for a call, and the path of the files for its progress and reports."""
        with self._lock:
            if self._folder is None and not self._closed:
                self._folder = TemporaryFolder()
            number = self._number = self._number + 1
            path = f"{self._folder.path}{os.sep}{number}" if self._folder is not None else ""
            self._lives[task] = Files(path)
        return number, path

    def _run_numbered(self, number: int) -> Ending | None:
        """Run a task when the executor turns out to use threads of this process."""
        task = self._numbered.get(number)
        if task is None or task.call is None:  # it was cancelled
            return None
        if not _has_files(task):
            return self._run_here(task, pickle.loads(task.call))
        with self._lock:
            if task not in self._tasks:  # it was cancelled, or this is closed
                return None
            if self._own_processes is None:
                self._own_processes = OwnProcesses(self.width, self.hash_seed)
            end = self._own_processes.start(task)
        return end.result()

    def _run_here(self, task: Task, call: tuple[tuple[Any, ...], dict[str, Any]]) -> Ending | None:
        """Run a task in the calling thread of the pool."""
        if not self.listener.started(task, threading.current_thread().name):
            return None
        assert task.work is not None
        live = self._lives[task] = TaskFeedback()
        return pool_call.run_in_thread(task.work.function, *call, live)

    def _done(self, task: Task, future: EngineFuture) -> None:
        """Report a task that the executor has finished. Called in any thread."""
        with self._lock:
            self._busy -= 1
        if not future.cancelled() and isinstance(future.exception(), Missing):
            self._submit(task, whole=True)
            return
        if future.cancelled():
            end = Ending(ending.LOST, message="the executor cancelled the task")
        elif (error := future.exception()) is not None:
            end = _failure(error)
        else:
            result = future.result()
            end = pool_call.ending_of(result[1], result[0]) if type(result) is tuple else result
        self._report(task, future, end)
        self._submit_held()

    def _lose(self, end: Ending) -> None:
        """Fail all tasks that the executor has: it will never report them."""
        with self._lock:
            lost = [task for task in self._tasks if task not in self._held]
            for task in lost:
                del self._tasks[task]
        self.listener.ended([(task, end) for task in lost])

    def _report(self, task: Task, future: EngineFuture | None, end: Ending | None) -> None:
        with self._lock:
            # A retry is another call: only the one that we know of is reported.
            known = task in self._tasks and self._tasks[task] is future
            if known:
                del self._tasks[task]
                live = self._lives.pop(task, None)
                if isinstance(live, Files):
                    live.clear_records()
        if known and end is not None:
            self.listener.ended([(task, end)])
        else:
            self.listener.room_again()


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


def _width_of(executor: Any) -> int:
    """Return how many calls the executor runs at once; the number of cores if it doesn't say."""
    workers = _workers_of(executor)
    if workers is not None:
        return workers
    for name in ("num_workers", "_max_workers", "max_workers"):
        number = getattr(executor, name, None)
        if isinstance(number, int) and number > 0:
            return number
    return cores.usable()


def _workers_of(executor: Any) -> int | None:
    """Return how many calls a Dask cluster runs at once now; None for another executor."""
    client = getattr(executor, "_client", None)
    return None if client is None else sum(client.nthreads().values())
