"""A real, unmodified BOINC client controls a task, and may die while the task runs."""

from __future__ import annotations

import itertools
import os
import re
import signal
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

import psutil
import pytest
from pymw_packager import client_folder
from pymw_packager.trial import Ended, Trial, TrialError

from tests.client import jobs
from tests.faults.plugin import Held
from tests.support.packages import Packages, job_of, value_in
from tests.support.soak import rounds
from tests.support.waiting import wait_for
from tests.worker.job import alive, processes_in, tasks_in

Volunteer = Callable[..., Trial]
COMPLAINTS = re.compile(
    r"no 'finished' file|If this happens repeatedly|timed? ?out|\bkill|too many", re.IGNORECASE
)


@pytest.fixture
def volunteer(boinc_client: None, packages: Packages, tmp_path: Path) -> Volunteer:
    """This machine, with an unpacked Python: the task's process is a fork of the worker."""
    app_version = packages.get("x86_64-pc-linux-gnu", prefer="embedded")
    return lambda job, name="client": Trial(tmp_path / name, app_version, job)


def slot_of(trial: Trial) -> Path:
    return trial.folder / "slots" / "0"


def programs_in(trial: Trial) -> list[psutil.Process]:
    """The processes of the task, without copies of the client."""
    found = map(psutil.Process, processes_in(slot_of(trial)))
    return [process for process in found if "boinc" not in process.name()]


def leave(trial: Trial) -> None:
    """Kill only the client, as a crash does, and not the processes that it has started."""
    pid = trial.pid
    assert pid is not None
    os.kill(pid, signal.SIGKILL)
    with pytest.raises(TrialError, match="ended before it could live"):
        trial.wait_for(lambda: False, 10, "live")


def states(log: str) -> list[tuple[float, float, str]]:
    """The states that the client gave the task: from when until when, in whole seconds."""
    found = re.findall(r"(\S+ \S+) \[pymw trial\] \[task\] task_state=(\w+)", log)
    times = [datetime.strptime(at, "%d-%b-%Y %H:%M:%S").timestamp() for at, _ in found]
    return [
        (at, until, state) for (at, until), (_, state) in zip(itertools.pairwise(times), found, strict=False)
    ]


def assert_counted(ended: Ended, steps: int) -> list[int]:
    """Assert that the task of jobs.count_with_checkpoints succeeded; return the steps at which it began."""
    assert ended.succeeded, ended.stderr
    done, starts = value_in(ended.outputs["pymw_result"])
    assert done == sum(range(steps))
    return list(starts)


@pytest.mark.soak
@pytest.mark.fault(
    "throttled by the client to 50 % for 60 s",
    "the client's time-out of 180 s for a message is never reached",
)
def test_a_task_that_the_client_throttles_runs_every_other_second(volunteer: Volunteer, held: Held) -> None:
    seconds = rounds(8, 60)
    trial = volunteer(job_of(jobs.tick, seconds))
    half = client_folder.preferences(1).replace("<cpu_usage_limit>100<", "<cpu_usage_limit>50<")
    (trial.folder / "global_prefs_override.xml").write_text(half)
    with trial:
        ended = trial.wait(seconds + 60)
    assert ended.succeeded, ended.stderr
    ticks = value_in(ended.outputs["pymw_result"])
    pauses = [after - before for before, after in itertools.pairwise(ticks) if after - before > 0.5]
    # A busy client skips a cycle now and then, and throttles the start of the program as well.
    held_back = [(at, until) for at, until, state in states(trial.log()) if state == "SUSPENDED"]
    asked = [until - at for at, until in held_back if ticks[0] < at + 1 and until < ticks[-1]]
    assert len(asked) >= seconds / 4, "the client has throttled"
    assert abs(len(pauses) - len(asked)) <= 2, (pauses, asked)
    assert abs(sum(pauses) - sum(asked)) <= seconds / 4, (pauses, asked)
    running = sum(until - at for at, until, state in states(trial.log()) if state == "EXECUTING")
    assert abs(ended.elapsed_seconds - running) <= seconds / 4, "time in which it was held does not count"
    assert not COMPLAINTS.search(trial.log())
    held("seconds throttled by a real client", seconds)


