"""A project keeps the calls that simulated workers deliver in parts, and their program gets each one once."""

import hashlib
import pickle
import re
import sqlite3
import time
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from types import SimpleNamespace

import pymw
import pytest
from pymw.boinc.protocol.abilities import StoredPiece
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.protocol.jobs import LOG_NBYTES
from pymw.boinc.remote.account_key import VARIABLE
from pymw.cli.main import main
from pymw.dispatching.printed_output import PrintedOutput
from pymw.dispatching.screen import screen
from pymw.interfaces.boinc import BOINCInterface, part_reader
from pymw.interfaces.job_table import Stage
from pymw.interfaces.packing.calls_per_job import Group, Sizes
from pymw.interfaces.packing.parts import Parts
from pymw.interfaces.packing.submits import SubmitGroup
from pymw.runs import at_project
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import removal
from pymw_server.embedded.rpc import batches
from pymw_server.embedded.upgrade import upgrade
from pymw_worker import names
from pymw_worker.formats import container, log, parts
from pymw_worker.stay import messages

from tests.embedded.fake_worker import FakeWorker
from tests.embedded.server_core import given_in
from tests.embedded.situations import change, tidy, why
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

CALLS = 6
SECONDS = 120


def same(number):
    return number


class Worker(FakeWorker):
    """Has a client's next job, which begins at the position `first_call`."""

    def __init__(self, client):
        (given,) = wait_for(lambda: given_in(client.ask()), "a job")
        super().__init__(client, given.name, given.secret)
        self.first_call = given.first_call

    def send(self, first, end, data=b"part"):
        for offset in range(0, len(data), messages.PIECE):
            name, content = (
                hashlib.md5(data + b"%d" % end).hexdigest(),
                data[offset : offset + messages.PIECE],
            )
            piece = messages.Piece(name, first, end, len(data), offset, content)
            answer = self.ask(messages.STARTED, piece=piece)
        return answer.received

    def deliver(self, first, *values, stdout=b""):
        """A tuple is a failure."""
        kinds = [parts.FAILURE if type(value) is tuple else parts.VALUE for value in values]
        records = list(map(parts.Record, kinds, (pickle.dumps(value, 3) for value in values)))
        part = parts.Part(first, records, log.Log(self.facts(), stdout, b"", ""))
        assert self.send(first, first + len(values), part.pack())

    def facts(self):
        return {parts.SERIES: self.name, "stdout-cut": "0"}

    def end(self, *value, stdout=b"", traceback=b"", **fields):
        result = container.pack("result", {"status": "value"}, {"value": pickle.dumps(value, 3)})
        members = {"stdout": stdout, "stderr": b"", "traceback": traceback}
        outputs = {names.RESULT: result, names.LOG: container.pack(log.KIND, self.facts(), members)}
        self.ask(messages.DONE, outputs=outputs, left=0, **fields)

    def abort(self):
        self.client.fail(self.name, 203)
        self.client.ask(0)


@pytest.fixture(params=["directory", "url"])
def opened(request, project, http, monkeypatch):
    """Opens a master whose map gets one job."""
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.BOINCInterface.known_processors", lambda _: 1)
    monkeypatch.setattr(Sizes, "next", lambda *_: CALLS)
    monkeypatch.setattr(
        Group, "filling_seconds", lambda it: 0.01 * (not it._has_begun and len(it.lane.waiting) < CALLS)
    )
    monkeypatch.setenv(VARIABLE, project.owner_key())
    place = project.folder if request.param == "directory" else str(http.base_url.join("/pymw/"))
    return lambda kind=pymw.Master, **options: kind(
        interface="boinc", project=place, portable=True, **options
    )


def count(project, rows):
    with project._reading() as db:
        return db.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]


def test_values_exceptions_and_output_arrive_early_and_once(opened, project, new_client, capsys):
    large = bytes(600_000)
    with opened() as master:
        master._dispatcher.printed = PrintedOutput()  # as on a terminal
        values = master.map(same, range(CALLS), timeout=SECONDS, errors="return")
        worker = Worker(new_client())
        worker.deliver(0, large, ("KeyError", "'one'", None, "in line 7"), stdout=b"early\n")
        assert next(values) == large and "one" in str(next(values))
        worker.end(0, [large, None, 2, 3, 4, 5], {1: ("KeyError", "'one'", None)}, stdout=b"early\nlate\n")
        assert list(values) == [2, 3, 4, 5]
        assert count(project, "piece") == 0
    screen.catch_up(SECONDS)
    printed = capsys.readouterr().err
    assert (printed.count("] early"), printed.count("] late")) == (1, 1)


