"""The tasks that an interface gets in the place of a map's calls, and how each of these calls has ended."""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from pymw_worker.pickling import values
from pymw_worker.wrappers.calls import CRASHED

from pymw import results
from pymw.files import parcels
from pymw.future import Future, Owner
from pymw.interfaces.base import Task
from pymw.interfaces.packing.calls_per_job import Group
from pymw.programs.bundles.several_calls import SeveralCalls, pack_several
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_TRACEBACK = re.compile(r"^in call (\d+) of this job:\n", re.MULTILINE)
_DIED_IN = re.compile(r"\(in call (\d{1,9}) of this job\)")  # IN_CALL of pymw_worker/supervisor/deliver.py


class GroupJob(Future[Any]):
    """A task that makes one call of a group, with the bundle of all its jobs.

    Attributes:
        tasks: The calls that still need it, by their positions. The table changes this dictionary.
        made_calls: How many calls it has made, also those that are no longer needed; set by `endings`.
    """

    __slots__ = ("_arguments", "group", "made_calls", "tasks")

    def __init__(self, group: Group, tasks: dict[int, Task], arguments: Sequence[bytes]) -> None:
        """Take the `call` of each task; none for the job of an earlier program. Then call `complete`."""
        first = next(iter(tasks.values()))
        super().__init__(first.work, None, None, first.options, Owner())
        self.group = group
        self.tasks = tasks
        self.made_calls = 1
        self._arguments = arguments

    def complete(self) -> None:
        """Give it its bundle and its arguments, which may take long and need much memory."""
        self.bundle = self.group.bundle()
        if self._arguments:
            self.call = self._joined_arguments()
            self._arguments = ()

    def _joined_arguments(self) -> bytes:
        return self._arguments[0]

    def endings(
        self, end: Ending, read: Callable[[bytes], Any], to_keep: bool
    ) -> list[tuple[Task, Ending]] | None:
        """Return how the tasks with completed calls ended; None if the job has no value that tells it.

        Args:
            end: How the job ended.
            read: Reads its value.
            to_keep: Whether the values are needed as bytes, for a run.
        """
        return [(task, end) for task in self.tasks.values()]


class PackedJob(GroupJob):
    """A task that makes several calls of a group.

    Attributes:
        each: The seconds of a call on a typical computer; 0 if unknown.
        is_adopted: Whether an earlier program has made it.
    """

    __slots__ = ("_survives", "each", "is_adopted")

    def __init__(
        self, group: Group, tasks: dict[int, Task], arguments: Sequence[bytes], survives: bool = False
    ) -> None:
        """With `survives`, the job continues with its next call after a crash."""
        super().__init__(group, tasks, arguments)
        self.each = group.sizes.pace.seconds * group.speed
        self.is_adopted = not arguments
        self._survives = survives

    def _joined_arguments(self) -> bytes:
        calls = list(self._arguments)
        pickled = pack_several(self.group.bundle(), calls, self.group.time_limit(len(calls)), self._survives)
        return parcels.joined(pickled, calls)

    def seconds(self, estimated: float | None) -> float | None:
        """Return its run time on a typical computer, as measured or from the user's estimate for a call."""
        return (self.each or estimated or 0.0) * len(self.tasks) or None

    def faulty(self, end: Ending) -> Task | None:
        """Return the task during whose call the job's process died; None if the worker does not say."""
        match = _DIED_IN.search(end.message or "")
        return self.tasks.get(int(match[1]) - 1) if match else None

    def endings(
        self, end: Ending, read: Callable[[bytes], Any], to_keep: bool
    ) -> list[tuple[Task, Ending]] | None:
        value, error = results.value_of(end, read)
        if error is not None or not _is_result(value):
            return None
        returned, failures = value[:2]
        self.made_calls = len(returned)
        tracebacks = traces(end.traceback)
        common = replace(
            end, data=None, traceback="", stdout="", stderr="", facts=_shared(end, len(returned))
        )
        ends = []
        for number, task in sorted(self.tasks.items()):
            if number >= len(returned):
                continue
            if number in failures:
                each = ending_of(common, failures[number], tracebacks.get(number, ""))
            else:
                each = replace(common, value=returned[number])
                if to_keep:
                    with suppress(Exception):  # then the run pickles it itself
                        each.data = values.dumps(returned[number], restore=False)
            ends.append((task, each))
        # It is unknown which call printed what.
        ends[:1] = [(task, replace(each, stdout=end.stdout, stderr=end.stderr)) for task, each in ends[:1]]
        return ends


def calls_of(job: Task) -> list[Task]:
    """Return the tasks whose calls a job makes; a single task is its own job."""
    return list(job.tasks.values()) if isinstance(job, GroupJob) else [job]


def comparing(agree: Callable[[Any, Any], bool], task: Task) -> Callable[[Any, Any], bool]:
    """Return a function that compares the results of a task, given the user's function for one call's."""
    return (
        each_agrees(agree)
        if isinstance(task, PackedJob) or isinstance(task.work.function, SeveralCalls)
        else agree
    )


def each_agrees(agree: Callable[[Any, Any], bool]) -> Callable[[Any, Any], bool]:
    """Return a function that compares the results of several calls, in the form of Job or SeveralCalls.

    Both are tuples: a list of values, and the failures.
    """

    def agree_all(first: Any, second: Any) -> bool:
        if not all(
            type(each) is tuple and len(each) > 1 and type(each[0]) is list for each in (first, second)
        ):
            return False
        if len(first[0]) != len(second[0]) or repr(first[1:]) != repr(second[1:]):
            return False
        # A failed call has None.
        pairs = zip(first[0], second[0], strict=True)
        return all((a is None and b is None) or agree(a, b) for a, b in pairs)

    return agree_all


def _is_result(value: Any) -> bool:
    """Return whether an untrusted value has the form of the results of calls.py, with some calls made."""
    if type(value) is not tuple or list(map(type, value[:2])) != [list, dict] or not value[0]:
        return False
    return all(type(failure) is tuple and len(failure) == 3 for failure in value[1].values())


def ending_of(common: Ending, failure: Sequence[Any], traceback: str) -> Ending:
    """Return how a call without a value ended, from what all calls have in common."""
    kind, message, pickled = failure
    if kind == CRASHED:
        return replace(common, status=ending.DIED, message=traceback.strip() or "the task's process died")
    try:
        data = None if pickled is None else base64.b64decode(pickled)
    except (TypeError, ValueError, binascii.Error):
        data = None
    return replace(
        common,
        status=ending.EXCEPTION,
        data=data,
        type=str(kind),
        message=str(message),
        traceback=traceback,
    )


def traces(text: str) -> dict[int, str]:
    """Return the tracebacks in a job's log, by the number of the call."""
    _, *parts = _TRACEBACK.split(text)
    return {int(number[:9]) - 1: trace for number, trace in zip(parts[::2], parts[1::2], strict=True)}


def _shared(end: Ending, calls: int) -> dict[str, str]:
    """Return the facts of a job for one of its calls: with its share of the seconds."""
    facts = dict(end.log)
    for name in ("elapsed", "cpu", "call"):
        try:
            facts[name] = f"{float(facts[name]) / calls:.3f}"
        except (KeyError, ValueError):
            facts.pop(name, None)
    return facts
