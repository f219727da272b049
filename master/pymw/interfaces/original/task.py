"""The original PyMW's task: a Future with the original's names, for programs and interfaces written for it.

User-written interfaces start `python task._executable_name task._input_arg task._output_arg` and call
task.task_finished(). The three files are written when their names are first read, because most interfaces
never use them.
"""

from __future__ import annotations

import pickle
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloudpickle

from pymw.errors import FunctionError, InterfaceError, TaskError, VersionMismatch
from pymw.future import FINISHED, RUNNING, Future
from pymw.interfaces.original.task_files import Files, TaskFiles, read
from pymw.tasks import ending
from pymw.tasks.ending import Ending


class PyMW_Task(Future[Any]):
    """A task of the original API.

    Attributes:
        executable: The function, or the script's path.
        input_data: Its arguments, as they were given.
        _times: The unix times of submission, start and end; 0 before they happen.
        _read: Turns a script's output into its value.
        _refused: Why its source could not be sent.
    """

    TASK_SUBMITTED = "submitted"
    TASK_RUNNING = "running"
    TASK_ERROR = "error"
    TASK_FINISHED = "finished"

    executable: Any = None
    input_data: Any = None
    _raw_exec: Any = None
    _file_input = False
    _task_name = "task"
    _assigned_worker: Any = None
    _report: Callable[[PyMW_Task, Ending], None] | None = None
    # Of pymw.interfaces.original.methods:
    _ends: list[Ending] | None = None  # those of this attempt
    _behind: Any = None  # our interface that this attempt is passed on to
    _own_call: Any = None  # its `call`, while that has the form for `_behind`
    _files: Files | None = None
    _all_files: TaskFiles | None = None  # of its master
    _is_script = False
    _refused: FunctionError | None = None
    _read: Callable[[bytes], Any] = staticmethod(pickle.loads)

    def __str__(self) -> str:
        return self._task_name

    def __repr__(self) -> str:
        return self._task_name

    # Used by programs.

    @property
    def _stdout(self) -> str:
        return self.stdout

    @property
    def _stderr(self) -> str:
        return self.stderr

    @property
    def _times(self) -> dict[str, float]:
        return {
            "submit_time": self.submitted,
            "execute_time": self.started or 0,
            "finish_time": self.finished or 0,
        }

    @property
    def _task_state(self) -> str:
        if self.done():
            return self.TASK_FINISHED if self._state == FINISHED and not self._exception else self.TASK_ERROR
        return self.TASK_RUNNING if self._state == RUNNING else self.TASK_SUBMITTED

    def get_total_time(self) -> float | None:
        """Return the seconds from submission to the end; None before the end."""
        return self.total_time

    def get_execution_time(self) -> float | None:
        """Return the seconds from the start to the end.

        None before the end; 0 for a task that never started.
        """
        if self.total_time is None:
            return None
        return self.execution_time or 0.0

    def get_progress(self) -> float:
        """Return how much of the task is done, from 0 to 1."""
        return self.progress

    @property
    def _output_data(self) -> Any:
        """Return the value; None until there is one."""
        if not self.done() or self.cancelled() or self.exception() is not None:
            return None
        return self._script_value() if self._is_script else self.result()

    @property
    def _error(self) -> BaseException | None:
        """Return the exception that get_result raises for the task; None if it has not failed."""
        if self.cancelled():
            return TaskError(f"the task {self} was cancelled")
        error = self.exception() if self.done() else None
        if error is None or self.end.error is not None or isinstance(error, InterfaceError | FunctionError):
            return error
        text = _words(error)
        if isinstance(error, VersionMismatch) and self._refused is not None:
            text = f"{self.end.message}; its source cannot be sent either, for any Python: {self._refused}"
        raised = TaskError("\n".join(filter(None, [text, self.traceback, self.stderr])))
        raised.__cause__ = error
        return raised

    def _script_value(self) -> Any:
        """Return the value in a script's output file: a pickle, or else the unchanged bytes.

        A list of three whose last two items are strings is value, stdout and stderr, as written by the
        original's programs.
        """
        output = self.result()
        try:
            value = self._read(output)
        except Exception:
            return output
        if isinstance(value, list) and len(value) == 3 and all(isinstance(text, str) for text in value[1:]):
            value, self.end.stdout, self.end.stderr = value
        return value

    # Used by user-written interfaces.

    @property
    def _executable_name(self) -> str:
        return str(self._written().program)

    @property
    def _executable(self) -> str:
        """Return the executable, under the name that it had until PyMW 0.3."""
        return self._executable_name

    @property
    def _input_arg(self) -> str:
        return str(self._written().input)

    @property
    def _output_arg(self) -> str:
        return str(self._written().output)

    # Modules and data files are sent inside the program.
    _data_file_zip = None
    _modules_file_zip = None

    def task_finished(self, task_err: Any = None, result: Any = None) -> None:
        """Report that the task has ended. User-written interfaces call this.

        Args:
            task_err: The exception if it failed.
            result: Its value, or a list of pairs whose first items name files with pickled values; None if
                the program has written its output file.
        """
        if self._report is not None:
            self._report(self, self._ending(task_err, result))

    def _ending(self, error: Any, result: Any) -> Ending:
        if error is not None:
            return Ending(
                ending.REFUSED, error=error if isinstance(error, BaseException) else TaskError(str(error))
            )
        if result is not None:
            return Ending(ending.VALUE, cloudpickle.dumps(_from_files(result)))
        if self._files is None:
            return Ending(ending.VALUE, pickle.dumps(None))
        return read(self._files.output)

    def _written(self) -> Files:
        # The program may read the names at the same time as the interface.
        with vars(self).setdefault("_writing", threading.Lock()):
            if self._files is None:
                packed = self.call[-1] if isinstance(self.call, tuple) else self.call
                if isinstance(packed, Exception):
                    raise packed
                if self.bundle is None:
                    raise TaskError(f"the task {self} has no files: its interface calls the function itself")
                code = self.bundle.whole
                arguments = code.arguments_file(self._task_name, packed or b"", network=self.options.network)
                all_files = self._all_files or TaskFiles()
                self._files = all_files.write(code, arguments, self._task_name)
            return self._files

    def cleanup(self, delete_files: bool) -> None:
        """Remove the task's input and output, if requested."""
        if self._files is not None and delete_files:
            self._files.remove_data()


def _words(error: BaseException) -> str:
    return str(error) if isinstance(error, TaskError) else f"{type(error).__name__}: {error}"


def _from_files(result: Any) -> Any:
    """Return the values in the files that an interface names as its result.

    If it names none, return the result itself.
    """
    try:
        return [pickle.loads(Path(file[0]).read_bytes()) for file in result]
    except Exception:
        return result
