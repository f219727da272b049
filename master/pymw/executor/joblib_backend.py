"""The joblib backend "pymw": with joblib.parallel_config("pymw"), joblib's calls are tasks of an Executor.

On multicore, a call that writes to a numpy.memmap changes its file, as with joblib's own backend. On other
interfaces it changes only a copy.
"""

from __future__ import annotations

import copy
import itertools
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future as AnyFuture
from contextlib import suppress
from functools import partial
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from joblib import cpu_count, parallel_config
from joblib.externals.loky.process_executor import TerminatedWorkerError
from joblib.parallel import AutoBatchingMixin, FallbackToBackend, ParallelBackendBase, SequentialBackend

from pymw.errors import FunctionError
from pymw.executor import broken_pool
from pymw.executor.blocks import Block
from pymw.executor.joblib_batch import Chunk, one_call
from pymw.executor.joblib_call import ParallelCall
from pymw.executor.joblib_callback import Callbacks
from pymw.executor.process_pool import Executor
from pymw.future import Future
from pymw.interfaces import registry
from pymw.interfaces.multicore import MulticoreInterface
from pymw.programs import joblib_batches
from pymw.programs.graph.traversal import take_snapshot
from pymw.programs.user_function import UserFunction
from pymw.system.thread_state import Origin

_MANY = 1000  # calls at once for an interface that does not say how many it runs, such as volunteers
_OTHER_BACKEND_ADVICE = (
    'joblib does not use "pymw" for a Parallel that names another backend, requires shared memory, has '
    "n_jobs=1 or runs in another thread: look for such an option of your library"
)

_lock = threading.Lock()
_last: list[_Pool] = []  # what the last Parallel used: starting processes takes long


class WorkerDied(broken_pool.WorkerDied, TerminatedWorkerError):  # type: ignore[misc]
    """The task's process ended without an answer; programs for joblib catch loky's exception."""


class _Pool(Executor):
    """An Executor for joblib's batches, whose processes get more environment variables."""

    _is_for_joblib = True

    def __init__(self, workers: int | None, variables: dict[str, str], options: dict[str, Any]) -> None:
        super().__init__(workers, **options)
        self._callers: dict[str, UserFunction] = {}  # by name; each is bundled once for all its batches
        self._of_chunks: dict[str, Callable[..., Any]] = {}  # the same for one call of a larger batch
        self._made_with = workers, variables, options
        self._initializer_watch = take_snapshot((options.get("initializer"), options.get("initargs"))).watch
        if isinstance(self._interface, MulticoreInterface):
            self._interface.be_for_joblib(variables)
        self._keep_processes_by_default()

    def submit_chunk(self, batch: Any) -> Chunk | None:
        """Submit a batch of several calls as one task; return None if its calls need `submit_each`."""
        self._dispatcher.note_joblib_functions(function for function, _, _ in batch.items)
        if joblib_batches.is_made_by_library(batch):
            self._dispatcher.generators.called_by_libraries.add(joblib_batches.name_of(batch))
        if len(batch) == 1 or self._looks_at_named_files(self._options) or self._failure is not None:
            return None
        name = joblib_batches.name_of(batch)
        call = self._of_chunks.setdefault(name, one_call(name))
        with suppress(FunctionError):  # `submit` reports it
            master = self.for_many_calls(shares_jobs=False)
            return Chunk(master._task_maker(call, in_chunks=True, stops=True, returns_errors=False), batch)
        return None

    def submit_each(self, batch: Any) -> list[Future[Any]]:
        """Return a task for each call of a batch, whose value is a list with that of the call."""
        call = self._caller_of(batch)
        if len(batch) == 1:
            return [self.submit(call, batch)]
        singles = [copy.copy(batch) for _ in batch.items]
        for single, item in zip(singles, batch.items, strict=True):
            single.items = [item]
        return [self.submit(call, single) for single in singles]

    def _caller_of(self, batch: Any) -> Callable[..., Any]:
        """Return what calls a batch, under the name of its first function, by which messages know it."""
        call: Callable[..., Any] = type(batch).__call__
        name = joblib_batches.name_of(batch)
        if name not in self._callers:
            if self._run is None:  # otherwise the keys of stored tasks have joblib's function and its name
                call = partial(call)
                vars(call)["__name__"] = name
            caller = self._callers[name] = self._functions.get(call, self._options)
            # joblib counts the time in a project's queue as a call's own, and so never forms larger batches.
            # But tasks that share jobs keep the folders of the first one, and these outlast a Parallel call.
            caller.shares_jobs = not (self._options.files or self._options.outputs)
        return self._callers[name].function

    @property
    def can_detach(self) -> bool:
        """Whether its tasks can continue after the program has ended."""
        return self._dispatcher.can_detach

    def begin_call(self, parallel: Any) -> ParallelCall:
        """Follow a call of Parallel whose tasks can outlive the program."""
        assert self._dispatcher.marks is not None
        call = ParallelCall(parallel, self._dispatcher.marks)
        self.add_source(call)
        return call

    def serves(self, *wanted: Any) -> bool:
        """Return whether a new one with these arguments would be the same."""
        try:
            return self._made_with == wanted and self.is_usable and self._initializer_watch.is_unchanged()
        except ValueError:  # arrays among the initializer's arguments
            return False


