"""A fault costs a guest no more than an ordinary job: it pauses, works offline, resumes, and delivers."""

import errno
import os
import signal

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.task_keys import TaskKey, sign
from pymw_worker import names
from pymw_worker.stay import messages
from pymw_worker.stay.delivery import Delivery
from pymw_worker.stay.spares import Spares

from tests.stay.bench import RETURN, SECRET, http_reply, log_in, value_in
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.worker.job import COUNT, alive

pytestmark = pytest.mark.slow

# Returns how often it has started. The test releases it with a file in its slot.
SAVING = """
import os, time
from pymw_worker import checkpoint
def task():
    starts = checkpoint.load(0) + 1
    with open("../count", "a") as out:
        out.write("%d\\n" % os.getpid())
    checkpoint.save(starts)
    open("../saved", "w").close()
    while not os.path.exists("../enough"):
        time.sleep(0.01)
    return starts
"""
OFFLINE = "<heartbeat/><network_suspended/>"
BUSY = b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n"
KEY = TaskKey(Ed25519PrivateKey.from_private_bytes(bytes(32)))


def saving(carrier, **options):
    """Offer SAVING; return its job when it has saved a checkpoint."""
    job = carrier.remote.job(SAVING, **options)
    carrier.remote.offer(job)
    carrier.attend((carrier.guest_slot / "saved").exists, "a checkpoint")
    return job


def stop(carrier, how):
    """End the worker as a client or a system does, and check that the job has not finished."""
    if how == "quit":
        carrier.client.send("<quit/>")
    else:
        carrier.process.send_signal(how)
    carrier.attend(carrier.ended, "the worker to end")
    carrier.await_no_processes()
    assert not carrier.succeeded()


def release(carrier):
    (carrier.guest_slot / "enough").touch()


def has_signed_off(project):
    return any((ask.job, ask.left) == ("", 0) for ask in project.asks)


def test_a_job_announces_its_start_while_its_own_task_runs(carriers, project):
    carrier = carriers(COUNT).begin()
    (ask,) = carrier.attend(lambda: project.signs, "the announcement")
    assert (ask.job, ask.state, ask.is_lasting, project.asks) == ("own_0", messages.STARTED, True, [])


@pytest.mark.parametrize("how", ["quit", signal.SIGKILL, *more(signal.SIGTERM)])
def test_a_guest_resumes_from_its_checkpoint_and_is_the_last(carrier, project, how):
    job = saving(carrier.begin())
    stop(carrier, how)
    assert not has_signed_off(project)
    project.offer(project.job(RETURN))
    release(carrier)
    ending = carrier.begin().hear(job.name, messages.DONE)
    assert (value_in(ending), log_in(ending).facts["restarts"], ending.left) == (2, "1", 0)
    assert log_in(ending).facts["sandbox-stopped"] == carrier.log().facts["sandbox-stopped"]
    assert "stayed for 1 more" in carrier.finish()
    assert not carrier.path(messages.SPARE).exists()


def test_a_guest_uses_a_file_that_only_the_client_holds_also_after_a_restart(carrier, project):
    carrier.path("table").write_text("1 2 3")
    job = project.job(SAVING.replace("return starts", "return starts, open('a.txt').read()"))
    job.inputs["pymw_data_0"] = "table"
    job.command_line += " --data=a.txt=pymw_data_0"
    project.offer(job)
    carrier.begin().attend((carrier.guest_slot / "saved").exists, "a checkpoint")
    stop(carrier, "quit")
    release(carrier)
    assert value_in(carrier.begin().hear(job.name, messages.DONE)) == (2, "1 2 3")


def test_checkpoints_of_short_tasks_are_not_reported_and_do_not_end_the_stay(carriers, project):
    carrier = carriers(SAVING).begin()
    carrier.attend((carrier.slot / "saved").exists, "a checkpoint")
    carrier.await_reports(2)
    (carrier.slot / "enough").touch()
    job = saving(carrier)
    carrier.await_reports(3)
    release(carrier)
    assert carrier.hear(job.name, messages.DONE).left > 0
    assert carrier.call(RETURN, 1) == (1,)
    assert not carrier.checkpoints_heard()


def test_a_short_own_task_continues_from_its_checkpoint_and_then_stays(carriers, project):
    carrier = carriers(SAVING).begin()
    carrier.attend((carrier.slot / "saved").exists, "a checkpoint")
    stop(carrier, "quit")
    (carrier.slot / "enough").touch()
    assert value_in(carrier.begin().hear("own_0", messages.DONE)) == 2
    assert carrier.call(RETURN, 1) == (1,)


