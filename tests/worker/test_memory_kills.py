"""A killed job goes back to its project, unless it has saved work."""

import os
from pathlib import Path
from signal import SIGTERM

import pytest
from pymw_worker import names
from pymw_worker.boinc import exit_codes
from pymw_worker.formats import bundle
from pymw_worker.posix.memory import Supply
from pymw_worker.supervisor import kills, postponing
from pymw_worker.wrappers import calls

from tests.support.meminfo import Meminfo
from tests.support.waiting import wait_for
from tests.worker.job import Job, Jobs

KILLED = """
import os
from pymw_worker import checkpoint
def task(saves):
    if saves and not checkpoint.load(0):
        checkpoint.save(1)
    held = b"x" * 60000000
    if not os.path.exists("../plenty"):
        os.kill(os.getpid(), 9)
    return checkpoint.load(0)
"""
CALLS = """
import os
from pymw_worker.wrappers import calls as pymw_calls
def one(number):
    with open(os.environ["PYMW_SLOT"] + "/made", "a") as made:
        made.write(str(number))
    return number or os.kill(os.getpid(), 9)
task = pymw_calls.Calls(one)
"""
COMMAND = """
import os
from pymw_worker.wrappers import command
def task(line):
    command._KERNEL_COUNTS = os.path.abspath("vmstat")
    with open("vmstat", "w") as counts:
        counts.write("pgfault 5\\noom_kill 7\\n")
    try:
        command.Command(["sh", "-c", "echo so far; " + line])()
    except Exception as error:
        return type(error).__name__, error.returncode, error.stdout
"""
AWAIT_SIGN = f"until [ -e ../{names.SHORTAGE} ]; do sleep 0.01; done"
# Its memory is free again by the time that the worker sees its end.
EARLYOOM_S_VICTIM = f"""
import os, time
def task():
    os.system("{AWAIT_SIGN}")
    with open("../is_large", "w") as out:
        out.write("%d\\n" % os.getpid())
    time.sleep(600)
"""
ROOM, SHORTAGE = 900, 100  # available megabytes


def run(job: Job, folder: Path, available: int) -> int:
    meminfo = Meminfo(folder)
    meminfo.set(available)
    job.start(first=f"{meminfo.statement};import pymw_worker.supervisor.kills as kills;kills.PAUSE=0")
    return job.wait()


def is_postponed(job: Job) -> bool:
    return (job.slot / "boinc_temporary_exit").exists()


@pytest.mark.parametrize(
    ("line", "available", "kind"),
    [
        pytest.param(f"{AWAIT_SIGN}; kill -KILL $$", SHORTAGE, "shortage", id="in a shortage"),
        pytest.param(f"{AWAIT_SIGN}; kill -TERM $$", SHORTAGE, "shortage", id="by earlyoom"),
        pytest.param("echo oom_kill 8 > vmstat; kill -KILL $$", ROOM, "room", id="by the kernel"),
    ],
)
def test_a_command_that_is_killed_for_memory_is_given_back(jobs: Jobs, tmp_path: Path, line, available, kind):
    job = jobs(COMMAND, line)
    assert run(job, tmp_path, available) == exit_codes.INIT_FAILURE
    assert exit_codes.stated_kill(job.stderr()) == kind


@pytest.mark.parametrize(
    ("line", "signal"),
    [
        ("exec timeout -s KILL 0.1 sleep 60", 9),
        pytest.param("ulimit -t 1; while :; do :; done", 9, marks=pytest.mark.slow),
        ("echo oom_kill 8 > vmstat; kill -TERM $$", 15),
    ],
)
def test_any_other_kill_of_a_command_is_its_result(jobs: Jobs, tmp_path: Path, line, signal) -> None:
    job = jobs(COMMAND, line)
    (job.task_slot / names.SHORTAGE).mkdir(parents=True)  # an earlier run has left it
    assert run(job, tmp_path, ROOM) == 0
    assert job.value() == ("CommandFailed", -signal, "so far\n")


@pytest.mark.fault("is killed for memory")
def test_earlyoom_s_signal_is_a_kill_although_it_has_ended_the_shortage(jobs: Jobs, tmp_path: Path) -> None:
    job, meminfo = jobs(EARLYOOM_S_VICTIM), Meminfo(tmp_path)
    meminfo.set(SHORTAGE)
    job.start(first=f"{meminfo.statement};import pymw_worker.posix.memory_watch as w;w._SHORTAGE_LASTS=600")
    victim = int(job.until("is_large"))
    meminfo.set(ROOM)
    os.kill(victim, SIGTERM)
    assert job.wait() == exit_codes.INIT_FAILURE and not is_postponed(job)
    assert exit_codes.stated_kill(job.stderr()) == "room" and "signal 15" in job.stderr()


