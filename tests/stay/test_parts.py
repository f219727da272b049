"""A job of several calls sends the finished ones in its heartbeats, and begins where its project says."""

import io
import pickle

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import call_logs, container, journal, log, outcome, parts
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Answer

from tests.stay.bench import COUNT, RETURN, SECRET, ScriptedProject, http_reply, log_in, value_in

pytestmark = pytest.mark.moderate

# Each call is an expression. `wait()` lasts until the test creates the file `enough` in the task's slot.
CALLS = """
import os, time
from pymw_worker import checkpoint
from pymw_worker.wrappers.calls import Calls, OneOrSeveral

def wait():
    open("../waiting", "w").close()
    while not os.path.exists("../enough"):
        time.sleep(0.01)

def note(word):
    with open("../notes", "a") as notes:
        print(word, file=notes)
    print(word)
    return open("../notes").read().split()

def task(expressions, in_parts=True, has_records=False):
    arguments = [(each,) for each in expressions], None, False, True, in_parts
    if has_records:
        return OneOrSeveral(lambda text: eval(text))(*arguments, pymw_calls=True)
    return Calls(lambda text: eval(text))(*arguments)
"""
DAMAGE = "from pymw_worker.supervisor.job_layers import JobLayers;JobLayers.were_damaged=lambda _:True"


class Receiver(ScriptedProject):
    """Takes parts.

    is_lossy: whether the first answer to each piece gets lost. is_crowded: whether it lacks connections.
    """

    def __init__(self):
        self.parts, self.is_lossy, self._bytes = [], False, {}
        self.is_crowded = False
        super().__init__()

    def reply(self, path, body):
        usual = super().reply(path, body)
        ask = messages.read_ask(body)
        if ask.state not in (messages.STARTED, messages.RUNNING):
            return usual
        answer, piece = Answer(self.to_beats), ask.piece
        answer.delivered = None if self.is_crowded else max(self.calls(), default=-1) + 1
        if piece:
            data = self._bytes.setdefault(piece.part, bytearray())
            if piece.offset == len(data):
                data += piece.data
                if len(data) == piece.size:
                    self.parts.append(parts.read(bytes(data)))
                if self.is_lossy:
                    return b""
            answer.received = len(data)
        return http_reply(answer.pack())

    def calls(self):
        numbered = (pair for part in list(self.parts) for pair in enumerate(part.records, part.first))
        return {position: pickle.loads(record.pickle) for position, record in numbered}


@pytest.fixture
def project():
    created = Receiver()
    yield created
    created.close()


def as_guest(carrier, first, *args, **facts):
    job = carrier.remote.job(CALLS, *args, **facts)
    job.inputs[parts.mark(first)] = job.inputs[names.BUNDLE]
    return carrier.remote.offer(job)


def as_own_task(carriers, first, *args, **options):
    carrier = carriers(CALLS, *args, **options)
    carrier.client.link(parts.mark(first), str(carrier.path(names.BUNDLE)))
    return carrier


def waiting_file(carrier):
    places = ("waiting", "*/waiting", "pymw_stay/job/waiting")
    return carrier.attend(lambda: [path for each in places for path in carrier.slot.glob(each)], "the wait")[
        0
    ]


def release(carrier):
    waiting_file(carrier).with_name("enough").touch()


@pytest.mark.parametrize(("is_guest", "keep"), [(False, ""), (False, "first"), (True, ""), (True, "first")])
def test_calls_leave_while_a_later_one_runs(carriers, project, is_guest, keep):
    calls = ["os.abort()", "print('one')", "[2]", "{}['three']", "(4, 'x')", "wait()", "print('six')"]
    if is_guest:
        carrier = carriers().begin()
        job = as_guest(carrier, 1, calls, keep=keep)
    else:
        carrier, job = as_own_task(carriers, 1, calls, keep=keep).begin(), "own_0"
    carrier.attend(lambda: 4 in project.calls(), "four calls")
    early = project.calls()
    kind, _, _, traceback = early.pop(3)
    assert early == {1: None, 2: [2], 4: (4, "x")} and kind == "KeyError" and "three" in traceback
    assert b"".join(part.log.stdout for part in project.parts) == b"one\n"
    release(carrier)
    done = carrier.hear(job, messages.DONE)
    first, values, failures = value_in(done)
    assert (first, values, list(failures)) == (1, [None, [2], None, (4, "x"), None, None], [3])
    assert log_in(done).facts[parts.SERIES] == project.parts[0].log.facts[parts.SERIES]
    assert (log_in(done).stdout, log_in(done).facts["calls"]) == (b"one\nsix\n", "6")


