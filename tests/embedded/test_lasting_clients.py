"""Faults that take minutes cost guests of real clients no work. test_lasting_guests.py has a fake clock."""

import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded.project import Success

from tests.embedded import books, work
from tests.embedded.conftest import Lab, opened
from tests.embedded.control import task_processes
from tests.embedded.proxy import Proxy
from tests.embedded.server import reserved_port
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, only_soaking("each waits for a minute or more")]

SECONDS = 400.0  # for a step, on a busy machine


def nap(seconds, nbytes=0):
    """Its time passes only while it is not suspended."""
    import os
    import time

    for _ in range(int(10 * seconds)):
        time.sleep(0.1)
    return os.urandom(nbytes)


def save_until_restarted():
    import time

    from pymw_worker import checkpoint

    is_restarted = checkpoint.load(False)
    while not is_restarted:
        checkpoint.save(True)
        time.sleep(1)


def submit(lab: Lab, names: list[str], *args: object, seconds: float = 3, **about: object) -> None:
    about = {"rsc_fpops_est": seconds * 1e9, "network": False, **about}
    lab.project.submit(work.workunit(lab.project, name, nap, *args, **about) for name in names)


def await_values(lab: Lab, names: list[str]) -> None:
    for name in names:
        assert isinstance(work.outcome(lab.project, name, SECONDS, lab.tell).outcome, Success)


def results(lab: Lab, condition: str) -> list[str]:
    with lab.project._reading() as db:
        return [name for (name,) in db.execute(f"SELECT name FROM result WHERE {condition} ORDER BY name")]


def begin_stays(lab: Lab, processors: int) -> None:
    names = [f"first{number}" for number in range(processors)]
    submit(lab, names, 0)
    lab.add_client(processors)
    await_values(lab, names)


def until(lab: Lab, condition: Callable[[], object], what: str) -> None:
    wait_for(condition, what, SECONDS, lab.tell)


def test_an_urgent_call_does_not_cost_a_long_task_its_work(lab: Lab) -> None:
    submit(lab, ["long"], 60, seconds=5000)
    client = lab.add_client()
    until(lab, lambda: "Starting task long_0" in client.log(), "the long task")
    submit(lab, ["urgent"], 0, delay_bound=600)
    await_values(lab, ["urgent", "long"])
    assert results(lab, "name LIKE 'long%'") == ["long_0"]


def test_a_guest_with_effects_runs_once_although_it_is_suspended(lab: Lab) -> None:
    begin_stays(lab, 1)
    (client,) = lab.clients
    submit(lab, ["effect"], 10, network=True)
    until(lab, lambda: results(lab, "stay != ''"), "the guest")
    assert client.answer("--set_run_mode", "never", "35") is not None
    lab.add_client()
    await_values(lab, ["effect"])
    assert results(lab, "name LIKE 'effect%'") == ["effect_0"]
    assert "Suspending computation" in client.log()


def test_the_client_hears_of_a_long_guest_s_checkpoint_and_frees_its_memory(lab: Lab) -> None:
    begin_stays(lab, 1)
    (client,) = lab.clients
    lab.project.submit([work.workunit(lab.project, "long", save_until_restarted, rsc_fpops_est=3e9)])
    # A client writes this file when it hears of a checkpoint.
    until(lab, lambda: any(client.folder.glob("slots/*/boinc_task_state.xml")), "the checkpoint")
    assert client.answer("--set_run_mode", "never") is not None
    until(lab, lambda: not task_processes(client), "the client to end the job")
    assert client.answer("--set_run_mode", "auto") is not None
    await_values(lab, ["long"])
    assert results(lab, "name LIKE 'long%'") == results(lab, "stay != ''") == ["long_0"]


def test_a_stay_goes_around_the_proxy_where_its_client_does(lab: Lab) -> None:
    with reserved_port() as closed:
        variables = [f"HTTP_PROXY=http://127.0.0.1:{closed}", "no_proxy=127.0.0.1"]
        submit(lab, ["first"], 0)
        client = lab.add_client(prefix=[*dies_with_us(), "env", *variables])
        await_values(lab, ["first"])
        submit(lab, ["guest"], 0)
        await_values(lab, ["guest"])
    assert "Using HTTP proxy" in client.log()
    assert results(lab, "stay != ''") == ["guest_0"]


def test_all_results_arrive_through_a_slow_uplink(
    boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with closing(Proxy(0, cut=2**40)) as line, opened(tmp_path, packages, line.port) as lab:
        line.target, line.uplink = lab.server.port, 125_000
        begin_stays(lab, 4)
        names = [f"large{number}" for number in range(12)]
        submit(lab, names, 0, 700_000)
        await_values(lab, names)
        assert len(results(lab, "name LIKE 'large%'")) == len(names)
        assert sum(line.is_guest for line in books.lines(lab.project)) >= len(names) / 2


def test_the_same_stays_go_on_after_the_server_was_away(lab: Lab) -> None:
    begin_stays(lab, 2)
    names = [f"job{number}" for number in range(20)]
    submit(lab, names, 2)
    # A stay waits out an outage only once it has had an answer, which the end of a guest proves.
    of_open_stays = "stay IN (SELECT stay FROM result WHERE stay != '' AND state = 5)"
    until(lab, lambda: len(results(lab, f"{of_open_stays} AND state = 4")) == 2, "two guests")
    lab.server.kill()
    earlier = results(lab, "sent IS NOT NULL")
    time.sleep(20)  # the outage
    lab.server.start()
    await_values(lab, names)
    assert len(results(lab, "name LIKE 'job%'")) == len(names)
    assert set(results(lab, "stay = ''")) < set(earlier), "no job had to go through the client"
