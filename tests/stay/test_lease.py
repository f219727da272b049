"""A worker that stays obeys the client and the volunteer's settings."""

import itertools
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_worker.boinc.client import Client
from pymw_worker.boinc.init_data import InitData
from pymw_worker.stay import lease, messages, status
from pymw_worker.stay.project_url import ProjectUrl
from pymw_worker.stay.settings import Preferences
from pymw_worker.system.clock import Clock

from tests.stay.bench import RETURN, value_in
from tests.support.waiting import wait_for

HTTP_PROXY = (
    "<use_http_proxy/><http_server_name>127.0.0.1</http_server_name><http_server_port>%d</http_server_port>"
)
NO_NEW_TASKS = "<dont_request_more_work/>"


def is_stopped(pid):
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "T"


@pytest.mark.usual
@pytest.mark.slow
def test_a_guest_stops_while_it_is_suspended_and_survives_throttling(carrier, project):
    name = carrier.begin().count()
    pid = int(carrier.counted()[0])
    for _ in range(3):
        carrier.client.send("<suspend/>")
        carrier.attend(lambda: is_stopped(pid), "the guest to stop")
        carrier.attend(lambda: project.asks[-1].state == messages.SUSPENDED, "the project to hear of it")
        carrier.client.send("<resume/>")
        carrier.attend(lambda: project.asks[-1].state == messages.RUNNING, "the project to hear of it")
    (carrier.guest_slot / "enough").touch()
    assert value_in(carrier.hear(name, messages.DONE)) == "enough"


@pytest.mark.slow
def test_a_stay_without_a_guest_ends_when_it_is_suspended_for_long(carrier, project):
    carrier.begin(seconds={"lease.PAUSE": 0, "messages.HOLD": 0.1}).call(RETURN)
    carrier.client.send("<suspend/>")
    assert "computing is suspended" in carrier.finish()
    wait_for(lambda: (project.asks[-1].job, project.asks[-1].left) == ("", 0), "the worker's last ask")


@pytest.mark.slow
def test_no_connection_is_made_if_the_network_is_suspended_or_limited(carriers, project):
    suspended, limited = carriers(), carriers()
    suspended.heartbeat = "<heartbeat/><network_suspended/>"
    limited.set_preferences("<daily_xfer_limit_mb>100.000000</daily_xfer_limit_mb>")
    assert "the network is suspended" in suspended.begin().finish()
    assert "limited transfers" in limited.begin().finish()
    assert project.paths == []


@pytest.mark.slow
def test_after_no_new_tasks_the_running_guest_is_the_last(carrier, project):
    name = carrier.begin().count()
    carrier.set_projects(own=NO_NEW_TASKS)
    carrier.attend(lambda: project.asks[-1].left == 0, "the worker to notice")
    (carrier.guest_slot / "enough").touch()
    assert "stayed for 1 more: it takes no more" in carrier.finish()
    # A beat that the worker has given up may arrive after the result.
    *_, last = (ask for ask in project.asks if ask.state != messages.RUNNING)
    assert (value_in(last), last.job, last.left) == ("enough", name, 0)


@pytest.mark.slow
def test_a_stay_hardly_waits_if_another_project_could_use_the_processor(carriers, project):
    shared, alone = carriers(), carriers()
    project.expects_work = True
    shared.set_projects(other=NO_NEW_TASKS, tasks="<result>\n    <state>2</state>\n</result>\n")
    assert "the project has no more" in shared.begin().finish()
    assert sum(ask.wait for ask in project.asks) <= lease.WAIT_IF_SHARED
    alone.set_projects(other="")  # attached, but without work
    alone.begin().attend(lambda: project.asks[-1].wait == messages.HOLD, "a long wait")


@pytest.mark.slow
def test_a_stay_waits_longer_while_its_project_asks_for_that(carrier, project):
    project.expects_work = True
    carrier.begin(seconds={"lease.WAIT": 0.2, "messages.HOLD": 0.25})
    carrier.attend(lambda: sum(ask.wait for ask in project.asks) > 1, "a wait beyond the usual one")
    project.expects_work = False
    assert "the project has no more" in carrier.finish()


