"""The exceptions that pymw raises. Each message says in one or two sentences what, why, and what to do.

Exception
└── PyMWError
    ├── FunctionError           a function, or what it needs, cannot be sent to a worker
    │   └── ArgumentError       the arguments of one call cannot be sent
    ├── InterfaceError          an interface cannot be used, or failed; the original's InterfaceException
    ├── KeyFileError            a key cannot be created or read, or something cannot be signed
    ├── ProjectError            a BOINC project's folder, or what it was asked, cannot be used
    │   └── ProjectConflict     a name is taken by something else
    ├── NotFinished             the value was not ready after timeout=... seconds; a TimeoutError
    ├── RunError                a run's folder cannot be used
    └── TaskError               a task has no value; the original's TaskException
        ├── VersionMismatch     the worker's Python is not one that the function can run under
        ├── ModuleMissing       the worker's Python lacks a module
        ├── Refused             the task is unsigned, or signed with keys that the worker does not trust
        ├── LoadError           the function or its arguments cannot be loaded by the worker
        ├── ValueLost           the function's return value cannot be sent back
        ├── WorkerDied          the task's process ended without an answer
        ├── OutOfMemory         ... because memory ran out
        ├── ResultLost          the answer cannot be read, or never came
        │   └── ResultsDisagree several came back, and too few of them agree
        ├── UntrustedResult     ... that contains more than plain data, from an untrusted computer
        ├── DoubtError          the call is known to differ from the program's own (a RuntimeError as well)
        ├── CommandFailed       a program (pymw.command) ended with an exit status other than 0
        └── TimeLimitExceeded   the task ran longer than it was allowed to (a TimeoutError as well)

FunctionError and ValueLost are also pickle.PicklingErrors, as in other pools.

An exception that the *function* raises is raised unchanged, with the worker's traceback as its (last) cause
(RemoteTraceback, an Exception that is never raised itself).
"""

from __future__ import annotations

import pickle
from typing import TYPE_CHECKING

from pymw.terminal import visible

if TYPE_CHECKING:
    from collections.abc import Sequence


class PyMWError(Exception):
    """Base of all exceptions that pymw raises on purpose.

    Its text may quote a volunteer: str() shows characters that a terminal would obey, `args` has the
    original.
    """

    def __str__(self) -> str:
        return visible(super().__str__())

    @property
    def param(self) -> object:
        """The value that it was created with, usually the message; the original's name for it."""
        return self.args[0] if self.args else None


class FunctionError(PyMWError, pickle.PicklingError):
    """A function, its modules, files or arguments cannot be sent to a worker."""


class ArgumentError(FunctionError):
    """An argument cannot be pickled."""


class InterfaceError(PyMWError):
    """An interface cannot be used, or failed.

    Attributes:
        details: More information, such as the exception of the engine behind the interface; "" if there is
            none.
    """

    def __init__(self, message: str, details: str = "") -> None:
        super().__init__(message)
        self.details = details


class ProjectError(PyMWError):
    """A BOINC project's folder, or what it was asked, cannot be used."""


class ProjectConflict(ProjectError):
    """A name is already taken: BOINC remembers the names of files and workunits forever."""


class KeyFileError(PyMWError):
    """A task key cannot be created or read, or something cannot be signed with it."""


class RunError(PyMWError):
    """A run's folder cannot be used: it is damaged, in use by another program, or from a newer PyMW."""


class TaskError(PyMWError):
    """A task has no value. Raised directly for a task that was never submitted, for example."""


class VersionMismatch(TaskError):
    """The function cannot run under the worker's version of Python."""


class ModuleMissing(TaskError):
    """The worker's Python lacks a module that the function needs."""


class Refused(TaskError):
    """The worker refuses to run it: unsigned, altered, or signed with a key that it does not trust."""


class LoadError(TaskError):
    """The function or its arguments cannot be loaded by the worker."""


class ValueLost(TaskError, pickle.PicklingError):
    """The function's return value cannot be pickled, or is larger than allowed."""


class WorkerDied(TaskError):
    """The task's process ended without an answer: a signal, os._exit, a crash in compiled code."""


class OutOfMemory(WorkerDied):
    """The task ran out of memory."""


class ResultLost(TaskError):
    """The answer cannot be read, or the interface lost the task."""


class ResultsDisagree(ResultLost):
    """Several computers have done the task, and too few of their results agree.

    Attributes:
        values: Each computer's return value or exception.
        computers: Their numbers in the project.
    """

    def __init__(self, message: str, values: Sequence[object] = (), computers: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.values = tuple(values)
        self.computers = tuple(computers)


TRUSTED_ADVICE = (
    '. pymw.Master("boinc", ..., trusted=True) reads any value, but then every computer of the project can '
    "run code on this one"
)


class UntrustedResult(TaskError):
    """An untrusted computer's answer contains more than plain data, is damaged, or is too large.

    Attributes:
        asked: The class, function or attribute that it asks for; "" if it is damaged or too large.
        data: The received bytes, for pymw.results.read_untrusted(data, allow=[...]).
        raised: The exception that the task raised, as far as it could be read.
    """

    raised: BaseException | None = None

    def __init__(self, message: str, asked: str = "", data: bytes = b"") -> None:
        super().__init__(message)
        self.asked = asked
        self.data = data


class DoubtError(TaskError, RuntimeError):
    """A call has done something that makes it differ from the same call in the program.

    It has looked for something that was not sent, left files behind, repeated another call's random numbers,
    or written to a copy of shared memory. The option doubts="warn" makes this a warning.

    Attributes:
        value: What the call has returned; None if it has stopped at a withheld variable or file.
    """

    def __init__(self, message: str, value: object = None) -> None:
        super().__init__(message)
        self.value = value


class CommandFailed(TaskError):
    """A program ended with an exit status other than 0.

    Attributes:
        returncode: Its exit status, or -N if signal N killed it.
        stdout: Its standard output.
        stderr: Its standard error.
    """

    returncode: int = 1
    stdout: str | bytes = ""
    stderr: str | bytes = ""


class TimeLimitExceeded(TaskError, TimeoutError):
    """The task ran longer than its time limit, and was stopped."""


class NotFinished(PyMWError, TimeoutError):
    """The task has not ended within the timeout of future.result(timeout=...) or of a map.

    A TimeoutError that is not of this class was raised by the task itself.
    """


class RemoteTraceback(Exception):
    """The traceback in the worker, as text: the cause of an exception that a function raised there."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = self.tb = text  # the second name is concurrent.futures'

    def __str__(self) -> str:
        return f"\n{visible(self.text.rstrip())}"
