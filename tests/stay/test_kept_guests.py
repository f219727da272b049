"""A worker that stays keeps its tasks' processes, each in its own sandbox, and loses no work by that."""

import os
import signal
import time
from contextlib import suppress
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.task_keys import TaskKey, sign
from pymw_worker import names
from pymw_worker.formats import bundle, outcome
from pymw_worker.posix import landlock
from pymw_worker.stay import messages

from tests.stay.bench import COUNT, RETURN, http_reply, log_in, value_in
from tests.support.soak import more
from tests.worker.job import alive, processes_in

pytestmark = pytest.mark.slow

KEY = TaskKey(Ed25519PrivateKey.from_private_bytes(bytes(32)))
# Evaluates an expression; returns its process, how many jobs that has run, and the value.
SOURCE = """
import errno, os, sys, time
from pymw_worker import checkpoint
jobs = []

def refused(paths, mode):
    def is_refused(path):
        try:
            os.listdir(path) if os.path.isdir(path) else open(path, mode).close()
        except OSError as error:
            return error.errno in (errno.EACCES, errno.EROFS)
    return [bool(is_refused(path)) for path in paths]

def resumable():
    starts = checkpoint.load(0) + 1
    with open("notes", "a") as notes:
        notes.write("started ")
    checkpoint.save(starts)
    while not os.path.exists("enough"):
        time.sleep(0.01)
    return starts, open("notes").read(), open("table").read()

def task(expression="None"):
    jobs.append(expression)
    return os.getpid(), len(jobs), eval(expression)
"""


def job_of(project, *args, program="first", source=SOURCE, data=None, **options):
    """Return a job that may keep its process. data: the name and bytes of a data file."""
    job = project.job(source, *args, program=program, keep=program, **options)
    if data:
        name, contents = data
        job.command_line += f" --data={name}=pymw_data_0"
        job.inputs["pymw_data_0"] = physical = f"data_{contents.hex()}"
        job.files[physical] = contents
    return job


def call(carrier, *args, **options):
    return value_in(carrier.ending_of(job_of(carrier.remote, *args, **options)))


@pytest.mark.usual
def test_the_process_of_the_job_s_own_task_serves_its_guests(carriers, project):
    carrier = carriers(SOURCE, keep="first").begin()
    ending = carrier.ending_of(job_of(project, "print('second')"))
    pid, _, _ = carrier.value()
    assert value_in(ending) == (pid, 2, None)
    assert log_in(ending).stdout == b"second\n"
    for fact in ("sandbox", "sandbox-stopped"):
        assert log_in(ending).facts[fact] == carrier.log().facts[fact]
    assert carrier.call(SOURCE)[1] == 1  # without the grant
    assert call(carrier, program="second")[1] == 1
    assert call(carrier)[:2] == (pid, 3)
    project.dismiss()
    carrier.finish()
    assert not alive(pid)
    assert list(carrier.slot.glob("*.k??")) == []


@pytest.mark.only_if(landlock.version(), reason="the kernel has no Landlock")
def test_a_kept_process_reaches_only_its_own_files_and_cannot_change_its_inputs(carriers, project):
    carrier = carriers(SOURCE, keep="first").begin()
    other = call(carrier, "os.getcwd()", program="second", data=("table", b"theirs"))[2]
    beyond = [other, f"{other}/table", carrier.slot, carrier.guest_slot, carrier.project]
    beyond += [carrier.slot / "pymw_stay" / "inputs", carrier.slot / "pymw_stay" / "inputs" / "data_6f757273"]
    expression = f"refused({list(map(str, beyond))}, 'r'), refused(['table'], 'a'), open('table').read()"
    _, jobs, found = call(carrier, expression, data=("table", b"ours"))
    assert (jobs, found) == (2, ([True] * len(beyond), [True], "ours"))


def test_a_process_that_leaves_a_damaged_value_serves_no_further_job(carrier):
    damage = (
        "from pymw_worker.formats import container; encode = container._encode;"
        "container._encode = lambda *args: (encode(*args)[0], args[1][:-1] + b'?')"
    )
    carrier.begin()
    ending = carrier.ending_of(job_of(carrier.remote, f"exec({damage!r}, {{}})"))
    assert "left a damaged outcome" in ending.stderr
    assert call(carrier)[1] == 1


