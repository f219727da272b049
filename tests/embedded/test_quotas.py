"""Daily limits of tasks for a computer, and limits of computers for an account."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import httpx
import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database, hosts
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import transitions

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server_core import empty_project
from tests.support.packages import Packages

DAY = 86_400
URL = "http://127.0.0.1:8080/pymw/"


@pytest.fixture
def db(tmp_path: Path) -> Iterator[sqlite3.Connection]:
    """The database of a project with one computer."""
    with closing(database.connect(empty_project(tmp_path))) as connection:
        connection.execute(
            "INSERT INTO host (account, cpid, rpc_seqno, created, last_rpc, domain_name, platform, os, "
            "client, ncpus, fpops, memory, address) VALUES (1, '', 1, 0, 0, '', '', '', '', 2, 1e9, 1e9, '')"
        )
        yield connection


def test_a_quota_is_for_a_day_grows_with_successes_and_shrinks_with_errors(db: sqlite3.Connection) -> None:
    settings = Settings(name="Lab", url=URL, daily_quota=1000)

    def left(now: float) -> int:
        return hosts.left_today(hosts.read(db, 1), settings, now)

    assert left(10 * DAY) == 48
    hosts.count_sent(db, 1, 40, 10 * DAY)
    hosts.count_sent(db, 1, 8, 11 * DAY - 1)
    assert (left(11 * DAY - 1), left(11 * DAY)) == (0, 48)
    hosts.raise_quota(db, 1, 1, settings)
    assert left(11 * DAY) == 96
    hosts.raise_quota(db, 1, 5000, settings)
    assert left(11 * DAY) == 2000
    transitions.count_errors(db, [1, 1], 11 * DAY)
    assert left(11 * DAY) == 500
    transitions.count_errors(db, [1] * 50, 11 * DAY)
    assert left(11 * DAY) == 48


def test_a_computer_that_claims_thousands_of_processors_does_not_take_everything(
    project: Project, new_client: Callable[..., FakeVolunteer]
) -> None:
    project.submit(Workunit(name=f"wu{number}", inputs=()) for number in range(2000))
    greedy = new_client(ncpus=4096)
    while greedy.ask(1e9).tasks():
        pass
    assert len(greedy.tasks) == 64 * 24
    assert "has reached its daily limit of tasks" in greedy.ask(1e9).text
    assert new_client().ask().tasks()


def test_a_reliable_computer_never_reaches_its_quota(
    project: Project, new_client: Callable[..., FakeVolunteer]
) -> None:
    project.submit(Workunit(name=f"wu{number}", inputs=()) for number in range(200))
    client, seen = new_client(), 0
    while client.ask(1e9).tasks() or client.tasks:
        for name in list(client.tasks):
            client.finish(name)
            seen += 1
    assert seen == 200 and project.counts().succeeded == 200


def test_an_account_s_new_computers_per_day_are_limited(packages: Packages, tmp_path: Path) -> None:
    with Project.create(
        tmp_path / "lab", name="Lab", url=URL, unsigned=True, daily_new_computers=3
    ) as project:
        with (
            served(project) as port,
            httpx.Client(
                base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False
            ) as http,
        ):
            clients = [FakeVolunteer(http, project.volunteer_key(), f"{number:032x}") for number in range(4)]
            replies = [client.ask(0) for client in clients]
            assert [reply.value("hostid") for reply in replies] == ["1", "2", "3", ""]
            assert (
                "too many computers today" in replies[3].text and replies[3].value("request_delay") == "3600"
            )
            assert "too many" not in clients[0].ask(0).text
            assert FakeVolunteer(http, project.owner_key(), "other").ask(0).value("hostid") == "4"
        with closing(database.connect(Layout(project.folder).database)) as db:
            db.execute("UPDATE host SET created = created - 90000 WHERE id = 1")  # yesterday
        with (
            served(project) as port,
            httpx.Client(
                base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False
            ) as http,
        ):
            assert FakeVolunteer(http, project.volunteer_key(), "new").ask(0).value("hostid") == "5"
