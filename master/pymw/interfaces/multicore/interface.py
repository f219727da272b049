"""The master's side of the multicore interface."""

from __future__ import annotations

import math
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from pymw_packager.user_path import user_path

from pymw.errors import InterfaceError
from pymw.interfaces import cores
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.cards import MAX_OVERTAKEN, LocalCards
from pymw.interfaces.multicore.launching import ProcessOptions
from pymw.interfaces.multicore.loop import Loop
from pymw.interfaces.multicore.process import Process
from pymw.interfaces.multicore.worker_pool import WorkerPool
from pymw.programs.changes import hash_seed
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import mapped_data
from pymw.programs.large_data.stored_data import Store
from pymw.programs.notices import Workers
from pymw.programs.user_function import PackedCall, UserFunction
from pymw.system import current_variables
from pymw.tasks import checks, ending
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending

if TYPE_CHECKING:
    from multiprocessing.context import BaseContext

T = TypeVar("T")
_GRACE = 5.0  # seconds for processes that have nothing to do to end by themselves


class MulticoreInterface(Interface):
    """Runs tasks in worker processes on this computer.

    If a process dies, only its current task fails; others run its waiting tasks. Short tasks are sent in
    batches. Cancelling a task kills its process and all that it has started; a time limit sends SIGTERM
    first. A future has the last megabyte of what its task has printed, but the output of C code and of
    subprocesses goes to the terminal.

    A task runs in the directory that was current at its submission, unless it has a list in `files=`, or
    `outputs=`. It may use multiprocessing, or have its own Master, whose workers come in addition to these.
    Sets have the same order in all workers: their hash seed is PYTHONHASHSEED if that is a number, or else 0.
    """

    kind_with_bundles = Interfaces.MULTICORE
    in_place = True

    def __init__(self, num_workers: int | None = None, python_loc: str | None = None) -> None:
        """Create the interface; processes start with the first tasks. Raises InterfaceError.

        Args:
            num_workers: How many tasks run at once; None: one for each core that this process may use.
            python_loc: For the original's programs. It must be this program's Python.
        """
        if num_workers is not None and checks.whole("num_workers", num_workers, None) < 1:
            raise InterfaceError(f"the number of workers is {num_workers}: it must be 1 or more")
        if python_loc and user_path(python_loc).resolve() != Path(sys.executable).resolve():
            raise InterfaceError(
                f"the multicore interface runs tasks by this Python, {sys.executable}, not by {python_loc}: "
                "the generic interface takes another one"
            )
        self.num_workers = int(num_workers or cores.usable())  # it may be numpy's, which no worker can load
        self.chunk_width = self.num_workers
        # Processors for each task; a single worker has them all.
        self._cores = cores.usable() // self.num_workers if self.num_workers > 1 else math.inf
        self.origin = {"name": "multicore", "num_workers": num_workers}
        self._pool = WorkerPool(self.num_workers)
        self._cards = LocalCards(self.num_workers)
        self._loop: Loop | None = None
        self._data = Store(lambda: str(self._pool.scratch.path))
        self._environment: dict[str, str] = {}
        self._variables: dict[str, str] = {}
        self._first: tuple[Callable[..., object] | None, tuple[Any, ...], BaseContext | None] | None = None
        self._may_fork = True
        self._must_fork = False
        self._workers = Workers()
        self._beginning = threading.Lock()

    def be_process_pool(
        self,
        context: BaseContext | None,
        initializer: Callable[..., object] | None,
        initargs: tuple[Any, ...],
        max_tasks: int | None,
        workers: Workers,
    ) -> None:
        """Behave like a ProcessPoolExecutor with these arguments, before the first task.

        `workers` then learn which objects the processes inherit.
        """
        self._workers = workers
        hands_on = workers.what_stays.has_one_process
        self._pool.settings = ProcessOptions(
            True,
            max_tasks,
            warns_of_leaks=True,
            hands_on=hands_on,
            has_run=self.has_run,
        )
        self._first = initializer, tuple(initargs), context

    def be_for_joblib(self, variables: dict[str, str]) -> None:
        """Behave like joblib's processes, with these environment variables. Call it before the first task."""
        self._variables = variables
        self._may_fork = False

    def start_as_forks(self) -> None:
        """Let the processes be forks of the program, with all that it has. Call it before the first task."""
        self._must_fork = True

    def _begin(self) -> None:
        """Look at the program when its first task comes, as a ProcessPoolExecutor's processes start then.

        Raises FunctionError if the initializer cannot be sent.
        """
        if self._first is None:
            return
        from pymw.interfaces.multicore.initializer import Initializer  # noqa: PLC0415  only Executor needs it

        with self._beginning, self._storing():
            if (first := self._first) is not None:  # another thread may close this meanwhile
                self._take_environment()
                self._environment.update(self._variables)
                initializer = Initializer(*first, self._may_fork, self._must_fork)
                self._pool.settings.initializer = initializer
                self._workers.inherited = initializer.shared
                self._first = None

    def _take_environment(self) -> None:
        """Let all processes start with the program's present environment variables."""
        self._pool.variables = current_variables.read()
        self._environment.clear()
        self._environment.update(_environment(self._pool.variables, self.num_workers, self.hash_seed))

    def keeps_variables(self) -> bool:
        """Return whether processes have their own values of the program's variables. Raises FunctionError."""
        self._begin()
        initializer = self._pool.settings.initializer
        return initializer is not None and not {"initializer", "variables"}.isdisjoint(initializer.setup)

    @cached_property
    def initializer_key(self) -> bytes:
        """The key of what its processes begin with, after the first task; b"" for nothing."""
        initializer = self._pool.settings.initializer
        return b"" if initializer is None else initializer.key()

    def processes(self) -> list[Process]:
        """Return the processes that run now."""
        with self._pool.lock:
            return [worker.process for worker in self._pool.workers if worker.process is not None]

    def start_processes(self) -> None:
        """Let all workers start their processes now, not with the first tasks. Raises FunctionError."""
        self._begin()
        with self._pool.lock:
            for worker in self._pool.workers:
                worker.is_wanted = worker.process is None and not self._pool.closed
        if self._loop is not None:
            self._loop.wake()

    @property
    def is_starting(self) -> bool:
        """Whether a worker waits for its process to be started."""
        with self._pool.lock:
            return any(worker.is_wanted for worker in self._pool.workers)

    @property
    def is_initializing(self) -> bool:
        """Whether a process has not finished the initializer. After it, each one sends its facts."""
        initializer = self._pool.settings.initializer
        if initializer is None or "initializer" not in initializer.setup:
            return False
        with self._pool.lock:
            is_silent = any(worker.process and not worker.facts for worker in self._pool.workers)
            return is_silent or self.is_starting

    def fail(self, error: InterfaceError) -> None:
        """Kill the processes; all tasks end with this error, and no more are taken."""
        with self._pool.lock:
            lost = [] if self._pool.closed else self._pool.fail(error)
        self.listener.ended(lost)
        self.listener.room_again()

    @property
    def failure(self) -> InterfaceError | None:
        """Why it takes no more tasks, if it has failed."""
        return self._pool.failure

    def open(self, listener: Listener) -> None:
        """Begin to serve; processes start with the first tasks."""
        if self._pool.closed:
            raise InterfaceError("this interface has been closed: make a new one")
        super().open(listener)
        self._take_environment()
        self._pool.settings.has_run = self.has_run
        self._loop = Loop(self._pool, listener, self._environment)
        _open.add(self)

    def prepare(
        self, work: UserFunction, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[CodeBundle | None, Any]:
        """Return the function and the arguments, whose large data all workers share."""
        self._begin()
        with self._storing():
            return super().prepare(work, args, kwargs)

    def pack_one(self, work: UserFunction, args: tuple[Any, ...]) -> PackedCall:
        """Return the arguments of one of several calls, whose large data all workers share."""
        self._begin()
        with self._storing():
            return super().pack_one(work, args)

    @property
    def store(self) -> Store | None:
        """Where it keeps large arrays; None in a run, whose later programs must find the same."""
        return self._data if self.hash_seed is None else None

    def _storing(self) -> AbstractContextManager[None]:
        return nullcontext() if self.store is None else mapped_data.storing(self._data)

    def room(self) -> int:
        """Return how many tasks would fill the workers' batches, and the next ones if these are short.

        Raises InterfaceError if this has failed.
        """
        pool = self._pool
        if pool.failure is not None:
            raise pool.failure
        with pool.lock:
            batches = sum(pool.free(worker) for worker in pool.workers)
            if pool.times.typical > 1:
                batches += len(pool.workers)
            waiting = pool.waiting - min(pool.waiting_for_cards(), MAX_OVERTAKEN)
            return max(0, batches * pool.times.typical - waiting) if not pool.closed else 0

    def start(self, tasks: list[Task]) -> None:
        """Queue these tasks, and send what the workers can take. Raises InterfaceError if this has failed."""
        most = max(1, self._cores)
        if refused := [task for task in tasks if task.options.cores and task.options.cores > most]:
            tasks = [task for task in tasks if task not in refused]
            self.listener.ended([(task, self._refusal(task)) for task in refused])
        cards = {}
        for task in [task for task in tasks if task.options.gpu]:
            try:
                cards[task] = self._cards.of(task.options)
            except InterfaceError as error:
                tasks = [other for other in tasks if other is not task]
                self.listener.ended([(task, Ending(ending.REFUSED, error=error))])
        with self._pool.lock:
            if self._pool.failure is not None:  # since `room` was asked; nothing would ever end these tasks
                raise self._pool.failure
            self._pool.add(tasks, cards)
        self._feed()

    def cancel(self, task: Task) -> None:
        """Drop a task; if it runs, its process is killed and replaced."""
        with self._pool.lock:
            self._pool.drop(task)

    def time_out(self, task: Task, end: Ending) -> bool:
        """Ask the task's processes to end; it is reported with its output when they have."""
        with self._pool.lock:
            is_stopping = self._pool.time_out(task, end)
        self._feed()
        return is_stopping

    def progress(self, task: Task) -> float:
        """Return what the running task says (pymw_worker.progress)."""
        return self._ask(task, lambda process: process.state.progress, 0.0)

    def records(self, task: Task) -> bytes:
        """Return what the running task has reported."""
        return self._ask(task, lambda process: process.state.records, b"")

    def output(self, task: Task) -> tuple[str, str]:
        """Return the end of what the running task has printed."""
        return self._ask(task, lambda process: process.output(), ("", ""))

    def _ask(self, task: Task, question: Callable[[Process], T], default: T) -> T:
        """Return what the process of a running task says."""
        with self._pool.lock:
            entry = self._pool.entries.get(task)
            if entry is None:
                return default
            for worker in self._pool.workers:
                if worker.process is not None and worker.current() is entry:
                    answer = question(worker.process)
                    if worker.current() is entry:  # else it is the next task's
                        return answer
            return default

    def get_available_workers(self) -> list[str]:
        """Return the names of the workers that have nothing to do."""
        with self._pool.lock:
            return [worker.name for worker in self._pool.workers if not worker.batches]

    def get_status(self) -> dict[str, Any]:
        """Return the original's num_total_workers and num_active_workers, and the processes' ids."""
        with self._pool.lock:
            workers = self._pool.workers
            return {
                "num_total_workers": self.num_workers,
                "num_active_workers": sum(1 for worker in workers if worker.batches),
                "processes": [process.pid for process in self.processes()],
            }

    def close(self) -> None:
        """Kill the processes that have a task, let the others end, remove all files."""
        _open.discard(self)
        with self._pool.lock:
            processes = self._pool.close()
        if self._loop is not None:
            self._loop.stop(_GRACE)
        end = time.monotonic() + _GRACE
        for process in processes:
            process.wait(end - time.monotonic())
            self._pool.take_last_output(process)
            process.close()
        if self._loop is not None:
            self._loop.show()
        self._pool.settings.initializer = self._first = None
        self._data.clear()
        self._pool.scratch.remove()

    def _refusal(self, task: Task) -> Ending:
        number = task.options.cores
        text = (
            f"a task uses {number} cores, but {self.num_workers} tasks run at a time here: use "
            f'pymw.Master("multicore", cores={number}), which runs fewer'
        )
        return Ending(ending.REFUSED, error=InterfaceError(text))

    def _feed(self) -> None:
        if self._loop is not None:
            self._loop.feed()

    def let_go(self) -> None:
        """Close the files that tell workers that their master is here. For a fork of the master."""
        self._pool.let_go()
        if self._loop is not None:
            self._loop.let_go()


# Those that serve. A fork of this program must not keep their workers alive, nor end them.
_open: weakref.WeakSet[MulticoreInterface] = weakref.WeakSet()


def _let_go_all() -> None:
    for interface in list(_open):
        interface.let_go()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_let_go_all)


# Each process starting a thread a core would be slower than one thread each.
_THREAD_VARIABLES = (
    "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "ORT_INTRA_OP_NUM_THREADS",
    "RAYON_NUM_THREADS",
)


def _environment(of_program: Mapping[str, str], workers: int, seed: str | None) -> dict[str, str]:
    """Return what worker processes find in their environment."""
    threads = str(max(1, cores.usable() // workers))
    variables = {**dict.fromkeys(_THREAD_VARIABLES, threads), **of_program}
    if sys.flags.ignore_environment:
        variables = {name: value for name, value in variables.items() if not name.startswith("PYTHON")}
    return {**variables, "PYTHONHASHSEED": seed or hash_seed.of_program()}