def test_a_job_s_error_does_not_name_the_disk_limit_that_an_earlier_job_has_met(carriers, project):
    carrier = carriers(SOURCE, "os.kill(os.getpid(), 25)", keep="first")  # SIGXFSZ
    carrier.client.fields["rsc_disk_bound"] = 10**9
    carrier.client.write_init_data()
    carrier.begin()
    ending = carrier.ending_of(job_of(project, "int('job %d' % len(jobs))"))
    assert outcome.read(ending.outputs[names.RESULT]).message.endswith("'job 2'")


def test_each_job_has_its_own_data_files(carrier):
    look = "{name: open(name).read() for name in os.listdir() if name in 'ab'}"
    carrier.begin()
    assert call(carrier, look, data=("a", b"1"))[1:] == (1, {"a": "1"})
    assert call(carrier, look, data=("a", b"1"))[1:] == (2, {"a": "1"})
    assert call(carrier, look, data=("b", b"2"))[1:] == (3, {"b": "2"})
    assert call(carrier, look, data=("b", b"3"))[1:] == (1, {"b": "3"})  # it may have checked the first


def test_inputs_that_would_fill_the_slot_are_read_where_they_are(carriers):
    carrier = carriers()
    carrier.client.fields["rsc_disk_bound"] = 80_000
    carrier.client.write_init_data()
    carrier.begin()
    for jobs, name, data in [(1, "a", b"1"), (2, "a", b"1"), (1, "b", b"2")]:
        job = job_of(carrier.remote, f"len(open({name!r}).read())", data=(name, data))
        job.files[job.inputs["pymw_data_0"]] *= 20_000
        assert value_in(carrier.ending_of(job))[1:] == (jobs, 20_000)
        assert sum(path.stat().st_size for path in carrier.slot.glob("*.kin/*")) < 10_000


def test_a_second_process_is_kept_only_if_the_memory_allows(carriers):
    carrier = carriers()
    carrier.client.fields["rsc_memory_bound"] = 1e6
    carrier.client.write_init_data()
    first, _, _ = call(carrier.begin())
    assert call(carrier)[:2] == (first, 2)
    call(carrier, source=SOURCE + "\n# another function")
    assert not alive(first)


HOARD = SOURCE + "\ncache = b'x' * 60_000_000"


def test_a_worker_reports_what_it_keeps_and_ends_it_when_the_project_allows_less(carrier, project):
    carrier.heartbeat += "<wss>1.000000e+06</wss><max_wss>8.000000e+08</max_wss>"
    ending = carrier.begin().ending_of(job_of(project, source=HOARD))
    pid = value_in(ending)[0]
    assert (ending.lent, 60e6 < ending.memory < 200e6, 60e6 < ending.kept < 200e6) == (8e8, True, True)
    project.offer(job_of(project), allowance=10**9, needed=10**8)
    carrier.hear("first_2_0", messages.DONE)
    assert alive(pid)
    project.allow(50_000_000)
    carrier.attend(lambda: project.asks[-1].kept <= 50e6, "a smaller figure")
    assert not alive(pid)


def test_kept_processes_end_before_a_guest_starts_that_needs_their_memory(carrier, project):
    pid = call(carrier.begin(), source=HOARD)[0]
    tight = {"allowance": 10**8, "needed": 10**8}
    same = project.offer(job_of(project, source=HOARD), **tight)
    assert value_in(carrier.hear(same, messages.DONE))[:2] == (pid, 2)
    project.offer(project.job(COUNT), **tight)
    carrier.attend(carrier.counted, "the guest to count")
    assert not alive(pid)


@pytest.mark.parametrize(("disk", "is_kept"), [(10**9, True), *more((10**8, False))])
def test_a_process_keeps_as_many_files_as_the_project_allows(carrier, project, disk, is_kept):
    call(carrier.begin())
    grows = project.offer(job_of(project, "open('large', 'wb').truncate(200 << 20)"), disk=disk)
    pid = value_in(carrier.hear(grows, messages.DONE))[0]
    assert alive(pid) == is_kept


def test_a_long_suspension_ends_the_processes_that_the_guest_does_not_use(carrier):
    pid = call(carrier.begin(seconds={"lease.PAUSE": 0}))[0]
    guest = carrier.count()
    assert alive(pid)
    carrier.client.send("<suspend/>")
    carrier.attend(lambda: not alive(pid), "the kept process to end")
    carrier.client.send("<resume/>")
    (carrier.guest_slot / "enough").touch()
    assert value_in(carrier.hear(guest, messages.DONE)) == "enough"


