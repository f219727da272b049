"""get_result with the whole list of tasks each time, as the original's programs call it."""

import random
import threading

import pytest
from pymw.errors import TaskError
from pymw.future import Owner
from pymw.interfaces.original.task import PyMW_Task
from pymw.original.result_queue import ResultQueue
from pymw.programs.user_function import UserFunction
from pymw.tasks.ending import VALUE, Ending
from pymw.tasks.options import Options

from tests.master.steps import steps

WORK = UserFunction(len, Options())


def submitted(number):
    handout = ResultQueue()
    return handout, [handout.know(PyMW_Task(WORK, None, None, Options(), Owner())) for _ in range(number)]


def end(task):
    task.settle(None, None, Ending(VALUE))


def test_ten_times_the_tasks_cost_ten_times_as_much():
    def read_all(number):
        handout, tasks = submitted(number)
        for task in random.Random(1).sample(tasks, number):
            end(task)
        for _ in tasks:
            handout.next(handout.checked(tasks), True)

    assert steps(lambda: read_all(3000)) < 20 * steps(lambda: read_all(300))


@pytest.mark.parametrize("kind", [list, tuple])
def test_each_result_comes_once_in_any_order_of_ending(kind):
    handout, tasks = submitted(50)
    wanted = kind(tasks[:40])
    got = []
    reader = threading.Thread(target=lambda: got.extend(handout.next(wanted, True) for _ in wanted))
    reader.start()
    for task in random.Random(2).sample(tasks, 50):
        end(task)
    reader.join(30)
    assert set(got) == set(wanted) and len(got) == 40
    with pytest.raises(TaskError, match="handed out"):
        handout.next(handout.checked(wanted), True)
    assert {handout.next((), True) for _ in range(10)} == set(tasks[40:])
    with pytest.raises(TaskError, match="handed out"):
        handout.next((), False)


def test_a_list_may_change_between_two_calls():
    handout, tasks = submitted(10)
    window = tasks[:2]
    for task in tasks[2:]:
        end(window[0])
        assert handout.next(handout.checked(window), True) is window[0]
        window[:] = [window[1], task]
    assert handout.next(handout.checked(window), False) is None
    window[:] = ["a task", "another"]
    with pytest.raises(TaskError, match="requires"):
        handout.next(handout.checked(window), True)
