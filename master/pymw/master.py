"""The master: submits calls of functions as tasks to an interface, and hands back their values."""

from __future__ import annotations

import concurrent.futures
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from functools import cache, partial
from os import PathLike
from pathlib import Path
from types import ModuleType, TracebackType
from typing import TYPE_CHECKING, Any, ClassVar, Literal, ParamSpec, TypeVar, Unpack

from pymw_packager.user_path import user_path
from pymw_packager.warn_once import WarnOnce

from pymw.boinc.protocol import job_names
from pymw.dispatching import displays
from pymw.dispatching.dispatcher import Dispatcher, Match
from pymw.dispatching.time_left import TaskSource
from pymw.errors import FunctionError
from pymw.files.returning import implied_outputs
from pymw.files.returning.output_files import FOLDER, OutputFiles
from pymw.files.task_folder import ImpliedOutputs
from pymw.future import Future
from pymw.interfaces import registry
from pymw.maps import leaving
from pymw.maps.chunking import MEASURED, CallSource, Chunking
from pymw.maps.map_loop import LatestLoop
from pymw.maps.map_piece import Pack, Tasks
from pymw.maps.mapping import Map, ValuesWithFiles, deadline_after, seconds_until
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.command import Command
from pymw.programs.notices import Workers
from pymw.programs.own_modules import by_value, import_hook
from pymw.programs.user_function import UserFunctions
from pymw.system import interrupts, program_end
from pymw.system.doubts import warn
from pymw.tasks import checks, shared_disk
from pymw.tasks.declarations import Interfaces, Support
from pymw.tasks.options import Options, TaskOptions

if TYPE_CHECKING:
    from pymw.files.named_files import NamedFiles

P = ParamSpec("P")
T = TypeVar("T")

_USUAL_CHECKED_SHARE = 1 / 50


@cache
def _import_named_files() -> ModuleType:
    """Return the module that finds the files of calls. It imports thirty others, and few programs need it."""
    return interrupts.import_module("pymw.files.named_files")


