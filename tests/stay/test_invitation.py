"""Looking for an invitation does the job no harm."""

import errno
import fcntl

import pytest
from pymw_worker import __main__ as worker
from pymw_worker import names
from pymw_worker.boinc.slot import LOCK_FILE, Slot
from pymw_worker.stay import invitation, messages

from tests.worker.job import COUNT


def test_an_invited_job_keeps_its_slot_locked(carriers):
    carrier = carriers(COUNT).begin()
    carrier.until("count")
    with (carrier.slot / LOCK_FILE).open("a") as lock, pytest.raises(BlockingIOError):
        fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("removed", "reason"), [(messages.SPARE, "links in the slot"), (names.RESULT, "links in the slot")]
)
def test_a_job_that_cannot_stay_says_why(carrier, removed, reason):
    (carrier.slot / removed).unlink()
    carrier.begin().attend(carrier.ended, "the worker to end")
    assert reason in carrier.stderr().partition(messages.NO_STAY)[2]


def test_a_job_with_an_unreadable_file_does_not_stay(carrier, monkeypatch, capsys):
    def refuse(slot, options, worker_options):
        raise OSError(errno.EACCES, "in use")

    monkeypatch.setattr(invitation, "find", refuse)
    stay = worker._stay(Slot(str(carrier.slot)), None, None, worker.parse([]), None, None, None)
    assert stay == (None, None)
    assert "in use" in capsys.readouterr().err
