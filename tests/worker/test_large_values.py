"""The worker makes no needless copies of a large value, and still checks it."""

import tracemalloc

import pytest
from pymw_worker import names
from pymw_worker.boinc.slot import Slot
from pymw_worker.formats import journal, outcome, parts
from pymw_worker.supervisor import deliver, workspace
from pymw_worker.system import durable

SIZE = 4 << 20


def copies_in(function, *args, **kwargs):
    tracemalloc.start()
    try:
        function(*args, **kwargs)
        return tracemalloc.get_traced_memory()[1] // SIZE
    finally:
        tracemalloc.stop()


def test_an_outcome_is_written_checked_and_delivered_in_pieces(tmp_path):
    files = workspace.Workspace(Slot(str(tmp_path)), "", "")
    path = tmp_path / names.OUTCOME
    targets = [str(tmp_path / name) for name in (names.RESULT, names.LOG, names.FILES)]
    assert copies_in(outcome.write, str(path), outcome.VALUE, value_bytes=bytes(SIZE)) == 0
    assert copies_in(deliver.settle, str(path), 0, "", None) == 0
    assert copies_in(deliver.deliver, files, *targets, deliver.RunFacts("", files.state)) == 0
    path.write_bytes(path.read_bytes()[:-1] + b"x")
    assert outcome.read(targets[0]).value_bytes == bytes(SIZE)
    assert deliver.settle(str(path), 0, "", None) == outcome.DIED


def test_a_link_is_not_copied(tmp_path):
    (tmp_path / "link").symlink_to(__file__)
    with pytest.raises(OSError, match="symbolic link"):
        durable.copy_plain(str(tmp_path / "link"), str(tmp_path / "copy"))


def test_a_record_is_copied_once():
    assert copies_in(journal.pack, parts.Record(parts.VALUE, bytes(SIZE)), 0) == 1