@pytest.mark.parametrize("reason", ["allowance", "suspension"])
def test_the_warm_process_of_other_guests_gives_way_beside_a_kept_one(carrier, project, reason):
    carrier.begin(seconds={"lease.PAUSE": 0}).call(RETURN)
    (warm,) = filter(is_warm, processes_in(carrier.slot))
    guest = project.offer(job_of(project, "time.sleep(600)"))
    carrier.attend(lambda: any(carrier.slot.glob(f"*{names.KEPT_FOLDER}")), "the guest's folder")
    beats = len(project.asks) + 1  # one may be on its way
    carrier.attend(lambda: len(project.asks) > beats, "a beat")
    assert alive(warm) and project.asks[-1].kept > 0
    if reason == "suspension":
        carrier.client.send("<suspend/>")
    else:
        answer = messages.Answer(messages.NOTHING)
        answer.allowance = 1
        project.raw.append(http_reply(answer.pack()))
    carrier.attend(lambda: not alive(warm) and not project.asks[-1].kept, "the warm process to end")
    assert not project.heard(guest, messages.DONE, messages.DROPPED)


def is_warm(pid):
    with suppress(OSError):  # it has just ended
        return b"warm_process" in Path(f"/proc/{pid}/cmdline").read_bytes()


def test_a_changed_variable_gets_a_new_process_that_is_still_a_warm_fork(carrier):
    def of_value(number):
        pickled = b"\x80\x02cmodel\ntask\nK%c0." % number
        code = bundle.pack("pickle", "task", "3.6-", pickled, {"model.py": SOURCE.encode()})
        return call(carrier, "'numpy' in sys.modules, bool(__import__('numpy'))", code=code)[1:]

    carrier.begin()
    assert [of_value(number) for number in (1, 2, 3)][::2] == [(1, (False, True)), (1, (True, True))]


def saving(carrier):
    """Start a signed job in a process that has run another; return it and its folder after a checkpoint."""
    for name in (names.BUNDLE, names.ARGUMENTS):
        carrier.path(name).write_bytes(sign(carrier.path(name).read_bytes(), KEY))
    start(carrier)
    call(carrier, sign=lambda data: sign(data, KEY))
    job = job_of(carrier.remote, "resumable()", data=("table", b"data"), sign=lambda data: sign(data, KEY))
    carrier.remote.offer(job)
    carrier.attend(
        lambda: any(any(path.parent.glob("*.sav")) for path in task_folders(carrier)), "a checkpoint"
    )
    (folder,) = task_folders(carrier)
    return job, folder


def task_folders(carrier):
    return [path / names.TASK_FOLDER for path in carrier.slot.glob("*.kpt")]


def start(carrier):
    return carrier.begin("--trust", KEY.public.hex(), "--task", "test")


def stop(carrier, how):
    if how == "quit":
        carrier.client.send("<quit/>")
    else:
        carrier.process.send_signal(how)
    carrier.attend(carrier.ended, "the worker to end")
    carrier.await_no_processes()


@pytest.mark.parametrize("how", [signal.SIGKILL, *more("quit", signal.SIGTERM)])
def test_a_job_in_a_kept_process_resumes_with_its_checkpoint_and_files(carrier, how):
    job, folder = saving(carrier)
    stop(carrier, how)
    (folder / "enough").touch()
    ending = start(carrier).hear(job.name, messages.DONE)
    assert value_in(ending)[1:] == (1, (2, "started started ", "data"))
    assert log_in(ending).facts["restarts"] == "1"
    carrier.finish()


def test_a_job_resumes_in_a_new_process_when_its_kept_one_is_killed(carrier, project):
    job, folder = saving(carrier)
    os.kill(value_in(project.heard("first_1_0", messages.DONE))[0], signal.SIGKILL)
    (folder / "enough").touch()
    assert value_in(carrier.hear(job.name, messages.DONE))[1:] == (1, (2, "started started ", "data"))


def test_code_that_appears_in_a_kept_folder_between_two_starts_is_never_used(carrier):
    job, folder = saving(carrier)
    stop(carrier, "quit")
    (folder / "json.py").write_text("raise SystemExit")
    os.utime(folder / "json.py", (time.time() + 1,) * 2)
    start(carrier)
    (new,) = carrier.attend(
        lambda: [path for path in task_folders(carrier) if path != folder and (path / "notes").exists()],
        "a new start",
    )
    (new / "enough").touch()
    assert value_in(carrier.hear(job.name, messages.DONE))[2] == (1, "started ", "data")
    assert not folder.exists()