def test_a_range_holds_only_for_its_own_job_and_only_if_that_allows_it(carrier, project):
    def value(first, *more):
        job = as_guest(carrier, first, ["0", "1", "2"], *more, keep="first")
        return value_in(carrier.hear(job, messages.DONE))

    carrier.begin()
    assert [value(2), value(0), value(2, False)] == [(2, [2], {}), (0, [0, 1, 2], {}), ([0, 1, 2], {})]
    assert carrier.call(CALLS, ["0", "1", "2"], keep="first") == ([0, 1, 2], {})


def test_a_large_value_arrives_in_pieces_although_answers_are_lost(carrier, project):
    project.is_lossy = True
    as_guest(carrier.begin(), 0, ["bytes(range(250)) * 3000", "1", "wait()"])
    carrier.attend(lambda: 1 in project.calls(), "two calls")
    assert project.calls() == {0: bytes(range(250)) * 3000, 1: 1}


@pytest.mark.slow
def test_calls_leave_although_the_project_lacks_connections_for_heartbeats(carriers, project):
    project.is_crowded = True
    carrier = as_own_task(carriers, 0, ["wait() or os.remove('../enough')", "wait()"]).begin()
    carrier.attend(lambda: project.signs, "the first heartbeat")
    release(carrier)
    carrier.attend(project.calls, "a call")


@pytest.mark.parametrize("value", ["(each for each in ())", "os.urandom(5000)"])
def test_a_job_ends_at_a_value_that_cannot_be_returned(carriers, value):
    """No later call could leave, so a job that is longer than any allocation would begin there for ever."""
    calls = ["0", value, "print('in vain')"]
    done = as_own_task(carriers, 0, calls).begin("--max-result", "4000").hear("own_0", messages.DONE)
    assert outcome.read(done.outputs[names.RESULT]).status == outcome.UNRETURNABLE
    assert log_in(done).stdout == b""


def test_the_calls_around_a_crash_keep_their_positions(carrier, project):
    as_guest(carrier.begin(), 1, ["0", "os.abort()", "[2]", "os.abort()", "4", "wait()"])
    carrier.attend(lambda: 4 in project.calls(), "four calls")
    calls = project.calls()
    assert (calls[1][0], calls[2], calls[3][0], calls[4]) == ("(crashed)", [2], "(crashed)", 4)


def test_a_job_with_a_range_continues_from_its_checkpoint(carriers, project):
    calls = ["0", "os.getpid()", "checkpoint.load() or checkpoint.save('saved') or wait()", "[3]", "wait()"]
    carrier = as_own_task(carriers, 1, calls).begin()
    carrier.attend(project.calls, "a call")
    waiting_file(carrier)
    pid = project.calls()[1]
    carrier.process.terminate()
    carrier.attend(carrier.ended, "the worker to end")
    carrier.begin().attend(lambda: 3 in project.calls(), "the next calls")
    assert project.calls() == {1: pid, 2: "saved", 3: [3]}
    release(carrier)
    assert value_in(carrier.hear("own_0", messages.DONE)) == (1, [pid, "saved", [3], None], {})


@pytest.mark.parametrize(("is_guest", "keep"), [(False, ""), (False, "first"), (True, ""), (True, "first")])
@pytest.mark.slow
def test_no_call_runs_again_after_a_crash(carriers, is_guest, keep):
    calls = ["0", "note('a')", "note('b') + 1", "os.abort()", "note('c')", "os._exit(0)", "note('d')"]
    if is_guest:
        carrier = carriers().begin()
        job = as_guest(carrier, 1, calls, keep=keep)
    else:
        carrier, job = as_own_task(carriers, 1, calls, keep=keep).begin(), "own_0"
    done = carrier.hear(job, messages.DONE)
    _, values, failures = value_in(done)
    assert values == [["a"], None, None, list("abc"), None, list("abcd")]
    assert [failures[position][0] for position in (2, 3, 5)] == ["TypeError", "(crashed)", "(crashed)"]
    assert log_in(done).stdout == b"a\nb\nc\nd\n"


