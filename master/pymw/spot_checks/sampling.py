"""Chooses the values to check, and keeps a bounded number of their calls.

A value is chosen only after it has arrived, so nothing that a volunteer gets can tell which ones count.
"""

from __future__ import annotations

import random
import sys
import time
from collections import Counter, deque
from collections.abc import Container
from contextlib import suppress
from enum import IntEnum
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from pymw_worker.formats import bundle
from pymw_worker.pickling import values
from pymw_worker.wrappers import script

from pymw.dispatching.dispatcher import Settled
from pymw.files import data_files
from pymw.files.returning import file_report
from pymw.interfaces.base import Task
from pymw.programs.bundles import partials
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command
from pymw.programs.graph.program import without_partials
from pymw.programs.large_data import blobs
from pymw.programs.user_function import UserFunction, shown_name
from pymw.spot_checks import treatments
from pymw.spot_checks.process import BATCH, CHUNK, SCRIPT, SINGLE
from pymw.system import current_folder, current_variables
from pymw.tasks import log_facts, shared_disk
from pymw.tasks.ending import Ending

_MAX_BYTES = 64 << 20  # of the samples of one rank, after which no further one waits
_MAX_SURROUNDINGS = 64
_FIRST_TRIES = 3  # for a function and platform, if its calls cannot be checked
_SHORTEST_LIMIT, _LONGEST_LIMIT = 60.0, 86_400.0  # seconds of a check


class Rank(IntEnum):
    """Why a value is chosen. Lower ranks are checked first."""

    FIRST = 0  # of its function from its platform
    NEW_COMPUTER = 1
    RANDOM = 2


_MAX_WAITING = {Rank.FIRST: 256, Rank.NEW_COMPUTER: 32, Rank.RANDOM: 16}


class Function(NamedTuple):
    """One function, whatever its variables and wrappings. Its code, unless None, tells two lambdas apart."""

    name: str
    code: object


class Source(NamedTuple):
    """A function on a platform."""

    function: Function
    platform: str


class Surroundings(NamedTuple):
    """The program's directory, sys.path and environment variables from a unix time on."""

    since: float
    place: shared_disk.Place
    variables: dict[str, str]


class Sample:
    """A task's value with all that is needed to repeat it, which the task drops when it ends.

    Attributes:
        data: The pickled value. The program may change the value itself.
        count: The number of its calls' values.
        is_in_place: Whether it is repeated in the program's directory, and not with copies of its files.
        inputs: The SHA-256 of the data files that were sent, by their names in a task.
        is_checked: Whether it needs no further check, except against the program.
    """

    def __init__(self, settled: Settled, source: Source, form: str, surroundings: Surroundings) -> None:
        task, value, _, end = settled
        assert task.bundle is not None
        self.source, self.form, self.surroundings = source, form, surroundings
        self.bundle, self.call, self.options = task.bundle, task.call, task.options
        self.submitted, self.record = task.submitted, task.record
        self.computer, self.python = end.facts.get(log_facts.HOST, ""), end.facts.get("python", "")
        self.count = len(values_in(form, value))
        self.is_checked = False
        self.time_limit = _time_limit(task, end)
        self.time_limit_of_fork = min(self.time_limit, _time_limit_of_fork(end))
        self.is_in_place = not (task.options.needs_own_folder or isinstance(task.work.function, Command))
        self.inputs = _inputs(task, self.bundle) if task.options.files or task.carried else {}
        self.data = b""  # it differs from any value, so an unpicklable one does not escape its check
        with suppress(Exception):
            self.data = end.data or values.dumps(value, restore=False)
        large = {*self.bundle.blobs, *blobs.of(self.call), *getattr(self.bundle.bound, "blobs", ())}
        self.size: int = len(self.data) + len(self.call) + len(self.bundle.data)
        self.size += sum(blob.size for blob in large)


def values_in(form: str, value: Any) -> dict[int, Any]:
    """Return the values in a task's untrusted value, by the positions of their calls."""
    match value:
        case (list(returned), dict(failures), *_) if form == CHUNK:
            return {position: each for position, each in enumerate(returned) if position not in failures}
        case list() if form == BATCH:
            return dict(enumerate(value))
    return {0: value}


def _inputs(task: Task, code: CodeBundle) -> dict[str, str]:
    """Return the SHA-256 of the data files of a task. Its modules are repeated as they were sent."""
    others = {data_files.LINKS, data_files.FOLDER_MARK, *bundle.read(code.data).modules()}
    return {name: digest for name, digest in file_report.inputs_of(task).items() if name not in others}


