"""A job goes only to a server and an app version of its program's release, or of a later one."""

import random
import sqlite3
import time
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pymw
import pytest
from pymw.boinc.protocol import project_facts, rpc_format
from pymw.boinc.protocol.project_releases import HEADER, ProjectReleases
from pymw.boinc.remote import backend as remote
from pymw.cli.main import main
from pymw.errors import InterfaceError, ProjectError
from pymw.interfaces.boinc import release_check
from pymw.tasks.options import Options
from pymw_packager import releases
from pymw_packager.hashing import hashes
from pymw_packager.releases import CURRENT, UNNAMED, Release
from pymw_platforms import BROWSER
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, Success
from pymw_server.embedded.records import app_versions, builds, database, shared_disks
from pymw_server.embedded.records.app_versions import AppVersion, CopiedFile, NewVersion, Signer
from pymw_server.embedded.rpc import handler
from pymw_server.embedded.upgrade import upgrade
from pymw_server.protocol import code_signing
from pymw_worker.stay import messages

from tests.embedded.fake_volunteer import PLATFORM, Reply
from tests.embedded.fake_worker import start_workers
from tests.embedded.releases import as_before_2
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

WINDOWS, NARROW = "windows_x86_64", "i686-pc-linux-gnu"
V20, V21, V22 = Release(2, 0), Release(2, 1), Release(2, 2)


def add(project, folder, release, number=200):
    """Add an app version that only has names."""
    worker = f"pymw_worker_{'' if release == UNNAMED else f'{release}_'}{number:016x}.zip"
    files = [CopiedFile(Path(name), hashes(b"x"), "") for name in (f"pymw_{number}.00_{folder}", worker)]
    key = code_signing.read_private(Layout(project.folder).read_key("code_sign_private"))
    version = NewVersion(folder, number, "7", tuple(files))
    with project._writing() as db:
        assert app_versions.record(db, version, Signer(key.public, key), time.time())


def change(project, statement, *values):
    with project._writing() as db:
        db.execute(statement, values)


def make_old(project, name):
    change(project, "UPDATE workunit SET release = ? WHERE name = ?", str(UNNAMED), name)


def given(reply):
    """Return the platform of each task's app version."""
    return {each.value("wu_name"): each.value("platform") for each in map(Reply, reply.blocks("result"))}


@pytest.fixture(autouse=True)
def without_caches(monkeypatch):
    monkeypatch.setattr(release_check, "_LOOK_SECONDS", 0.0)
    monkeypatch.setattr(remote, "_FRESH", 0.0)


@pytest.fixture
def url(project, http, monkeypatch):
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", project.owner_key())
    return f"{http.base_url}/pymw/"


@pytest.fixture(params=["directory", "URL"])
def home(request, project, url):
    return url if request.param == "URL" else project.folder


# The scheduler.


def test_the_choice_of_an_app_version_follows_the_rule(monkeypatch):
    chance, known = random.Random(0), [UNNAMED, V20, V21, V22, Release(2, 10), Release(3, 0)]
    for _ in range(2000):
        monkeypatch.setattr(releases, "CURRENT", chance.choice(known))
        versions = [
            AppVersion(number, chance.choice("abc"), number, "", (), chance.choice(["", "wasi"]), release)
            for number, release in enumerate(chance.choices(known, k=5))
        ][::-1]
        platforms = chance.sample("abc", 2)
        job = app_versions.Workunit(
            name="job", inputs=(), runtime=chance.choice(["", "wasi"]), release=chance.choice(known)
        )
        able = []
        for platform in platforms:
            own = [each for each in versions if (each.platform, each.runtime) == (platform, job.runtime)]
            able += [each for each in own[:1] if job.release <= min(each.release, releases.CURRENT)]
        chosen = app_versions.for_workunit(app_versions.for_computer(versions, platforms), job)
        assert chosen == next(iter(able), None)


@pytest.mark.parametrize(
    ("folder", "platforms", "options"),
    [
        (WINDOWS, [WINDOWS], {}),
        (WINDOWS, [WINDOWS], {"platforms": (WINDOWS,)}),
        (WINDOWS, [WINDOWS, shared_disks.PLATFORM], {"shared_disk": "place"}),
        (f"{WINDOWS}__wasi", [WINDOWS], {"runtime": "wasi"}),
        (f"{BROWSER}__wasi", [BROWSER], {"runtime": "wasi"}),
    ],
)
def test_an_outdated_app_version_gets_only_queued_jobs(
    project, new_client, submit, running, folder, platforms, options
):
    add(project, folder, UNNAMED)
    submit("queued", **options)
    make_old(project, "queued")
    submit("new", **options)
    client = new_client(platforms=platforms, ncpus=4)
    reply = client.ask()
    assert list(given(reply)) == ["queued"] and "pymw_stay_" not in reply.text
    assert f"it needs an app version of {CURRENT.title} or later" in project.reasons(["new"])["new"].text
    add(project, folder, CURRENT, 201)
    assert list(given(client.ask())) == ["new"]