@pytest.mark.parametrize("keep", ["", "first"])
@pytest.mark.slow
def test_each_call_has_its_record_in_a_part_and_in_the_log(carriers, project, keep):
    calls = ["print('a', end='')", "os.write(1, b'b') and os.abort()", "os.system('echo c') + {}[7]"]
    redirects = "os.dup2(os.open('own', os.O_WRONLY | os.O_CREAT), 1)"
    calls += ["wait()", f"os.write(1, b'd') and {redirects}", "open('own').read()"]
    carrier = carriers().begin()
    job = as_guest(carrier, 0, calls, True, True, keep=keep)
    carrier.attend(lambda: 2 in project.calls(), "three calls")
    release(carrier)
    done = carrier.hear(job, messages.DONE)
    for packed in b"".join(part.log.calls for part in project.parts), log_in(done).calls:
        records = call_logs.read(packed)
        assert [records[position].stdout for position in range(3)] == [(b"a", 0), (b"b", 0), (b"c\n", 0)]
        assert b"KeyError: 7" in records[2].traceback and not records[0].traceback
    assert log_in(done).stdout == b"d", "a call that redirects its stream has no record"
    assert value_in(done)[1][5] == "", "no mark goes into its file"


def stop_at_the_wait(carrier):
    """End the worker as a shutdown does, and let its next run pass the wait; return the journal's path."""
    waiting = waiting_file(carrier)
    carrier.process.terminate()
    carrier.attend(carrier.ended, "the worker to end")
    waiting.with_name("enough").touch()
    (path,) = waiting.parent.glob("*.jnl")
    return path


def notes_at_the_end(carrier):
    _, values, _ = value_in(carrier.begin().hear("own_0", messages.DONE))
    assert not list(carrier.slot.rglob("*.jnl"))
    return "".join(values[-1])


NOTES = ["note('a')", "note('b') + 1", "note('c')", "wait()", "note('d')"]


@pytest.mark.slow
@pytest.mark.parametrize("keep", ["", "first"])
@pytest.mark.parametrize(("zeros", "expected"), [(0, "abcd"), (12, "abccd")])
def test_a_restart_continues_after_the_last_intact_record(carriers, keep, zeros, expected):
    carrier = as_own_task(carriers, 0, NOTES, keep=keep).begin()
    path = stop_at_the_wait(carrier)
    written = path.read_bytes()
    path.write_bytes(written[: len(written) - zeros] + bytes(zeros))
    assert notes_at_the_end(carrier) == expected


@pytest.mark.slow
def test_a_restart_continues_from_a_checkpoint_that_is_later_than_the_journal(carriers):
    calls = ["note('a')", "note('b')", "checkpoint.save(1) or wait()", "note('c')"]
    carrier = as_own_task(carriers, 0, calls).begin()
    path = stop_at_the_wait(carrier)
    path.write_bytes(path.read_bytes()[:-1])
    assert notes_at_the_end(carrier) == "abc"


@pytest.mark.slow
def test_a_restart_repeats_the_failures_of_a_damaged_installation(carriers):
    calls = ["note('a')", "note('b') + 1", "checkpoint.save(1) or wait()", "note('c')"]
    carrier = as_own_task(carriers, 0, calls).begin(first=DAMAGE)
    stop_at_the_wait(carrier)
    assert notes_at_the_end(carrier) == "abbc"


@pytest.mark.slow
def test_a_journal_that_cannot_be_read_now_postpones_its_job(carriers):
    carrier = as_own_task(carriers, 0, NOTES).begin()
    stop_at_the_wait(carrier)
    unreadable = "import os;from pymw_worker.formats import parts;parts.read_record=lambda *_:os.read(-1,1)"
    carrier.begin(first=unreadable).attend(carrier.ended, "the worker to end")
    assert (carrier.slot / "boinc_temporary_exit").exists()
    assert notes_at_the_end(carrier) == "abcd"


