"""Reports the failures of PyMW's own that the program never reads.

    pool.apply_async(fit, [sample], callback=results.append)    # a refused value just never arrives

Another pool would have delivered that value, so the program has no reason to look for an error. Exceptions of
the function itself are not reported, as in other pools.

Many programs read their futures after the `with` block. So a master that closes reports only the errors that
the program no longer refers to, or that a callback has missed. The others wait for the program's end.
"""

from __future__ import annotations

import gc
import os
import sys
import threading
import time
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple, cast
from weakref import WeakKeyDictionary, ref

from pymw import terminal
from pymw.errors import PyMWError
from pymw.system import thread_warnings, unmuted

_MAX_MESSAGE = 1000  # characters: it may quote a volunteer


class _Kind(NamedTuple):
    """The failures that share a line of the report: the name of a function, and a class of errors."""

    function: str
    error_class: type


@dataclass(eq=False, slots=True)
class _Failure:
    """An error, which several tasks may share.

    Attributes:
        in_map_since: The Unix time at which a map has submitted its task; None for a single call.
        has_missed_callback: Whether the program expects the value in a callback, and has none for errors.
    """

    master: UnreadFailures
    kind: _Kind
    message: str
    error: ref[PyMWError]
    in_map_since: float | None
    tasks: int = 0
    has_missed_callback: bool = False

    def is_overlooked(self) -> bool:
        """Return whether the program cannot be expected to read it later."""
        return self.has_missed_callback or self.error() is None


# Each use of these is one atomic step. A lock could be held by the thread in which a map is finalized.
_unread: dict[_Failure, None] = {}
_by_error: WeakKeyDictionary[PyMWError, _Failure] = WeakKeyDictionary()


class UnreadFailures:
    """The failures of one master. Any thread may use it.

    Attributes:
        last_read: The Unix time at which the program has last read a failure of each kind.
    """

    def __init__(self) -> None:
        self.last_read: dict[_Kind, float] = {}

    def add(self, function: str, error: PyMWError, in_map_since: float | None) -> None:
        """Note the failure of a task, before the program can read it."""
        kind = _Kind(function, type(error))
        new = _Failure(self, kind, str(error)[:_MAX_MESSAGE], ref(error), in_map_since)
        failure = _by_error.setdefault(error, new)
        failure.tasks += 1
        if failure is new:
            _unread[new] = None

    def report_overlooked(self) -> None:
        """Report each kind of failure of which the program has overlooked one."""
        failures = [failure for failure in list(_unread) if failure.master is self and _is_news(failure)]
        # An error's traceback may refer to its future. Objects such as Tk's must end in the main thread.
        if failures and threading.current_thread() is threading.main_thread():
            gc.collect()
        kinds = {failure.kind for failure in failures if failure.is_overlooked()}
        _report([failure for failure in failures if failure.kind in kinds])


def is_ours(error: BaseException) -> bool:
    """Return whether a task's exception is a failure of PyMW's own, and not of the function."""
    return _failure_of(error) is not None


def note_read(error: BaseException | None) -> None:
    """Note that the program gets an exception."""
    if failure := _failure_of(error):
        failure.master.last_read[failure.kind] = time.time()
        _unread.pop(failure, None)


def note_missed_callback(error: BaseException | None) -> None:
    """Note that an exception has taken the place of a value for a callback."""
    if failure := _failure_of(error):
        failure.has_missed_callback = True


def dismiss(error: BaseException | None) -> None:
    """Never report an exception, because its task is no longer wanted."""
    if failure := _failure_of(error):
        _unread.pop(failure, None)


def report_all() -> None:
    """Report the remaining failures, except those of the kind that the program's traceback has shown."""
    fatal = _failure_of(getattr(sys, "last_value", None))
    shown = fatal.kind if fatal else None
    _report([failure for failure in list(_unread) if failure.kind != shown and _is_news(failure)])


def _failure_of(error: BaseException | None) -> _Failure | None:
    # The program's own class may refuse the attribute that `isinstance` reads, or have no hash.
    if issubclass(type(error), PyMWError) and type(error).__hash__ is PyMWError.__hash__:
        return _by_error.get(cast(PyMWError, error))
    return None


def _is_news(failure: _Failure) -> bool:
    """Return False if the program knows of a failure: a map raises only the first one of its calls."""
    if failure.in_map_since is None:
        return True
    return failure.master.last_read.get(failure.kind, 0.0) < failure.in_map_since


def _report(failures: list[_Failure]) -> None:
    by_kind: defaultdict[_Kind, list[_Failure]] = defaultdict(list)
    for failure in failures:
        _unread.pop(failure, None)
        by_kind[failure.kind].append(failure)
    for kind, alike in by_kind.items():
        count = sum(failure.tasks for failure in alike)
        tasks = f"a task of {kind.function} has" if count == 1 else f"{count:,} tasks of {kind.function} have"
        example = f"{kind.error_class.__name__}: {alike[0].message}"
        message = f"{tasks} failed, and the program has not read the error. {example}"
        thread_warnings.give(partial(unmuted.write, terminal.in_a_line(message)))


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_unread.clear)
