"""A journal keeps a job's finished calls, and has none of the other effects of a checkpoint."""

from types import SimpleNamespace

import pytest
from pymw_worker import names
from pymw_worker.formats import journal, parts
from pymw_worker.supervisor import postponing
from pymw_worker.supervisor.journal_reader import JournalReader

pytestmark = pytest.mark.moderate

CALLS = """
import os
from pymw_worker.wrappers.calls import Calls

def append():
    with open("work", "a") as work:
        work.write("x")
    if not os.path.exists("../stopped"):
        open("../stopped", "w").close()
        os.kill(os.getpid(), 15)
    return open("work").read()

def task(expressions, are_submits):
    calls = [(each,) for each in expressions]
    return Calls(lambda text: eval(text))(calls, None, False, False, True, are_submits)
"""


def in_parts(jobs, *expressions, are_submits=False):
    job = jobs(CALLS, expressions, are_submits)
    job.client.link(parts.mark(0), str(job.path(names.BUNDLE)))
    return job


def test_an_interrupted_call_does_not_find_its_own_files(jobs):
    job = in_parts(jobs, "os.path.exists('../stopped')", "append()")
    assert [job.run(), job.run()] == [0, 0]
    assert job.value() == (0, [False, "x"], {})


@pytest.mark.slow
def test_a_journal_does_not_lift_the_limit_of_postponements(jobs):
    job = in_parts(jobs, "0", "os._exit(72)")
    for number in range(postponing.MOST - 1):
        (job.slot / (postponing.MARK % number)).touch()
    assert [job.run(), job.run()] == [0, 206]


def test_submits_share_a_job_in_a_process_that_is_not_kept(jobs):
    job = in_parts(jobs, "0", "1", "2", are_submits=True)
    assert job.run() == 0
    assert job.value() == (0, [0, 1, 2], {})


@pytest.mark.parametrize(("running", "sent"), [(b"4", 3), (b"0", 2)])
def test_no_part_has_the_job_s_last_call(tmp_path, monkeypatch, running, sent):
    files = SimpleNamespace(journal=tmp_path / "journal", outbox=str(tmp_path), path=tmp_path.joinpath)
    record = parts.Record(parts.VALUE, b"1")
    files.journal.write_bytes(b"".join(journal.pack(record, position) for position in range(3)))
    files.path(names.CALL_NUMBER).write_bytes(running)
    reader = JournalReader(0, files, (), SimpleNamespace(seconds=float), None, None)
    monkeypatch.setattr(reader, "_log", lambda calls: None)
    assert len(reader.next_part(0, None).records) == sent
    assert reader.next_part(sent, None) is None


def test_the_first_part_waits_once_for_pipes_that_have_not_been_read(tmp_path, monkeypatch):
    """A submit that leaves without its record would end only with its whole job."""
    files = SimpleNamespace(journal=tmp_path / "journal", outbox=str(tmp_path), path=tmp_path.joinpath)
    record = parts.Record(parts.VALUE, b"1")
    files.journal.write_bytes(journal.pack(record, 0) + journal.pack(record, 1))
    files.path(names.CALL_NUMBER).write_bytes(b"3")
    unread = SimpleNamespace(), SimpleNamespace()
    reader = JournalReader(0, files, unread, SimpleNamespace(seconds=float), None, None)
    monkeypatch.setattr(reader, "_log", lambda calls: None)
    assert reader.next_part(0, None) is None
    assert len(reader.next_part(0, None).records) == 2
