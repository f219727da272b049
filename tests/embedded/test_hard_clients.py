"""Real clients, while everything else fails: the server, the network, the program with the tasks."""

import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw.interfaces.boinc import BOINCInterface
from pymw.runs import store
from pymw_packager.client_process import dies_with_us

from tests.embedded import books
from tests.embedded.conftest import Lab, opened
from tests.embedded.control import connect, disconnect, executing
from tests.embedded.survivor import square_after
from tests.embedded.tasks import square_when_released
from tests.support.packages import Packages
from tests.support.soak import only_soaking, rounds
from tests.support.waiting import wait_for

ROOT = Path(__file__).parents[2]
TASKS, KILLS = rounds(60, 200), rounds(4, 10)
SECONDS = 300.0  # until all tasks are back, on a busy machine


@pytest.fixture(scope="module")
def hard_lab(
    boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Lab]:
    """A lab with two clients of several processors; each holds few tasks, so that both work."""
    folder = tmp_path_factory.mktemp("hard")
    with opened(folder, packages, deadline_grace=2, max_in_progress=3) as lab:
        lab.add_client(ncpus=8)
        lab.add_client(ncpus=8)
        yield lab


@dataclass
class Absent:
    """A lab whose client took a task with a short deadline, and has been offline since."""

    lab: Lab
    future: "pymw.Future[int]"
    settled: list[object] = field(default_factory=list)


@pytest.fixture
def absent(boinc_client: None, packages: Packages, tmp_path: Path) -> Iterator[Absent]:
    """The deadline has passed while the server was down, so the task was neither moved nor copied."""
    delay_bound, grace = 25, 2
    with opened(tmp_path, packages, deadline_grace=grace) as lab:
        interface = BOINCInterface(lab.project.folder)
        interface.set_boinc_args(target_nresults=1, delay_bound=delay_bound)
        with pymw.Master(interface, portable=True) as master:
            computer = Absent(lab, master.submit(square_when_released, 12, 2))
            computer.future.add_done_callback(computer.settled.append)
            try:
                with lab.holding():
                    away = lab.add_client()
                    wait_for(lambda: executing(away), "the task to run", SECONDS, lab.tell)
                    disconnect(away)
                    lab.server.kill()  # it would give up a retry that no client takes in time
                overdue = time.time() + delay_bound + grace
                wait_for(lambda: time.time() > overdue, "the deadline", SECONDS)
                yield computer
            finally:
                computer.future.cancel()  # the master would wait for it


def wait_until(settled: list[object], number: int, lab: Lab) -> None:
    """Wait until this many tasks are settled."""
    wait_for(lambda: len(settled) >= number, f"{number} tasks", SECONDS, lab.tell)


@only_soaking("test_real_clients.py kills the server once")
def test_a_server_killed_again_and_again_loses_and_doubles_nothing(hard_lab: Lab) -> None:
    project, chance = hard_lab.project, random.Random(20)
    before = books.made(project)
    settled: list[object] = []
    with hard_lab.explaining(), pymw.Master(BOINCInterface(project.folder), portable=True) as master:
        futures = [master.submit(square_after, x, 0) for x in range(TASKS)]
        for future in futures:
            future.add_done_callback(settled.append)
        for done in sorted(chance.sample(range(TASKS - 20), KILLS)):
            wait_until(settled, done, hard_lab)
            time.sleep(chance.uniform(0, 2))
            hard_lab.server.kill()
            time.sleep(chance.uniform(0, 1))
            hard_lab.server.start()
        assert [future.result(SECONDS) for future in futures] == [x * x for x in range(TASKS)]
        lines = books.lines(project)
    assert Counter(map(id, settled)) == Counter(map(id, futures))
    assert books.made(project)["workunit"] - before["workunit"] == TASKS
    assert sum(line.role == "" for line in lines) == TASKS, "no task has needed a second attempt"
    # The others were moved or overtaken by a copy.
    needed = [line for line in lines if line.outcome not in (Outcome.NONE, Outcome.DIDNT_NEED)]
    assert {(line.outcome, line.validity) for line in needed} == {(Outcome.SUCCESS, Validity.VALID)}
    assert len({line.host for line in lines}) == 2, "both clients worked, and kept their identities"


