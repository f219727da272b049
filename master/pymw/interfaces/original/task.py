"""The original PyMW's task: a Future with the names that its programs and interfaces use."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from pymw.errors import FunctionError, InterfaceError, TaskError, VersionMismatch
from pymw.future import FINISHED, RUNNING, Future, Owner
from pymw.interfaces.original.attempt_members import AttemptMembers
from pymw.interfaces.original.task_files import TaskFiles

if TYPE_CHECKING:
    from pymw.programs.code_bundle import CodeBundle
    from pymw.programs.user_function import UserFunction
    from pymw.tasks.options import Options


class PreparedCall(NamedTuple):
    """A call in all forms that a user's interface may need.

    Attributes:
        packed: The pickled arguments, or the reason why the call cannot be sent.
    """

    args: tuple[Any, ...]
    kwargs: dict[str, Any]
    packed: bytes | FunctionError


class PyMW_Task(AttemptMembers, Future[Any]):
    """A task of the original API.

    Attributes:
        executable: The function, or the script's path.
        input_data: Its arguments, as they were given.
        _times: The unix times of submission, start and end; 0 before they happen.
        _refused: Why its source could not be sent.
        _arguments: On a user's interface, the pair (args, kwargs).
        _unsendable: On a user's interface, why the task can have no files.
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
    _arguments: Any = None
    _unsendable: FunctionError | None = None
    _all_files: TaskFiles | None = None  # of its master
    _is_script = False
    _refused: FunctionError | None = None

    def __init__(
        self, work: UserFunction, bundle: CodeBundle | None, call: Any, options: Options, owner: Owner
    ) -> None:
        if isinstance(call, PreparedCall):
            self._arguments = call.args, call.kwargs
            if isinstance(call.packed, FunctionError):
                self._unsendable, call = call.packed, self._arguments
            else:
                call = call.packed
        super().__init__(work, bundle, call, options, owner)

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
        value, printed = script_output(self.result(), self.owner.reader(self.end))
        if printed:
            self.end.stdout, self.end.stderr = printed
        return value


def script_output(output: bytes, read: Callable[[bytes], Any]) -> tuple[Any, list[str]]:
    """Return the value in a script's output file, and its stdout and stderr if the file has them.

    The file is a pickle, or else its unchanged bytes are the value. A list of three whose last two items are
    strings is value, stdout and stderr, as written by the original's programs.
    """
    try:
        value = read(output)
    except Exception:
        return output, []
    if isinstance(value, list) and len(value) == 3 and all(isinstance(text, str) for text in value[1:]):
        return value[0], value[1:]
    return value, []


def _words(error: BaseException) -> str:
    return str(error) if isinstance(error, TaskError) else f"{type(error).__name__}: {error}"