def test_a_run_gets_what_several_computers_have_delivered_while_it_was_away(opened, new_client, tmp_path):
    run = tmp_path / "sweep"
    with suppress(KeyboardInterrupt), opened(run=run) as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        first = Worker(new_client())
        first.deliver(0, 0)
        assert next(values) == 0
        raise KeyboardInterrupt
    first.deliver(1, 1, 2)
    first.abort()
    status = at_project.ask(run, 0.0)
    assert (status.done, status.running + status.waiting) == (2, 3)
    with suppress(KeyboardInterrupt), opened(run=run) as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        assert [next(values) for _ in range(3)] == [0, 1, 2]
        raise KeyboardInterrupt
    second = Worker(new_client())
    second.deliver(3, 3)
    second.abort()
    third = Worker(new_client())
    third.end(4, [4, 5], {})
    assert (first.first_call, second.first_call, third.first_call) == (0, 3, 4)
    with opened(run=run) as master:
        assert list(master.map(same, range(CALLS), timeout=SECONDS)) == list(range(CALLS))


def leave_run(opened, run, client):
    """Stop the program of a run after its first value; return the worker that has its job."""
    with suppress(KeyboardInterrupt), opened(run=run) as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        worker = Worker(client)
        worker.deliver(0, 0)
        next(values)
        raise KeyboardInterrupt
    return worker


def test_the_status_counts_the_calls_that_raise_while_the_program_is_away(
    opened, new_client, tmp_path, capsys, monkeypatch
):
    def status():
        assert main(["status", str(tmp_path / "sweep")]) == 1
        return capsys.readouterr().out

    failure = ("KeyError", "'one'", None)
    first = leave_run(opened, tmp_path / "sweep", new_client())
    first.deliver(1, (*failure, ""), bytes(600_000), (*failure, ""))
    assert "1 finished, 2 failed, 3 left to the project" in status()
    first.abort()
    traceback = b"in call 5 of this job:\nKeyError\nin call 6 of this job:\nKeyError\n"
    Worker(new_client()).end(4, [None, None], {4: failure, 5: failure}, traceback=traceback)
    text = status()
    assert "1 finished, 4 failed, 1 left to the project" in text and "cannot tell" not in text
    assert re.search(r"same +1 +4 +1 ", text), "the function's row has other counts"
    monkeypatch.setattr("pymw_server.embedded.records.failed_calls.MAX_TRACEBACKS", 2)
    assert "cannot tell whether 1 call that is done has failed" in status()


def test_collect_saves_parts_and_results_and_the_next_start_takes_them(
    opened, project, new_client, tmp_path, capsys
):
    def command(name, *more):
        main([name, str(run), *more])
        return "".join(capsys.readouterr())

    run, failure = tmp_path / "sweep", ("KeyError", "'one'", None)
    first = leave_run(opened, run, new_client())
    first.deliver(1, (*failure, "in line 7"), 2, stdout=b"early\n")
    for reader in (["status"], ["export"], ["log", "3"]):
        assert "`pymw collect " in command(*reader)
    assert [task.state for task in pymw.load_run(run)][1:] == ["running"] * 5
    assert re.fullmatch(r"2 tasks collected: 1 finished, 1 failed.\n.*: 3.\n", command("collect"))
    assert "in line 7" in command("log", "2") and "KeyError" in command("export", "--failed")
    first.abort()
    Worker(new_client()).end(3, [3, 4, 5], {})
    assert command("collect") == "3 tasks collected: 3 finished, 0 failed.\n"
    assert [task.value for task in pymw.load_run(run)] == [0, None, 2, 3, 4, 5]
    assert count(project, "workunit") == 1 and count(project, "collected") == 0
    assert "collect`" not in command("export") and command("collect").startswith("0 tasks")
    with opened(run=run) as master:
        values = list(master.map(same, range(CALLS), timeout=SECONDS, errors="return"))
    assert "one" in str(values.pop(1)) and values == [0, 2, 3, 4, 5]
    assert count(project, "workunit") == 0
    assert not any("collected" in task.log for task in pymw.load_run(run))


