"""A simulated worker, its attempts at tasks, and the records of both."""

from __future__ import annotations

import random
from array import array
from collections.abc import Sequence
from math import inf
from typing import Any, NamedTuple

from pymw.errors import TimeLimitExceeded, WorkerDied
from pymw.future import Future
from pymw.interfaces.simulation.availability import Availability
from pymw.programs.user_function import UserFunction
from pymw.tasks import checks, ending
from pymw.tasks.ending import Ending


class Execution(NamedTuple):
    """The value of a simulated task: its worker and its times. All times are simulated seconds.

    Attributes:
        worker: Its name.
        start, finish: Since the start of the simulation.
        wall: From start to finish.
        cpu: The return value of the task's function.
    """

    worker: str
    start: float
    finish: float
    wall: float
    cpu: float


class Loss(NamedTuple):
    """When and why a worker lost a task: the simulated time, an Ending's status, and a sentence."""

    moment: float
    status: str
    words: str


def attempt(task: Future[Any], worker: SimWorker) -> Ending | None:
    """Make a worker run a task, from its own time on; return None if the task is no longer needed.

    The task's function is called with the worker and the task's arguments.
    """
    call = task.call
    # Not listener.started, which starts time limits: here, they are in simulated seconds.
    if not task.run(worker) or call is None:
        return None
    start = worker._cur_time
    try:
        cpu = _seconds(task.work.function(worker, *call[0], **call[1]), task.work)
    except BaseException as error:
        return Ending(ending.EXCEPTION, error=error)
    loss = worker.perform(cpu, task.options.timeout)
    finish = worker._cur_time
    execution = Execution(worker._name, start, finish, finish - start, cpu)
    times = {"start": start, "finish": finish, "elapsed": finish - start, "cpu": cpu}
    facts = {"worker": worker._name, **{name: repr(seconds) for name, seconds in times.items()}}
    if loss is None:
        return Ending(ending.VALUE, value=execution, facts=facts)
    return Ending(loss.status, message=loss.words, error=_error(loss), value=execution, facts=facts)


def _seconds(returned: Any, work: UserFunction) -> float:
    """Return the CPU seconds that a task's function returned. Raises TypeError or ValueError."""
    try:
        seconds = float(returned)
    except (TypeError, ValueError):
        kind = type(returned).__name__
        raise TypeError(f"{work.name} returned a {kind}: it must return CPU seconds, a number") from None
    if not seconds >= 0:
        raise ValueError(f"{work.name} returned {seconds:g}: it must return CPU seconds, 0 or more")
    return seconds


def _error(loss: Loss) -> Exception:
    return TimeLimitExceeded(loss.words) if loss.status == ending.LATE else WorkerDied(loss.words)


