"""The members of the original's task with which a user-written interface runs it.

Such an interface starts `python task._executable_name task._input_arg task._output_arg` and calls
task.task_finished(), perhaps much later and in any thread. Nothing but the object `task` tells which attempt
it means, so each attempt has another object: the first has the task itself, and each later one a
LaterAttempt. The three files are written when their names are first read, because most interfaces never use
them.
"""

from __future__ import annotations

import pickle
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any

import cloudpickle
from pymw_worker.formats.arguments import WorkerOptions
from pymw_worker.formats.arguments import write as write_arguments

from pymw.errors import FunctionError, TaskError
from pymw.interfaces.original.task_files import Files, TaskFiles, read
from pymw.tasks import ending
from pymw.tasks.ending import Ending

if TYPE_CHECKING:
    from pymw.programs.code_bundle import CodeBundle
    from pymw.tasks.options import Options


class AttemptMembers:
    """The files of one attempt, and the method that reports its end.

    Attributes:
        _execution: The attempt's Execution, from its start until its end is reported.
        _assigned_worker: Its worker.
    """

    _execution: Any = None
    _assigned_worker: Any = None
    _files: Files | None = None

    # These belong to the task.
    bundle: CodeBundle | None
    call: Any
    options: Options
    _task_name: str
    _all_files: TaskFiles | None
    _unsendable: FunctionError | None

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
        if (execution := self._execution) is not None:
            execution.end(self._ending(task_err, result))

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
                if self._unsendable is not None:
                    raise self._unsendable
                if self.bundle is None:
                    raise TaskError(f"the task {self} has no files: its interface calls the function itself")
                code = self.bundle.whole
                call = self.call or b""  # a task that has ended has none
                options = WorkerOptions(network=self.options.network)
                arguments = write_arguments(code.digest, self._task_name, call, options)
                all_files = self._all_files or TaskFiles()
                self._files = all_files.write(code, arguments, self._task_name)
            return self._files

    def cleanup(self, delete_files: bool) -> None:
        """Remove the task's input and output, if requested."""
        if self._files is not None and delete_files:
            self._files.remove_data()


class LaterAttempt(AttemptMembers):
    """Stands for a task in an attempt after the first. It equals the task, and shares its other members."""

    def __init__(self, task: AttemptMembers) -> None:
        vars(self)["_task"] = task

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("_task"), name)

    def __setattr__(self, name: str, value: Any) -> None:
        if hasattr(AttemptMembers, name):
            vars(self)[name] = value
        else:
            setattr(self._task, name, value)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """The task's class, for isinstance."""
        return type(self._task)

    def __eq__(self, other: object) -> bool:
        return bool(other == self._task) if type(other) is LaterAttempt else other is self._task

    def __hash__(self) -> int:
        return hash(self._task)

    def __repr__(self) -> str:
        return self._task_name


def _from_files(result: Any) -> Any:
    """Return the values in the files that an interface names as its result.

    If it names none, return the result itself.
    """
    try:
        return [pickle.loads(Path(file[0]).read_bytes()) for file in result]
    except Exception:
        return result
