"""A worker that stays runs the project's jobs as it would under a client."""

import os
import random
from pathlib import Path

import pytest
from pymw_worker import names
from pymw_worker.formats import arguments, outcome
from pymw_worker.stay import messages
from pymw_worker.task_process import self_check

from tests.stay.bench import RETURN, SECRET, log_in, value_in
from tests.worker.job import alive, worker_in

pytestmark = pytest.mark.slow


@pytest.mark.usual
def test_a_job_delivers_its_own_result_and_then_runs_others(carriers, project):
    carrier = carriers(RETURN, "own").begin()
    assert [carrier.call(RETURN, number) for number in range(3)] == [(0,), (1,), (2,)]
    project.dismiss()
    assert "stayed for 3 more: the project has ended the stay" in carrier.finish()
    first = project.asks[0]
    assert (first.job, first.secret, value_in(first)) == ("own_0", SECRET, ("own",))
    assert first.outputs[names.RESULT] == carrier.path(names.RESULT).read_bytes()
    assert f"{self_check.LINE}{carrier.log().facts['sandbox-stopped']}\n" in first.stderr
    assert set(project.paths) == {"/lab/stay"}
    assert len(project.heard("first_3_0", messages.DONE).has) == 1  # the bundle, but no arguments


def test_a_job_stays_only_if_it_is_invited_and_has_a_result(carriers, project):
    uninvited, failing = carriers(), carriers("import os\ndef task():\n    os._exit(3)")
    without_spares = carriers()
    (without_spares.slot / messages.SPARE).unlink()
    assert without_spares.begin().wait() == 0
    (uninvited.slot / messages.invitation(SECRET)).unlink()
    assert (uninvited.begin().wait(), failing.begin().wait(), project.asks) == (0, 195, [])


def test_failures_of_guests_are_reported_and_the_stay_continues(carrier, project):
    carrier.begin()
    died = carrier.ending_of(project.job("import os\ndef task():\n    os.abort()"))
    assert (died.status, died.outputs) == (195, {})
    assert "SIGABRT" in died.stderr
    lacking = carrier.ending_of(project.job("def task():\n    import not_anywhere"))
    assert (lacking.status, lacking.stderr.splitlines()[-1]) == (206, "pymw unloadable: module")
    late = carrier.ending_of(project.job("import time\ndef task():\n    time.sleep(600)", timeout=0.2))
    assert outcome.read(late.outputs[names.RESULT]).type == outcome.TOO_LATE
    printing = carrier.ending_of(project.job("def task():\n    print('größe')"))
    assert log_in(printing).stdout == "größe\n".encode()
    facts = log_in(printing).facts
    assert float(facts["memory"]) > 1e6
    assert 0 < float(facts["call"]) <= float(facts["elapsed"]) + 0.001
    assert facts["calls"] == "1"


def test_only_the_guest_that_is_split_finds_the_mark(carrier, project):
    source = "import os\ndef task(name):\n    return name in os.listdir(os.environ['PYMW_SLOT'])"
    split = project.job(source, names.SPLIT)
    split.inputs[names.SPLIT] = split.inputs[names.BUNDLE]
    assert value_in(carrier.begin().ending_of(split)) is True
    assert carrier.call(source, names.SPLIT) is False


def test_cancelling_a_guest_does_not_end_the_stay(carrier, project):
    name = carrier.begin().count()
    pid = int(carrier.counted()[0])
    project.to_beats = messages.CANCEL
    assert carrier.hear(name, messages.DROPPED).left > 0
    assert not alive(pid)
    project.to_beats = messages.NOTHING
    assert carrier.call(RETURN, 1) == (1,)


def test_a_suspended_stay_takes_no_guest_in_place_of_a_cancelled_one(carrier, project):
    name = carrier.begin().count()
    carrier.client.send("<suspend/>")
    carrier.hear(name, messages.SUSPENDED)
    project.to_beats = messages.CANCEL
    assert carrier.hear(name, messages.DROPPED).left == 0


