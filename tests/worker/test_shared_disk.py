"""A task leaves the sandbox only if its signed arguments ask for that, and the join script permits it."""

import json
import os
import pickle
import random
import shutil
import signal
import sys
from pathlib import Path

import pytest
from pymw.tasks.options import HERE
from pymw_worker import checkpoint, names
from pymw_worker.errors import FormatError, Untrusted
from pymw_worker.formats import arguments, bundle, container
from pymw_worker.formats import shared_disk as wishes
from pymw_worker.posix import landlock
from pymw_worker.task_api.call_checkpoints import CallCheckpoints
from pymw_worker.task_process import shared_disk

from tests.support.require import require
from tests.worker.job import Job, Jobs
from tests.worker.signing import OTHER, OURS, TASK, TRUST, sign_files

pytestmark = pytest.mark.slow

WRITE = """
import os
def task(path):
    try:
        open(path, "w").close()
    except OSError:
        return None
    return os.environ["FIELD"]
"""
WITH_MPIRUN = """
import subprocess
def task(_):
    return subprocess.check_output(["mpirun", "--allow-run-as-root", "-n", "1", "env", "-i", "nproc"])
"""
KILLED_AFTER_EACH_STEP = """
import os
from pymw_worker import checkpoint
def task(_):
    step = checkpoint.load(0) + 1
    checkpoint.save(step)
    return step if step == 5 else os.kill(os.getpid(), 9)
"""
IN_BASH = """
import subprocess
def task(_):
    return subprocess.run(["bash", "-c", "module; kill -INT $$; echo ignored"], capture_output=True).stdout
"""


def wish_for(folder: Path, **changes: object) -> wishes.Wish:
    wish = wishes.Wish(sys.executable, HERE, sys.path, str(folder), str(folder), ["a"], [], True)
    vars(wish).update(changes)
    return wish