@pytest.mark.slow
def test_a_shutdown_in_a_shortage_is_no_kill_although_it_reaches_the_task_first(jobs: Jobs, tmp_path: Path):
    job, meminfo = jobs(EARLYOOM_S_VICTIM), Meminfo(tmp_path)
    meminfo.set(SHORTAGE)
    job.start(first=f"{meminfo.statement};import pymw_worker.supervisor.kills as k;k.SHUTDOWN_SPREAD=600")
    os.kill(int(job.until("is_large")), SIGTERM)
    wait_for(lambda: "signal 15" in job.stderr(), "the worker to see the task's end")
    assert job.process
    job.process.send_signal(SIGTERM)
    assert job.wait() == -SIGTERM
    assert not exit_codes.stated_kill(job.stderr())


def test_without_a_shortage_that_signal_is_a_shutdown(jobs: Jobs, tmp_path: Path) -> None:
    job = jobs("import os\ndef task():\n    os.kill(os.getpid(), 15)\n")
    assert run(job, tmp_path, ROOM) == 0 and is_postponed(job)


@pytest.mark.fault("is killed for memory")
@pytest.mark.parametrize(("available", "kind"), [(ROOM, "room"), (SHORTAGE, "shortage")])
def test_without_saved_work_it_is_given_back_at_once(jobs: Jobs, tmp_path: Path, available, kind) -> None:
    job = jobs(KILLED, False)
    assert run(job, tmp_path, available) == exit_codes.INIT_FAILURE
    assert exit_codes.stated_kill(job.stderr()) == kind
    assert not is_postponed(job) and "starting the task again" not in job.stderr()
    assert job.stderr().endswith("pymw unloadable: busy\npymw exit status: 206\n")  # for earlier servers


@pytest.mark.parametrize(("lent", "kind"), [(70e6, "batch"), (1e9, "room")])
def test_a_batch_job_says_whether_it_was_too_small(jobs: Jobs, tmp_path: Path, lent, kind) -> None:
    job = jobs(KILLED, False)
    (job.slot.parents[1] / names.BATCH_JOB).touch()
    assert job.client
    job.client.lent_memory = lent
    run(job, tmp_path, ROOM)
    assert exit_codes.stated_kill(job.stderr()) == kind


@pytest.mark.fault("is killed for memory")
def test_with_room_the_third_kill_after_a_checkpoint_is_the_last(jobs: Jobs, tmp_path: Path) -> None:
    job = jobs(KILLED, True)
    assert run(job, tmp_path, ROOM) == exit_codes.OUT_OF_MEMORY
    assert job.stderr().count("starting the task again") == 2
    assert "SIGKILL" in job.stderr() and not exit_codes.stated_kill(job.stderr()) and not is_postponed(job)


@pytest.mark.slow
def test_a_checkpoint_outlasts_an_hours_shortage(jobs: Jobs, tmp_path: Path) -> None:
    job = jobs(KILLED, True)
    for _ in range(3600 // postponing.LATER + 1):
        assert run(job, tmp_path, SHORTAGE) == 0
        assert "other programs need the memory" in (job.slot / "boinc_temporary_exit").read_text()
    (job.task_slot / "plenty").touch()
    assert run(job, tmp_path, ROOM) == 0
    assert job.value() == 1


def group(jobs: Jobs, numbers: list[int], survives: bool) -> Job:
    code = bundle.pack("source", "task", "2.5-", CALLS.encode())
    return jobs("", [(number,) for number in numbers], None, False, survives, code=code)


def test_a_group_that_is_given_back_names_the_call(jobs: Jobs, tmp_path: Path) -> None:
    job = group(jobs, [1, 0, 2], survives=False)
    run(job, tmp_path, ROOM)
    assert exit_codes.stated_kill(job.stderr()) and "(in call 2 of this job)" in job.stderr()


def test_the_group_of_a_run_goes_on_without_a_call_that_is_always_killed(jobs: Jobs, tmp_path: Path) -> None:
    job = group(jobs, [0, 1, 2], survives=True)
    assert run(job, tmp_path, ROOM) == 0
    values, failures = job.value()
    assert values == [None, 1, 2] and failures[0][:2] == (calls.CRASHED, "killed")
    assert (job.task_slot / "made").read_text() == "00012"


@pytest.mark.parametrize(
    ("total", "available", "peak", "lent", "has_room"),
    [
        pytest.param(744, 230, 220, 372, False, id="the owner's program holds most"),
        pytest.param(744, 640, 620, 670, True, id="the task has taken an idle computer's memory"),
        pytest.param(16000, 5000, 500, 14000, True, id="a container's limit"),
        pytest.param(16000, 1500, 30, 1000, False, id="earlyoom has killed a small task"),
        pytest.param(16000, 9000, 8900, 8000, True, id="it has had all that is lent"),
        pytest.param(16000, 9000, 8900, 0, False, id="nothing says what is lent"),
    ],
)
def test_a_computer_has_room_unless_other_programs_need_it(total, available, peak, lent, has_room) -> None:
    assert kills.has_room(Supply(total, available, 0), peak, lent) == has_room