def test_the_client_hears_of_a_long_guest_s_checkpoint_and_then_no_guest_follows(carrier, project):
    carrier.begin(seconds={"status.LONG": 0}).call(RETURN)
    carrier.await_reports(1)
    assert not carrier.checkpoints_heard()
    job = saving(carrier)
    carrier.attend(carrier.checkpoints_heard, "the report of a checkpoint")
    release(carrier)
    assert carrier.hear(job.name, messages.DONE).left == 0


def test_a_job_whose_long_own_task_has_saved_a_checkpoint_takes_no_guest(carriers, project):
    carrier = carriers(SAVING).begin(seconds={"status.LONG": 0})
    carrier.attend(carrier.checkpoints_heard, "the report of a checkpoint")
    (carrier.slot / "enough").touch()
    carrier.finish()
    assert [(ask.job, ask.left) for ask in project.asks] == [("own_0", 0)]


def test_signatures_are_checked_again_when_a_guest_resumes(carrier, project):
    for name in (names.BUNDLE, names.ARGUMENTS):
        carrier.path(name).write_bytes(sign(carrier.path(name).read_bytes(), KEY))
    options = ("--trust", KEY.public.hex(), "--task", "test")
    job = saving(carrier.begin(*options), sign=lambda data: sign(data, KEY))
    stop(carrier, "quit")
    refused = carrier.begin(*options, "--revoked", KEY.id).hear(job.name, messages.DONE)
    assert (refused.status, "revoked" in refused.stderr) == (206, True)


@pytest.mark.parametrize("damage", ["input", "link", *more("record")])
def test_a_guest_whose_files_cannot_be_trusted_is_not_resumed(carrier, project, tmp_path, damage):
    job = saving(carrier.begin(seconds={"messages.BEAT": 600}))  # a last beat could arrive after the kill
    stop(carrier, signal.SIGKILL)
    room, asks = carrier.guest_slot.parent, len(project.asks)
    if damage == "link":
        (room / "job").rename(tmp_path / "private")
        (room / "job").symlink_to(tmp_path / "private")
    else:
        path = room / "guest" if damage == "record" else room / "inputs" / job.inputs[names.ARGUMENTS]
        path.write_bytes(bytes(path.stat().st_size))
    carrier.begin().finish()
    assert len(project.asks) == asks
    assert damage != "link" or (tmp_path / "private" / "count").exists()


def test_a_guest_that_has_saved_nothing_is_given_back_when_the_client_quits(carrier, project):
    name = carrier.begin().count()
    pid = int(carrier.counted()[0])
    carrier.client.send("<quit/>")
    carrier.finish()
    assert not alive(pid)
    wait_for(lambda: project.heard(name, messages.DROPPED) or has_signed_off(project), "the guest's return")


def test_after_an_abort_the_client_s_report_decides_about_the_guest(carrier, project):
    name = carrier.begin().count()
    carrier.client.send("<abort/>")
    carrier.attend(carrier.ended, "the worker to end")
    assert not (project.heard(name, messages.DROPPED) or has_signed_off(project))


def test_a_guest_outlasts_a_long_suspension_and_a_time_without_network(carrier, project):
    name = carrier.begin(seconds={"lease.PAUSE": -9}).count()
    carrier.client.send("<suspend/>")
    carrier.attend(lambda: sum(ask.state == messages.SUSPENDED for ask in project.asks) > 2, "some beats")
    carrier.heartbeat = OFFLINE
    carrier.client.send("<resume/>")
    reports = len(carrier.reports)
    carrier.attend(lambda: len(carrier.reports) > reports + 1, "the worker to notice")
    requests, counted = len(project.paths), len(carrier.counted())
    carrier.attend(lambda: len(carrier.counted()) > counted + 30, "the guest to continue")
    assert len(project.paths) == requests
    carrier.heartbeat = "<heartbeat/>"
    carrier.attend(lambda: len(project.paths) > requests, "a beat")
    assert len(set(carrier.counted())) == 1
    release(carrier)
    assert value_in(carrier.hear(name, messages.DONE)) == "enough"


