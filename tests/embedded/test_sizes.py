"""The size of tasks: the program's estimate, and the one that a client gets."""

import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pymw
import pytest
from pymw import InterfaceError, ResultLost
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, UNKNOWN_FPOPS, Workunit
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.project import Project
from pymw_server.embedded.scheduling.workload import Task, Workload

from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.embedded.volunteering import work
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
HOUR = 3600.0
HOURS = 3600e9  # operations, for clients that do 1e9 a second


def ask(project: Project, client: FakeVolunteer) -> Reply:
    """Wait for an unsent task, and return the scheduler's reply to the client."""
    wait_for(lambda: project.counts().results_unsent)
    return client.ask()


def test_a_small_default_size_is_refused(project: Project) -> None:
    interface = BOINCInterface(project.folder)
    with pymw.Master(interface):
        interface.set_boinc_args(max_nbytes=65536)  # the original PyMW's name has its unit
        with pytest.raises(ValueError, match='memory="4000MB"'):
            interface.set_boinc_args(memory=4000)


def test_a_task_s_stated_sizes_reach_the_client(project: Project, new_client: NewClient) -> None:
    interface = BOINCInterface(project.folder)
    interface.set_boinc_args(seconds=60, memory=2e9, max_result="1kB")
    with pymw.Master(interface, disk=5e9, deadline=20000, cores=1) as master:
        master.options(seconds=3600, max_result="5kB").submit(abs, 1)
        reply = ask(project, new_client())
        master.cancel()
    assert float(reply.value("rsc_fpops_est")) == 3600 * TYPICAL_FPOPS
    assert float(reply.value("rsc_memory_bound")) == 2e9
    assert 5e9 < float(reply.value("rsc_disk_bound")) < 5.1e9
    assert "--max-result 5000 " in reply.value("command_line")
    assert 19900 < int(reply.value("report_deadline")) - time.time() <= 20000


def test_a_task_in_a_runtime_asks_for_disk_by_its_memory_and_its_files() -> None:
    demand = Demand(memory=10**9, disk=10**8)
    usual, saved = (
        Job("name", "bundle", b"", "", replace(demand, runtime=runtime)).workunit("arguments", "batch")
        for runtime in ("", "wasi")
    )
    assert saved.disk_bound - usual.disk_bound == 2 * 10**9 + 10**8


def test_a_task_with_several_cores_has_its_own_plan_class(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit("one")
    submit("four", cores=4)
    small, large = new_client(ncpus=2), new_client(ncpus=8)
    small.ask()
    assert list(small.tasks) == ["one_0"]
    submit("two", cores=2)
    submit("another")
    reply = large.ask()
    versions = {Reply(text).value("plan_class"): Reply(text) for text in reply.blocks("app_version")}
    assert {name: version.value("avg_ncpus") for name, version in versions.items()} == {
        "": "1",
        "pymw_mt2": "2",
        "pymw_mt4": "4",
    }
    assert versions["pymw_mt4"].value("cmdline") == "--nthreads 4"
    results = {Reply(text).value("name"): Reply(text).value("plan_class") for text in reply.blocks("result")}
    assert results == {"four_0": "pymw_mt4", "two_0": "pymw_mt2", "another_0": ""}


def test_the_program_learns_run_times_if_the_project_does_not(
    project: Project, new_client: NewClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As on a stock server, which gets the estimates with create_work."""
    monkeypatch.setattr(EmbeddedBackend, "is_embedded", False)
    with pymw.Master(BOINCInterface(project.folder)) as master:
        client = new_client()
        first = master.submit(abs, -1)
        work(project, client, tmp_path, 0)  # the client says that it took two seconds
        assert first.result(30) == 1
        master.submit(abs, -2)
        reply = ask(project, client)
        master.cancel()
    assert float(reply.value("rsc_fpops_est")) == 2 * TYPICAL_FPOPS


def test_errors_are_counted_as_the_task_says(project: Project, new_client: NewClient) -> None:
    with pymw.Master(BOINCInterface(project.folder), max_error_results=0) as master:
        future = master.submit(abs, 1)
        client = new_client()
        ask(project, client)
        client.fail(next(iter(client.tasks)), 197)
        client.ask(0)
        with pytest.raises(ResultLost):
            future.result(30)


def test_a_task_that_cannot_end_in_time_is_refused_at_once(project: Project) -> None:
    interface = BOINCInterface(project.folder)
    with pytest.raises(ValueError, match="later deadline"):
        interface.set_boinc_args(seconds=7200, delay_bound=3600)
    with pymw.Master(interface, seconds=7200) as master:
        refused = master.options(deadline=3600).submit(abs, 1).exception(30)
    assert isinstance(refused, InterfaceError) and "set a later deadline=" in str(refused)


def test_a_workload_accepts_only_tasks_that_keep_all_deadlines() -> None:
    empty = Workload(2)
    assert [empty.add(Task(3 * HOUR, HOUR)) for _ in range(5)] == [True, True, True, True, False]
    assert empty.add(Task(9 * HOUR, HOUR)), "it has time"
    assert not Workload(1).add(Task(HOUR, 2 * HOUR))
    full = Workload(1, [Task(8 * HOUR, 7 * HOUR)])
    assert not full.add(Task(2 * HOUR, HOUR)), "the first would be late"
    roomy = Workload(1, [Task(9 * HOUR, 7 * HOUR)])
    assert roomy.add(Task(2 * HOUR, HOUR)), "the client begins with it"
    assert not roomy.add(Task(2 * HOUR, HOUR))
    late = Workload(1, [Task(-1.0, HOUR)])
    assert late.add(Task(3 * HOUR, HOUR)), "what is late already keeps nothing else away"


def test_a_task_may_take_several_processors_for_its_time() -> None:
    workload = Workload(4)
    assert [workload.add(Task(3 * HOUR, HOUR, 3)) for _ in range(3)] == [True, True, False]
    assert [workload.add(Task(3 * HOUR, HOUR)) for _ in range(2)] == [True, False]
    assert workload.cores == 7
    assert not workload.add(Task(9 * HOUR, HOUR, 5)), "it has four"


def test_a_computer_that_is_off_for_half_of_the_time_gets_half() -> None:
    workload = Workload(1, (), 0.5)
    assert [workload.add(Task(5 * HOUR, HOUR)) for _ in range(3)] == [True, True, False]


def test_a_client_gets_what_it_can_finish_before_the_deadline(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    for number in range(300):
        submit(f"wu{number:03}", rsc_fpops_est=HOURS, delay_bound=2 * HOUR)
    clients = {ncpus: new_client(ncpus=ncpus) for ncpus in (2, 4, 16)}
    for _ in range(3):
        for ncpus, client in clients.items():
            client.ask()
            assert len(client.tasks) == ncpus
    small = clients[2]
    first = next(iter(small.tasks))
    small.finish(first)
    small.ask()
    assert len(small.tasks) == 2 and first not in small.tasks
    assert "wu022_0" in small.tasks, "the first unsent one, although it was postponed before"


def test_a_client_that_is_too_slow_for_a_task_gets_others(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    for number in range(100):
        submit(f"long{number}", rsc_fpops_est=3 * HOURS, delay_bound=2 * HOUR)
    submit("short", rsc_fpops_est=HOURS, delay_bound=2 * HOUR)
    client = new_client()
    client.ask()
    assert list(client.tasks) == ["short_0"]


def test_a_short_deadline_by_itself_holds_no_task_back(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(delay_bound=5, rsc_fpops_est=UNKNOWN_FPOPS)
    client = new_client()
    client.ask()
    assert list(client.tasks) == ["wu_0"]
