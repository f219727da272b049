"""PyMW's errors as programs for a ProcessPoolExecutor catch them, mostly as BrokenProcessPool."""

from __future__ import annotations

import re
from concurrent.futures.process import BrokenProcessPool
from traceback import format_exception

from pymw import errors


class WorkerDied(errors.WorkerDied, BrokenProcessPool):
    """The task's process ended without an answer."""


class OutOfMemory(errors.OutOfMemory, BrokenProcessPool, MemoryError):
    """The task ran out of memory."""


class LoadError(errors.LoadError, BrokenProcessPool):
    """The function or its arguments cannot be loaded by the worker."""


class ResultLost(errors.ResultLost, BrokenProcessPool):
    """The task's value cannot be read here."""


class InterfaceError(errors.InterfaceError, BrokenProcessPool):
    """The processes cannot be used any more."""


class ModuleMissing(errors.ModuleMissing, ModuleNotFoundError):
    """The task imports a module that does not exist."""


class ArgumentError(errors.ArgumentError, TypeError):
    """An argument cannot be pickled."""


class ValueLost(errors.ValueLost, TypeError):
    """The task's value cannot be pickled."""


_KINDS = (
    WorkerDied,
    OutOfMemory,
    LoadError,
    ResultLost,
    InterfaceError,
    ModuleMissing,
    ArgumentError,
    ValueLost,
)


def matching(error: BaseException) -> BaseException:
    """Return the same error as one that is also of the class that a process pool would raise."""
    if type(error) is errors.ValueLost and isinstance(error.__cause__, SystemExit):
        return error.__cause__
    for kind in _KINDS:
        if type(error) is kind.__bases__[0]:
            broken = kind(*error.args)
            broken.__dict__.update(vars(error))
            broken.__cause__ = cause = error.__cause__
            if kind in (LoadError, ResultLost) and cause is not None:  # a process pool has it as text
                remote = cause.__cause__
                is_text = isinstance(remote, errors.RemoteTraceback)
                broken.__cause__ = (
                    remote if is_text else errors.RemoteTraceback("".join(format_exception(cause)))
                )
            if isinstance(broken, ImportError) and (name := re.search("No module named '(.+?)'", str(error))):
                broken.name = name[1]
            return broken
    return error
