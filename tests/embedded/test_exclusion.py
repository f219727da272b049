"""The owner lists, bans and removes accounts and computers; old ones are removed automatically."""

import contextlib
import json
import sqlite3
import time
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.errors import ProjectError
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.http import app
from pymw_server.embedded.project import Project, Success
from pymw_server.embedded.records import bans
from pymw_server.embedded.web import figures

from tests.embedded.command import run_in_fork as run
from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer, md5
from tests.support.packages import Packages
from tests.support.waiting import wait_for

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., object]
YEAR = 366 * 86_400.0


def account(http: httpx.Client, email: str) -> str:
    """Make an account as a client does; return its key."""
    form = {"email_addr": email, "passwd_hash": md5(b"words" + email.encode()), "user_name": "[b]Eve"}
    text = http.get("/pymw/create_account.php", params=form).text
    return text.partition("<authenticator>")[2].partition("<")[0]


def test_a_banned_computer_s_tasks_go_to_another_one(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    bad, good = new_client(), new_client()
    bad.ask()
    assert list(bad.tasks) == ["wu_0"]
    run("ban", project.folder, "--computer", bad.hostid)
    assert "no longer accepts results from this computer" in bad.ask().text
    good.ask()
    assert list(good.tasks) == ["wu_1"]
    run("ban", project.folder, "--computer", bad.hostid, "--lift")
    bad.wait(120)
    assert "no longer accepts" not in bad.ask().text
    assert "is not banned" in run("ban", project.folder, "--computer", bad.hostid, "--lift", status=2)
    assert "the computer 99 does not exist" in run("ban", project.folder, "--computer", 99, status=2)


def test_a_banned_computer_that_keeps_asking_lends_nothing(project: Project, new_client: NewClient) -> None:
    bad, good = new_client(ncpus=8), new_client(ncpus=2)
    bad.ask()
    good.ask()
    with project._writing() as db:
        bans.ban(db, bans.COMPUTER, bad.hostid, time.time())
    bad.ask()
    assert project.processors() == 2
    with project._reading() as db:
        assert figures.connected(db, project.settings, time.time()) == 1


def test_accounts_are_listed_banned_and_removed(project: Project, http: httpx.Client, submit: Submit) -> None:
    submit("one")
    submit("two")
    eve = FakeVolunteer(http, account(http, "Eve@example.org"), "e" * 32)
    eve.ask(1)
    eve.finish("one_0")
    eve.ask(1)
    listed = json.loads(run("accounts", project.folder, "--json"))
    assert [(one["email"], one["computers"]) for one in listed][2:] == [("eve@example.org", 1)]
    assert "[b]Eve" in run("accounts", project.folder)
    run("ban", project.folder, "--account", "eve@example.org")
    assert "banned" in run("accounts", project.folder)
    eve.hostid = 0  # another computer of hers
    assert "no longer accepts results" in eve.ask().text
    run("remove", project.folder, "--account", listed[2]["id"])
    eve.press_update()
    assert "Invalid or missing account key" in eve.ask().text
    assert (len(project.hosts()), project.counts().succeeded) == (0, 1)
    (finished,) = project.finished_since(0)
    assert isinstance(finished.outcome, Success)
    with Administration(project.folder) as administration:
        for name in ("owner", "volunteers"):
            with pytest.raises(ProjectError, match="is the project's own"):
                administration.remove(account=name)


def test_a_removed_computer_comes_back_as_a_new_one(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    first = client.hostid
    with Administration(project.folder) as administration:
        administration.remove(computer=first)
    client.tasks.clear()
    client.ask()
    assert client.hostid > first and list(client.tasks) == ["wu_1"]


def age(project: Project, seconds: float, *tables: str) -> None:
    """Move all times in these tables into the past by this much."""
    columns = {
        "workunit": ("created",),
        "result": ("created", "sent", "received"),
        "host": ("created", "last_rpc"),
        "account": ("created",),
        "input_file": ("created",),
        "batch_tally": ("created", "ended"),
    }
    with contextlib.closing(sqlite3.connect(project.folder / "project.sqlite")) as db, db:
        for table in tables:
            for column in columns[table]:
                db.execute(f"UPDATE {table} SET {column} = {column} - ?", (seconds,))


def test_old_batches_and_computers_are_removed(
    tmp_path: Path, packages: Packages, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(app, "PRUNE_SECONDS", 0.2)
    options = {
        "url": "http://127.0.0.1:8080/pymw/",
        "unsigned": True,
        "keep_batches": 365,
        "keep_computers": 365,
    }
    with (
        Administration.create(tmp_path / "lab", name="Lab", **options) as project,
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=30, trust_env=False, verify=False) as http,
    ):
        project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
        inputs = (Input(project.stage(b"code", "bundle"), "pymw_bundle"),)

        def submit(name: str) -> None:
            project.submit([Workunit(name=name, inputs=inputs, batch=f"batch_of_{name}")])

        client = FakeVolunteer(http, project.volunteer_key(), "e" * 32, ncpus=2)  # one keeps "unfinished"
        account(http, "never@example.org")
        for name in ("old", "unfinished", "new"):
            if name == "new":
                age(project, YEAR, "workunit", "result", "account", "input_file", "batch_tally")
            submit(name)
            client.ask(1)
            if name != "unfinished":
                client.finish(f"{name}_0")
                client.ask(0)
        wait_for(lambda: not project.state_of(["old"]), "the old batch to go", 20, str)
        wait_for(lambda: len(project.accounts()) == 2, "the account without computers to go", 20, str)
        assert set(project.state_of(["unfinished", "new"])) == {"unfinished", "new"}
        wait_for(lambda: not list(project.folder.glob("upload/*/old_*")), "the old batch's files to go")
        assert len(list((project.folder / "upload").glob("*/*"))) == 2
        assert [host.id for host in project.hosts()] == [client.hostid]
        age(project, YEAR, "host")
        wait_for(lambda: not project.hosts(), "the computer to go", 20, str)