@pytest.mark.slow
def test_a_stay_takes_new_jobs_only_for_a_while(carrier, project):
    for number in range(500):
        project.offer(project.job(RETURN, number))
    assert "it takes no more" in carrier.begin(seconds={"lease.LENGTH": 1.0}).finish()
    assert project.asks[-1].left == 0


@pytest.mark.parametrize(
    ("version", "load", "moments"),
    [((7, 20), 25, 32), ((7, 22), 25, 1), ((8, 2), 25, 1), ((8, 2), 0, 32)],
)
def test_stays_end_together_only_if_their_client_would_pause_for_each(tmp_path, version, load, moments):
    text = f"</host_info><suspend_cpu_usage>{load:f}</suspend_cpu_usage>"
    preferences = Preferences(text.encode(), ProjectUrl("http://lab.example/"))
    ends = set()
    for slot in range(32):
        fields = f"<major_version>{version[0]}</major_version>\n<minor_version>{version[1]}</minor_version>\n"
        data = InitData(f"{fields}<hostid>5</hostid>\n<slot>{slot}</slot>\n")
        client, start = Client(tmp_path, data, None, Clock()), 1_800_000_000 + 7 * slot
        ends.add((start + lease.length(start, lease.turn_of(client, preferences))) % lease.LENGTH)
    assert len(ends) == moments
    assert all(later - earlier >= 2 for earlier, later in itertools.pairwise(sorted(ends)))


@pytest.mark.slow
def test_the_progress_does_not_fall_when_the_own_task_or_a_guest_has_its_own(carriers, project):
    source = "import os, time\nfrom pymw_worker import progress\ndef task(part):\n    progress(part)\n"
    source += "    while not os.path.exists('../enough'):\n        time.sleep(0.01)"
    carrier = carriers(source, 0.9).begin()
    carrier.await_reports(2)
    (carrier.slot / "enough").touch()
    name = project.offer(project.job(source, 0.2))  # test_remaining_time.py has guests that take hours
    carrier.attend(lambda: any(ask.job == name and ask.progress for ask in project.asks), "its progress")
    carrier.set_projects(own=NO_NEW_TASKS)
    carrier.attend(lambda: project.asks[-1].left == 0, "the guest to be the last")
    carrier.await_reports(2)
    fractions = [each["fraction_done"] for each in carrier.reports]
    assert fractions == sorted(fractions) and 0 < fractions[0] < fractions[-1] < 0.9


def test_the_progress_of_a_long_task_is_its_own():
    fractions = []
    client = SimpleNamespace(previous_cpu=0.0, report=lambda *fields: fractions.append(fields[-1]))
    reported = status.Status(client)
    for seconds in range(1, 1800):
        reported.report(seconds, seconds, status.rest_of_task(seconds, seconds / 3600, None), seconds)
    assert fractions == pytest.approx([seconds / 3600 for seconds in range(1, 1800)])


def test_stays_with_the_same_turn_end_together_and_others_do_not():
    starts = [1_800_000_000 + 7.0 * number for number in range(100)]
    lengths = [lease.length(start, 1) for start in starts]
    assert 100 <= min(lengths) <= max(lengths) <= 400
    assert len({(start + length) % lease.LENGTH for start, length in zip(starts, lengths, strict=True)}) == 1
    assert len({lease.length(starts[0], computer) for computer in range(50)}) == 50


@pytest.mark.slow
def test_the_client_s_http_proxy_is_used_and_a_task_cannot_name_another(carriers, project):
    carrier = carriers(url="http://project.invalid/lab/")
    carrier.set_preferences(proxy=HTTP_PROXY % project.port)
    assert carrier.begin().call(RETURN, 1) == (1,)
    assert set(project.paths) == {"http://project.invalid/lab/stay"}
    source = "def task(proxy):\n    text = open('../init_data.xml').read()\n"
    source += "    open('../init_data.xml', 'w').write(text.replace('</host_info>', '</host_info>' + proxy))"
    forging = carriers(source, f"<proxy_info>{HTTP_PROXY % project.port}</proxy_info>")
    assert "the client's proxy has changed" in forging.begin().finish()