def test_a_later_server_compares_each_job_with_each_platform(project, new_client, submit, http, monkeypatch):
    monkeypatch.setattr(releases, "CURRENT", V22)
    add(project, PLATFORM, V20)
    add(project, NARROW, V21)
    for release in (V20, V21, V22):
        submit(str(release), release=release)
    assert given(new_client(platforms=(PLATFORM, NARROW), ncpus=4).ask()) == {"2.0": PLATFORM, "2.1": NARROW}

    def targets(release):  # for which its programs prepare layers
        facts = project_facts.parse(http.get("/pymw/pymw.json", headers={HEADER: str(release)}).content)
        return [target.platform for target in facts.targets]

    assert [targets(release) for release in (V20, V21, V22)] == [[PLATFORM], [NARROW], []]


@pytest.mark.parametrize("alike", [True, "version"])
def test_a_quorum_of_alike_computers_continues_on_the_new_app_version(project, new_client, submit, alike):
    add(project, WINDOWS, UNNAMED)
    submit("queued", alike=alike, target_nresults=2, min_quorum=2)
    make_old(project, "queued")
    assert given(new_client(platforms=[WINDOWS]).ask())
    add(project, WINDOWS, CURRENT, 201)
    assert not given(new_client().ask()), "it is of another kind"
    assert given(new_client(platforms=[WINDOWS]).ask())


def test_a_lost_job_is_not_sent_again_to_an_outdated_app_version(project, new_client, submit):
    submit("new")
    client = new_client()
    client.ask(seconds=0)
    assert given(client.ask(lose=True))
    add(project, PLATFORM, UNNAMED)
    assert not given(client.ask())


@pytest.mark.parametrize("is_next_old", [False, True])
def test_an_old_carrier_finishes_its_guest_and_gets_no_other(
    project, new_client, submit, monkeypatch, is_next_old
):
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    submit("own")
    (worker,) = start_workers(new_client())
    submit("guest")
    assert worker.finish().next == messages.JOB
    change(project, "UPDATE app_file SET name = replace(name, ?, '') WHERE name GLOB '*.zip'", f"{CURRENT}_")
    add(project, WINDOWS, CURRENT)  # so that the server reads its app versions again
    submit("next")
    if is_next_old:
        make_old(project, "next")
    assert worker.finish().next == messages.LEAVE
    assert isinstance(project.finished(["guest"])[0].outcome, Success)
    assert project.counts().results_unsent == 1


# Programs and servers of other releases.


@pytest.mark.parametrize(
    ("element", "cure"),
    [("", "upgrade PyMW where the program runs"), ("<release>99.0</release>", "upgrade PyMW on the server")],
)
def test_the_server_refuses_jobs_of_other_releases_by_url(project, url, monkeypatch, element, cure):
    write = rpc_format.job
    monkeypatch.setattr(
        rpc_format, "job", lambda job: write(job).replace(f"<release>{CURRENT}</release>", element)
    )
    with pymw.Master("boinc", project=url) as master:
        assert cure in str(master.submit(abs, -1).exception(60))
    assert project.counts().workunits == 0


def test_the_database_refuses_what_earlier_programs_and_servers_write(project, submit):
    add(project, PLATFORM, UNNAMED)
    queued = submit("queued")
    as_before_2(project.folder)
    layout = Layout(project.folder)
    with closing(sqlite3.connect(layout.database, isolation_level=None)) as old:
        columns = ", ".join(row[1] for row in old.execute("PRAGMA table_info(workunit)") if row[1] != "id")
        upgrade(layout)  # while that program has it open
        assert old.execute("PRAGMA user_version").fetchone() == (5,), "programs before 2.0 refuse a later one"
        values = columns.replace("name", "'another'")
        with pytest.raises(sqlite3.Error, match="upgrade PyMW where the program runs"):
            old.execute(f"INSERT INTO workunit ({columns}) SELECT {values} FROM workunit")
        old.execute("UPDATE result SET app_version = 1")
        project.submit([replace(queued, name="new")])
        with pytest.raises(sqlite3.Error, match="upgrade PyMW, and start the server again"):
            old.execute("UPDATE result SET app_version = 1")


def test_a_directory_that_an_earlier_server_serves_stays_as_it_is(project, capsys):
    as_before_2(project.folder)
    layout = Layout(project.folder)
    with serve.only_server(layout):
        with pytest.raises(ProjectError, match=f"Stop its server .* `pymw project serve {project.folder}`"):
            pymw.Master("boinc", project=project.folder)
        with pytest.raises(ProjectError, match=r"a server of a PyMW before 2\.0 serves .*: stop it"):
            upgrade(layout)
        main(["project", "status", str(project.folder)])
        assert "is from an earlier PyMW" in capsys.readouterr().out
    upgrade(layout)
    with Project.open(project.folder) as upgraded:
        assert upgraded.releases().server == CURRENT