@pytest.mark.soak
@pytest.mark.fault(
    "kill -9 of the worker",
    "kill -9 of the launcher",
    "SIGTERM to the worker",
    "the restart counter near 100",
)
def test_a_worker_that_is_killed_repeatedly_still_finishes_its_task(
    volunteer: Volunteer, held: Held, tmp_path: Path
) -> None:
    """The launcher becomes the stand-in. A client gives up after a hundred restarts that it counts."""
    kills = rounds(4, 105)
    enough = tmp_path / "enough"
    with volunteer(job_of(jobs.count_until, str(enough), 10)) as trial:
        ended_before = set[int | None]({None})
        for number in range(kills):
            trial.wait_for(lambda: trial.status().pid not in ended_before, 30, "start the worker")
            pid = trial.status().pid
            assert pid is not None
            os.kill(pid, signal.SIGKILL if number % 2 else signal.SIGTERM)
            ended_before.add(pid)
            wait_for(lambda: not alive(pid), "the worker to end", 30)  # noqa: B023
        enough.touch()
        ended = trial.wait(60)
    assert ended.succeeded, ended.stderr
    steps, done = value_in(ended.outputs["pymw_result"])
    assert done == sum(range(steps))
    assert steps >= 10
    assert not COMPLAINTS.search(trial.log())
    held("kills of the worker under a real client", kills)


@pytest.mark.fault("kill -9 of the task")
def test_a_task_with_a_checkpoint_starts_again_without_being_postponed(volunteer: Volunteer) -> None:
    with volunteer(job_of(jobs.count_with_checkpoints, 1000, 0.1)) as trial:
        trial.wait_for(lambda: trial.status().fraction_done > 0, 30, "report progress")
        (victim,) = tasks_in(slot_of(trial))
        os.kill(victim, signal.SIGKILL)
        trial.wait_for(lambda: set(tasks_in(slot_of(trial))) - {victim}, 30, "start the task again")
        assert "postponed" not in trial.log()
        assert not trial.status().over


@pytest.mark.fault("kill -9 of the client", "the client is restarted", "the slot's lock is held")
def test_a_client_that_crashes_and_is_started_at_once_finds_its_task_again(volunteer: Volunteer) -> None:
    """The old worker notices within 10 s; until then it holds the slot's lock, and the new one waits."""
    with volunteer(job_of(jobs.count_with_checkpoints, 40, 0.3)) as trial:
        trial.wait_for(lambda: trial.status().checkpoint_cpu_seconds > 0, 60, "see a checkpoint")
        first = processes_in(slot_of(trial))
        leave(trial)
        trial.start()
        assert [pid for pid in first if alive(pid)], "the first worker cannot know yet"
        wait_for(lambda: not [pid for pid in first if alive(pid)], "the first worker and its task to end", 20)
        ended = trial.wait(60)
    starts = assert_counted(ended, 40)
    assert len(starts) == 2 and 0 == starts[0] < starts[1]


@pytest.mark.fault("a stale finish file", "kill -9 of the client")
def test_a_task_that_ended_while_there_was_no_client_is_a_success(volunteer: Volunteer) -> None:
    with volunteer(job_of(jobs.count, 15, 0.2, True)) as trial:
        trial.wait_for(lambda: trial.status().fraction_done > 0, 30, "report progress")
        leave(trial)
        (slot_of(trial) / "enough").touch()
        wait_for((slot_of(trial) / "boinc_finish_called").exists, "the finish file", 20)
        wait_for(lambda: not processes_in(slot_of(trial)), "the worker to end", 20)
        trial.start()
        ended = trial.wait(60)
    assert ended.succeeded, ended.stderr
    assert value_in(ended.outputs["pymw_result"]) == sum(range(15))


@pytest.mark.fault("low priority, and no_priority_change")
@pytest.mark.parametrize(("is_kept", "expected"), [("0", 19), ("1", 0)])
def test_the_task_runs_at_the_priority_that_the_client_has_chosen(
    volunteer: Volunteer, is_kept: str, expected: int
) -> None:
    trial = volunteer(job_of(jobs.count, 1000, 0.1))
    path = trial.folder / "cc_config.xml"
    option = "<no_priority_change>"
    path.write_text(path.read_text().replace(f"{option}1", f"{option}{is_kept}"))
    with trial:
        # Of the first program: at the lowest priority the next ones start only when processors are idle. The
        # client's new process is a copy of the client until it has got its priority.
        trial.wait_for(lambda: bool(programs_in(trial)), 60, "start the launcher")
        assert programs_in(trial)[0].nice() == expected + os.nice(0)


@pytest.mark.fault("& in a path in init_data.xml", "letters that are not ASCII in paths", "spaces in paths")
def test_a_client_in_a_folder_with_a_difficult_name(volunteer: Volunteer) -> None:
    with volunteer(job_of(jobs.total, [20, 22]), "R&D  Ödön <日本>") as trial:
        ended = trial.wait(60)
    assert ended.succeeded, ended.stderr
    assert value_in(ended.outputs["pymw_result"]) == 42
