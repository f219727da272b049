"""Tasks on a desktop grid that is simulated, to try scheduling policies before there is a real one.

A task's function does not do the work: it is called in this process with the worker, and returns how many CPU
seconds the work would take on it. Simulated time passes as fast as that can be computed.

    grid = GridSimulatorInterface()
    grid.generate_workers(100, speed, availability)
    with pymw.Master(grid) as master:
        with grid.hold():
            tasks = [master.submit(cpu_seconds, n) for n in range(1000)]
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from heapq import heappop, heappush
from itertools import count
from math import inf
from typing import Any

from pymw.errors import InterfaceError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.original.methods import takes_nothing
from pymw.interfaces.simulation import availability
from pymw.interfaces.simulation.availability import TraceSource
from pymw.interfaces.simulation.grid import Grid
from pymw.interfaces.simulation.worker import Execution, SimWorker, attempt
from pymw.tasks import checks, ending
from pymw.tasks.ending import Ending

__all__ = ["Execution", "GridSimulatorInterface", "SimWorker"]

_NO_WORKERS = "the simulated grid has no workers; add some before the first task, with generate_workers"
_DEAD = "no worker of the simulated grid will ever be available again"


class GridSimulatorInterface(Interface):
    """Simulates a grid of computers. A task's value is an Execution: worker, start, finish, wall and cpu.

    Without a scheduler function, each task starts on the worker that is free first, in order of submission.
    With one, simulated time stops while it finds matches, then continues until the next worker is free. It
    gets the idle workers that are not pausing, first the one that has been ready the longest.

    With `retries=`, a lost task is queued again at the time of its loss, ahead of the others of its priority.
    When no worker will ever be available again, the waiting tasks raise InterfaceError.
    """

    in_process = True

    def __init__(
        self,
        trace_files: Iterable[TraceSource] = (),
        *,
        wrap: bool = True,
        failure_rate: float = 0.0,
        gaps_fail: bool = False,
        seed: object = 0,
    ) -> None:
        """Create a grid with the workers of these traces, or with none yet. Raises ValueError, OSError.

        Args:
            trace_files: See read_workers_from_fta_tab_files.
            wrap, failure_rate, gaps_fail: As in SimWorker, for the workers that the grid makes.
            seed: Determines the random failures.
        """
        self._new = {"wrap": wrap, "failure_rate": failure_rate, "gaps_fail": gaps_fail}
        self._grid = Grid(seed)
        self._lock = threading.RLock()  # a task's function may ask for the status
        self._losses: list[tuple[float, int, Task, Ending]] = []  # attempts that fail later
        self._numbers = count()
        self._holds = 0
        self._may_batch = (
            True  # whether several tasks may be started before it is known how the first one ends
        )
        self._makespan = 0.0
        for trace_file in trace_files:
            self.read_workers_from_fta_tab_files(trace_file)

    # The grid.

    def add_worker(self, worker: SimWorker) -> None:
        """Add a worker, free from the start of the simulation."""
        with self._lock:
            self._grid.add(worker)
            self._may_batch = self._may_batch and self._grid.unfailing
        self._wake_dispatcher()

    def generate_workers(
        self,
        num_workers: int,
        speed_func: Callable[[int], float],
        avail_func: Callable[[int], tuple[Sequence[float], Sequence[float]]],
    ) -> None:
        """Add workers W0, W1, ... Raises ValueError.

        Args:
            speed_func: Returns the speed of the worker with a number.
            avail_func: Returns the lengths of its intervals in seconds, and its available fraction in each, 0
                to 1.
        """
        for number in range(checks.whole("num_workers", num_workers, 0)):
            speed, available = _of_worker(speed_func, number), _of_worker(avail_func, number)
            # PyMW 0.3 had pairs of a length and a fraction.
            lengths, fractions = zip(*available, strict=True) if takes_nothing(avail_func) else available
            self.add_worker(SimWorker(f"W{number}", speed, lengths, fractions, **self._new))  # type: ignore[arg-type]

    def read_workers_from_fta_tab_files(
        self,
        event_trace_file: TraceSource,
        num_workers: int | None = None,
        speed_func: Callable[[int], float] = lambda number: 1.0,
    ) -> None:
        """Add the nodes of a trace of the Failure Trace Archive, named by their ids.

        Raises ValueError, OSError.

        Args:
            event_trace_file: An event_trace.tab: its path, an open file, or its lines.
            num_workers: How many of the first nodes to take; None for all.
            speed_func: As in generate_workers.
        """
        if num_workers is not None:
            checks.whole("num_workers", num_workers, 0)
        nodes = availability.read_traces(event_trace_file, num_workers)
        for number, (node, (lengths, fractions)) in enumerate(nodes.items()):
            self.add_worker(SimWorker(node, speed_func(number), lengths, fractions, **self._new))  # type: ignore[arg-type]

    @contextmanager
    def hold(self) -> Iterator[None]:
        """Stop simulated time inside a `with` block, while tasks are submitted.

        A scheduler function then chooses among all of them. Without it, the first choices depend on how fast
        the program submits, and two runs may differ.
        """
        with self._lock:
            self._holds += 1
        try:
            yield
        finally:
            with self._lock:
                self._holds -= 1
            self._wake_dispatcher()

    def get_status(self) -> dict[str, Any]:
        """Return statistics of the simulation so far, in simulated seconds.

        The keys are num_total_workers, num_lost_workers, num_executed_tasks, num_lost_attempts,
        lost_wall_time, cur_sim_time and makespan. The finished tasks have total_wall_time, mean_wall_time,
        median_wall_time and stddev_wall_time (of the population), and the same four for cpu_time.
        """
        with self._lock:
            return {**self._grid.figures(), "makespan": self._makespan}

    # Called by the master, also under the original's names.

    def get_available_workers(self) -> list[SimWorker]:
        """Return the workers that are free now. Raises InterfaceError if none ever will be."""
        with self._lock:
            if self._holds:
                return []
            workers = self._grid.available()
            if not workers:
                self._check_alive()
            return workers

    def reserve_worker(self, worker: SimWorker) -> bool:
        """Reserve one of get_available_workers; return False for any other worker."""
        with self._lock:
            return self._grid.reserve(worker)

    def worker_finished(self, worker: SimWorker) -> None:
        """Release a reserved worker, which is free from its own current time on."""
        with self._lock:
            self._grid.release(worker)

    def try_avail_check_again(self) -> bool:
        """Advance the time to the next change; returns False if nothing ever changes."""
        with self._lock:
            if self._holds:
                return False
            moved = self._grid.advance(before=self._losses[0][0] if self._losses else inf)
            lost = self._lost_by(self._grid.now)
        if lost:
            self.listener.ended(lost)
        return moved

    def execute_task(self, task: Any, worker: SimWorker) -> None:
        """Let a reserved worker do a task, for subclasses that override this."""
        worker.run_cpu(task._raw_exec(worker))
        task.task_finished()

    def no_match(self) -> bool:
        """Advance the time, like try_avail_check_again."""
        return self.try_avail_check_again()

    def no_task(self) -> bool:
        """Advance the time to the next failed attempt; returns False if there is none."""
        with self._lock:
            if self._holds or not self._losses:
                return False
            self._grid.now = max(self._grid.now, self._losses[0][0])
            lost = self._lost_by(self._grid.now)
        self.listener.ended(lost)
        return True

    def room(self) -> int:
        """Return how many tasks to start next. Raises InterfaceError if no worker is ever free."""
        with self._lock:
            if self._holds:
                return 0
            lost = self._lost_by(self._grid.next_start()) if self._losses else []
            if not lost:
                self._check_alive()
            # A task that fails may have to be tried again before the next one is started.
            room = max(1, len(self._grid.workers)) if self._may_batch else 1
        if lost:
            self.listener.ended(lost)
        return room

    def start(self, tasks: list[Task]) -> None:
        """Compute when these tasks end."""
        ended: list[tuple[Task, Ending]] = []
        with self._lock:
            for task in tasks:
                self._may_batch = self._may_batch and task.options.timeout is None
                worker = self._take(task.worker)
                if worker is None:
                    ended.append((task, Ending(ending.REFUSED, error=InterfaceError(_DEAD))))
                    continue
                end = self._begin(task, worker)
                self._grid.release(worker)
                if end is not None:
                    ended.append((task, end))
        self.listener.ended(ended)

    def cancel(self, task: Task) -> None:
        """Do nothing: the computed result stays, but will not be used."""

    def close(self) -> None:
        """Do nothing: no process is running."""

    # Helpers.

    def _take(self, chosen: SimWorker | None) -> SimWorker | None:
        """Reserve and return the chosen worker, or else the earliest free one."""
        if chosen is not None and self._grid.reserve(chosen):
            return chosen
        return self._grid.earliest()

    def _begin(self, task: Task, worker: SimWorker) -> Ending | None:
        """Simulate a task and return its ending; None if it was cancelled, or fails at a later time."""
        end = attempt(task, worker)
        if end is None:
            return None
        moment = worker._cur_time
        if end.error is None:
            self._makespan = max(self._makespan, moment)
        elif self._grid.now < moment < inf:
            heappush(self._losses, (moment, next(self._numbers), task, end))
            return None
        return end

    def _lost_by(self, moment: float) -> list[tuple[Task, Ending]]:
        """Remove and return the attempts that have failed by this time."""
        lost = []
        while self._losses and self._losses[0][0] <= moment:
            _, _, task, end = heappop(self._losses)
            lost.append((task, end))
        return lost

    def _check_alive(self) -> None:
        if self._grid.dead and not self._losses:
            raise InterfaceError(_DEAD if self._grid.workers else _NO_WORKERS)

    def _wake_dispatcher(self) -> None:
        listener = getattr(self, "listener", None)
        if listener is not None:
            listener.room_again()


def _of_worker(function: Callable[..., Any], number: int) -> Any:
    """Call a function with a worker's number; those written for PyMW 0.3 take none."""
    return function() if takes_nothing(function) else function(number)