def test_a_running_guest_sends_its_progress_and_reports(carrier, project):
    source = "import pymw_worker, time\ndef task():\n    pymw_worker.progress(0.25)\n    time.sleep(600)"
    project.offer(project.job(source, live=arguments.Live(1)))
    carrier.begin()
    carrier.attend(lambda: any(ask.progress == 0.25 for ask in project.asks), "the progress")
    carrier.attend(lambda: any(b"<progress>0.25" in ask.message for ask in project.asks), "a message")


def test_large_outputs_are_uploaded_as_a_client_would(carrier, project):
    source = "import random\ndef task():\n    return random.Random(1).randbytes(2000000)"
    job = project.job(source)
    ending = carrier.begin().ending_of(job)
    assert (ending.status, list(ending.outputs)) == (0, [names.LOG])
    head, _, data = project.uploads[-1].partition(b"<data>\n")
    assert f"<name>{job.outputs[names.RESULT].file}</name>".encode() in head
    assert random.Random(1).randbytes(2000000) in outcome.read(data).value_bytes
    assert carrier.call(RETURN, 1) == (1,)
    assert not list(carrier.project.glob("*spare*"))


def test_a_job_with_a_large_result_uploads_it_and_stays(carriers, project):
    carrier = carriers("def task():\n    return bytes(2000000)").begin()
    assert carrier.call(RETURN, 1) == (1,)
    (upload,) = project.uploads
    assert b"<name>own_pymw_result<" in upload and upload.endswith(carrier.path(names.RESULT).read_bytes())


def test_a_guest_can_use_the_files_that_the_client_has_downloaded(carrier, project):
    carrier.path("table").write_text("1 2 3")
    carrier.client.link("pymw_data_0", str(carrier.path("table")))
    job = project.job("def task():\n    return open('größe 1.txt').read()")
    job.inputs["pymw_data_0"] = "table"
    job.command_line += ' "--data=größe 1.txt=pymw_data_0"'
    assert value_in(carrier.begin().ending_of(job)) == "1 2 3"


def test_programs_see_none_of_each_other_s_files(carriers, project):
    writing = """
import os
def task():
    for folder in (".", "..", os.environ["TMPDIR"]):
        open(folder + "/private", "w").close()
"""
    carrier = carriers("def task():\n    open('private', 'w').close()").begin()
    earlier = project.job(writing, program="other")
    value_in(carrier.ending_of(earlier))
    carrier.count()
    assert list(carrier.slot.rglob("private")) == []
    assert list(carrier.slot.rglob(earlier.inputs[names.BUNDLE])) == []


def test_a_guest_is_in_a_sandbox_without_the_secret_or_a_network(carrier, project):
    source = """
import os, socket
def task(port):
    refused = []
    for attempt in (lambda: os.listdir("../../.."), lambda: socket.create_connection(("127.0.0.1", port))):
        try:
            attempt()
        except OSError:
            refused.append(True)
    return refused
"""
    carrier.begin()
    for _ in range(2):  # the second is a fork of the same warm process
        ending = carrier.ending_of(project.job(source, project.port))
        assert value_in(ending) == [True, True]
        assert log_in(ending).facts["sandbox"] == carrier.log().facts["sandbox"]
    asking = carrier.ending_of(project.job(source, project.port, network=True))
    assert asking.status == 206
    assert "gives tasks no network" in asking.stderr


def after_four_tasks(carriers):
    """Return a job whose tasks have computed 0.3 s each."""
    source = "import time\ndef task():\n    while time.process_time() < 0.3:\n        pass"
    carrier = carriers(source)
    carrier.begin()
    for _ in range(3):
        carrier.call(source)
    carrier.attend(lambda: carrier.reports and carrier.reports[-1]["current_cpu_time"] > 4 * 0.3, "the time")
    return carrier


def seconds_of_zombies(pid):
    seconds = []
    for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        fields = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()
        if fields[0] == "Z":
            seconds.append((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"))
    return seconds


def test_the_client_finds_the_time_of_ended_tasks_below_the_worker(carriers):
    """It looks at the processes that exist, and would take the rest for another program's."""
    carrier = after_four_tasks(carriers)
    assert sum(seconds_of_zombies(worker_in(carrier.slot))) > 4 * 0.27
    assert 0 < carrier.reports[-1]["fraction_done"] < 0.5