def test_a_call_that_takes_over_all_descriptors_gets_no_record_in_its_file(carrier):
    take_over = "[os.dup2(own, each) for own in [os.open('own', 66)] for each in range(3, own)] and 0"
    job = as_guest(carrier.begin(), 0, [take_over, "os.path.getsize('own')"])
    assert value_in(carrier.hear(job, messages.DONE)) == (0, [0, 0], {})


def test_no_exception_leaves_a_computer_whose_layers_are_damaged(carrier, project):
    as_guest(carrier.begin(first=DAMAGE), 0, ["1 / 0", "wait()"])
    waiting_file(carrier)
    beats = len(project.asks)
    carrier.attend(lambda: len(project.asks) > beats + 3, "further heartbeats")
    assert project.parts == []


def test_a_cancelled_own_task_stops_and_its_job_stays(carriers, project):
    carrier = carriers(COUNT).begin()
    carrier.attend(lambda: len(project.signs) > 1, "heartbeats")
    project.to_beats = messages.CANCEL
    carrier.hear("own_0", messages.DONE)
    project.to_beats = messages.NOTHING
    assert carrier.call(RETURN, 7) == (7,)


def test_a_suspended_own_task_asks_for_no_guest_when_it_is_cancelled(carriers, project):
    def await_beats():
        beats = len(project.signs)
        carrier.attend(lambda: len(project.signs) > beats + 3 or project.asks, "heartbeats")

    carrier = carriers(COUNT).begin()
    carrier.client.send("<suspend/>")
    await_beats()
    project.to_beats = messages.CANCEL
    await_beats()
    assert project.asks == []


@given(*[st.integers(-1, 3)] * 4, st.binary(max_size=3))
def test_a_piece_is_read_only_if_its_numbers_fit(first, end, size, offset, data):
    ask = messages.Ask(SECRET, "job", messages.RUNNING)
    ask.piece = messages.Piece("0" * 32, first, end, size, offset, data)
    if 0 <= first < end and 0 <= offset < size == offset + len(data):
        assert vars(messages.read_ask(ask.pack()).piece) == vars(ask.piece)
    else:
        with pytest.raises(FormatError):
            messages.read_ask(ask.pack())


RECORDS = st.lists(st.builds(parts.Record, st.sampled_from([parts.VALUE, parts.FAILURE]), st.binary()))
WORDS = st.lists(st.sampled_from([b"value ", b"failure ", b"1\n", b"0\n", b"9" * 12, b"\n", b"\xff"]))


@given(RECORDS, st.just([]) | WORDS, st.integers(0, 10**9 - 1) | st.text())
def test_any_part_is_read_whole_or_refused(records, words, first):
    packed = b"".join([record.pack() for record in records] + words)
    members = {"records": packed, "log": log.pack({}, b"", b"")}
    try:
        part = parts.read(container.pack(parts.KIND, {"first": str(first)}, members))
    except FormatError:
        assert words or isinstance(first, str), "a sound part was refused"
        return
    assert part.first == int(first) >= 0
    assert b"".join(record.pack() for record in part.records) == packed


@given(RECORDS.filter(bool), st.integers(0, 10**9), st.data())
def test_a_journal_is_read_up_to_its_first_damage(records, first, data):
    entries = [bytearray(journal.pack(record, position)) for position, record in enumerate(records, first)]
    intact = data.draw(st.integers(0, len(records)))
    for entry in entries[intact:][:1]:
        entry[data.draw(st.integers(0, len(entry) - 1))] ^= data.draw(st.integers(1, 255))
    written = b"".join(entries)
    read = [vars(record) for _, record in journal.records(io.BytesIO(written), first, 1 << 20)]
    assert read == [vars(record) for record in records[:intact]]
    assert not list(journal.records(io.BytesIO(written), first + 1, 1 << 20))


@pytest.mark.slow
def test_a_finding_comes_with_its_call_s_part_although_stderr_is_closed(carriers, project):
    report = "__import__('importlib').import_module('pymw_worker.task_process.call_checks').report"
    carrier = as_own_task(carriers, 0, [f"os.close(2), {report}('copied-generator', 'rng')", "wait()"])
    carrier.start()
    carrier.attend(project.calls, "a part")
    assert project.parts[0].log.stderr.endswith(b" copied-generator rng\n")
    release(carrier)
