"""The owner sees the computation: each function's tasks, and computers against time."""

import html
import json
import pickle
import re
import time
from contextlib import closing
from functools import partial

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.cli import main as commands
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database
from pymw_server.embedded.web import timeline
from pymw_worker.formats import outcome

from tests.embedded.site import OWNER, read
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def simulate(seed):
    return seed


def größe(seed):  # noqa: PLC2401
    return seed


@pytest.fixture
def results(tmp_path):
    """The bytes of a result with a value, and of one with an exception."""
    outcome.write(str(tmp_path / "value"), outcome.VALUE, value_bytes=pickle.dumps(1, 2))
    outcome.write(str(tmp_path / "raised"), outcome.EXCEPTION, "ValueError", "no fit")
    return (tmp_path / "value").read_bytes(), (tmp_path / "raised").read_bytes()


def counts(project):
    functions = project.account().functions
    return {each.function: (each.waiting, each.running, each.done, each.failed) for each in functions}


@pytest.mark.parametrize("by_url", [False, *more(True)])
def test_futures_commands_and_pages_give_one_account(
    project, http, new_client, site, results, by_url, monkeypatch, capsys
):
    monkeypatch.setenv(VARIABLE, project.owner_key())
    where = f"{http.base_url}/pymw/" if by_url else project.folder
    client = new_client(ncpus=2)
    with serve.only_server(Layout(project.folder)), pymw.Master("boinc", where, environment=False) as master:
        try:
            futures = [master.options(seconds=1).submit(simulate, seed) for seed in range(7)]
            wait_for(lambda: project.counts().workunits == 7, "the jobs", 60, project.counts)
            wait_for(lambda: client.ask() and len(client.tasks) == 7, "the tasks", 60, client.tasks.keys)
            for name, result in zip(list(client.tasks), results, strict=False):
                client.finish(name, result, b"")
            client.ask(0)
            futures.append(master.submit(partial(größe, 1)))
            expected = {"simulate": (3, 2, 1, 1), "größe": (1, 0, 0, 0)}
            wait_for(lambda: counts(project) == expected, "the counts", 60, lambda: counts(project))

            def states():
                return sorted(future.state.partition(":")[0] for future in futures)

            of_futures = ["failed", "finished", *["running"] * 2, *["waiting"] * 4]
            wait_for(lambda: states() == of_futures, "the states", 60, states)
            queued = "3 tasks: queued on computer 1, behind other tasks"
            wait_for(lambda: queued in master.why(), "the reasons", 60, master.why)

            for command in (["project", "status"], ["doctor"]):
                commands.main([*command, str(project.folder)])
                assert queued in capsys.readouterr().out
            commands.main(["project", "status", "--json", str(project.folder)])
            status = json.loads(capsys.readouterr().out)
            assert (status["counts"]["succeeded"], status["counts"]["failed"]) == (1, 1)

            site.sign_in()
            overview = html.unescape(read(site, f"{OWNER}/overview"))
            shown = dict(re.findall(r"<dt>tasks? (\w+)</dt><dd>(?:<a [^>]+>)?(\d+)", overview))
            assert shown == {"waiting": "4", "running": "2", "failed": "1"}
            assert "größe" in overview and "2 running, 3 waiting" in overview
            assert len(re.findall(r">simulate \d<", read(site, f"{OWNER}/running"))) == 2
            assert "failed: raised ValueError: no fit" in read(site, f"{OWNER}/failed")
            assert read(site, f"{OWNER}/all").count("queued on computer 1") == 3
        finally:
            master.cancel()
    assert counts(project) == {"simulate": (0, 0, 1, 1)}, "the counts outlast the jobs"
    assert project.counts().failed == project.counts().succeeded == 0


def test_the_timeline_shows_idle_computers_and_stragglers(project, new_client, submit, results):
    for number in range(6):
        submit(f"wu_{number}", function="simulate")
    busy, idle = new_client(ncpus=2), new_client()
    busy.ask()
    idle.ask(0)
    for name in list(busy.tasks)[:5]:
        busy.finish(name, results[0], b"")
    busy.ask(0)  # all five are reported at once, each with two seconds
    now = time.time()
    with project._writing() as db:
        db.execute("UPDATE result SET sent = ?, started = ?", (now - 100, now - 100))
    with closing(database.connect(Layout(project.folder).database)) as db:
        drawn = timeline.read(db, now - 120, now - 60, now)
    assert [row.state for row in drawn.rows] == ["1 running", "idle"]
    straggler, *others = drawn.rows[0].attempts
    assert (drawn.style(straggler), straggler.description) == ("slow", "simulate 5: running for 100 s")
    assert [drawn.style(attempt) for attempt in others] == ["f0"] * 5
    assert straggler.lane not in {attempt.lane for attempt in others}
    assert [earlier.end for earlier in others[1:]] == [later.start for later in others[:-1]]


def test_the_public_page_counts_unpacked_packages_as_disk(project, new_client, site):
    new_client().ask(0)
    with project._writing() as db:
        db.execute("INSERT INTO host_file (host, file, disk, used) VALUES (1, 'large_numpy', 9e9, 0)")
    assert re.search(r"Disk</dt><dd>9.0.GB, with the packages", site.get("/pymw/").text)
