"""A link or a pipe that a task leaves in its slot leads neither the supervisor nor the client anywhere."""

import os
from pathlib import Path

import pytest
from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.formats import outcome
from pymw_worker.posix import landlock
from pymw_worker.supervisor import workspace
from pymw_worker.system import durable
from pymw_worker.task_api import progress_file, reports

from tests.worker.job import BOOT, RETURN, Job, Jobs

SECRET = "<app_init_data><authenticator>0.25 volunteer</authenticator></app_init_data>"
# The files that the worker, the launcher or the client open after a task has ended.
OPENED = [
    *(names.TRACEBACK, names.SANDBOX, names.STOPPED, names.CARD, names.LACKS, names.REPORTS),
    *(names.PACKED, names.PROGRESS, names.UNFIT, names.RESERVED, names.RESULT, "pymw_postponed_0"),
    *("trickle_up.xml", "boinc_temporary_exit"),
]
WAITS = """
import os, time
def task():
    open("../waiting", "w").write("yes\\n")
    while not os.path.exists("../enough"):
        time.sleep(0.01)
    return 1
"""
TRIES = """
import errno, os
def task():
    os.symlink("anywhere", "link")
    os.symlink("anywhere", os.path.join(os.environ["TMPDIR"], "link"))
    os.mkfifo("pipe")
    errors = []
    for make in (os.mkfifo, lambda path: os.symlink("anywhere", path), lambda path: os.rename("link", path)):
        try:
            make("../trickle_up.xml")
        except OSError as error:
            errors.append(errno.errorcode[error.errno])
    return errors
"""
# A task with a GPU starts again after a suspension, before the client has written its files anew.
WITHOUT_CLIENT_S_FILE = """
from pymw_worker.supervisor.supervise import Supervisor as S
import os
S._start = lambda self, start=S._start: os.remove("init_data.xml") or start(self)
"""


@pytest.fixture
def secret(tmp_path: Path) -> Path:
    (tmp_path / "account.xml").write_text(SECRET)
    return tmp_path / "account.xml"


def plant(path: Path, target: Path | None) -> None:
    """Put a link at a path, or a pipe without a target: a task on a Mac can, and so can a stay's guest."""
    path.unlink(missing_ok=True)
    if target:
        path.symlink_to(target)
    else:
        os.mkfifo(path)


def special_files(job: Job) -> list[str]:
    return [path.name for path in job.slot.iterdir() if path.is_symlink() or path.is_fifo()]


@pytest.mark.slow
@pytest.mark.parametrize("is_link", [True, False], ids=["links", "pipes"])
def test_nothing_that_a_task_has_planted_is_opened(jobs: Jobs, secret: Path, is_link: bool) -> None:
    job = jobs(WAITS)
    job.start()
    job.until("waiting")
    for name in OPENED:
        plant(job.slot / name, secret if is_link else None)
    (job.slot / "enough").touch()
    assert (job.wait(), job.value(), special_files(job)) == (0, 1, [])
    log = job.log()
    assert "volunteer" not in log.traceback + str(log.facts) + job.stderr()
    assert secret.read_text() == SECRET


@pytest.mark.slow
def test_what_a_killed_worker_has_left_is_removed_before_the_next_start(jobs: Jobs, tmp_path: Path) -> None:
    job = jobs(RETURN, "own")
    outcome.write_died(str(tmp_path / "foreign"), "another job's")
    for name in (names.OUTCOME, names.STATE, "stray"):
        plant(job.slot / name, tmp_path / "foreign")
    plant(job.slot / names.UNFIT, None)
    assert (job.run(), job.value(), special_files(job)) == (0, ("own",), [])


@pytest.mark.parametrize("is_link", [True, False], ids=["links", "pipes"])
def test_files_that_are_read_while_the_task_runs(tmp_path: Path, secret: Path, is_link: bool) -> None:
    (tmp_path / "number").write_text("0.25")
    for name, target in (("progress", tmp_path / "number"), ("reports", secret), (init_data.NAME, secret)):
        plant(tmp_path / name, target if is_link else None)
    assert progress_file.read_progress(str(tmp_path / "progress")) is None
    assert reports.read(str(tmp_path / "reports")) == b""
    with pytest.raises(init_data.Unreadable):
        init_data.read(str(tmp_path))
    init_data.blank_secrets(str(tmp_path))
    assert durable.read_plain(str(secret)) == SECRET.encode()


def test_an_input_is_not_put_behind_a_link_in_the_task_s_folder(tmp_path: Path, secret: Path) -> None:
    folder, home = tmp_path / "task", tmp_path / "home"
    folder.mkdir()
    home.mkdir()
    (folder / "data").symlink_to(home)
    workspace.place(str(secret), str(folder), "data/deep/.profile")
    assert not list(home.iterdir())


@pytest.mark.slow
@pytest.mark.forks_too
@pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock")
def test_on_linux_a_task_makes_links_only_in_its_own_folders(jobs: Jobs) -> None:
    """The client reads and writes files in the slot while the task runs."""
    job = jobs(TRIES)
    assert (job.run(), job.value()) == (0, ["EACCES"] * 3)


@pytest.mark.slow
@pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock")
def test_removing_the_client_s_file_does_not_remove_the_sandbox(jobs: Jobs) -> None:
    job = jobs(RETURN)
    job.start(boot=BOOT.replace(";import pymw_worker", WITHOUT_CLIENT_S_FILE + "import pymw_worker"))
    assert job.wait() == 0
    assert job.log().facts["sandbox"].startswith("landlock")
