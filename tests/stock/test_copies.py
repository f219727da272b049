"""A program on a stock server copies the overdue jobs at the end of its work."""

from __future__ import annotations

import itertools
import math
import random
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pymw
import pytest
from pymw.boinc.protocol.backend import FinishedJob, Unreachable
from pymw.interfaces.boinc.copies import Copies
from pymw.tasks.options import Options
from pymw_server.stock.database import Database

from tests.master.interfaces.tasks import same
from tests.stock.served_project import served
from tests.support.waiting import wait_for

__all__ = ["served"]


class Program:
    """A program's tasks and its project, under a fake clock."""

    def __init__(self, monkeypatch, tasks, **options):
        self.now = 0.0
        monkeypatch.setattr("pymw.interfaces.boinc.copies.time", SimpleNamespace(monotonic=lambda: self.now))
        self.unsent = [f"job_{number}" for number in range(tasks)]
        self.sent, self.copied, self.cancelled, self.ends = set(), [], [], {}
        self.tasks = {name: self._task(name, Options(**options)) for name in self.unsent}
        self.clients = []
        self.numbers = itertools.count()
        self.copies = Copies(self, lambda _: SimpleNamespace(name=f"copy_{next(self.numbers)}"))

    def _task(self, name, options):
        return SimpleNamespace(
            running=lambda: name in self.sent, options=options, work=SimpleNamespace(name="f")
        )

    def working(self, names):
        return {name: "a volunteer" for name in names if name in self.sent}

    def idle_computers(self):
        return sum(not client.queue for client in self.clients)

    def lost(self, names):
        return set()

    def submit(self, jobs, batch):
        self.copied += [job.name for job in jobs]
        self.unsent += [job.name for job in jobs]

    def take(self, count=1):
        taken, self.unsent = self.unsent[:count], self.unsent[count:]
        self.sent.update(taken)
        self.wait(0)
        return taken

    def wait(self, seconds):
        self.now += seconds
        self.copies.look(self.tasks, 2)
        self.cancelled += self.copies.take_losers()

    def end(self, name, elapsed=100, succeeds=True, host=0, **failure):
        by = {"elapsed": str(elapsed), "host": str(host)}
        job = FinishedJob(name, Path(name) if succeeds else None, by=by, **failure)
        for decisive in self.copies.settle([job], self.tasks):
            del self.tasks[decisive.name]
            self.ends[decisive.name] = decisive.result
        self.wait(0)


def with_straggler(monkeypatch, tasks=2, **options):
    """job_0 has ended after 100 seconds, and a computer has had job_1 for much longer."""
    program = Program(monkeypatch, tasks, **options)
    program.take(2)
    program.wait(100)
    program.end("job_0")
    program.wait(100)
    assert not program.copied
    program.wait(1000)
    return program


@pytest.mark.parametrize(("winner", "loser"), [("job_1", "copy_0"), ("copy_0", "job_1")])
def test_the_first_success_counts_and_the_other_job_is_cancelled(monkeypatch, winner, loser):
    program = with_straggler(monkeypatch)
    assert program.take() == ["copy_0"]
    program.end(winner)
    program.end(loser)
    assert program.ends["job_1"] == Path(winner) and program.cancelled == [loser]


@pytest.mark.parametrize(("first", "second"), [("job_1", "copy_0"), ("copy_0", "job_1")])
def test_a_failure_ends_a_task_only_if_no_other_computer_has_it(monkeypatch, first, second):
    program = with_straggler(monkeypatch)
    program.take()
    program.end(first, succeeds=False)
    assert "job_1" not in program.ends
    program.end(second, succeeds=False)
    assert program.ends["job_1"] is None


KILLED = {"succeeds": False, "stderr": "\npymw killed: room\npymw unloadable: busy\npymw exit status: 206"}


def test_the_copies_end_when_the_original_fails_for_kills(monkeypatch):
    program = with_straggler(monkeypatch)
    program.take()
    program.end("job_1", **KILLED)
    assert program.ends["job_1"] is None and program.cancelled == ["copy_0"]


def test_a_killed_copy_ends_no_other_copy(monkeypatch):
    program = with_straggler(monkeypatch)
    program.take()
    program.wait(10_000)
    program.take()
    program.end("job_1", succeeds=False)
    program.end("copy_0", **KILLED)
    program.end("copy_1")
    assert program.ends["job_1"] == Path("copy_1")


@pytest.mark.parametrize("failure", [KILLED, {"succeeds": False, "disagreeing": ("one", "another")}])
def test_a_failed_copy_never_ends_a_running_original(monkeypatch, failure):
    program = with_straggler(monkeypatch)
    program.take()
    program.end("copy_0", **failure)
    program.end("job_1")
    assert program.ends["job_1"] == Path("job_1")


