"""Decides whether a call that has drawn from its copy of a generator repeats the numbers of another call.

    master.submit(model.fit, x)        # gets the numbers that the program would have got
    master.submit(model.fit, y)        # gets the same ones again, where the program would have got the next

Generators count as the same only if they are one object in one state. Programs create equal ones on purpose,
as in `Model(alpha, RandomState(0))`, and then a loop has equal numbers, too.

If a call has drawn from only a few of a variable's generators, as in `RNGS[i].normal()`, nothing is assumed
of other calls. It repeats numbers only if one of them has really drawn from the same generator.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable
from itertools import islice
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from pymw_worker.task_process import call_checks

from pymw.dispatching.time_left import TaskSources
from pymw.interfaces.base import Task
from pymw.programs import joblib_batches
from pymw.tasks.findings import generator_position, shown_name

_MAX_REMEMBERED = 1000  # besides as many as the largest variable has

_Generators = dict[Hashable, Any]  # by what tells each, in its present state, from all others


class CopiedGenerators:
    """The generators that the calls of one master have drawn from. Any thread may use it.

    Args:
        unfinished: Returns the tasks that have not ended.
        sources: The master's maps.

    Attributes:
        called_by_libraries: The names of the functions whose calls a library has given to joblib. It may pass
            all one generator, as scikit-learn's LatentDirichletAllocation does, which the user cannot change.
            The values are those that its authors get from joblib's own processes.
    """

    def __init__(self, unfinished: Callable[[], list[Task]], sources: TaskSources) -> None:
        self._unfinished = unfinished
        self._sources = sources
        self.called_by_libraries: set[str] = set()
        self._lock = threading.Lock()
        self._drawn: dict[Hashable, object] = {}  # holds each generator, so that no other one gets its id
        self._room = _MAX_REMEMBERED
        self._of_tasks: WeakKeyDictionary[Task, dict[str, _Generators]] = WeakKeyDictionary()
        self._library_batches: WeakSet[Task] = WeakSet()  # in a run, all of joblib's batches have one name

    def note_new(self, task: Task, args: tuple[Any, ...]) -> None:
        """Note the generators of a new task. Later it may get an equal bundle that was made of others."""
        if args and joblib_batches.is_batch(args[0]) and joblib_batches.is_made_by_library(args[0]):
            self._library_batches.add(task)
        program = task.bundle.program if task.bundle is not None else None
        if program is not None and program.generators:
            self._of_tasks[task] = program.generators
            self._room = max(self._room, _MAX_REMEMBERED + max(map(len, program.generators.values())))

    def repeats_numbers(self, task: Task, name: str) -> bool:
        """Note that a task has drawn through a variable; return whether another call has the same numbers."""
        if name == call_checks.ARGUMENT:  # it is checked only if an earlier call has had it
            return task.work.name not in self.called_by_libraries and task not in self._library_batches
        generators = self._generators_of(task, name)
        if generator_position(name) is not None:
            return not self._add(generators)
        is_in_map = self._has_other_calls(task)
        with self._lock:
            if not self._drawn.keys().isdisjoint(generators):
                return True
        # Tasks end in any order, but the first submit is the one that has the program's numbers.
        if not is_in_map and self._follows_unfinished(task, name):
            return True
        return not self._add(generators) or is_in_map

    def note_saved(self, task: Task, name: str) -> None:
        """Note that a task has drawn through a variable in an earlier start of the run."""
        self._add(self._generators_of(task, name))

    def _add(self, generators: _Generators) -> bool:
        """Remember generators; return whether all are new."""
        with self._lock:
            are_new = self._drawn.keys().isdisjoint(generators)
            self._drawn.update(generators)
            while len(self._drawn) > self._room:
                del self._drawn[next(iter(self._drawn))]
        return are_new

    def _has_other_calls(self, task: Task) -> bool:
        work = task.work
        return bool(work.map_name) and (work.calls > 1 or self._sources.tasks_to_come() != 0)

    def _follows_unfinished(self, task: Task, name: str) -> bool:
        """Return whether an earlier call of the same function, with the same generators, has not ended."""
        generators = self._generators_of(task, name).keys()
        for other in self._unfinished():
            is_earlier = other.submitted < task.submitted and other.work is task.work
            if is_earlier and not generators.isdisjoint(self._generators_of(other, name)):
                return True
        return False

    def _generators_of(self, task: Task, name: str) -> _Generators:
        """Return the program's generators in a variable. `pymw retry` knows only the variable's name."""
        of_task = self._of_tasks.get(task, {})
        position = generator_position(name)
        if position is None:
            return of_task.get(name) or {name: None}
        of_variable = of_task.get(shown_name(name), {})
        return dict(islice(of_variable.items(), position, position + 1)) or {name: None}
