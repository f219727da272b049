"""Each waiting task is listed once, in order, whichever were dropped, and for any worker."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import pymw
from hypothesis import given
from hypothesis import strategies as st
from pymw.dispatching.task_queue import TaskQueue
from pymw.future import Future, Owner
from pymw.programs.user_function import UserFunctions
from pymw.tasks.options import Options

from tests.master.inline import Inline
from tests.master.steps import steps


def tasks(priorities: Iterable[int]) -> list[Future[Any]]:
    work = UserFunctions().get(print, Options())
    return [Future(work, None, ((), {}), Options(priority=priority), Owner()) for priority in priorities]


@given(st.lists(st.tuples(st.integers(0, 2), st.sampled_from(["keep", "drop", "again"])), max_size=12))
def test_removed_tasks_are_not_listed_and_requeued_ones_come_first(plan: list[tuple[int, str]]) -> None:
    queue = TaskQueue()
    made = tasks(priority for priority, _ in plan)
    for task in made:
        queue.put(task)
    again: list[Future[Any]] = []
    for task, (_, fate) in zip(made, plan, strict=True):
        if fate == "drop":
            assert queue.remove(task)
            assert not queue.remove(task)
        if fate == "again":
            assert queue.remove(task)
            assert not queue.remove(task)
            queue.put(task, again=True)
            again.insert(0, task)
    kept = [task for task, (_, fate) in zip(made, plan, strict=True) if fate == "keep"]
    expected = sorted(again + kept, key=lambda task: -task.options.priority)
    assert bool(queue) == bool(expected)
    assert len(queue) == len(expected)
    assert queue.tasks() == expected
    assert queue.take(100) == expected
    assert queue.tasks() == []


def test_a_task_that_waits_again_is_bound_to_no_worker() -> None:
    (task,) = tasks([0])
    assert task.run("W1")
    assert task.wait_again()
    assert task.worker is None


def test_a_priority_for_each_task_costs_no_more_than_one_for_all():
    def take_all(priorities):
        queue = TaskQueue()
        for task in tasks(priorities):
            queue.put(task)
        while queue:
            queue.take(1)

    assert steps(lambda: take_all(range(1000))) < 2 * steps(lambda: take_all([0] * 1000))


def test_cancelled_tasks_leave_the_queue() -> None:
    master = pymw.Master(Inline(room=0))
    first, second, third = (master.options(priority=priority).submit(abs, 1) for priority in (0, 1, 0))
    assert second.cancel() and third.cancel()
    assert master.status()["waiting"] == 1
    assert first.cancel()
    assert master.status()["waiting"] == 0
    master.shutdown()