@pytest.fixture
def job(jobs: Jobs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Job:
    """A job that writes outside of its slot, on a computer whose script names the key OURS."""
    (tmp_path / "job_variables").write_text(b"FIELD=amber\0".hex(" "))
    monkeypatch.setenv(names.PERMISSION_VARIABLE, f"{OURS.public.hex()} 0022 {tmp_path}")
    return jobs(WRITE, str(tmp_path / "written"))


def add_wish(job: Job, folder: Path, **changes: object) -> None:
    digest = bundle.read(str(job.path(names.BUNDLE))).digest
    call = pickle.dumps(((str(folder / "written"),), {}))
    options = arguments.WorkerOptions(wish=wish_for(folder, **changes))
    job.path(names.ARGUMENTS).write_bytes(arguments.write(digest, "test", call, options))


def refusal(job: Job, folder: Path, *options: str) -> str:
    assert job.run(*TASK, *options) == 206 and not (folder / "written").exists()
    return f"{job.outcome().type}: {job.outcome().message}"


def test_a_task_leaves_the_sandbox_if_both_sides_agree(job: Job, tmp_path: Path) -> None:
    add_wish(job, tmp_path)
    sign_files(job)
    assert job.run(*TRUST, *TASK) == 0, job.stderr()
    assert job.value() == "amber" and job.log().facts["sandbox"] == "none (shared_disk)"


@pytest.mark.usefixtures("job")
def test_kills_after_new_checkpoints_on_the_shared_disk_do_not_add_up(jobs: Jobs, tmp_path: Path) -> None:
    job = jobs(KILLED_AFTER_EACH_STEP, "")
    add_wish(job, tmp_path)
    sign_files(job)
    job.start(*TRUST, *TASK, first="import pymw_worker.supervisor.kills as kills;kills.PAUSE=0")
    assert job.wait() == 0, job.stderr()
    assert job.value() == 5


@pytest.mark.usefixtures("job")
def test_its_programs_have_the_jobs_shell_functions_and_obey_signals(jobs: Jobs, tmp_path: Path) -> None:
    (tmp_path / "job_variables").write_text(b"BASH_FUNC_module%%=() { echo loaded; }\0".hex(" "))
    job = jobs(IN_BASH, "")
    add_wish(job, tmp_path)
    sign_files(job)
    handler = signal.signal(signal.SIGINT, signal.SIG_IGN)  # as the script's `&` does
    try:
        assert job.run(*TRUST, *TASK) == 0, job.stderr()
    finally:
        signal.signal(signal.SIGINT, handler)
    assert job.value() == b"loaded\n"


@pytest.mark.usefixtures("job")
@pytest.mark.parametrize("own", ["", "OMPI_MCA_hwloc_base_binding_policy=hwthread"])
def test_mpirun_binds_only_if_the_user_says_so(jobs: Jobs, tmp_path: Path, own: str) -> None:
    require(shutil.which("mpirun"), "Open MPI")
    (tmp_path / "job_variables").write_text(
        f"PATH={os.environ['PATH']}\0HOME={tmp_path}\0{own}".encode().hex(" ")
    )
    job = jobs(WITH_MPIRUN, "")
    add_wish(job, tmp_path)
    sign_files(job)
    assert job.run(*TRUST, *TASK) == 0, job.stderr()
    assert int(job.value()) == (1 if own else len(os.sched_getaffinity(0)))


@pytest.mark.only_if(landlock.version() > 0, reason="this kernel has no Landlock")
def test_other_tasks_stay_in_the_sandbox(job: Job, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(names.UNCONFINED_VARIABLE, "")  # as in a client that such a task has started
    sign_files(job)
    assert job.run(*TRUST, *TASK) == 0 and job.value() is None


def test_a_file_in_the_slot_is_no_permission(job: Job, tmp_path: Path, monkeypatch) -> None:
    (job.slot / names.PERMISSION_VARIABLE).write_text(os.environ[names.PERMISSION_VARIABLE])
    monkeypatch.delenv(names.PERMISSION_VARIABLE)
    add_wish(job, tmp_path)
    sign_files(job)
    assert refusal(job, tmp_path, *TRUST).startswith("unshared: no script of")


@pytest.mark.parametrize(("options", "kind"), [(TRUST, "untrusted"), ((), "unshared")])
def test_a_server_cannot_add_the_wish(job: Job, tmp_path: Path, options: tuple[str, ...], kind: str) -> None:
    sign_files(job)
    add_wish(job, tmp_path)
    assert refusal(job, tmp_path, *options).startswith(kind)


def test_only_the_scripts_key_counts_whatever_the_command_line_trusts(job: Job, tmp_path: Path) -> None:
    add_wish(job, tmp_path)
    sign_files(job, OTHER)
    assert "names another task key" in refusal(job, tmp_path, "--trust", OTHER.public.hex())


def test_a_server_cannot_add_a_data_file(job: Job, tmp_path: Path) -> None:
    add_wish(job, tmp_path)
    sign_files(job)
    (job.slot / "extra").touch()
    assert "untrusted: the data file Makefile" in refusal(job, tmp_path, *TRUST, "--data=Makefile=extra")


def test_arguments_that_are_replaced_after_the_check_are_not_loaded(
    job: Job, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(shared_disk, "_KEY", OURS.public.hex())
    add_wish(job, tmp_path)
    with pytest.raises(Untrusted):
        shared_disk.read(str(job.path(names.ARGUMENTS)))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"python": "/missing/python"}, "it cannot start /missing/python (sh: "),
        ({"python": "/bin/false"}, "(it ended with exit status 1)"),
        ({"version": "3.1"}, "the program's is 3.1"),
        ({"directory": "/missing"}, "does not see the program's directory /missing"),
        ({"checkpoints": "/missing"}, "another disk or user"),
    ],
)
def test_a_computer_says_what_it_does_not_see(job: Job, tmp_path: Path, change: dict, reason: str) -> None:
    add_wish(job, tmp_path, **change)
    sign_files(job)
    assert reason in refusal(job, tmp_path, *TRUST) and "pymw unloadable: unshared" in job.stderr()


