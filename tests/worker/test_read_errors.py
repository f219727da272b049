"""A read error neither discards a job's saved work, nor lets the job use it unchecked."""

import errno
import os
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_worker import names
from pymw_worker.boinc import exit_codes
from pymw_worker.boinc.slot import Slot
from pymw_worker.formats import bundle
from pymw_worker.supervisor import postponing, supervise, trust, workspace

from tests.worker.job import RETURN

# A statement for the worker: files open, but the disk cannot read their first bytes.
BAD_SECTOR = (
    "import pymw_worker.formats.container as container;"
    "container._head=lambda *_:exec('raise OSError(5,\"Input/output error\")')"
)


@pytest.fixture
def code(tmp_path):
    (tmp_path / "bundle").write_bytes(bundle.pack("source", "task", "2.5-", b"task = int"))
    return str(tmp_path / "bundle")


@pytest.fixture
def files(tmp_path, code):
    """The Workspace of a job with a checkpoint in a kept folder."""
    files = workspace.Workspace(Slot(str(tmp_path)), code, code, sealed=True, kept_in=str(tmp_path))
    files.enter(workspace.new_secret() + names.KEPT_FOLDER)
    Path(files.task_folder).mkdir(parents=True)
    Path(files.checkpoint).touch()
    files.state.starts = 1
    files.remember()
    return files


def despite(functions, action, *args):
    """Return what an action does while these functions fail; the errno if it raises their error."""

    def fail(*_):
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    with pytest.MonkeyPatch.context() as patch:
        for function in functions.split():
            patch.setattr(function, fail)
        try:
            return action(*args)
        except OSError as error:
            return error.errno


@pytest.mark.parametrize("function", ["os.path.getmtime", "os.scandir", "builtins.open"])
def test_the_search_for_planted_code_waits(files, code, function):
    assert despite(function, trust.may_have_planted, files, code) == errno.EIO
    assert not trust.may_have_planted(files, code)


def test_the_check_of_signatures_waits(code):
    options = SimpleNamespace(trust=trust.Trust({}), data=[], task="", run="")
    assert despite("builtins.open", trust.refusal, None, options, code, code) == errno.EIO


def test_a_checkpoint_that_cannot_be_examined_counts_as_saved(files):
    supervisor = SimpleNamespace(_workspace=files)
    assert despite("os.stat os.lstat", supervise.Supervisor.has_saved, supervisor) is True


def test_a_kept_folder_is_not_forgotten(files):
    despite("os.stat", files.has_outcome)
    assert files.saved_work()


def test_an_unreadable_state_is_not_replaced(files, tmp_path):
    path = str(tmp_path / names.STATE)
    assert despite("os.lstat os.readlink", workspace.read_state, path, files.state.job, True) == errno.EIO


@pytest.mark.parametrize("has_begun", [False, True])
def test_unreadable_options_postpone_a_new_job_only_a_few_times(jobs, has_begun):
    job = jobs(RETURN)
    for count in range(postponing.MOST - 1):
        (job.slot / (postponing.MARK % count)).touch()
    if has_begun:
        (job.slot / names.STATE).touch()
    for is_postponed in (True, has_begun):
        job.start(first=BAD_SECTOR)
        assert job.wait() == (exit_codes.OK if is_postponed else exit_codes.INIT_FAILURE), job.stderr()
        assert (job.slot / "boinc_temporary_exit").exists() == is_postponed
    assert ("pymw unloadable: busy" in job.stderr()) != has_begun