@pytest.mark.parametrize(
    ("server", "version", "error"),
    [
        (V20, V21, r"server runs PyMW 2\.0, which is older than this program's PyMW 2\.1: .*project serve"),
        (V22, V20, r"are from PyMW 2\.0, which is older than this program's PyMW 2\.1.*`pymw-package "),
        (V22, V21, None),
        (V21, V22, None),
    ],
)
def test_a_program_compares_any_releases(project, monkeypatch, server, version, error):
    monkeypatch.setattr(releases, "CURRENT", V21)
    add(project, PLATFORM, version)
    change(project, "UPDATE server SET release = ?", str(server))
    with pymw.Master("boinc", project=project.folder) as master:
        if error:
            with pytest.raises(InterfaceError, match=error):
                master.submit(abs, -1)
        else:
            master.submit(abs, -1)
            wait_for(lambda: project.counts().workunits, "the job")
        master.cancel()


def test_an_older_server_gives_one_error_by_url_until_it_is_upgraded(project, url, monkeypatch):
    with monkeypatch.context() as old:
        old.setattr(handler, "Facts", lambda *a, **k: project_facts.Facts(*a, **k, release=UNNAMED))
        master = pymw.Master("boinc", project=url)
        with pytest.raises(InterfaceError, match=r"runs a PyMW before 2\.0.*again with pymw project serve"):
            master.submit(abs, -1)
    with master:
        master.submit(abs, -1)
        wait_for(lambda: project.counts().workunits, "the job")
        master.cancel()


# Outdated app versions, as a program sees them.


@pytest.mark.parametrize(
    ("options", "folder"),
    [
        ({}, PLATFORM),
        ({"gpu": "cuda"}, PLATFORM),
        ({"shared_disk": True}, PLATFORM),
        ({"platforms": WINDOWS}, WINDOWS),
        ({"runtime": "wasi"}, f"{BROWSER}__wasi"),
    ],
)
def test_without_a_new_app_version_the_program_gets_one_error(project, home, options, folder):
    add(project, folder, UNNAMED)
    command = f"`pymw-package --platform {folder.replace('__', ' --runtime ')} .* --app-version 2.01`"
    with pymw.Master("boinc", project=home, **options) as master:
        with pytest.raises(InterfaceError, match=f"for {folder} are from a PyMW before 2.0.*{command}"):
            master.submit(abs, -1)
        with pytest.raises(InterfaceError, match=command):
            list(master.map(abs, range(100)))
    assert project.counts().workunits == 0


def test_a_platform_is_excluded_only_if_all_its_app_versions_for_a_task_are_outdated():
    app_releases = {
        f"{WINDOWS}__pymw_gpu_opencl_amd": UNNAMED,
        f"{WINDOWS}__pymw_gpu_opencl_nvidia": CURRENT,
        f"{NARROW}__pymw_gpu_opencl_nvidia": UNNAMED,
        NARROW: CURRENT,
    }
    stock = SimpleNamespace(is_embedded=False, releases=lambda: ProjectReleases(app_versions=app_releases))
    check = release_check.ReleaseCheck(stock)
    assert check.excluded_platforms(Options(gpu="opencl")) == {NARROW}
    assert check.excluded_platforms(Options()) == set()


def test_an_outdated_platform_is_named_once_and_by_the_status(project, home, caplog, capsys):
    add(project, WINDOWS, UNNAMED)
    with pymw.Master("boinc", project=home) as master:
        for number in range(3):
            master.submit(abs, number)
        wait_for(lambda: project.counts().workunits == 3, "the jobs")
        master.cancel()
    (notice,) = [text for text in caplog.messages if WINDOWS in text]
    assert "so they get none of its tasks" in notice and f"`pymw-package --platform {WINDOWS} " in notice
    main(["project", "status", str(project.folder)])
    said = " ".join(capsys.readouterr().out.split())
    assert f"{WINDOWS} are from another release of PyMW, so they get no tasks from programs" in said


def test_the_program_waits_while_the_server_builds(project, home, running, caplog):
    add(project, PLATFORM, UNNAMED)
    with closing(database.connect(Layout(project.folder).database)) as db:
        builds.note(db, PLATFORM, "")
    with pymw.Master("boinc", project=home) as master:
        master.submit(abs, -1)
        wait_for(lambda: "the server is building app versions of PyMW" in caplog.text, "the reason")
        assert project.counts().workunits == 0
        add(project, PLATFORM, CURRENT, 201)
        wait_for(lambda: project.counts().workunits, "the job")
        master.cancel()
