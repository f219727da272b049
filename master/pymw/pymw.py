"""The original PyMW's names: programs written for it run unchanged.

from pymw import *

master = pymw.PyMW_Master(interface=interfaces.generic.GenericInterface(num_workers=4))
tasks = [master.submit_task(square, input_data=(i,)) for i in range(10)]
for task in tasks:
    task, value = master.get_result(task)
"""

from __future__ import annotations

import itertools
import logging
import pickle
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from pymw_worker.wrappers import script

from pymw import interfaces
from pymw.dispatching.dispatcher import Dispatcher, Match
from pymw.errors import FunctionError
from pymw.errors import InterfaceError as InterfaceException
from pymw.errors import TaskError as TaskException
from pymw.future import Future, Owner
from pymw.interfaces import registry
from pymw.interfaces.original.task import PyMW_Task
from pymw.interfaces.original.task_files import TaskFiles
from pymw.master import Master
from pymw.original.mapreduce import PyMW_MapReduce, Step
from pymw.original.result_queue import ResultQueue
from pymw.original.scheduler import PyMW_List, PyMW_Scheduler, as_function, without_class
from pymw.programs.user_function import UserFunction
from pymw.system import current_variables, program_end
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

__all__ = [
    "InterfaceException",
    "PyMW_List",
    "PyMW_MapReduce",
    "PyMW_Master",
    "PyMW_Scheduler",
    "PyMW_Task",
    "TaskException",
    "interfaces",
]


def _let_run_speak() -> None:
    """Keep the original's silent level from hiding why calls run again, or that the program may stop."""
    logger = logging.getLogger("pymw")
    if logger.level == logging.NOTSET and logger.getEffectiveLevel() == logging.CRITICAL:
        logger.setLevel(logging.WARNING)


