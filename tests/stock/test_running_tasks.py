"""Messages of running tasks reach TASK_DIR through the table msg_from_host, which does not grow."""

from __future__ import annotations

import io

import pytest
from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw_server.stock.assimilator.conventions import Level, Log
from pymw_server.stock.assimilator.running_tasks import RunningTasks
from pymw_server.stock.task_folder import MessageFiles

from tests.embedded.trickles import records
from tests.stock.stock_project import StockProject

BATCH = "pymw_0123456789ab"
JOB = f"{BATCH}_1"


def say(project: StockProject, host: int, xml: str | None, variety: str = "pymw") -> None:
    """Store a client's message as the scheduler does."""
    project.insert("msg_from_host", create_time=1, hostid=host, variety=variety, handled=0, xml=xml)


def about(result: str, content: TaskMessages, time: int = 1) -> str:
    head = f"      <result_name>{result}</result_name>\n      <time>{time}</time>\n"
    return head + task_messages.text(content) + "\n"


@pytest.fixture
def running(stock_project: StockProject) -> StockProject:
    """A project in which computer 7 has a task of a program that waits."""
    stock_project.tasks.create(BATCH)
    workunit = stock_project.insert("workunit", name=JOB, appid=stock_project.app)
    stock_project.insert("result", name=f"{JOB}_0", workunitid=workunit, server_state=4, hostid=7)
    return stock_project


def hand_over(project: StockProject) -> None:
    tasks = RunningTasks(project.home, project.tasks, Log(io.StringIO(), Level.DEBUG))
    tasks.work()
    tasks.close()


def test_messages_are_joined_in_their_order(running: StockProject) -> None:
    files = MessageFiles(running.task_dir / BATCH)
    say(running, 7, about(f"{JOB}_0", TaskMessages(0.5, records(3), b"new"), time=120))
    say(running, 7, about(f"{JOB}_0", TaskMessages(0.25, records(1, 2), b"old"), time=60))
    hand_over(running)
    assert files.poll() == [(JOB, TaskMessages(0.5, records(1, 2, 3), b"new"))]
    assert files.poll() == []
    say(running, 7, about(f"{JOB}_0", TaskMessages(0.75, records(4))))
    hand_over(running)
    assert files.poll() == [(JOB, TaskMessages(0.75, records(1, 2, 3, 4)))]
    assert running.database.rows("SELECT COUNT(*) FROM msg_from_host") == [(0,)]


def test_strangers_messages_are_dropped_and_other_applications_stay(running: StockProject) -> None:
    say(running, 8, about(f"{JOB}_0", TaskMessages(0.5)))
    say(running, 7, about(f"{JOB}_1", TaskMessages(0.5)))
    say(running, 7, about("../../x_1_0", TaskMessages(0.5)))
    say(running, 7, None)
    say(running, 7, "<result_name>" * 50)
    say(running, 7, about(f"{JOB}_0", TaskMessages(0.5)), "theirs")
    hand_over(running)
    assert MessageFiles(running.task_dir / BATCH).poll() == []
    assert running.database.rows("SELECT variety FROM msg_from_host") == [("theirs",)]


def test_nothing_is_kept_for_a_program_that_is_gone(running: StockProject) -> None:
    with running.tasks.locked():
        running.tasks.remove(BATCH, lambda _: None)
    say(running, 7, about(f"{JOB}_0", TaskMessages(0.5)))
    hand_over(running)
    assert [path.name for path in running.task_dir.iterdir()] == [".lock"]