def longest_time_limit(task: Task) -> float:
    """Return the seconds that a check may take, as long as the task's own time is unknown."""
    return 2 * task.options.timeout + 5 if task.options.timeout else _LONGEST_LIMIT


def _time_limit(task: Task, end: Ending) -> float:
    """Return the seconds that a check may take. The time that a volunteer reports can only add to them."""
    if task.options.timeout:
        return longest_time_limit(task)
    limits = [_SHORTEST_LIMIT, 3 * (time.time() - task.submitted), 10 * (task.options.seconds or 0)]
    with suppress(KeyError, ValueError):
        limits.append(10 * float(end.facts["elapsed"]))
    return min(max(limits), _LONGEST_LIMIT)


def _time_limit_of_fork(end: Ending) -> float:
    """Return the seconds that a fork may take, by the time that its task has computed.

    A fork that polls for one of the program's threads looks like a long call, and closing waits for it. So
    neither a generous `timeout` nor the task's wait in a queue may count.
    """
    with suppress(KeyError, ValueError):
        return max(_SHORTEST_LIMIT, 10 * float(end.log["elapsed"]))
    return _LONGEST_LIMIT


def _identified(work: UserFunction) -> tuple[Function, str]:
    """Return the function that a task calls, and the task's form."""
    called: Any = work.function
    form = SCRIPT if called is script.run else SINGLE
    if isinstance(called, SeveralCalls):
        called, form = called.function, CHUNK
    with suppress(TypeError):  # a callable object need not be hashable
        called = partials.wrapped.get(called, called)  # without a pool's initializer
    called = without_partials(called)
    unnamed = getattr(called, "func", called)  # outside of a run, a partial gives joblib's batches their name
    if getattr(unnamed, "__qualname__", None) == "BatchedCalls.__call__":
        form = BATCH
    if getattr(called, "__qualname__", None) == "one_call.<locals>.call":  # joblib's, in a chunk
        return Function(work.name, None), form
    if isinstance(called, Command):  # `python a.py` and `python b.py` have one name
        return Function(work.name, tuple(called.named())), form
    return Function(work.name, getattr(called, "__code__", None)), form