def test_a_further_copy_comes_only_when_the_last_is_overdue_too_and_then_replaces_one(monkeypatch):
    program = with_straggler(monkeypatch)
    program.wait(10_000)
    assert len(program.copied) == 1
    for _ in range(3):
        program.take()
        program.wait(10_000)
    assert program.copies.unfinished() == ["copy_0", "copy_3"]
    assert program.cancelled == ["copy_1", "copy_2"]


def test_a_task_that_is_simply_long_is_copied_ever_less_often(monkeypatch):
    program = with_straggler(monkeypatch)
    for _ in range(1000):
        program.take()
        program.wait(100)
    assert len(program.copied) < 12 and "job_1" not in program.cancelled


def test_a_copy_waits_for_a_busy_computer_that_has_overtaken_the_job(monkeypatch):
    """With factory settings, the report of its last job is a client's last request for ten minutes."""
    program = Program(monkeypatch, 6)
    program.take()
    for _ in range(4):
        (job,) = program.take()
        program.wait(100)
        program.end(job)
    program.take()
    assert program.unsent == ["copy_0"]


def test_no_copy_is_made_while_a_first_attempt_waits(monkeypatch):
    program = with_straggler(monkeypatch, tasks=3)
    assert not program.copied
    program.take()
    assert program.copied == ["copy_0"]


@pytest.mark.parametrize("options", [{"network": True}, {"seconds": 5000}])
def test_tasks_with_effects_and_long_tasks_are_not_copied(monkeypatch, options):
    assert not with_straggler(monkeypatch, **options).copied


def test_the_copies_of_a_cancelled_task_are_cancelled(monkeypatch):
    program = with_straggler(monkeypatch)
    del program.tasks["job_1"]
    program.wait(0)
    assert "copy_0" in program.cancelled and not program.copies.unfinished()


def test_a_copy_that_cannot_be_submitted_is_made_later(monkeypatch):
    def fail(*_):
        raise Unreachable("the network is down")

    with monkeypatch.context() as patch:
        patch.setattr(Program, "submit", fail)
        program = with_straggler(monkeypatch)
    program.wait(100)
    assert program.cancelled == ["copy_0"] and program.copied == ["copy_1"]


@pytest.mark.parametrize("seed", range(10))
def test_equal_reliable_computers_get_no_copies_although_they_hoard_jobs(monkeypatch, seed):
    chance = random.Random(seed)
    seconds, computers, depth = chance.choice([5, 100, 3000]), chance.randint(1, 40), chance.randint(1, 8)
    program = Program(monkeypatch, computers * depth)
    queues = [program.take(depth) for _ in range(computers)]
    for _ in range(depth):
        program.wait(seconds)
        for host, queue in enumerate(queues):
            program.end(queue.pop(), seconds, host=host)
    assert not program.tasks and not program.copied


class Hoarder:
    """A client that takes all it can get whenever it asks: after each job, and otherwise every 75 seconds."""

    def __init__(self, program, host, jobs, next_request):
        self.program, self.host, self.next_request = program, host, next_request
        self.queue, self.progress = program.take(jobs), 0

    def work(self, seconds):
        if self.queue:
            self.progress += seconds
        if self.progress >= 10:
            self.program.end(self.queue.pop(0), 10, host=self.host)
            self.progress, self.next_request = 0, 0

    def ask(self):
        if self.program.now >= self.next_request:
            self.next_request = self.program.now + 75
            self.queue = [name for name in self.queue if name not in self.program.cancelled]
            self.queue += self.program.take(50)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_one_suspended_hoarder_of_three_delays_a_map_of_ten_minutes_by_less_than_ten(monkeypatch, seed):
    chance = random.Random(seed)
    program = Program(monkeypatch, 180)
    clients = [Hoarder(program, host, chance.randint(5, 50), chance.randrange(75)) for host in range(3)]
    program.clients = clients
    while program.tasks:
        assert program.now < 1200
        program.wait(5)
        for client in chance.sample(clients, 3):
            if client.host or program.now < 120:
                client.work(5)
            client.ask()


def test_a_computer_that_has_got_nothing_gets_copies_from_one_that_has_taken_all(monkeypatch):
    program = Program(monkeypatch, 50)
    program.clients = [Hoarder(program, 0, 50, next_request=math.inf), Hoarder(program, 1, 0, next_request=0)]
    greedy, _ = program.clients
    while not program.copied:
        assert program.now < 120
        program.wait(5)
        greedy.work(5)


@pytest.mark.slow
def test_a_suspended_computer_does_not_hold_up_the_last_value(served, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.copies._SLACK", 0.0)
    served.active, served.suspended = 1, {1}
    with pymw.Master("boinc", project=served.home.folder) as master:
        held_up = master.submit(same, "first")
        wait_for(held_up.running, "the suspended computer to take a job")
        served.active = 2
        assert master.submit(same, "second").result(120) == "second"
        assert held_up.result(120) == "first"
        assert held_up.worker == "computer 2"
        with closing(Database(served.home.database)) as database:
            wait_for(
                lambda: database.rows("SELECT 1 FROM workunit WHERE error_mask = 16"), "its cancellation"
            )