@pytest.mark.parametrize("obstacle", ["network", "outage", *more("limit", "quit")])
def test_a_result_that_the_worker_cannot_deliver_is_left_to_the_client(carrier, project, obstacle):
    name = carrier.begin(seconds={"lease.OUTAGE": 600 if obstacle == "quit" else 0.5}).count()
    if obstacle == "network":
        carrier.heartbeat = OFFLINE
    elif obstacle == "limit":
        carrier.set_preferences("<max_bytes_sec_up>1024.000000</max_bytes_sec_up>")
    else:
        project.raw += [BUSY] * 10_000
    reports = len(carrier.reports)
    carrier.attend(lambda: len(carrier.reports) > reports + 1, "the worker to notice")
    release(carrier)
    if obstacle == "quit":
        carrier.hear(name, messages.DONE)
        carrier.client.send("<quit/>")
    carrier.finish()
    spare = carrier.spare()
    assert (spare.job, spare.secret, value_in(spare), spare.left) == (name, SECRET, "enough", 0)
    assert not has_signed_off(project)


def test_a_result_survives_a_kill_during_an_outage_and_its_task_does_not_run_again(carrier, project):
    name = carrier.begin(seconds={"messages.HOLD": 0.1}).count()
    project.raw += [BUSY] * 10_000
    release(carrier)
    carrier.attend(carrier.path(messages.SPARE).exists, "the result to be kept")
    stop(carrier, signal.SIGKILL)
    carrier.begin().finish()
    assert (carrier.spare().job, value_in(carrier.spare())) == (name, "enough")


def test_after_an_outage_the_stay_goes_on(carrier, project):
    name = carrier.begin(seconds={"messages.HOLD": 0.1}).count()
    project.raw += [BUSY] * 10_000
    release(carrier)
    carrier.attend(carrier.path(messages.SPARE).exists, "the result to be kept")
    project.raw.clear()
    assert carrier.call(RETURN, 1) == (1,)
    assert value_in(project.heard(name, messages.DONE)) == "enough"
    # The second result is kept, too, for as long as its answer is late.
    carrier.attend(lambda: not list(carrier.project.glob("*spare*")), "the spares to be removed")


def test_a_slow_upload_is_no_silence_and_continues_where_it_broke(carrier, project):
    job, reply, heads = project.job("def task():\n    return bytes(2000000)"), project.reply, []

    def break_first_upload(path, body):
        if b"<get_file_size>" in body[:100]:
            return http_reply(b"<status>0</status><file_size>1500000</file_size>")
        if path.endswith("/file_upload_handler"):
            heads.append(body.partition(b"<data>")[0])
            if len(heads) == 1:
                wait_for(lambda: sum(ask.state == messages.BUSY for ask in project.signs) > 1, "heartbeats")
                return BUSY
        return reply(path, body)

    project.reply = break_first_upload
    assert carrier.begin().ending_of(job).status == 0
    assert b"<offset>1500000</offset>" in heads[-1]
    assert len(project.uploads[-1]) < 600_000


def test_a_value_whose_ask_does_not_get_through_is_uploaded(carrier, project):
    job, reply = project.job("def task():\n    return bytes(900000)"), project.reply

    def drop_long_asks(path, body):
        return BUSY if path.endswith(messages.ROUTE) and len(body) > 100_000 else reply(path, body)

    project.reply = drop_long_asks
    ending = carrier.begin().ending_of(job)
    assert (ending.status, list(ending.outputs)) == (0, [names.LOG])
    (upload,) = project.uploads
    assert job.outputs[names.RESULT].file.encode() in upload and bytes(900000) in upload
    assert not any(ask.stderr for ask in project.signs), "it has reported a failed delivery"
    assert carrier.call(RETURN, 1) == (1,)
    assert not list(carrier.project.glob("*spare*"))


@pytest.mark.parametrize("step", range(4))
def test_a_result_is_whole_wherever_keeping_it_was_interrupted(tmp_path, monkeypatch, step):
    spares = Spares({name: str(tmp_path / name) for name in messages.SPARES})
    (tmp_path / messages.SPARE_OF[names.FILES]).write_text("of an earlier guest")
    files = {name: str(tmp_path / name) for name in (names.RESULT, names.LOG)}
    for name in files:
        (tmp_path / name).write_text(name)
    delivery = Delivery(messages.Ask(SECRET, "guest_0", messages.DONE), files, spares)
    steps, replace = iter(range(99)), os.replace

    def fail_from_step(*paths):
        if next(steps) >= step:
            raise OSError(errno.ENOSPC, "full")
        replace(*paths)

    with monkeypatch.context() as patch:
        patch.setattr(os, "replace", fail_from_step)
        try:
            delivery.keep()
        except OSError:
            assert step < 3
    delivery.keep()
    assert spares.hold("guest_0")
    kept = {path.name: path.read_text() for path in tmp_path.glob("pymw_spare_*")}
    assert kept == {messages.SPARE_OF[name]: name for name in files}
