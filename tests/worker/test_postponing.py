"""Only errors that may pass postpone a job, and only a few times; the project is told."""

import errno
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.boinc.protocol import task_messages
from pymw_worker.boinc.slot import Slot
from pymw_worker.supervisor import postponing

from tests.worker.job import Job

pytestmark = pytest.mark.slow

Jobs = Callable[..., Job]
FULL_DISK = "import os\ndef task():\n    os._exit(74)\n"


def test_a_job_goes_back_to_the_project_after_a_few_postponements(jobs: Jobs) -> None:
    job = jobs(FULL_DISK)
    for _ in range(postponing.MOST):
        assert job.run() == 0
        assert (job.slot / "boinc_temporary_exit").exists()
        assert "disk is full" in task_messages.read((job.slot / "trickle_up.xml").read_text()).postponed
    assert job.run() == 206
    assert not (job.slot / "boinc_temporary_exit").exists()
    assert "the task was postponed 5 times" in job.stderr()
    assert job.stderr().endswith("pymw unloadable: busy\npymw exit status: 206\n")


class Client:
    def send(self, *message: object) -> bool:
        return True


@pytest.mark.parametrize(
    ("error", "has_saved", "postponements"),
    [
        (OSError(errno.ENOSPC, "full"), False, postponing.MOST),
        (OSError(errno.ENAMETOOLONG, "too long"), False, 0),
        (OSError(errno.ENOSPC, "full"), True, 20),
        (postponing.Postponed(postponing.SOON, "a shutdown"), False, 20),
    ],
)
def test_how_often_an_error_postpones(
    tmp_path: Path, error: Exception, has_saved: bool, postponements: int
) -> None:
    refusals = [postponing.refusal(error, Slot(str(tmp_path)), Client(), has_saved) for _ in range(20)]
    assert refusals.count(None) == postponements