class Backend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Runs joblib's batches of calls as tasks. It takes pymw.Executor's arguments, except max_workers."""

    supports_retrieve_callback = supports_inner_max_num_threads = True
    default_n_jobs = -1  # with 1, joblib would make all calls in the program

    def __init__(
        self, nesting_level: int | None = None, inner_max_num_threads: int | None = None, **options: Any
    ) -> None:
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        if "max_workers" in options:
            raise TypeError("joblib sets the number of workers: write n_jobs= instead of max_workers=")
        options.pop("idle_worker_timeout", None)  # of joblib's own processes
        self._options = options
        self.block = Block('parallel_config("pymw", ...)', options, _OTHER_BACKEND_ADVICE)
        self._executor: _Pool | None = None
        self._futures: WeakSet[Future[Any] | Chunk] = WeakSet()  # of the Parallel call that runs
        self._callbacks = Callbacks()
        # In a run, by joblib's identifiers. Calls that return generators share this backend while they run.
        self._calls: dict[object, ParallelCall] = {}
        self._origins: WeakKeyDictionary[Any, Origin] = WeakKeyDictionary()  # of each Parallel's latest call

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

        Of the options for joblib's own pools, only the initializer is used.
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

    def _call_of(self, executor: _Pool, callback: Any) -> ParallelCall:
        """Return the Parallel call that a batch belongs to, which only its callback shows."""
        identifier = getattr(callback, "parallel_call_id", None)
        if identifier not in self._calls:
            self._calls[identifier] = executor.begin_call(getattr(callback, "parallel", self.parallel))
        return self._calls[identifier]

    def _origin_of(self, callback: Any) -> Origin:
        """Return the thread that has called a batch's Parallel. Callbacks submit the later batches."""
        parallel = getattr(callback, "parallel", self.parallel)
        if parallel not in self._origins or parallel.n_dispatched_batches == 1:
            self._origins[parallel] = Origin()
        return self._origins[parallel]

    def stop_call(self) -> None:
        """End a Parallel call. joblib does not say which."""
        for identifier, call in list(self._calls.items()):
            if call.is_over:
                call.end()
                self._calls.pop(identifier, None)

    def compute_batch_size(self) -> int:
        """Return the number of calls for the next task."""
        # Saved values arrive at once, so the next start would form other batches, and compute them again.
        is_saved = self._options.get("run") is not None
        return 1 if is_saved else int(super().compute_batch_size())

    def submit(
        self, func: Callable[[], Any], callback: Callable[[Any], object] | None = None
    ) -> AnyFuture[Any]:
        """Run a batch of calls."""
        assert self._executor is not None
        self.block.is_used = True
        call = self._call_of(self._executor, callback) if self._executor.can_detach else None
        with self._origin_of(callback).submitting():
            chunk = self._executor.submit_chunk(func)
            futures = chunk.piece.tasks() if chunk else self._executor.submit_each(func)
        if call is None:
            self._futures.update([chunk] if chunk else futures)
        else:
            call.note(futures)
        future = chunk or _joined(futures)
        if callback is not None:
            future.add_done_callback(self._callbacks.wrapped(callback))
        return future

    apply_async = submit  # its name before joblib 1.5

    def retrieve_result_callback(self, out: AnyFuture[Any]) -> Any:
        """Return the values of a batch, or raise what it has raised."""
        error = out.exception()
        if type(error) is broken_pool.WorkerDied:
            raise WorkerDied(str(error))
        return out.result()

    def terminate(self) -> None:
        """End a Parallel call. The processes stay for the next one."""
        self.reset_batch_stats()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Stop the running tasks: their values are no longer needed."""
        self._callbacks.drop_aborted()
        for call in list(self._calls.values()):
            if call.is_aborting:
                call.abort()
        for future in list(self._futures):  # and not those of other calls on the same executor
            future.stop()


def _joined(futures: list[Future[Any]]) -> AnyFuture[Any]:
    """Return a future of the values of several batches, or of the first exception."""
    if len(futures) == 1:
        return futures[0]
    joined: AnyFuture[Any] = AnyFuture()
    ended = itertools.count(1)

    def note_end(_: object) -> None:
        if next(ended) == len(futures):
            try:
                joined.set_result([value for future in futures for value in future.result()])
            except BaseException as error:
                joined.set_exception(error)

    for future in futures:
        future.add_done_callback(note_end)
    return joined


def _executor(*wanted: Any) -> _Pool:
    """Return the executor of the last call, or a new one with these arguments of _Pool.

    The old one ends when no Parallel has it any more.
    """
    with _lock:
        if not (_last and _last[0].serves(*wanted)):
            _last[:] = [_Pool(*wanted)]
        return _last[0]


def _leave_block(config: Any, error_class: type[BaseException] | None, *details: Any) -> None:
    """End a `with parallel_config(...)` block as joblib does, and warn if our backend had nothing to do."""
    _leave_as_joblib(config, error_class, *details)
    backend = config.parallel_config["backend"]
    is_inherited = backend is config.old_parallel_config["backend"]  # the outer block has not ended yet
    if isinstance(backend, Backend) and not is_inherited and error_class is None:
        backend.block.warn_if_unused()


# joblib tells a backend nothing about a block in which it is not used.
_leave_as_joblib = parallel_config.__exit__
parallel_config.__exit__ = _leave_block