class Master(concurrent.futures.Executor):
    """Runs function calls as tasks on an interface.

        >>> import math, pymw
        >>> with pymw.Master() as master:  # for volunteers: pymw.Master("boinc", project="lab")
        ...     print(list(master.map(math.factorial, range(6))))
        [1, 1, 2, 6, 24, 120]

    It is a concurrent.futures.Executor. Its futures (pymw.Future) have more attributes, and can be cancelled
    while they run. The end of the `with` block waits for all tasks. An exception, such as Ctrl-C, stops them;
    only the tasks that volunteers compute for a run continue (see `detach`).
    """

    task_class: ClassVar[type[Future[Any]] | None] = None  # None: the interface's
    _collects: ClassVar[bool] = False  # whether `map` reads generators at once

    def __init__(
        self,
        interface: Any = None,
        *arguments: Any,
        project: str | PathLike[str] | None = None,
        max_workers: int | None = None,
        run: str | PathLike[str] | None = None,
        allow: Iterable[Callable[..., Any] | str] = (),
        trusted: bool = False,
        progress: bool | None = None,
        files_to: str | PathLike[str] | None = None,
        spot_check: bool | float = False,
        **options: Unpack[TaskOptions],
    ) -> None:
        """Open an interface.

        Args:
            interface: Where tasks run; by default, on all cores of this computer. It can be a number of
                processes, a name ("multicore", "generic", "boinc", "mpi"), an object from pymw.interfaces,
                another library's concurrent.futures.Executor, or your own interface for the original PyMW.
            arguments: Arguments for the named interface, such as the project for "boinc".
            project: The project's directory or URL, for "boinc".
            max_workers: How many tasks run at once, for "multicore", "generic" and "mpi".
            run: The name or directory of a run, which saves tasks and results on disk. When the program
                starts again, finished tasks do not run again (docs/scientists/runs.md).
            allow: More classes, functions and whole libraries that volunteers' values may have, as in
                allow=[Model, Fraction.from_float, "lifelines"]. docs/owners/security.md has the risks.
            trusted: Unpickle values from "boinc" as on "multicore". Every computer of the project can then
                run code on this one, so use it only if they are all yours.
            progress: In a terminal or a notebook, a master shows a progress bar and what calls have
                printed, on stderr. True shows the progress everywhere, and False shows neither.
            files_to: The directory for the files that the option `outputs` brings back. The default is
                `files` in the run's directory, or without a run `pymw_files` in the current directory.
            spot_check: For "boinc" and "generic", repeat a few calls on this computer, also in a fork of
                the program, and warn if a value differs. A number, such as 0.1, is the largest share of the
                values that is checked (docs/scientists/agreement.md).
            options: Options for all tasks, such as timeout=60; see pymw.Options and Master.options.

        Raises:
            InterfaceError: The interface cannot be used.
            RunError: The run cannot be used.
            TypeError, ValueError: An option has a wrong value.
        """
        by_value.make_main_findable()
        import_hook.begin()  # in a worker process it has not begun yet
        progress = None if progress is None else checks.flag("progress", progress)
        checked_share = checks.share("spot_check", spot_check, _USUAL_CHECKED_SHARE)
        self._run = run
        self._files_to = None if files_to is None else user_path(files_to)
        self._options = Options().changed(**options)
        checks.new_sizes(options)
        self._interface = registry.interface(
            interface, *arguments, project=project, max_workers=max_workers, cores=self._options.cores
        )
        self._interface.allow += tuple(allow)
        self._interface.trusted = checks.flag("trusted", trusted)
        self._open(progress, checked_share)

    def _open(self, progress: bool | None, checked_share: float) -> None:
        """Open the interface, and start all that serves its tasks."""
        interface = self._interface  # a function that refers to `self` would keep a dropped master open
        self._task_class = self.task_class or interface.task_class
        self._functions = UserFunctions(self._describe_workers())
        self._get_named_files = cache(lambda: _import_named_files().NamedFiles(interface))
        self._checked_options: Options | None = None
        self._warnings = WarnOnce()
        self._latest_loop = LatestLoop()
        self._maps: set[Map] = set()  # those that have more to submit
        self._dispatcher = self._make_dispatcher(None)
        self._reference = program_end.Reference(self._dispatcher)
        displays.start(self._dispatcher, progress)
        if checked_share and self._interface.kind in Interfaces.WITH_WORKER:
            checker = interrupts.import_module("pymw.spot_checks.checker")
            self._dispatcher.spot_checks = checker.Checker(checked_share, self._interface, self._dispatcher)

    @property
    def _named_files(self) -> NamedFiles:
        """Finds the files that calls name. It is made on first use."""
        named_files: NamedFiles = self._get_named_files()
        return named_files

    def _describe_workers(self) -> Workers:
        is_local = not (self._interface.has_runtimes or self._interface.on_volunteers)
        workers = Workers(is_local, self._run is not None, self._interface.in_process)
        workers.gets_blobs = self._interface.completes_calls
        workers.gets_environment = not self._interface.on_volunteers
        return workers

    def _make_dispatcher(self, match: Match | None) -> Dispatcher:
        interface = self._interface
        interface.label = job_names.label(self._run)
        interface.has_run = self._run is not None
        if interface.job_seconds and not interface.in_process:
            from pymw.interfaces.packing.packer import Packer  # noqa: PLC0415  few interfaces need it

            interface = Packer(interface, self._run is not None)
        if self._run is None:
            return Dispatcher(interface, match, OutputFiles(self._files_to or Path(FOLDER)))
        runs = interrupts.import_module("pymw.runs.run")  # SQLite is only for runs
        dispatcher: Dispatcher = runs.RunDispatcher(interface, match, self._run, self._files_to)
        if dispatcher.marks is not None:
            leaving.watch_program_end(dispatcher.sources, dispatcher.marks)
        return dispatcher

    def options(self, **changes: Unpack[TaskOptions]) -> Master:
        """Return the same master with other options for the tasks that are submitted through it.

        For example, `master.options(timeout=60, retries=2).submit(simulate, seed)`. Closing one closes both.
        Raises TypeError or ValueError for invalid options.
        """
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other._options = self._options.changed(**changes)
        checks.new_sizes(changes)
        return other

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Submit the call fn(*args, **kwargs) as one task, and return its future at once.

            >>> import pymw
            >>> with pymw.Master() as master:
            ...     future = master.submit(int, "ff", base=16)
            ...     print(future.result())
            255

        The task gets the function and the arguments as they are now; later changes do not reach it.

        Raises:
            FunctionError: The function or an argument cannot be sent.
            RuntimeError: The master is closed.
            RunError: The run cannot be used any more.
        """
        try:
            task: Future[T] = self._submit(fn, args, kwargs)
        except BaseException as error:
            self._dispatcher.note_exception(error)
            raise
        self._dispatcher.note_single_call(task)
        return task

    def _submit_for_map(self, fn: Callable[..., Any], /, *args: Any) -> Future[Any]:
        return self._submit(fn, args, {})

    def _submit(self, fn: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Future[Any]:
        task = self._create(fn, args, kwargs, self._options)
        spot_checks = self._dispatcher.spot_checks
        if spot_checks is None:
            return self._add(task)
        added = None
        try:
            spot_checks.ask_program(task, args, kwargs)
            added = self._add(task)
        finally:
            if added is not task:
                spot_checks.note_cancelled(task)
        return added

    def _create(
        self,
        fn: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        options: Options,
        variables: Mapping[str, str] | None = None,
    ) -> Future[Any]:
        """Return a task that is not submitted yet. Raises FunctionError.

        A function's source gets these environment `variables` instead of the present ones.
        """
        options = self._with_place(options)
        if True in options.outputs:
            options = options.changed(in_place=True)
        if isinstance(fn, Command) and not self._interface.in_process:
            return self._create_of_command(fn, args, kwargs, options)
        in_place = options.sends_named_files and self._runs_in_place(options)
        task = self._new_task(fn, args, kwargs, options.without_named_files if in_place else options)
        if variables is not None and task.variables is not None:
            task.variables = variables
        files_key = b""
        if self._looks_at_named_files(options):
            named_files = _import_named_files()
            try:
                files_key = self._named_files.add_to(task, args, kwargs, in_place, self._dispatcher.is_output)
            except named_files.ModulesNeedValues as named:
                modules = (*options.modules, *named.names)
                return self._create(fn, args, kwargs, options.changed(modules=modules), variables)
        if in_place:
            task.writes = ImpliedOutputs()  # its files are where they belong
        self._dispatcher.identify(task, args, kwargs, files_key)
        implied_outputs.ask_for(task)
        return task

    def _with_place(self, options: Options) -> Options:
        """Return options that name the program's Python and directory, if tasks need that for shared_disk."""
        if options.shared_disk is not True or self._interface.kind not in Interfaces.WITH_WORKER:
            return options
        checkpoints = self._dispatcher.checkpoints.directory() if self._interface.on_volunteers else ""
        return options.changed(shared_disk=shared_disk.of_program(checkpoints))

    def _create_of_command(
        self, command: Command, args: tuple[Any, ...], kwargs: dict[str, Any], options: Options
    ) -> Future[Any]:
        """Return a task of a program that is not submitted yet. Raises FunctionError."""
        if options.sends_named_files:
            args = tuple(self._named_files.as_paths(args))
            kwargs = dict(zip(kwargs, self._named_files.as_paths(kwargs.values()), strict=True))
            options = options.without_named_files
        keyed = None
        if self._runs_in_place(options):
            command = command.in_place
        elif command.is_from_shell and options.in_place:  # it has versions, as its tasks change their files
            keyed = tuple(map(str, args)), {name: str(value) for name, value in kwargs.items()}
        call = command.sendable(args, kwargs)
        if keyed is None:
            keyed = (call.args, call.kwargs) if self._run is None else call.for_key()
        if call.files.large and (large := self._named_files.allowed_for_command(call.files.large)):
            options = options.changed(files=(*options.files, *large.items()))
        task = self._new_task(command, call.args, call.kwargs, options)
        if call.files.small:
            self._named_files.add_to_command(task, call.files.small)
        self._dispatcher.identify(task, *keyed)
        return task

    def _new_task(
        self, fn: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any], options: Options
    ) -> Future[Any]:
        self._check_support(options)
        work = self._functions.get(self._as_sent(fn, options), options)
        bundle, call = self._interface.prepare(work, args, kwargs)
        work.calls += len(args[0]) if isinstance(fn, SeveralCalls) else 1
        task = self._task_class(work, bundle, call, options, self._dispatcher)
        task.variables = work.variables_for_task()
        if self._dispatcher.spot_checks:
            self._dispatcher.spot_checks.note_submission(task, args)
        return task

    def _runs_in_place(self, options: Options) -> bool:
        """Return whether tasks run in the program's folder, and so have all files that they name."""
        sees_folder = self._interface.in_place or self._with_place(options).place is not None
        return self._interface.in_process or (sees_folder and not options.needs_own_folder)

    def _looks_at_named_files(self, options: Options) -> bool:
        """Return whether the files that calls name are needed: to send them, or for the keys of a run."""
        return options.sends_named_files and (self._run is not None or not self._runs_in_place(options))

    def _as_sent(self, fn: Callable[..., Any], options: Options) -> Callable[..., Any]:
        """Return what tasks call for a function: a subclass may add to it. Raises FunctionError."""
        return fn

    def _check_support(self, options: Options) -> None:
        """Raise FunctionError if the interface refuses one of the options; warn once of those it ignores."""
        if options is self._checked_options:  # as in a loop of submits
            return
        kind = self._interface.kind
        if refusals := options.complaints(kind, Support.REFUSES):
            raise FunctionError(refusals[0])
        for warning in options.complaints(kind, Support.WARNS):
            self._warnings.warn(warning, show=warn)
        self._checked_options = options

    def _add(self, task: Future[Any]) -> Future[Any]:
        """Submit a task; return it, or the unfinished task of an interrupted map that it repeats."""
        return self._dispatcher.add(task)

    def map(
        self,
        fn: Callable[..., T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        buffersize: int | None = None,
        errors: Literal["raise", "return"] = "raise",
        ordered: bool = True,
    ) -> Iterator[T]:
        """Call the function as the built-in map does, in tasks, and return the values in order.

            >>> import pymw
            >>> with pymw.Master() as master:
            ...     print(list(master.map(pow, [2, 3, 4], [5, 2, 1])))
            ...     print(list(master.map(float, ["1.5", "n/a"], errors="return")))
            [32, 9, 4]
            [1.5, ValueError("could not convert string to float: 'n/a'")]

        If you leave the iterator early, the remaining calls are cancelled; if you never read it, all calls
        are made. Iterables without a length, such as generators, are read only as far as the values are, so
        they may be endless.

        With the option `outputs`, the iterator has an attribute `files`. Like Future.files, it gives the
        output files of one call: the call whose value you have just read.

        Args:
            fn: The function.
            iterables: One iterable for each argument of the function.
            timeout: Seconds from now after which waiting for a value raises TimeoutError.
            chunksize: The number of calls in a task. By default, PyMW combines short calls by itself.
            buffersize: How many tasks are submitted ahead of your loop. By default, PyMW submits enough to
                keep all workers busy without filling the memory with unread values.
            errors: With "raise", a call's exception is raised in place of its value, and ends the map. With
                "return", the exception is yielded in place of the value, and the map continues.
            ordered: False yields the values as their tasks end.
        """
        if buffersize is not None:
            # The words of Python's own executors, whose programs may look for them.
            if isinstance(buffersize, bool) or not isinstance(buffersize, int):
                raise TypeError(f"buffersize must be an integer or None, not {buffersize!r}")
            if buffersize < 1:
                raise ValueError(f"buffersize must be None or > 0, not {buffersize}")
        end = deadline_after(checks.waiting_time("timeout", timeout))
        if (
            checks.flag("ordered", ordered)
            and errors == "raise"
            and not buffersize
            and self._sees_each_call()
            and not self._dispatcher.can_detach  # the standard map would cancel promised calls after Ctrl-C
        ):
            return concurrent.futures.Executor.map(self, fn, *iterables, timeout=timeout)
        self._expect_files(fn, iterables, star=False)
        source = CallSource(iterables, self._interface.store)
        return self._map(fn, source, end, chunksize, buffersize, errors, ordered)

    def starmap(
        self,
        fn: Callable[..., T],
        iterable: Iterable[Iterable[Any]],
        chunksize: int | None = None,
        *,
        errors: Literal["raise", "return"] = "raise",
    ) -> list[T]:
        """Return the list of fn(*arguments) for all items, as multiprocessing.Pool does.

            >>> import pymw
            >>> with pymw.Master() as master:
            ...     print(master.starmap(pow, [(2, 5), (3, 2)]))
            [32, 9]

        `chunksize` and `errors` mean the same as in `map`.
        """
        self._expect_files(fn, (iterable,), star=True)
        source = CallSource((iterable,), self._interface.store, star=True)
        return list(self._map(fn, source, None, chunksize, None, errors, True))

    def _expect_files(self, fn: Callable[..., Any], iterables: tuple[Any, ...], star: bool) -> None:
        if self._options.sends_named_files and not self._runs_in_place(self._options):
            calls = _import_named_files().calls_of_map(iterables, star)
            self._named_files.expect(fn, calls, self._options, self._dispatcher.is_output)

    def _map(
        self,
        fn: Callable[..., T],
        source: CallSource,
        end: float | None,
        chunksize: int | None,
        buffersize: int | None,
        errors: str,
        ordered: bool,
    ) -> Iterator[T]:
        if chunksize is not None:
            chunksize = checks.whole("chunksize", chunksize)
        if errors not in ("raise", "return"):
            raise ValueError(f'errors is {errors!r}: it must be "raise" or "return"')
        # If the user chooses the size or the number of tasks, each is a job.
        is_automatic = chunksize is None and buffersize is None
        at_once = self._collects and buffersize is None and not source.collect()
        sees_calls = buffersize is None and self._sees_each_call()
        if sees_calls or self._needs_task_for_each_call(fn):
            chunksize = 1
        chunking = self._chunking(fn, chunksize, buffersize, at_once)
        returns_errors = errors == "return"
        if sees_calls:
            tasks = Tasks(self.submit, fn, None, None, returns_errors)
        else:
            # If the user sets the number of calls in a task, one that raises ends it, as in other executors.
            stops = not (returns_errors or chunking.learns)
            many = self.for_many_calls(shares_jobs=is_automatic)
            tasks = many._task_maker(fn, chunking.in_chunks, stops, returns_errors)
        calls = Map(tasks, source, chunking, self._maps, self._dispatcher.marks, ordered)
        self.add_source(calls)
        self._dispatcher.width.follow(calls.use_new_room)
        values = calls.start(end, at_once)
        return ValuesWithFiles(calls, values) if self._options.outputs else values

    def _chunking(
        self, fn: Callable[..., Any], chunksize: int | None, buffersize: int | None, at_once: bool
    ) -> Chunking:
        """Return how a map forms its tasks. With `at_once`, all are submitted before any has ended."""
        if chunksize is None:
            can_measure = buffersize is None and not at_once
            chunksize = MEASURED if can_measure and self._may_chunk() else 1
        width = self._dispatcher.width
        return Chunking(
            chunksize, width, buffersize, eager=self._run is not None, loop=self._latest_loop.of(fn)
        )

    def _task_maker(
        self, fn: Callable[..., Any], in_chunks: bool, stops: bool, returns_errors: bool
    ) -> Tasks:
        """Return what makes tasks of a function's calls. With `stops`, an exception ends a chunk."""
        chunk = None
        pack: Pack | None = None
        if in_chunks:
            chunk = SeveralCalls(self._as_sent(fn, self._options), stops)
            if not self._interface.in_process:
                # With files=True, calls share a task only if they run in the program's folder.
                work = self._functions.get(chunk, self._options.without_named_files)
                pack = self._dispatcher.packing(partial(self._interface.pack_one, work))
                if self._dispatcher.spot_checks:
                    pack = self._dispatcher.spot_checks.keeping_objects(work, pack)
        retries = self._options.retries
        retry = self.options(retries=retries - 1)._submit_for_map if retries else None
        return Tasks(self._submit_for_map, fn, chunk, pack, returns_errors, retry)

    def for_many_calls(self, shares_jobs: bool = True) -> Master:
        """Return the same master for many calls of one function, as `map` submits them.

        All use the same code bundle, even if the program changes something in the meantime. With
        `shares_jobs`, several may go into one job.
        """
        other = self.options()
        other._options = self._with_place(self._options)
        get_named_files = self._get_named_files
        other._get_named_files = cache(lambda: get_named_files().for_many_calls())
        other._functions = self._functions.for_many_calls(shares_jobs)
        return other

    def add_source(self, source: TaskSource) -> None:
        """Follow something that submits many calls little by little, as `map` does."""
        self._dispatcher.sources.add(source)

    def keep(self, name: str, text: str) -> None:
        """Keep a text in the run, if there is one. Raises RunError."""
        self._dispatcher.keep_text(name, text)

    def kept(self, name: str) -> str:
        """Return the text that the run has under a name; "" for none. Raises RunError."""
        return self._dispatcher.kept_text(name)

    def _sees_each_call(self) -> bool:
        """Return whether `map` must pass its calls to `submit`."""
        return False

    def _needs_task_for_each_call(self, fn: Callable[..., Any]) -> bool:
        """Return whether no task can make several calls, even if the user asks for it."""
        # A command cannot be part of another function.
        return isinstance(fn, Command) or self._looks_at_named_files(self._options)

    def _may_chunk(self) -> bool:
        """Return whether `map` may choose several calls for a task: not if each has limits, or is saved."""
        return bool(self._interface.chunk_width) and self._run is None and self._options.may_share_task

    def as_completed(
        self, futures: Iterable[Future[T]], timeout: float | None = None
    ) -> Iterator[concurrent.futures.Future[T]]:
        """Yield the futures as they end, like concurrent.futures.as_completed."""
        return concurrent.futures.as_completed(futures, checks.waiting_time("timeout", timeout))

    def wait(self, timeout: float | None = None) -> bool:
        """Wait until all tasks have ended, `timeout` seconds at most; returns whether they have.

        Raises the error that ended the iterable of a `map` early, if its values are not read.
        """
        end = deadline_after(checks.waiting_time("timeout", timeout))
        try:
            return self._wait_until(end)
        except BaseException as error:
            self._dispatcher.note_exception(error)
            raise

    def _wait_until(self, end: float | None) -> bool:
        submitted = all(mapping.finish(end) for mapping in list(self._maps))
        if not submitted or not self._dispatcher.wait(seconds_until(end)):
            return False
        for mapping in list(self._maps):
            mapping.check()
        return True

    def status(self) -> dict[str, Any]:
        """Return the numbers of tasks in each state, and the interface's own status."""
        counts = self._dispatcher.state()
        unfinished = counts["waiting"] + counts["running"]
        # The interface may hold tasks that have not started, for example in a volunteer's queue.
        computing = sum(share.count for share in self._dispatcher.shares() if share.reason.is_running)
        counts["running"] = min(computing, unfinished)
        counts["waiting"] = unfinished - counts["running"]
        return {**counts, "interface": self._interface.get_status()}

    def why(self) -> str:
        """Return why tasks have not ended, a line for each kind of reason. Future.state explains one task."""
        return self._dispatcher.why_all()

    def _repr_html_(self) -> str:
        """Return what a notebook shows: the project's computers, and a link to its page."""
        overview = interrupts.import_module("pymw.interfaces.overview")
        return str(overview.as_html(type(self).__name__, self._interface, self._dispatcher.is_open))

    def cancel(self) -> None:
        """Stop all tasks that have not ended."""
        with ExitStack() as stack:  # all of them, whatever a callback of the program raises
            for task in reversed(self._dispatcher.tasks()):
                stack.callback(task.stop)
            for mapping in list(self._maps):
                stack.callback(mapping.stop)
            if (marks := self._dispatcher.marks) is not None:
                stack.callback(marks.cancel, marks.current())

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Wait for all tasks, or cancel them, then close the interface.

        With wait=False and without cancel_futures, tasks continue, and the end of the program waits for them.
        """
        if cancel_futures:
            self._stop_spot_checks()
            self.cancel()
        if self._dispatcher.marks is not None:
            leaving.by_closing(self._dispatcher.marks)
        if wait or cancel_futures:
            try:
                self.wait()
            finally:
                self._close()
        else:
            for mapping in list(self._maps):
                mapping.hurry()
            self._dispatcher.take_no_more()

    def detach(self) -> None:
        """Close the interface without waiting. Volunteers' jobs of a run continue, other tasks are stopped.

        The same program, started again, finds the jobs and their values. The end of the program and an
        exception in the `with` block do this as well. Until the program has said that you may stop it, any
        exception except Ctrl-C first withdraws the calls of maps that no computer has taken. `cancel` stops
        all jobs.
        """
        self._stop_spot_checks()
        if self._dispatcher.can_detach:
            for mapping in list(self._maps):
                mapping.end_submission()
        else:
            self.cancel()
        self._close()

    def _stop_spot_checks(self) -> None:
        if self._dispatcher.spot_checks:
            self._dispatcher.spot_checks.stop()

    def _close(self) -> None:
        self._dispatcher.close()
        self._functions.clear()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, frames: TracebackType | None
    ) -> None:
        if kind is None:
            self.shutdown()
            return
        try:
            if self._dispatcher.marks is not None:
                leaving.by_exception(self._dispatcher.sources, self._dispatcher.marks, error)
        finally:
            self.detach()