def test_a_project_keeps_a_run_s_values_until_its_owner_removes_them(opened, project, new_client, tmp_path):
    def expiring():
        settings, later = replace(project.settings, keep_batches=7), time.time() + 1e9
        with project._reading() as db:
            return removal.old_batches(db, settings, later) + batches.expired(db, later)

    worker = leave_run(opened, tmp_path / "sweep", new_client())
    assert main(["project", "remove", str(project.folder), "--batch", "sweep"]) == 2, "it has not ended"
    worker.end(1, [1, 2, 3, 4, 5], {})
    assert not expiring()
    change(project, "UPDATE program SET lease = 1")  # as without a run
    assert expiring()
    assert main(["project", "remove", str(project.folder), "--batch", "sweep"]) == 0
    assert count(project, "workunit") == count(project, "batch") == 0


def test_the_status_says_that_it_cannot_tell_what_a_damaged_part_has(opened, new_client, tmp_path):
    leave_run(opened, tmp_path / "sweep", new_client()).send(1, 3, b"damaged")
    status = at_project.ask(tmp_path / "sweep", 0.0)
    assert (status.done, status.raised, status.unexamined) == (2, 0, 2)


@pytest.mark.slow
def test_cancelling_a_run_returns_the_disk_space_of_its_parts(opened, project, new_client, tmp_path):
    database = project._layout.database
    leave_run(opened, tmp_path / "sweep", new_client()).deliver(1, bytes(4_000_000))
    with project._reading() as db:
        db.execute("PRAGMA wal_checkpoint").fetchall()
    size = database.stat().st_size
    assert main(["cancel", str(tmp_path / "sweep")]) == 0
    wait_for(lambda: database.stat().st_size < size - 3_900_000, "the database to shrink")


def test_the_database_of_an_earlier_release_returns_its_unused_space(project):
    with closing(sqlite3.connect(project._layout.database)) as db:
        db.executescript(
            "PRAGMA auto_vacuum = NONE; VACUUM; CREATE TABLE gone AS SELECT zeroblob(1e6); DROP TABLE gone"
        )
        assert db.execute("PRAGMA freelist_count").fetchone() > (200,)
        assert upgrade(project._layout) is None
        assert db.execute("SELECT * FROM pragma_freelist_count, pragma_auto_vacuum").fetchone() == (0, 1)


def test_a_worker_that_ignores_the_range_gives_no_value_to_a_wrong_call(opened, new_client):
    with opened() as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        first = Worker(new_client())
        first.deliver(0, 0, 1)
        first.abort()
        Worker(new_client()).end(list(range(CALLS)), {})
        assert list(values) == list(range(CALLS))


def test_the_calls_of_a_damaged_part_are_made_again(opened, new_client):
    with opened() as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        first = Worker(new_client())
        first.deliver(0, 0)
        assert first.send(1, 3, b"damaged")
        first.abort()
        Worker(new_client()).end(3, [3, 4, 5], {})
        Worker(new_client()).end(0, [1, 2], {})
        assert list(values) == list(range(CALLS))


def test_a_job_that_fails_keeps_the_calls_that_it_has_delivered(opened, new_client):
    with opened() as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        worker = Worker(new_client())
        worker.deliver(0, 0, 1, 2, 3, 4)
        worker.client.fail(worker.name, 195)
        worker.client.ask(0)
        Worker(new_client()).end("by itself")
        assert list(values) == [0, 1, 2, 3, 4, ("by itself",)]


def test_a_job_that_makes_progress_never_runs_out_of_attempts_or_computers(project, new_client, submit):
    submit(in_parts=True, calls=CALLS, max_total_results=1)
    client = new_client()
    for position in range(3):
        worker = Worker(client)
        assert worker.first_call == position and worker.send(position, position + 1)
        worker.abort()
    Worker(client).abort()
    assert project.counts().failed == 1, "but an attempt without progress counts"


def test_the_deadline_counts_from_the_last_delivery(project, new_client, submit):
    submit(in_parts=True, calls=CALLS)
    worker = Worker(new_client())
    change(project, "UPDATE result SET deadline = 1")
    worker.send(0, 1)
    tidy(project)
    assert count(project, "result") == 1


