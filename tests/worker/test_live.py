"""The supervisor's messages about a running task, as a simulated client receives them for the project."""

from __future__ import annotations

import pickle
import time
from types import SimpleNamespace

import pytest
from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw_worker.boinc.client import TRICKLE_UP_FILE
from pymw_worker.formats import arguments
from pymw_worker.supervisor import live
from pymw_worker.system.clock import Clock
from pymw_worker.task_api import reports

from tests.support.waiting import wait_for
from tests.worker.job import Job, Jobs

pytestmark = pytest.mark.slow

TALKS = """
import os, time, pymw_worker
from pymw_worker import checkpoint
def task():
    step = checkpoint.load(0)
    open("../start", "a").write("%d\\n" % step)
    while not os.path.exists("../enough"):
        step += 1
        pymw_worker.report(step)
        pymw_worker.progress(0.5)
        print("step %d" % step)
        if step == 20:
            checkpoint.save(step)
        time.sleep(0.02)
    return step
"""


def next_message(job: Job) -> TaskMessages:
    """Take the next message, as the client does."""
    assert job.client
    client = job.client
    wait_for(lambda: client.receive("trickle_up") == "<have_new_trickle_up/>\n", "a message", 30)
    path = job.slot / TRICKLE_UP_FILE
    text = path.read_text("ascii")
    path.unlink()
    assert text.startswith("<variety>pymw</variety>\n")
    return task_messages.read(text)


def values(message: TaskMessages) -> list[int]:
    return [pickle.loads(data) for _, data in reports.unpack(message.records)]


def next_values(job: Job) -> list[int]:
    """Return the reports in the next message that has any."""
    return next(found for _ in range(20) if (found := values(next_message(job))))


@pytest.mark.forks_too
@pytest.mark.usual
def test_messages_bring_what_is_new_and_continue_after_a_restart(jobs: Jobs) -> None:
    job = jobs(TALKS, live=arguments.Live(1, True))
    job.start()
    first = next_message(job)
    told = values(first)
    while not (told and first.progress and first.stdout):  # messages also come before the first step is over
        first = next_message(job)
        told += values(first)
    assert first.progress == 0.5 and first.stdout.endswith(b"\n")
    assert told[0] == 1
    second = next_values(job)
    assert second[0] == told[-1] + 1
    assert job.client
    job.client.send("<quit/>")
    assert job.wait() == 0
    told += second
    if (job.slot / TRICKLE_UP_FILE).exists():  # it was due before the request to quit came
        told += values(next_message(job))
    job.start()
    assert next_values(job)[0] == told[-1] + 1, "what was said before is not said again"
    (job.task_slot / "enough").touch()
    assert job.wait() == 0 and job.succeeded()
    everything = [pickle.loads(data) for _, data in reports.unpack(job.log().reports)]
    assert everything == list(range(1, job.value() + 1))


def test_a_task_that_stays_suspended_says_so_and_when_it_continues(jobs: Jobs) -> None:
    job = jobs(TALKS, live=arguments.Live(1, False))
    job.start()
    assert next_message(job).suspended == 0
    assert job.client
    job.client.send("<suspend/>")
    message = next(found for _ in range(3) if (found := next_message(job)).suspended)
    assert 2 <= message.suspended < 30 and message.progress == 0.5
    job.client.send("<resume/>")
    assert next_message(job).suspended == 0
    (job.task_slot / "enough").touch()
    assert job.wait() == 0 and job.succeeded()


def test_a_program_that_did_not_ask_hears_nothing(jobs: Jobs) -> None:
    job = jobs(TALKS)
    job.start()
    job.until("start")
    time.sleep(3)  # in which nothing may be sent
    assert job.client and job.client.receive("trickle_up") == ""
    (job.task_slot / "enough").touch()
    assert job.wait() == 0 and job.succeeded()
    assert job.log().reports == b""


def test_all_tasks_of_a_computer_send_messages_at_the_same_moment(monkeypatch: pytest.MonkeyPatch) -> None:
    moments = set()
    for now in (1000.0, 1013.5, 1026.9):
        monkeypatch.setattr(live.time, "time", lambda now=now: now)
        messages = live.Messages(None, SimpleNamespace(computer=7), Clock(), arguments.Live(60), None)
        moments.add(now + messages._pause())
    assert moments == {1027.0}
