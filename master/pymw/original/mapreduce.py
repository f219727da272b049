"""Map-reduce with the original's names, on tasks of a PyMW_Master."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import accumulate, pairwise
from typing import Any, Protocol

from pymw_packager.user_path import user_path
from pymw_worker.formats import outcome

from pymw.future import Owner
from pymw.interfaces.original.task import PyMW_Task
from pymw.tasks import checks
from pymw.tasks.ending import Ending

Step = Callable[[tuple[Any]], PyMW_Task]  # submits a call with these arguments
Block = list[Any]  # path, first byte, byte after the last


class Master(Protocol):
    """The methods of PyMW_Master that a map-reduce needs."""

    def later_step(self, function: Callable[..., Any], modules: Any, dep_funcs: Any) -> Step:
        """Return what submits steps that get this function's variables and settings as they are now."""

    def inner_task(self, function: Callable[..., Any], args: Any, modules: Any, dep_funcs: Any) -> PyMW_Task:
        """Submit a step that get_result does not know."""

    def whole_task(self, function: Callable[..., Any], name: str, owner: Owner) -> PyMW_Task:
        """Return a task that the owner runs, and that get_result knows."""


class PyMW_MapReduce:
    """Splits data, maps the parts, and reduces the results."""

    def __init__(self, master: Master) -> None:
        """Run the steps on a PyMW_Master."""
        self._master = master

    def submit_task_mapreduce(
        self,
        exec_map: Callable[[Any], Any],
        exec_reduce: Callable[[Any], Any],
        num_worker: int = 1,
        input_data: Sequence[Any] | None = None,
        modules: Iterable[Any] = (),
        dep_funcs: Iterable[Callable[..., Any]] = (),
        red_worker: int = -1,
        file_input: bool = False,
    ) -> PyMW_Task:
        """Submit a map-reduce; return a task whose value is the list of exec_reduce's return values.

        Args:
            exec_map: Gets one of num_worker parts of input_data.
            exec_reduce: Gets the value of one exec_map; or, unless red_worker is -1, one of red_worker parts
                of all these lists joined.
            modules, dep_funcs: As in submit_task.
            file_input: Whether input_data has lists that begin with a file's path. The files' bytes are then
                split evenly, and exec_map gets a list of blocks [path, first byte, byte after the last].
                Volunteers get these files only if the master has the option `files`.
        """
        checks.whole("num_worker", num_worker)
        if red_worker != -1:
            checks.whole("red_worker", red_worker)
        data = list(input_data or ())
        parts = file_parts(data, num_worker) if file_input else split(data, num_worker)
        needs = {"modules": tuple(modules), "dep_funcs": tuple(dep_funcs)}
        map_step = partial(self._master.inner_task, exec_map, **needs)
        reduce_step = self._master.later_step(exec_reduce, **needs)
        steps = _Steps(num_worker + (num_worker if red_worker == -1 else red_worker))
        whole = self._master.whole_task(exec_map, f"{exec_map.__name__}_{exec_reduce.__name__}_MR", steps)
        maps = [steps.submit(map_step, part) for part in parts]
        whole.run()
        arguments = whole, maps, reduce_step, red_worker
        threading.Thread(target=steps.finish, args=arguments, name=f"pymw {whole}", daemon=True).start()
        return whole


class _Steps(Owner):
    """A running map-reduce: a thread waits for the maps, submits the reductions, and waits for them."""

    def __init__(self, expected: int) -> None:
        """Prepare for an expected number of steps."""
        self._steps: list[PyMW_Task] = []
        self._steps_expected = expected

    def note_cancelled(self, task: Any) -> None:
        for step in self._steps:
            step.cancel()

    def progress(self, task: Any) -> float:
        return sum(step.done() for step in self._steps) / max(1, self._steps_expected)

    def submit(self, step: Step, data: Any) -> PyMW_Task:
        self._steps.append(step((data,)))
        return self._steps[-1]

    def finish(self, whole: PyMW_Task, maps: list[PyMW_Task], reduce: Step, red_worker: int) -> None:
        value, error = None, None
        try:
            mapped = [task.result() for task in maps]
            if red_worker != -1:
                mapped = split([item for part in mapped for item in part], red_worker)
            reductions = [self.submit(reduce, part) for part in mapped]
            value = [task.result() for task in reductions]
        except BaseException as raised:  # from a step, or CancelledError: the whole map-reduce fails with it
            error = raised
        last = max(step.finished or 0.0 for step in self._steps)
        end = Ending(outcome.VALUE if error is None else outcome.EXCEPTION, finished=last)
        end.stdout = "".join(step.stdout for step in self._steps)
        end.stderr = "".join(step.stderr for step in self._steps)
        end.traceback = next((step.traceback for step in self._steps if step.traceback), "")
        whole.settle(value, error, end)
        self.note_cancelled(whole)  # the other steps, after a failure


def split(data: list[Any], number: int) -> list[list[Any]]:
    """Split a list into `number` parts whose lengths differ by at most one; the longer ones come first."""
    return [data[start:end] for start, end in _bounds(len(data), number)]


def _bounds(length: int, number: int) -> Iterable[tuple[int, int]]:
    size, longer = divmod(length, number)
    return pairwise(index * size + min(index, longer) for index in range(number + 1))


def file_parts(files: list[Any], number: int) -> list[list[Block]]:
    """Split the bytes of all files, taken together, into `number` shares of consecutive blocks."""
    paths = [user_path(file[0]).absolute() for file in files]
    bounds = list(accumulate((path.stat().st_size for path in paths), initial=0))
    return [
        [
            [str(path), max(start, first) - first, min(end, last) - first]
            for path, (first, last) in zip(paths, pairwise(bounds), strict=True)
            if max(start, first) < min(end, last)
        ]
        for start, end in _bounds(bounds[-1], number)
    ]
