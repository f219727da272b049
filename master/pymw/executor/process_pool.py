"""pymw.Executor: what a program written for concurrent.futures.ProcessPoolExecutor expects of a master."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ProcessPoolExecutor
from contextvars import ContextVar
from functools import partial
from types import CodeType, TracebackType
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from pymw.dispatching import printed_output
from pymw.dispatching.dispatcher import Dispatcher
from pymw.errors import FunctionError, InterfaceError, TaskError
from pymw.executor import broken_pool
from pymw.executor.job_initializer import JobInitializer
from pymw.executor.worker_handle import WorkerHandle
from pymw.future import PENDING, RUNNING, Future, Recall
from pymw.interfaces import cores, registry
from pymw.interfaces.multicore import MulticoreInterface
from pymw.maps.mapping import Map
from pymw.master import Master
from pymw.programs import what_stays
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.command import Command
from pymw.programs.graph.call_arguments import are_atoms
from pymw.programs.user_function import UserFunction
from pymw.system import program_end, unread
from pymw.tasks import checks, ending, unknown_options
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending
from pymw.tasks.options import DECLARATIONS, Options

if TYPE_CHECKING:
    from multiprocessing.context import BaseContext

P = ParamSpec("P")
T = TypeVar("T")

_START_TIMEOUT = 5.0  # seconds
_NOTHING: Any = None  # the work of a task that has ended is not used any more
# While replace_pools creates a pool: the code that has asked for it, with the names of its modules.
replaced_for: ContextVar[Mapping[CodeType, str] | None] = ContextVar("pymw.replaced_for", default=None)


class ExecutorFuture(Future[T]):
    """A task that behaves like one of a ProcessPoolExecutor: once it has begun, it runs to its end."""

    __slots__ = ()

    _must_run = False  # whether `cancel` has returned False, after which the program may count on a value

    def cancel(self) -> bool:
        """Cancel the task unless a worker has it; returns whether it is cancelled.

        After False the task runs, unless the executor is shut down with `cancel_futures=True`.
        """
        if self._must_run and not self.done():
            return False
        is_recalled = self.owner.recall(self, Recall.NOW_OR_NEVER)
        if not is_recalled:
            self._cancel((PENDING,))
        if self._state == RUNNING or (is_recalled and self._state == PENDING):
            self._must_run = True
        return self.cancelled()

    def cancel_soon(self, waits: bool = False) -> None:
        if not self.owner.recall(self, Recall.NOW_OR_SOON if waits else Recall.SOON):
            self.stop((PENDING,))

    def settle(self, value: T | None, error: BaseException | None, end: Ending) -> bool:
        """Give it its value or exception, after showing what it has printed."""
        if isinstance(error, TaskError | InterfaceError | FunctionError):
            error = broken_pool.matching(error)
        if self.owner.shows_output:
            printed_output.show_whole(sys.stdout, end.stdout)
            printed_output.show_whole(sys.stderr, end.printed_stderr)
        if not super().settle(value, error, end):
            return False
        # What the function holds, such as a model, may be large, and the program may keep this future.
        self.work, self.bundle = _NOTHING, None
        return True


class Executor(Master, ProcessPoolExecutor):
    """A drop-in for concurrent.futures.ProcessPoolExecutor.

    It takes the same arguments, and does what the standard says: running tasks are never stopped, except by
    Ctrl-C and time limits; the end of the program waits for them; what they print is shown; `map` reads
    generators and files at once, unless it has a `buffersize`. But a worker that dies costs only one task,
    which raises a WorkerDied that is also a BrokenProcessPool.

    What an initializer has set stays in its process, even if the program assigns another value later. A lock
    or a RawArray can be a global variable if the start method is fork, and it exists before the first task;
    otherwise pass it in `initargs`. With one worker, a task sees what earlier ones have stored in a global
    variable that starts unset, or as a number, a string, None or an empty container.

    This example uses two cores. `pymw.Executor(interface="boinc", project="lab")` would use volunteers.

        >>> import pymw
        >>> with pymw.Executor(2) as executor:
        ...     print(executor.submit(pow, 2, 10).result())
        ...     print(list(executor.map(abs, [-1, -2, -3])))
        1024
        [1, 2, 3]
    """

    # Libraries such as adaptive accept only a ProcessPoolExecutor. Master replaces all of its methods.

    _collects = True
    _is_for_joblib = False
    _replaces_forks = False  # ProcessPoolExecutor refuses to

    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: BaseContext | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: tuple[Any, ...] = (),
        *,
        max_tasks_per_child: int | None = None,
        interface: Any = None,
        **options: Any,
    ) -> None:
        """Open an interface.

        Args:
            max_workers: The number of processes; None: one for each core.
            mp_context: The multiprocessing context of the locks and queues in `initargs`.
            initializer: A function that each process calls before its first task.
            initargs: Its arguments. They may hold locks, queues and shared values of multiprocessing.
            max_tasks_per_child: The number of tasks after which a process is replaced.
            interface: As Master's. With volunteers or a cluster, `max_workers` is only what libraries see.
            options: As Master's.

        Raises:
            InterfaceError: The interface cannot be used.
            TypeError, ValueError: An argument has a wrong value.
        """
        unknown_options.check(options, DECLARATIONS, unknown_options.OF_EXECUTOR)
        self._check_arguments(max_workers, mp_context, initializer, max_tasks_per_child)
        has_processes = interface in registry.WITH_WORKERS or (
            interface is None and not options.get("project")
        )
        super().__init__(interface, max_workers=max_workers if has_processes else None, **options)
        if self._task_class is Future:
            self._task_class = ExecutorFuture
        self._stated_workers = None if has_processes else max_workers
        self._dispatcher.printed = None  # a pool shows its tasks' output as the program's own
        self._replaces_processes = max_tasks_per_child is not None
        self._job_initializer: JobInitializer | None = None
        self._describe_pool(initializer is not None, max_workers)
        if isinstance(self._interface, MulticoreInterface):
            workers = self._functions.workers
            self._interface.be_process_pool(mp_context, initializer, initargs, max_tasks_per_child, workers)
        else:
            self._dispatcher.shows_output = not self._interface.in_process
            self._prepare_jobs(initializer, initargs, max_tasks_per_child)
        if callers := replaced_for.get():
            self._keep_processes_by_default()
            self._stand_for_pool_of(callers, mp_context)
        self._dispatcher.keeps_running = bool(self._interface.chunk_width)
        if not self._dispatcher.can_detach:
            program_end.wait_for(self._dispatcher, partial(_finish, self._maps, self._dispatcher))

    @property
    def _max_workers(self) -> int:
        """The number of workers that libraries see: the program's, or else the interface's present one."""
        return int(self._stated_workers or self._dispatcher.width() or cores.usable())

    @_max_workers.setter
    def _max_workers(self, number: int) -> None:
        self._stated_workers = number

    def _describe_pool(self, has_initializer: bool, max_workers: int | None) -> None:
        """Say which of the changes that tasks make are meant to stay in their processes."""
        workers = self._functions.workers
        if isinstance(self._interface, MulticoreInterface):
            has_one_process = self._interface.num_workers == 1
        else:  # with a limit on its tasks, the replaced pool would start afresh, too
            has_one_process = max_workers == 1 and not (workers.is_local or self._replaces_processes)
        workers.what_stays = what_stays.in_place_of_pool(
            is_joblib=self._is_for_joblib,
            has_initializer=has_initializer,
            has_one_process=has_one_process,
            is_local=workers.is_local,
        )
        self._dispatcher.findings.of_pool.has_one_process = workers.what_stays.has_one_process

    def _keep_processes_by_default(self) -> None:
        """Let calls share processes, as libraries expect of a pool. Otherwise each repeats their imports."""
        if self._interface.kind in Interfaces.WITH_WORKER and self._options.keep_process is None:
            self._options = self._options.changed(keep_process=True)

    def _stand_for_pool_of(self, callers: Mapping[CodeType, str], context: BaseContext | None) -> None:
        """Give tasks the variables of libraries, if the pool that some code wanted would have forked."""
        from pymw.interfaces.multicore.initializer import forks  # noqa: PLC0415  it is slow to import

        if not forks(context):
            return
        # A run must know the values for its keys.
        if isinstance(self._interface, MulticoreInterface) and self._run is None:
            self._interface.start_as_forks()
        else:
            self._functions.workers.forked_by = callers

    def _check_arguments(
        self, max_workers: int | None, context: BaseContext | None, initializer: object, max_tasks: int | None
    ) -> None:
        """Raise what a ProcessPoolExecutor raises for these arguments."""
        if max_workers is not None and checks.whole("max_workers", max_workers, None) <= 0:
            raise ValueError("max_workers must be greater than 0")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        if max_tasks is None:
            return
        checks.whole("max_tasks_per_child", max_tasks)
        if context is not None and context.get_start_method() == "fork" and not self._replaces_forks:
            raise ValueError("max_tasks_per_child is incompatible with the start method fork: use spawn")

    def _prepare_jobs(
        self, initializer: Callable[..., object] | None, initargs: tuple[Any, ...], max_tasks: int | None
    ) -> None:
        """Apply the arguments about processes to an interface whose workers start these by themselves."""
        if initializer is None and max_tasks is None:
            return
        if self._interface.kind not in Interfaces.WITH_WORKER:
            self._close()
            raise ValueError(
                'an initializer and a limit on the tasks of a process need the interface "multicore", '
                '"generic" or "boinc": give them to the executor that owns the processes'
            )
        if initializer is not None:
            self._job_initializer = JobInitializer(initializer, tuple(initargs))
        if max_tasks is not None and not self._options.keep_process:
            # It counts jobs, and no process then runs more than one.
            self._options = self._options.changed(
                keep_process=False, fresh=self._options.fresh or max_tasks == 1
            )

    def _as_sent(self, fn: Callable[..., Any], options: Options) -> Callable[..., Any]:
        if self._job_initializer is None or isinstance(fn, SeveralCalls):
            return fn
        if isinstance(fn, Command) or options.portable:
            raise FunctionError("an initializer cannot be sent with a command, or with portable=True")
        return self._job_initializer.before(fn)

    def for_many_calls(self, shares_jobs: bool = True) -> Master:
        self._undo_changes_of_initargs()
        return super().for_many_calls(shares_jobs)

    def _undo_changes_of_initargs(self) -> None:
        if self._job_initializer is not None:
            self._job_initializer.undo_changes()

    @property
    def is_usable(self) -> bool:
        """Whether it takes tasks."""
        return self._failure is None and self._dispatcher.is_open

    @property
    def _processes(self) -> dict[int, WorkerHandle]:  # type: ignore[override]
        """Private in a ProcessPoolExecutor as well, but programs have no other way to stop its workers."""
        interface = self._interface
        if not isinstance(interface, MulticoreInterface):
            return {}
        end = time.monotonic() + _START_TIMEOUT  # a ProcessPoolExecutor has started them when submit returns
        while time.monotonic() < end:
            if len(interface.processes()) >= min(interface.num_workers, len(self._dispatcher.tasks())):
                break
            time.sleep(0.001)
        return {process.pid: WorkerHandle(interface, process) for process in interface.processes()}

    @property
    def _failure(self) -> InterfaceError | None:
        interface = self._interface
        return interface.failure if isinstance(interface, MulticoreInterface) else None

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Submit a call, as Master does, but what cannot be sent is the future's exception.

        Programs for ProcessPoolExecutor look for it there. Raises RuntimeError, RunError.
        """
        if self._failure is not None:
            raise broken_pool.matching(self._failure)
        self._undo_changes_of_initargs()
        try:
            future = super().submit(fn, *args, **kwargs)
        except FunctionError as error:
            work = UserFunction(fn, self._options)  # which names the failure if it is never read
            refused = ExecutorFuture[T](work, None, None, self._options, self._dispatcher)
            end = Ending(ending.REFUSED, message=str(error), finished=time.time())
            refused.settle(None, error, end)
            return refused
        if kwargs or not are_atoms(args):
            # Arguments live until the task ends, as in a ProcessPoolExecutor: one may own a temporary folder.
            future.add_done_callback(lambda _: (args, kwargs))
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Wait for the tasks, then close the interface.

        With wait=False, tasks continue, and the end of the program waits for them. With cancel_futures,
        tasks that no worker has begun are cancelled.
        """
        if cancel_futures:
            self._stop_spot_checks()
            for mapping in list(self._maps):
                mapping.stop()
            # The first ones belong to free workers, even if these have not taken them yet.
            begun = self._dispatcher.width() if self._dispatcher.keeps_running else 0
            tasks = self._dispatcher.tasks()[begun:]
            for task in tasks:
                task.cancel_soon()
            for task in tasks:  # the first one asks a project about all
                if not task.done():
                    task.cancel_soon(waits=True)
        super().shutdown(wait)

    def kill_workers(self) -> None:
        """Stop all tasks, which raise BrokenProcessPool, and shut down, as Python 3.14's pool does.

        Volunteers still finish the calls of a run once the program has said that you may stop it.
        """
        self._stop_spot_checks()
        self._withdraw_and_close()

    terminate_workers = kill_workers

    def _withdraw_and_close(self) -> None:
        for mapping in list(self._maps):
            mapping.end_submission()
        error = broken_pool.InterfaceError("the program has killed the executor's workers")
        for task in reversed(self._dispatcher.tasks()):  # or a waiting one would take the place of another
            self._dispatcher.withdraw(task, error, Ending(ending.REFUSED, finished=time.time()))
        unread.dismiss(error)  # the program has asked for it
        self._close()

    def detach(self) -> None:
        """Close the interface without waiting, as Master does: running tasks are stopped."""
        if not self._dispatcher.can_detach:
            self.cancel()
        super().detach()

    def _close(self) -> None:
        super()._close()
        if self._job_initializer is not None:
            self._job_initializer.close()

    def _sees_each_call(self) -> bool:
        # A subclass may count or limit them. tqdm assigns its own function to the instance.
        return type(self).submit is not Executor.submit or "submit" in vars(self)

    def _needs_task_for_each_call(self, fn: Callable[..., Any]) -> bool:
        # Workers set the variables that they keep before each task.
        keeps_variables = (
            isinstance(self._interface, MulticoreInterface) and self._interface.keeps_variables()
        )
        return keeps_variables or super()._needs_task_for_each_call(fn)

    def _may_chunk(self) -> bool:
        return not self._replaces_processes and super()._may_chunk()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, frames: TracebackType | None
    ) -> None:
        # Ctrl-C ends the tasks of a ProcessPoolExecutor as well: the terminal sends it to all processes.
        is_interrupted = kind is not None and issubclass(kind, KeyboardInterrupt)
        if is_interrupted or self._dispatcher.can_detach:
            super().__exit__(kind, error, frames)
        else:
            self.shutdown()


def _finish(maps: set[Map], dispatcher: Dispatcher) -> None:
    """Let all calls end at the end of the program, unless that is Ctrl-C."""
    if getattr(sys, "last_type", None) is KeyboardInterrupt:
        dispatcher.close()
        return
    for mapping in list(maps):
        mapping.hurry()
    dispatcher.finish()
    dispatcher.wait()