class SimWorker:
    """A computer of the grid: its speed, availability, failures, and current time.

    Times are in simulated seconds. Workers sort by the time when they are free.
    """

    def __init__(
        self,
        worker_name: str,
        worker_speed: float,
        worker_avail_lens: Sequence[float],
        worker_avail_fracs: Sequence[float],
        *,
        wrap: bool = True,
        failure_rate: float = 0.0,
        gaps_fail: bool = False,
    ) -> None:
        """Create a worker that is not part of a grid yet. Raises ValueError.

        Args:
            worker_speed: CPU seconds that it completes in one second, if a task has it to itself; 0: it never
                finishes a task.
            worker_avail_lens, worker_avail_fracs: For how many seconds a task gets which fraction of it, 0 to
                1.
            wrap: Start again after the last of these intervals, instead of being gone forever.
            failure_rate: Average number of lost tasks per second of work.
            gaps_fail: Whether an interval with fraction 0 loses the task, instead of making it wait.
        """
        if not 0 <= checks.number("worker_speed", worker_speed) < inf:
            raise ValueError(f"the speed of worker {worker_name} is {worker_speed}: it must be 0 or more")
        if not 0 <= checks.number("failure_rate", failure_rate) < inf:
            raise ValueError(f"failure_rate is {failure_rate}: it must be a number of failures per second")
        self._name = worker_name
        self._speed = worker_speed
        self._availability = Availability(worker_avail_lens, worker_avail_fracs, wrap)
        self._failure_rate = failure_rate
        self._gaps_fail = gaps_fail
        self._cur_time = 0.0
        self._number = 0
        self._random = random.Random(0) if failure_rate else None
        self._task_wall_times = array("d")
        self._task_cpu_times = array("d")
        self._lost_attempts = 0
        self._lost_time = 0.0

    def join(self, number: int, seed: object) -> None:
        """Become worker `number` of a grid. Its failures depend only on that and the seed."""
        self._number = number
        if self._random is not None:
            self._random = random.Random(f"{seed} {number}")

    @property
    def unfailing(self) -> bool:
        """Return whether it finishes every task that it starts."""
        available = self._availability.wrap and self._availability.next_available(0.0) < inf
        return bool(available and self._speed and not self._failure_rate and not self._gaps_fail)

    def run_cpu(self, cpu_secs: float) -> float:
        """Work for `cpu_secs` CPU seconds; return how many seconds that took.

        Raises WorkerDied if the work is lost, at the time when that happens.
        """
        start = self._cur_time
        loss = self.perform(cpu_secs)
        if loss is not None:
            raise WorkerDied(loss.words)
        return self._cur_time - start

    def perform(self, cpu_secs: float, limit: float | None = None) -> Loss | None:
        """Work on a task for at most `limit` seconds; return the loss if it does not finish."""
        start = self._cur_time
        end = self._availability.finish(start, cpu_secs / self._speed) if self._speed else inf
        if not cpu_secs:
            end = start
        if end == inf or limit is not None or self._failure_rate or self._gaps_fail:
            loss = self._first_loss(start, end, limit)
            if loss is not None:
                self._cur_time = loss.moment
                self._lost_attempts += 1
                self._lost_time += loss.moment - start if loss.moment < inf else 0.0
                return loss
        self._cur_time = end
        self._task_wall_times.append(end - start)
        self._task_cpu_times.append(cpu_secs)
        return None

    def advance_wall_time(self, wall_secs: float) -> None:
        """Rest for this long, and then until it is available; forever, if it never is again."""
        self._cur_time = self._availability.next_available(self._cur_time + wall_secs)

    def available_from(self, moment: float) -> float:
        """Return the first time from `moment` on when it is available; inf: never."""
        return self._availability.next_available(moment)

    def available_until(self, moment: float) -> float:
        """Return until when it is available, if it is at `moment`; inf: always."""
        return self._availability.next_gap(moment)

    def past_sim_time(self, sim_time: float) -> bool:
        """Return whether it is free at that time."""
        return sim_time >= self._cur_time

    def _first_loss(self, start: float, end: float, limit: float | None) -> Loss | None:
        """Return the first event that keeps a task from ending at `end`."""
        losses = []
        if limit is not None and start + limit < end:
            message = f"the task ran for more than its limit of {limit:g} s on worker {self}, and was stopped"
            losses.append(Loss(start + limit, ending.LATE, message))
        if self._random is not None:
            self._add_loss(losses, start + self._random.expovariate(self._failure_rate), "failed")
        if self._gaps_fail:
            gap = self._availability.next_gap(start)
            # A task that ends when the gap begins is finished, despite rounding errors.
            self._add_loss(losses, gap if gap < end * (1 - 1e-13) else inf, "became unavailable")
        if end == inf:
            losses.append(self._never(start))
        first = min(losses, default=None)
        return first if first is not None and (first.moment < end or end == inf) else None

    def _add_loss(self, losses: list[Loss], moment: float, what: str) -> None:
        if moment < inf:
            message = f"worker {self} {what} at {moment:g} s of simulated time, and lost the task"
            losses.append(Loss(moment, ending.DIED, message))

    def _never(self, start: float) -> Loss:
        """Return why it would work on a task forever."""
        if not self._speed:
            return Loss(inf, ending.DIED, f"worker {self} has speed 0, and never finishes a task")
        if self._availability.wrap or self._availability.next_available(start) == inf:
            return Loss(inf, ending.DIED, f"worker {self} never finishes the task")
        end = max(start, self._availability.last)
        message = (
            f"worker {self} was gone for good at {end:g} s of simulated time, before the task was finished"
        )
        return Loss(end, ending.DIED, message)

    def __lt__(self, other: SimWorker) -> bool:
        return (self._cur_time, self._number) < (other._cur_time, other._number)

    def __str__(self) -> str:
        return self._name

    __repr__ = __str__