def test_parts_that_make_no_sense_or_take_too_much_room_are_refused(project, new_client, submit):
    submit("whole", calls=CALLS)
    whole = Worker(new_client())
    assert whole.first_call is None and whole.send(0, 1) is None
    submit(in_parts=True, calls=CALLS, max_nbytes=1000)
    worker = Worker(new_client())
    assert worker.send(1, 2) is None and worker.send(0, CALLS) is None
    worker.send(0, 1, bytes(20 * messages.PIECE))
    assert project.delivered_calls("") == {} and count(project, "piece") < 20


@pytest.mark.slow
@pytest.mark.parametrize("is_lost", [False, True], ids=["aborted", "sent again"])
def test_the_parts_of_all_attempts_share_one_limit(project, new_client, submit, is_lost):
    submit(in_parts=True, calls=CALLS, max_nbytes=1000)
    client = new_client()
    for _ in range(4):
        worker = Worker(client)
        worker.send(worker.first_call, worker.first_call + 1, bytes(LOG_NBYTES * 2 // 5))
        assert count(project, f"piece WHERE length(data) = {messages.PIECE}") * messages.PIECE <= LOG_NBYTES
        if is_lost:
            client.tasks.clear()
        else:
            worker.abort()
            client = new_client()
    last = Worker(client)
    assert last.send(0, 2, bytes(LOG_NBYTES // 6)), "calls that the project has take no room"
    assert last.send(2, 3, bytes(LOG_NBYTES // 6)), "nor do the unfinished parts of earlier attempts"
    assert project.delivered_calls("") == {"wu": 3}


def test_delivered_calls_earn_their_credit_once(project, new_client, submit):
    def work(worker, seconds):
        statement = "UPDATE result SET worked = worked + ?1, sent = sent - ?1 WHERE name = ?2"
        change(project, statement, seconds, worker.name)

    submit(in_parts=True, calls=CALLS)
    first = Worker(new_client())
    for end in (1, 2, 2):
        work(first, 1000)
        first.send(0, end)
    first.abort()
    second = Worker(new_client())
    work(second, 1000)
    second.send(2, 3)
    work(second, 5000)
    second.end(2, [2, 3, 4, 5], {}, elapsed=6000.0)
    cut_off, finished = sorted(host.credit for host in project.hosts())
    assert cut_off > 0 and finished == pytest.approx(3 * cut_off, rel=0.1)


@pytest.fixture
def impatient(project, monkeypatch):
    """A call is overdue at once, and the project does not say how many processors it has."""
    monkeypatch.setattr("pymw.interfaces.packing.running_calls._SILENCE", 0.0)
    monkeypatch.setattr("pymw.interfaces.boinc.BOINCInterface.known_processors", lambda _: 0)
    monkeypatch.setattr("pymw.interfaces.packing.packer._LEAST_PROCESSORS", 1)
    monkeypatch.setattr("pymw.interfaces.packing.packer._PROCESSORS", 0)
    with serve.only_server(Layout(project.folder)):  # or no job would count as running
        yield


@pytest.mark.slow
@pytest.mark.parametrize("winner", ["original", "copy"])
def test_the_first_value_of_a_copied_call_counts(opened, impatient, project, new_client, winner):
    with opened() as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        original = Worker(new_client())
        original.deliver(0, 0)
        wait_for(lambda: count(project, "workunit WHERE calls = 4"), "the copies")
        copy = Worker(new_client())
        original.deliver(1, 1, "early")
        assert [next(values) for _ in range(3)] == [0, 1, "early"]
        if winner == "original":
            original.end(0, [winner] * CALLS, {})
        else:
            copy.end(0, [winner] * 4, {})
        assert list(values) == [winner] * 3
        loser = copy if winner == "original" else original
        wait_for(lambda: loser.ask(messages.STARTED).next == messages.CANCEL, "the other job's end")


@pytest.mark.slow
def test_calls_with_effects_wait_behind_an_overdue_one(opened, impatient, new_client, monkeypatch):
    monkeypatch.setattr(pymw.Options, "has_effects", True)
    with opened() as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        worker = Worker(new_client())
        worker.deliver(0, 0)
        wait_for(lambda: "same(1), which takes unusually long" in master.why(), "the call to be overdue")
        master._dispatcher._interface.copy_overdue()
        assert "4 tasks: it waits in its group behind same(1)" in master.why()
        worker.end(0, list(range(CALLS)), {})
        assert list(values) == list(range(CALLS))


def submit_group(master, monkeypatch):
    monkeypatch.setattr(SubmitGroup, "has_proved_short", lambda _: True)
    with master._dispatcher._lock:
        return [master.submit(same, number) for number in range(CALLS)]


def test_an_executor_cancels_a_call_of_a_waiting_group_at_once(opened, project, monkeypatch):
    with opened(pymw.Executor, keep_process=True) as executor, ExitStack() as stack:
        stack.callback(executor.cancel)
        futures = submit_group(executor, monkeypatch)
        wait_for(lambda: count(project, "workunit"), "the job")
        assert futures.pop(2).cancel()
        wait_for(lambda: count(project, f"workunit WHERE calls = {CALLS - 1}"), "the others' new job")
        assert count(project, "workunit WHERE error_mask = 0") == 1
        assert not any(future.done() for future in futures)


@pytest.mark.parametrize("keep_process", [True, None])
def test_an_executor_asks_whether_a_call_has_begun(opened, new_client, monkeypatch, keep_process):
    monkeypatch.setattr("pymw.interfaces.boinc.reporter.Reporter.report_started", lambda _: None)
    with opened(pymw.Executor, keep_process=keep_process) as executor, ExitStack() as stack:
        stack.callback(executor.cancel)
        first = submit_group(executor, monkeypatch)[0] if keep_process else executor.submit(same, 0)
        worker = Worker(new_client())
        assert not worker.ask(messages.STARTED).splits
        assert not first.running() and not first.cancel()
        answer = worker.ask(messages.STARTED)
        assert (answer.next, answer.splits) == (messages.NOTHING, bool(keep_process))


@pytest.mark.parametrize("shuts_down", [False, True])
def test_a_call_is_sent_again_after_cancel_has_returned_false_unless_a_shutdown_cancels_it(
    opened, project, new_client, monkeypatch, shuts_down
):
    with opened(pymw.Executor, keep_process=True) as executor, ExitStack() as stack:
        stack.callback(executor.cancel)
        later = submit_group(executor, monkeypatch)[1:]
        worker = Worker(new_client())
        worker.ask(messages.STARTED)
        assert not any(future.cancel() for future in later)
        if shuts_down:
            executor.shutdown(wait=False, cancel_futures=True)
        worker.end(0, [0], {})
        if shuts_down:
            wait_for(lambda: all(future.cancelled() for future in later), "the later calls to be cancelled")
            return
        # The simulated worker's log has no record of the first call, so each call gets its own job.
        wait_for(lambda: project.counts().results_unsent == CALLS, "the new jobs")
        assert not any(future.cancel() or future.done() for future in later), "the first answer holds"


@pytest.mark.parametrize("keep_process", [True, None])
def test_a_call_gets_a_new_job_if_the_answer_to_its_cancel_is_lost(
    opened, project, monkeypatch, keep_process
):
    recall = BOINCInterface.recall_jobs

    def lose_answer(interface, names):
        recall(interface, names)
        raise Unreachable("the network is down")

    monkeypatch.setattr(BOINCInterface, "recall_jobs", lose_answer)
    with opened(pymw.Executor, keep_process=keep_process) as executor, ExitStack() as stack:
        stack.callback(executor.cancel)
        future = submit_group(executor, monkeypatch)[0] if keep_process else executor.submit(same, 0)
        table = executor._interface._table
        wait_for(lambda: table.submitted(Stage.SENT), "the project to confirm the job")  # that needs the lock
        with table.lock:  # or the news of the job's end may stand in for the answer
            assert not future.cancel()
        monkeypatch.setattr(BOINCInterface, "recall_jobs", recall)
        again = f"workunit WHERE id > 1 AND error_mask = 0 AND calls = {CALLS if keep_process else 1}"
        wait_for(lambda: count(project, again), "the new job")
        assert not future.done()


def test_a_cancel_reaches_an_own_task_whose_outputs_then_do_not_count(project, new_client, submit):
    submit()
    worker = Worker(new_client())
    assert worker.ask(messages.STARTED).next == messages.NOTHING
    project.cancel(["wu"])
    submit("next")
    assert worker.ask(messages.STARTED).next == messages.CANCEL
    assert worker.finish().job.name == "next_0"
    assert count(project, "result WHERE digest IS NOT NULL") == 0


def test_own_tasks_leave_connections_to_the_clients_at_their_address(project, new_client, submit):
    workers = []
    for name in ("first", "second"):
        submit(name)
        workers.append(Worker(new_client()))
    object.__setattr__(project.settings, "connections_per_address", 3)
    assert workers[0].ask(messages.STARTED).delivered == 0
    change(project, "UPDATE stay SET heard = heard + 600")
    assert workers[1].ask(messages.STARTED).delivered is None


@pytest.mark.parametrize("in_parts", [False, True])
def test_only_a_job_that_is_cut_off_in_vain_gets_advice(project, running, new_client, submit, in_parts):
    submit(in_parts=in_parts, calls=CALLS)
    for position in range(2):
        worker = Worker(new_client())
        worker.send(position, position + 1)
        worker.abort()
        change(project, "UPDATE result SET worked = 7000, cause = 'left' WHERE name = ?", worker.name)
    assert ("cut off" in why(project), "chunksize=1" in why(project)) == (not in_parts, not in_parts)


def test_a_server_cannot_send_pieces_without_end():
    data, of_job = bytes(1 << 20), Parts()

    def pieces(after):
        assert after["job"] < 2000, "the program is still reading"
        return [StoredPiece("job", after["job"] + 1, "part", False, 1, data)]

    part_reader.read(SimpleNamespace(pieces=pieces), {"job": of_job})
    assert 0 < of_job.nbytes <= 1 << 30


def with_numpy(number):
    try:
        import numpy
    except ImportError:
        return number
    return int(numpy.array(number))


@pytest.mark.slow
def test_the_guards_for_32_bits_see_delivered_calls(
    opened, project, packages, new_client, caplog, monkeypatch
):
    narrow = "i686-pc-linux-gnu"
    project.add_version(packages.get(narrow, "none"))
    wide = new_client()
    wide.ask(0)
    with opened(environment=False, platforms=["32-bit", "64-bit"]) as master:
        values = master.map(with_numpy, range(CALLS), timeout=SECONDS)
        worker = Worker(new_client(platforms=[narrow]))
        monkeypatch.setattr(Group, "filling_seconds", lambda _: 0)  # the next job has only one call
        worker.facts = lambda: {"boinc-platform": "x86_64-pc-linux-gnu"}
        worker.deliver(0, 0, ("OverflowError", "too large", None, ""))
        assert next(values) == 0 and f"uses numpy, and has run on {narrow}" in caplog.text
        Worker(wide).end("on 64 bits")
        worker.end(0, [0, None, 2, 3, 4, 5], {1: ("OverflowError", "too large", None)})
        assert list(values) == [("on 64 bits",), 2, 3, 4, 5]


@pytest.mark.slow
@pytest.mark.parametrize("refused", [0, 3])
def test_a_refused_value_costs_no_other_while_the_program_is_away(opened, new_client, tmp_path, refused):
    with suppress(KeyboardInterrupt), opened(run=tmp_path / "sweep") as master:
        values = master.map(same, range(CALLS))
        worker = Worker(new_client())
        raise KeyboardInterrupt
    returned = [print if number == refused else [number] for number in range(CALLS)]
    worker.end(0, returned, {})
    del returned[refused]
    for _ in range(2):
        with opened(run=tmp_path / "sweep") as master:
            values = list(master.map(same, range(CALLS), timeout=SECONDS, errors="return"))
        assert values.pop(refused).asked == "builtins.print"
        assert values == returned


@pytest.mark.slow
def test_calls_that_lack_a_module_get_separate_jobs_at_no_cost(opened, project, new_client):
    lack = ("(lacking)", "No module named 'nowhere'", None)
    with opened() as master:
        values = master.map(same, range(CALLS), timeout=SECONDS)
        Worker(new_client()).end(0, [0, None, None, 3, 4, 5], {1: lack, 2: lack})
        assert next(values) == 0
        wait_for(lambda: count(project, "workunit WHERE calls = 1") == 2, "their jobs", SECONDS)
        del values
