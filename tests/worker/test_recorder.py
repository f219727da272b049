"""However a job's streams are divided, cut off or interrupted, a call's record has what is its own."""

import random
from contextlib import suppress
from types import SimpleNamespace

from pymw_worker.errors import FormatError
from pymw_worker.formats import call_logs
from pymw_worker.supervisor.recorder import MarkedTail, Recorder
from pymw_worker.task_process import call_ends

WORDS = [b"a", b"\n", b"\0", b";", b"\xff", b"\0pymw ", call_ends.OPENING.encode() + b"e?"]


def recorder_of(chance, streams):
    tails = MarkedTail(), MarkedTail()
    for tail, stream in zip(tails, streams, strict=True):
        step = chance.randrange(1, 99)
        for start in range(0, len(stream), step):
            tail.add(stream[start : start + step])
    return Recorder([SimpleNamespace(marks=tail) for tail in tails]), [tail.read() for tail in tails]


def test_each_record_has_its_own_output_traceback_and_times():
    for seed in range(100):
        chance = random.Random(seed)
        printed = [b"".join(chance.choices(WORDS, k=chance.randrange(6))) for _ in range(6)]
        traces = ["ä" * chance.choice([0, 1, 500]) for _ in printed]
        interrupted, stdout, stderr = chance.randrange(6), b"", b""
        for position, own in enumerate(printed):
            stdout += own
            if position == interrupted:
                earlier, earlier_outputs = recorder_of(chance, (stdout, stderr))
                stdout = stderr = b""
            end = call_ends._mark(call_ends.END, f"{position} {position + 10} 3")
            stdout += end
            stderr += b"".join([*call_ends._trace_marks(traces[position]), end])
        recorder, outputs = recorder_of(chance, (stdout + b"rest", stderr))
        recorder.continue_after(earlier, earlier_outputs)
        cut = chance.choice([0, chance.randint(0, len(b"".join(printed)))])
        whole = earlier_outputs[0][0] + outputs[0][0]
        run = SimpleNamespace(stdout=(whole[cut:], cut), stderr=outputs[1])
        recorder.complete(run)
        calls = call_logs.read(run.calls)
        for position, own in enumerate(printed):
            call, lost = calls[position], min(cut, len(own))
            cut -= lost
            assert (call.stdout, call.stderr) == ((own[lost:], lost), (b"", 0)), seed
            assert (call.traceback.decode(), call.elapsed, call.cpu) == (traces[position], position + 10, 3)
        assert run.stdout[0] == b"rest"


def test_damaged_records_are_refused_or_stay_within_their_bytes():
    chance = random.Random(1)
    packed = call_logs.LoggedCall(1, 2, b"trace", (b"out", 3), (b"err", 0)).pack(0) * 2
    for _ in range(500):
        damaged = bytearray(packed)
        start = chance.randrange(len(packed))
        damaged[start : start + chance.randrange(3)] = chance.choice([b"", b"9" * 14, b"-", b" ", b"\n"])
        with suppress(FormatError):
            for position, call in call_logs.read(bytes(damaged)).items():
                assert call.pack(position) in damaged


def test_forged_marks_raise_nothing_and_take_bounded_memory():
    tail = MarkedTail()
    for kind, words in ("t", "A"), ("t", "="), ("e", "1"), ("e", "x"), ("e", "999999999 1 1"), ("f", " "):
        tail.add(call_ends._mark(kind, words))
    assert not tail.ends
    trace = b"".join(call_ends._trace_marks("x" * 400_000))
    for position in range(3):
        tail.add(trace + call_ends._mark("e", f"{position} 1 1"))
    assert [len(end.traceback) for end in tail.ends.values()] == [0, 400_000, 400_000]