def test_any_member_is_a_wish_or_a_format_error(tmp_path: Path) -> None:
    chance, valid = random.Random(1), 0
    for _ in range(300):
        fields = vars(wish_for(tmp_path))
        fields[chance.choice([*fields, "more"])] = chance.choice([None, 1, "a", "\0", [], ["b"], [1], {}])
        member = json.dumps(fields).encode()[: chance.choice([None, None, 30])]
        try:
            wish = wishes.read(
                container.read(container.pack("arguments", {}, {wishes.MEMBER: member}), "arguments")
            )
        except FormatError:
            continue
        valid += 1
        assert all(isinstance(text, str) for text in (wish.python, wish.directory, *wish.path, wish.calls[0]))
    assert 0 < valid < 300


@pytest.fixture
def switch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Makes this process an attempt, at one of its job's calls."""
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path))

    def to(attempt: CallCheckpoints, position: int = 0) -> None:
        monkeypatch.setattr(checkpoint, "_on_shared_disk", [attempt])
        monkeypatch.setitem(checkpoint._job, "call", str(position))

    return to


def test_a_call_finds_its_own_states_in_any_job(tmp_path: Path, switch) -> None:
    chance, saved = random.Random(2), {}
    for step in range(100):
        calls = chance.sample("abcd", chance.randint(1, 4))
        position, name = chance.randrange(len(calls) + 1), chance.choice(["", "a/b", "ü"])
        call = calls[position] if position < len(calls) else (calls[-1], "the second of its chunk")
        switch(CallCheckpoints(str(tmp_path), calls), position)
        assert checkpoint.load(None, name) == saved.get((call, name))
        saved[call, name] = step
        checkpoint.save(step, name)


def test_overlapping_attempts_leave_the_newest_complete_state(tmp_path: Path, switch) -> None:
    late, copy, third = (CallCheckpoints(str(tmp_path), ["a"]) for _ in range(3))
    for attempt, state in ((late, 1), (copy, 2), (copy, 3), (late, 2)):
        switch(attempt)
        checkpoint.save(state)
    assert checkpoint.load() == 2
    switch(third)
    assert checkpoint.load() == 3
    _, newest = sorted((tmp_path / "a").iterdir())
    newest.write_bytes(newest.read_bytes()[:-1])
    assert checkpoint.load() == 2


WITH_READ_ERROR = """
import builtins, errno, io, os
from pymw_worker import checkpoint

def fail(*_):
    raise OSError(errno.{error}, "the disk is away")

class FailingLate(io.FileIO):
    def read(self, size):
        return fail() if self.tell() else super().read(size)

def task(_):
    if not os.path.exists("begun"):
        open("begun", "w").close()
        checkpoint.save(1000, {name!r})
        {fault}
    try:
        return checkpoint.load(0, {name!r})
    except BaseException:
        return 0
"""


@pytest.mark.usefixtures("job")
@pytest.mark.parametrize(
    ("is_shared", "name", "error", "fault"),
    [
        (True, "", "EIO", "builtins.open = fail"),
        (True, "", "ESTALE", "os.listdir = fail"),
        (True, "best", "ETIMEDOUT", "builtins.open = FailingLate"),
        (False, "", "EIO", "builtins.open = FailingLate"),
        (False, "best", "EMFILE", "builtins.open = fail"),
    ],
)
def test_a_read_error_postpones_a_call_and_keeps_its_state(jobs, tmp_path, is_shared, name, error, fault):
    job = jobs(WITH_READ_ERROR.format(name=name, error=error, fault=fault), "")
    if is_shared:
        add_wish(job, tmp_path)
    sign_files(job)
    assert job.run(*TRUST, *TASK) == 0 and not job.succeeded()
    assert "could not read its checkpoint" in (job.slot / "boinc_temporary_exit").read_text()
    assert job.run(*TRUST, *TASK) == 0 and job.value() == 1000