def test_a_client_that_was_offline_past_its_deadline_does_no_harm(absent: Absent) -> None:
    lab, away, future = absent.lab, absent.lab.clients[0], absent.future
    project = lab.project
    with project._writing() as db:  # only the first attempt is meant to be late, also on a busy machine
        db.execute("UPDATE workunit SET delay_bound = 3600")
    with lab.explaining():
        lab.server.start()
        lab.add_client()
        assert future.result(SECONDS) == 144
        first, second = books.lines(project)
        assert (first.state, first.outcome) == (State.OVER, Outcome.NO_REPLY)
        assert (second.outcome, second.validity) == (Outcome.SUCCESS, Validity.VALID)
        assert first.host != second.host
        assert f"name: {first.workunit}_0\n" in away.tasks(), "it has something to report"
        connect(away)
        wait_for(lambda: first.workunit not in away.tasks(), "the late report's answer", SECONDS, lab.tell)
        late, same = books.lines(project)
        assert (late.host, late.outcome, late.validity) == (first.host, Outcome.SUCCESS, Validity.VALID)
        assert same == second
        assert 0 < late.credit <= second.credit, "it was right, and gets its thanks"
        (finished,) = project.finished_since(0)
        assert finished.name == first.workunit
    assert absent.settled == [future]


class Program:
    """tests.embedded.survivor in a separate process, on a run."""

    def __init__(self, lab: Lab, run: Path, tasks: int, seconds: int) -> None:
        program = [sys.executable, "-m", "tests.embedded.survivor", str(lab.project.folder), str(run)]
        self._command = [*dies_with_us(), *program, str(tasks), str(seconds)]

    def start(self) -> "subprocess.Popen[str]":
        """Start it; once more after it was killed."""
        return subprocess.Popen(
            self._command,
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def finish(self, seconds: float) -> str:
        """Start it, and return what it prints until it ends with success."""
        with self.start() as process:
            try:
                out, _ = process.communicate(timeout=seconds)
            finally:
                process.kill()
        assert process.returncode == 0, out
        return out


@only_soaking("test_night.py continues a run with a real client, too")
def test_a_killed_program_finds_its_running_workunits_again(hard_lab: Lab, tmp_path: Path) -> None:
    project, run, tasks = hard_lab.project, tmp_path / "run", 6
    program = Program(hard_lab, run, tasks, 10)
    before = books.made(project)

    def ended() -> int:
        return len({line.workunit for line in books.lines(project) if line.outcome == Outcome.SUCCESS})

    def sent() -> int:
        return len({line.workunit for line in books.lines(project) if line.host})

    with hard_lab.explaining():
        with program.start() as process:
            try:
                # Those that were sent first may be over when the last are.
                wait_for(lambda: sent() == tasks, "all to be sent", SECONDS, hard_lab.tell)
            finally:
                process.kill()
        # The quick ones end while no program listens.
        wait_for(lambda: ended() >= tasks // 2, "some to end", SECONDS, hard_lab.tell)
        assert ended() < tasks
        values = f"{[x * x for x in range(tasks)]}\n"
        assert program.finish(SECONDS) == values
        after = books.made(project)
        assert after["workunit"] - before["workunit"] == tasks
        assert project.counts().workunits == 0, "nothing is left behind"
        assert program.finish(SECONDS) == values, "all values are kept"
        assert books.made(project) == after
    with closing(store.open_to_read(run)) as kept:
        states_kept = kept.execute("SELECT state, COUNT(*) FROM tasks GROUP BY state").fetchall()
        assert states_kept == [(store.FINISHED, tasks)]
        assert kept.execute("SELECT COUNT(*) FROM endings").fetchone() == (tasks,)