class PyMW_Master(Master):
    """The original's master. It is also a Master, so that a program can move to futures step by step."""

    task_class = PyMW_Task

    def __init__(
        self,
        interface: Any = None,
        loglevel: int = logging.CRITICAL,
        delete_files: bool = True,
        scheduler_func: Match | None = None,
        **options: Any,
    ) -> None:
        """Open an interface.

        Args:
            interface: One of pymw.interfaces, or an object with the original's methods; None: the generic
                interface with one worker.
            loglevel: Level of the root logger, if the program has not configured logging. With `run=`, the
                default still shows PyMW's warnings.
            delete_files: Remove the files that were written for a user's interface when the program ends.
            scheduler_func: Gets the lists of waiting tasks and of available workers, and returns a task and a
                worker for it, or (None, None).
            options: As Master's.

        Raises:
            InterfaceException: The interface cannot be used.
        """
        logging.basicConfig(level=loglevel, format="%(asctime)s %(levelname)s %(message)s")
        if options.get("run"):
            _let_run_speak()
        self._match = scheduler_func
        self._delete_files = delete_files
        self._task_files = TaskFiles()
        self._tasks = ResultQueue()
        self._last_options: tuple[Any, Options] = (None, Options())  # with what they were made from
        self._started = int(time.time())
        self._numbers = itertools.count()
        super().__init__(registry.named("generic") if interface is None else interface, **options)
        program_end.add_cleanup(self._close)  # few of the original's programs close their masters

    def _make_dispatcher(self, match: Match | None) -> Dispatcher:
        self._interface.takes_anything = True
        return super()._make_dispatcher(self._match)

    def submit_task(
        self,
        executable: Callable[..., Any] | str,
        input_data: Iterable[Any] | None = None,
        modules: Iterable[Any] = (),
        dep_funcs: Iterable[Callable[..., Any]] = (),
        data_files: Iterable[str] = (),
        input_from_file: bool = False,
    ) -> PyMW_Task:
        """Submit a task, and return it at once.

        With modules or dep_funcs, the function's source is sent, which runs under many versions of Python.
        Without them, cloudpickle packs the function.

        Args:
            executable: A function, or the path of a script. A script gets the names of an input and an output
                file, both pickles, as argv[1] and argv[2].
            input_data: The function's arguments. Those of a method may begin with the instance.
            modules: Names of modules that the function uses, besides the master's.
            dep_funcs: Functions that it calls.
            data_files: Paths of files for the task's current folder.
            input_from_file: The arguments are blocks of files, as PyMW_MapReduce makes them.

        Raises:
            TaskException: executable or input_data has another type.
        """
        modules, dep_funcs = tuple(modules), tuple(dep_funcs)
        options = self._options_with(modules, dep_funcs, data_files)
        if callable(executable):
            function, args = as_function(executable, _arguments(input_data))
            task = self._function_task(function, args, options, self._sends_source(modules, dep_funcs))
        elif isinstance(executable, str):
            task = self._script_task(executable, input_data, options)
        else:
            raise TaskException("Executable must be a filename or function")
        task.executable = task._raw_exec = executable
        task.input_data, task._file_input = input_data, input_from_file
        self._tasks.know(task)
        if not task.done():
            self._add(task)
        return task

    def get_result(
        self, task: PyMW_Task | list[PyMW_Task] | None = None, blocking: bool = True
    ) -> tuple[PyMW_Task | None, Any]:
        """Return a task that has ended, and its value.

        Raises TaskException if the task failed (with the worker's traceback in its text) or was never
        submitted, or if all results have been returned. The exception that a user's interface reported is
        raised as it is.

        Args:
            task: The wanted task, a list of which any will do, or None for any that was not returned yet.
            blocking: Whether to wait; otherwise (None, None) is returned if none has ended yet.
        """
        ended = self._tasks.next(self._tasks.checked(task), blocking)
        if ended is None:
            return None, None
        if (error := ended._error) is not None:
            raise error
        return ended, ended._output_data

    def get_progress(self, task: PyMW_Task | list[PyMW_Task] | None) -> list[float]:
        """Return how much of each task is done, from 0 to 1.

        Raises TaskException for a task that was never submitted.
        """
        return [each_task.get_progress() for each_task in self._tasks.checked(task)]

    def get_status(self) -> dict[str, Any]:
        """Return the interface's own status, and "tasks": all submitted tasks.

        The status is {"interface_status": "error"} if the interface fails or does not return a dict.
        """
        try:
            status = self._interface.get_status()
        except Exception:
            status = None
        status = dict(status) if isinstance(status, dict) else {"interface_status": "error"}
        return {**status, "tasks": list(self._tasks.submitted)}

    # For PyMW_MapReduce.

    def later_step(self, function: Callable[..., Any], modules: Any, dep_funcs: Any) -> Step:
        """Return what submits steps that get this function's variables and settings as they are now."""
        needs = {"modules": modules, "dep_funcs": dep_funcs}
        if self._sends_source(modules, dep_funcs):  # source gets only the environment variables
            return partial(self.inner_task, function, variables=current_variables.read(), **needs)
        later = self.for_many_calls(shares_jobs=False)
        assert isinstance(later, PyMW_Master)
        with suppress(FunctionError):  # the step fails with it
            self._interface.prepare(later._functions.get(function, later._options), (), {})
        return partial(later.inner_task, function, **needs)

    def inner_task(
        self,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        modules: Any,
        dep_funcs: Any,
        variables: Mapping[str, str] | None = None,
    ) -> PyMW_Task:
        """Submit a step of a larger task. get_result does not return its result."""
        options = self._options_with(modules, dep_funcs)
        task = self._function_task(function, args, options, self._sends_source(modules, dep_funcs), variables)
        task.executable, task.input_data = function, args
        self._add(task)
        return task

    def whole_task(self, function: Callable[..., Any], name: str, owner: Owner) -> PyMW_Task:
        """Return a task that the owner runs, and that get_result knows."""
        task = PyMW_Task(UserFunction(function, self._options), None, None, self._options, owner)
        task._task_name = f"{name}_{self._started}_{next(self._numbers)}"
        task.executable = function
        return self._tasks.know(task)

    # Helpers.

    def _new_task(
        self, fn: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any], options: Options
    ) -> Future[Any]:
        task = super()._new_task(fn, args, kwargs, options)
        assert isinstance(task, PyMW_Task)
        task._all_files = self._task_files
        return task

    def _options_with(self, modules: Any, dep_funcs: Any, data_files: Iterable[str] = ()) -> Options:
        """Return the master's options, with a task's modules, functions and files added to its own."""
        own = self._options
        # As in the original, data files have their short names, whatever files the master has.
        paths = tuple(data_files)
        of_task = dict(Options().changed(files=paths).listed_files) if paths else {}
        given = own, tuple(modules), tuple(dep_funcs), tuple(of_task.items())
        last_given, options = self._last_options
        if given != last_given:  # a loop's tasks share one object, which remembers what follows from it
            of_master = [file for file in own.files if file is True or file[0] not in of_task]
            options = own.changed(
                modules=(*own.modules, *modules),
                dep_funcs=(*own.dep_funcs, *dep_funcs),
                files=(*of_master, *of_task.items()),
            )
            self._last_options = given, options
        return options

    def _sends_source(self, modules: Any, dep_funcs: Any) -> bool:
        """Return whether a task with these travels as source, and so without the program's settings."""
        return bool(modules or dep_funcs or self._interface.any_python)

    def _function_task(
        self,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        options: Options,
        as_source: bool,
        variables: Mapping[str, str] | None = None,
    ) -> PyMW_Task:
        task: Any = None
        if as_source:
            task = self._source_task(without_class(function), args, options.as_source, variables)
        if not isinstance(task, PyMW_Task):
            refused, task = task, self._create(function, args, {}, options.as_pickle)
            task._refused = refused
        assert isinstance(task, PyMW_Task)
        task.is_of_original = True
        task._has_unchosen_python = self._leaves_python_open()
        home = getattr(function, "__module__", "")
        task._task_name = f"{home}.{task.work.name}_{self._started}_{next(self._numbers)}"
        return task

    def _source_task(
        self,
        function: Callable[..., Any],
        args: tuple[Any, ...],
        options: Options,
        variables: Mapping[str, str] | None,
    ) -> Future[Any] | FunctionError:
        """Return a task that sends a function's source, or the reason why the source cannot be sent.

        The original sent whatever source it found, and then failed at the worker. cloudpickle may work.
        """
        try:
            task = self._create(function, args, {}, options, variables)
            # A user's interface may not need the task's files, so it gets the error when it asks for them.
            error = task._unsendable if isinstance(task, PyMW_Task) else None
        except FunctionError as raised:
            error = raised
        if not isinstance(error, FunctionError):
            return task
        logging.getLogger("pymw").info("sending %s by cloudpickle instead of its source: %s", function, error)
        return error

    def _script_task(self, path: str, input_data: Any, options: Options) -> PyMW_Task:
        name = Path(path).name
        files = (*options.files, (name, path))
        # Protocol 2 is the newest that Python 2 reads.
        args = (name, pickle.dumps(input_data, 2))
        options = options.changed(files=files, portable=True, python=options.python or _versions(path))
        try:
            task = self._create(script.run, args, {}, options)
        except FunctionError as error:  # as in the original, get_result raises it
            task = PyMW_Task(UserFunction(script.run, options), None, None, options, self._dispatcher)
            task.settle(None, error, Ending(ending.REFUSED, finished=time.time()))
        assert isinstance(task, PyMW_Task)
        task._has_unchosen_python = self._leaves_python_open()
        task._is_script = True
        task._task_name = f"{path}_{self._started}_{next(self._numbers)}"
        return task

    def _leaves_python_open(self) -> bool:
        """Return whether volunteers choose the Python. Other interfaces start the one that they are given."""
        return self._interface.on_volunteers and not (self._options.portable or self._options.python)

    def _close(self) -> None:
        super()._close()
        if self._delete_files:
            self._task_files.remove()
        program_end.remove_cleanup(self._close)


def _arguments(input_data: Any) -> tuple[Any, ...]:
    if isinstance(input_data, Iterable):
        return tuple(input_data)
    if input_data:
        raise TaskException(f"input_data is {input_data!r}: it must be a tuple of arguments, such as (5,)")
    return ()


def _versions(path: str) -> str:
    """Return the versions of Python that can run a script."""
    from pymw.programs.bundles import oldest_python  # noqa: PLC0415  only needed for source, and imports much

    try:
        return oldest_python.versions_of_script(Path(path).read_bytes())
    except OSError:  # the task reports it
        return "2.5-"