class Sampler:
    """The samples of one master. Its user holds a lock.

    Attributes:
        returned: The numbers of all values.
        reasons: Why the last unchecked call of a function was not checked.
    """

    def __init__(self, share: float, usual_platform: str) -> None:
        """`usual_platform` is the name for values whose platform no project tells."""
        self.returned = Counter[Source]()
        self.reasons: dict[Function, str] = {}
        self._share, self._usual_platform = share, usual_platform
        self._credit = 0.0  # how many values the share allows to check now
        self._passed = 0  # values that have found no room since the last check began
        self._waiting: dict[Rank, list[Sample]] = {rank: [] for rank in Rank}
        self._covered: set[Source | tuple[Function, str]] = set()  # platforms and computers with a sample
        self._failures = Counter[Source]()
        self._given_up: set[Function] = set()
        self._functions: WeakKeyDictionary[UserFunction, tuple[Function, str]] = WeakKeyDictionary()
        self._of_tasks: WeakKeyDictionary[Task, Function] = WeakKeyDictionary()
        self._history: deque[Surroundings] = deque(maxlen=_MAX_SURROUNDINGS)
        self._last_seen: object = None
        self._random = random.Random()  # the program may have seeded the module's generator

    def note_submission(self, task: Task, args: tuple[Any, ...]) -> None:
        """Remember what a new task calls, and where the program is."""
        _, form = self.identity(task.work)
        if form == SCRIPT:
            name = args[0]
            paths = dict(file for file in task.options.files if file is not True)
            self._of_tasks[task] = Function(name, paths.get(name))
        elif form == BATCH:  # in a run, all of joblib's tasks have the same function
            called, *_ = args[0].items[0]
            called = getattr(called, "function", called)  # scikit-learn wraps its functions
            self._of_tasks[task] = Function(shown_name(called), getattr(called, "__code__", None))
        variables = current_variables.read()
        directory = current_folder.read()
        if directory is not None and (directory, sys.path, variables) != self._last_seen:
            self._last_seen = directory, list(sys.path), variables
            self._history.append(Surroundings(task.submitted, shared_disk.of_program(""), dict(variables)))

    def identity(self, work: UserFunction) -> tuple[Function, str]:
        """Return the function that some tasks call, and their form. joblib's tasks call several."""
        return self._functions.get(work) or self._functions.setdefault(work, _identified(work))

    def identity_of_task(self, task: Task) -> tuple[Function, str]:
        """Return the function and the form of a task, after `note_submission`."""
        function, form = self.identity(task.work)
        return self._of_tasks.get(task, function) if form in (BATCH, SCRIPT) else function, form

    def offer(self, settled: list[Settled], needed: Container[Task] = ()) -> dict[Task, Sample]:
        """Count the new values among tasks that have ended, and keep some; return those of `needed` tasks."""
        samples = {}
        shuffled = list(settled)
        self._random.shuffle(shuffled)  # or a volunteer could be honest only in a job's first calls
        for ended in shuffled:
            task, _, error, end = ended
            if error is None and not end.is_saved and not task.done():
                sample = self._offer(ended, task in needed)
                if sample and task in needed:
                    samples[task] = sample
        return samples

    def _offer(self, ended: Settled, is_needed: bool) -> Sample | None:
        task, value, _, end = ended
        function, form = self.identity_of_task(task)
        self._of_tasks.pop(task, None)
        source = Source(function, end.facts.get(log_facts.PLATFORM) or self._usual_platform)
        count = 1 if form == SINGLE else len(values_in(form, value))
        if not count:
            return None
        self.returned[source] += count
        self._credit += self._share * count
        if reason := treatments.refusal(treatments.REPETITION, task.options):
            self.reasons[function] = reason
            return None
        if function in self._given_up:
            return None
        computer = function, end.facts.get(log_facts.HOST, "")
        rank = self._make_room(source, computer)
        if rank is None and not is_needed:
            return None
        earlier = [each for each in self._history if each.since <= task.submitted]
        if not earlier:
            return None
        sample = Sample(ended, source, form, earlier[-1])
        if rank is not None:
            self._waiting[rank].append(sample)
            if rank is not Rank.RANDOM:
                self._covered.update([source, computer])
        return sample

    def _make_room(self, source: Source, computer: tuple[Function, str]) -> Rank | None:
        """Return the rank in which a value may wait; None if it is not chosen."""
        if source not in self._covered:
            if self._has_room(Rank.FIRST):
                return Rank.FIRST
        elif computer not in self._covered and self._has_room(Rank.NEW_COMPUTER):
            return Rank.NEW_COMPUTER
        if not self._passed and self._has_room(Rank.RANDOM):
            return Rank.RANDOM
        # Reservoir sampling: all values since the last check have the same chance, and few are pickled.
        self._passed += 1
        if self._random.random() * (self._passed + 1) >= 1:
            return None
        del self._waiting[Rank.RANDOM][-1:]
        return Rank.RANDOM

    def _has_room(self, rank: Rank) -> bool:
        waiting = self._waiting[rank]
        if len(waiting) >= _MAX_WAITING[rank]:
            return False
        most = 16 * _MAX_BYTES if rank is Rank.FIRST else _MAX_BYTES
        return sum(sample.size for sample in waiting) < most

    def due(self) -> Rank | None:
        """Return the rank of the next sample to check; None if there is none, or the share is used up."""
        for rank, waiting in self._waiting.items():
            if waiting:
                return rank if rank is Rank.FIRST or waiting[-1].count <= self._credit else None
        return None

    def take(self, rank: Rank) -> Sample:
        """Remove and return the sample that is due."""
        sample = self._waiting[rank].pop()
        self._passed = 0
        if rank is not Rank.FIRST:
            self._credit -= sample.count
        return sample

    def note_unchecked(self, sample: Sample, rank: Rank, reason: str) -> None:
        """Let another value take the place of a sample that could not be checked."""
        source = sample.source
        self.reasons[source.function] = reason
        self._failures[source] += 1
        if rank is Rank.RANDOM or self._failures[source] >= _FIRST_TRIES:
            return
        self._covered.discard((source.function, sample.computer))
        if rank is Rank.FIRST:
            for waiting in self._waiting.values():
                if other := next((each for each in waiting if each.source == source), None):
                    waiting.remove(other)
                    self._waiting[Rank.FIRST].append(other)
                    return
            self._covered.discard(source)

    def give_up(self, function: Function, reason: str) -> None:
        """Check no more values of a function."""
        self.reasons[function] = reason
        self._given_up.add(function)
        for waiting in self._waiting.values():
            waiting[:] = [sample for sample in waiting if sample.source.function != function]

    def has_given_up(self, function: Function) -> bool:
        """Return whether `give_up` has been called for a function."""
        return function in self._given_up

    def clear(self) -> None:
        """Drop all samples."""
        for waiting in self._waiting.values():
            waiting.clear()
