"""The tasks that an interface gets in the place of a map's calls, and how each of these calls has ended."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from pymw_worker.formats import details
from pymw_worker.formats.shared_disk import Wish
from pymw_worker.pickling import values

from pymw.files import parcels
from pymw.future import Future, Owner
from pymw.interfaces.base import Task
from pymw.interfaces.packing import call_endings
from pymw.interfaces.packing.call_endings import FinishedCall
from pymw.interfaces.packing.calls_per_job import Group
from pymw.interfaces.packing.parts import Parts, logged_calls, share_of_facts
from pymw.interfaces.packing.submits import SubmitGroup
from pymw.programs.bundles.several_calls import SeveralCalls, is_failure, pack_several
from pymw.results import grouped_calls
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw.tasks.shared_disk import new_identifier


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
        self.variables = first.variables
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
        copied: Its calls that have a copy elsewhere, by their positions. The table changes this dictionary.
        each: The seconds of a call on a typical computer; 0 if unknown.
        has_cancelled_call: Whether a call was cancelled after it was packed.
        is_adopted: Whether an earlier program has made it.
        packed_calls: How many calls its arguments have, also cancelled ones; 0 if it is adopted.
        parts: What it has delivered before its end.
        unbegun: The position from which its result shows that no call has begun; set by `endings`.
    """

    __slots__ = (
        "_submits",
        "_survives",
        "copied",
        "each",
        "has_cancelled_call",
        "is_adopted",
        "packed_calls",
        "parts",
        "unbegun",
    )

    def __init__(
        self, group: Group, tasks: dict[int, Task], arguments: Sequence[bytes], survives: bool = False
    ) -> None:
        """With `survives`, the job continues with its next call after a crash."""
        super().__init__(group, tasks, arguments)
        self.copied: dict[int, Task] = {}
        self.unbegun = len(arguments)
        self.each = group.sizes.pace.seconds * group.speed
        self.has_cancelled_call = False
        self.is_adopted = not arguments
        self.packed_calls = len(arguments)
        self._submits = dict(tasks) if isinstance(group, SubmitGroup) else {}  # also those that leave it
        self.parts = Parts(has_submits=bool(self._submits))
        self._survives = survives

    def _joined_arguments(self) -> bytes:
        calls = list(self._arguments)
        seconds = self.group.time_limit(len(calls))
        group, are_submits = self.group, self.parts.has_submits
        pickled = pack_several(group.bundle(), calls, seconds, self._survives, group.in_parts, are_submits)
        return parcels.joined(pickled, calls)

    def seconds(self, estimated: float | None) -> float | None:
        """Return its run time on a typical computer, as measured or from the user's estimate for a call."""
        return (self.each or estimated or 0.0) * len(self.tasks) or None

    def has_cancelled_submit(self) -> bool:
        """Return whether it may still make a call whose future the program has cancelled."""
        delivered = self.parts.calls
        return any(task.cancelled() for position, task in self._submits.items() if position >= delivered)

    def faulty(self, end: Ending) -> Task | None:
        """Return the task during whose call the job's process died; None if the worker does not say."""
        return self.tasks.get(details.call_in(end.details) - 1)

    def delivered_endings(self, read: Callable[[bytes], Any], is_over: bool) -> list[tuple[Task, Ending]]:
        """Return how the tasks have ended whose calls have come in parts since the last time.

        Calls that the program has left to a later one count only when the job `is_over`, because they must
        keep it in the project.
        """
        tasks = self.tasks | self.copied
        wanted = (position for position, task in tasks.items() if is_over or not task.done())
        finished = call_endings.delivered(self.parts, wanted, read)
        return [(tasks[position], end) for position, end in call_endings.endings_of(self.parts, finished)]

    def endings(
        self, end: Ending, read: Callable[[bytes], Any], to_keep: bool
    ) -> list[tuple[Task, Ending]] | None:
        result = grouped_calls.result_of(end, read)
        if result is None:
            return None
        self.group.runs_whole = result.first is None
        self.made_calls = len(result.values)
        self.unbegun = (result.first or 0) + self.made_calls
        self.parts.add_final_log(end)
        facts = share_of_facts(end.log, self.made_calls)
        logged = logged_calls(end.calls)
        finished = []
        tasks = self.tasks | self.copied
        for position in sorted(tasks):
            if (record := result.record(position)) is None:
                continue
            if self.parts.lacks_output(logged.get(position)):
                assert isinstance(self.group, SubmitGroup)
                self.group.needs_own_jobs = True
                continue
            if to_keep and record.status == ending.VALUE and record.data is None:
                with suppress(Exception):  # then the run pickles it itself
                    record.data = values.dumps(record.value, restore=False)
            finished.append(FinishedCall(position, record, facts, logged.get(position)))
        ends = call_endings.endings_of(self.parts, finished, end.started)
        return [(tasks[position], each) for position, each in ends]


def calls_of(job: Task) -> list[Task]:
    """Return the tasks whose calls a job makes; a single task is its own job."""
    return list(job.tasks.values()) if isinstance(job, GroupJob) else [job]


def wish_of(job: Task, data_names: Sequence[str] = (), has_run: bool = False) -> Wish | None:
    """Return what the worker must know of a job with the option shared_disk; None for other jobs."""
    if job.options.place is None:
        return None
    calls = dict(job.tasks) if isinstance(job, GroupJob) else {0: job}
    # A call that was cancelled meanwhile is still made, and must not find another one's state.
    identifiers = [new_identifier() for _ in range(max(calls, default=0) + 1)]
    for position, call in calls.items():
        identifiers[position] = call.checkpoints
    return job.options.wish(identifiers, data_names, has_run)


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
        if not (_is_comparable(first) and _is_comparable(second)):
            return False
        if len(first[0]) != len(second[0]) or first[1:] != second[1:]:
            return False
        # A failed call has None.
        pairs = zip(first[0], second[0], strict=True)
        return all((a is None and b is None) or agree(a, b) for a, b in pairs)

    return agree_all


def _is_comparable(result: Any) -> bool:
    """Return whether an untrusted result has a list of values, and otherwise only text and numbers."""
    if type(result) is not tuple or len(result) < 2 or type(result[0]) is not list:
        return False
    return all(map(_is_plain, result[1:]))


def _is_plain(field: Any) -> bool:
    if type(field) is dict:
        return all(type(position) is int and is_failure(failure) for position, failure in field.items())
    return field is None or isinstance(field, str | bytes | int | float)
