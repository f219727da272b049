"""The joblib backend "pymw": with joblib.parallel_config("pymw"), joblib's calls are tasks of an Executor."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from typing import Any
from weakref import WeakSet

from joblib import cpu_count
from joblib.externals.loky.process_executor import TerminatedWorkerError
from joblib.parallel import AutoBatchingMixin, FallbackToBackend, ParallelBackendBase, SequentialBackend

from pymw.executor import broken_pool
from pymw.executor.process_pool import Executor
from pymw.future import Future
from pymw.interfaces import registry
from pymw.interfaces.multicore import MulticoreInterface
from pymw.programs.changes.function_state import Snapshot

_MANY = 1000  # calls at once for an interface that does not say how many it runs, such as volunteers

_lock = threading.Lock()
_last: list[_Pool] = []  # what the last Parallel used: starting processes takes long


class WorkerDied(broken_pool.WorkerDied, TerminatedWorkerError):  # type: ignore[misc]
    """The task's process ended without an answer; programs for joblib catch loky's exception."""


class _Pool(Executor):
    """variables: for the environment of its processes. options: of Executor."""

    def __init__(self, workers: int | None, variables: dict[str, str], options: dict[str, Any]) -> None:
        super().__init__(workers, **options)
        self._made_with = workers, variables, options
        self._initializer = Snapshot(options.get("initializer"))
        if isinstance(self._interface, MulticoreInterface):
            self._interface.be_for_joblib(variables)

    def serves(self, *wanted: Any) -> bool:
        """Return whether a new one with these arguments would be the same."""
        try:
            return self._made_with == wanted and self.is_usable and self._initializer.is_current()
        except ValueError:  # arrays among the initializer's arguments
            return False


class Backend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Runs joblib's batches of calls as tasks. Keyword arguments are those of pymw.Executor."""

    supports_retrieve_callback = supports_inner_max_num_threads = True

    def __init__(
        self, nesting_level: int | None = None, inner_max_num_threads: int | None = None, **options: Any
    ) -> None:
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        options.pop("idle_worker_timeout", None)  # of joblib's own processes
        self._options = options
        self._executor: Executor | None = None
        self._futures: WeakSet[Future[Any]] = WeakSet()  # of the Parallel call that runs

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """Return how many calls run at once."""
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if self._has_workers:
            return max(1, cpu_count() + 1 + n_jobs) if n_jobs and n_jobs < 0 else n_jobs or 1
        return n_jobs if n_jobs and n_jobs > 0 else _MANY

    @property
    def _has_workers(self) -> bool:
        """Whether n_jobs says how many processes there are."""
        interface = self._options.get("interface", "multicore")
        return "project" not in self._options and interface in registry.WITH_WORKERS

    def configure(
        self,
        n_jobs: int | None = 1,
        parallel: Any = None,
        prefer: Any = None,
        require: Any = None,
        **options: Any,
    ) -> int:
        """Get ready for one Parallel call, and return how many calls run at once.

        options: of joblib's own pools; the initializer is the one that concerns others.
        """
        first = {name: options[name] for name in ("initializer", "initargs") if options.get(name)}
        number = self.effective_n_jobs(n_jobs)
        if number == 1 and self._has_workers and not self._options:
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        self.parallel = parallel
        limit, share = self.inner_max_num_threads, str(max(1, cpu_count() // number))
        threads = {name: str(limit or os.environ.get(name, share)) for name in self.MAX_NUM_THREADS_VARS}
        self._executor = _executor(number if self._has_workers else None, threads, {**self._options, **first})
        return number

    def submit(self, func: Callable[[], Any], callback: Callable[[Any], object] | None = None) -> Future[Any]:
        """Run a batch of calls."""
        assert self._executor is not None
        # Its class's method is the same for all batches, and so is bundled once.
        future = self._executor.submit(type(func).__call__, func)
        self._futures.add(future)
        if callback is not None:
            future.add_done_callback(callback)
        return future

    def retrieve_result_callback(self, out: Future[Any]) -> Any:
        """Return the values of a batch, or raise what it has raised."""
        error = out.exception()
        if type(error) is broken_pool.WorkerDied:
            raise WorkerDied(str(error).replace("the task __call__", "a call of joblib's"))
        return out.result()

    def terminate(self) -> None:
        """End a Parallel call. The processes stay for the next one."""
        self.reset_batch_stats()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Stop the running tasks: their values are no longer needed."""
        for future in list(self._futures):  # and not those of other calls on the same executor
            future.stop()


def _executor(*wanted: Any) -> Executor:
    """Return the executor of the last call, or a new one with these arguments of _Pool.

    The old one ends when no Parallel has it any more.
    """
    with _lock:
        if not (_last and _last[0].serves(*wanted)):
            _last[:] = [_Pool(*wanted)]
        return _last[0]
