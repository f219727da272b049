"""A short job does not pack a large value into a part that its result would overtake."""

from types import SimpleNamespace

from pymw_worker.formats import journal, log, parts
from pymw_worker.stay import messages
from pymw_worker.stay.part_sender import PartSender
from pymw_worker.supervisor.journal_reader import JournalReader


def test_a_large_value_waits_until_its_job_has_turned_out_long(tmp_path, monkeypatch):
    files = SimpleNamespace(journal=str(tmp_path / "journal"), outbox=str(tmp_path), path=tmp_path.joinpath)
    (tmp_path / "pymw_call_number").write_bytes(b"3")
    small, large = parts.Record(parts.VALUE, b"1"), parts.Record(parts.VALUE, bytes(2_000_000))
    (tmp_path / "journal").write_bytes(journal.pack(small, 0) + journal.pack(large, 1))
    clock = SimpleNamespace(now=lambda: 0.0, seconds=lambda: 0.0)
    reader, sender = JournalReader(0, files, (), clock, None, None), PartSender(clock)
    monkeypatch.setattr(reader, "_log", lambda calls: log.Log({}, b"", b"", ""))

    def calls_in_beat(seconds):
        clock.now = lambda: seconds
        ask = SimpleNamespace(piece=None)
        sender.fill(ask, reader)
        sender.take(SimpleNamespace(delivered=1, received=messages.PIECE, splits=False))
        return list(range(ask.piece.first, ask.piece.end)) if ask.piece else []

    assert [calls_in_beat(seconds) for seconds in (2, 4, 16)] == [[0], [], [1]]
    assert sender.is_urgent()
