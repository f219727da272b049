"""A stock project sends jobs only to app versions of its release or a later one."""

import io
import json
import re
import time
from contextlib import closing
from dataclasses import replace

import pytest
from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.project_status import Status
from pymw_packager.releases import CURRENT, UNNAMED, Release
from pymw_server.stock import feeder, outdated_versions
from pymw_server.stock.assimilator.conventions import Log
from pymw_server.stock.assimilator.upkeep import Upkeep

from tests.stock.fake_server import FakeServer
from tests.stock.fresh_project import PLATFORMS, QUICK
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

NEXT = Release(CURRENT.major, CURRENT.minor + 1)


def look_after(project):
    log = io.StringIO()
    with closing(Upkeep(project.home, Log(log), is_first=True)) as upkeep:
        upkeep.work()
    assert not log.getvalue()


def blocked(project):
    return {version.id for version in outdated_versions.read(project.database) if version.is_blocked}


def set_release(home, release):
    replace(project_facts.read(home.facts), release=release).write(home.facts)


@pytest.fixture
def old_project(fresh_project, tmp_path):
    """A project as 1.11.0 leaves it, with two versions that its owner has added."""
    fresh_project.setup("-p", tmp_path / "tasks", "--unsigned", "--gpu", *QUICK)
    database, home = fresh_project.database, fresh_project.home
    database.change("INSERT INTO platform (name) VALUES ('sparc-sun-solaris')")
    copy = "INSERT INTO app_version (appid, version_num, xml_doc, platformid, plan_class) SELECT appid, 100,"
    source = "FROM app_version ORDER BY id LIMIT 1"
    database.change(f"{copy} xml_doc, (SELECT MAX(id) FROM platform), '' {source}")
    database.change(f"{copy} xml_doc, platformid, 'avx' {source}")
    database.change("UPDATE app_version SET xml_doc = REPLACE(xml_doc, %s, '_')", (f"_{CURRENT}_",))
    facts = json.loads(home.facts.read_bytes())
    del facts["release"], facts["app_releases"]
    home.facts.write_text(json.dumps(facts))
    home.status.write_text(json.dumps({"format": 1, "time": time.time()}))
    return fresh_project


def test_only_an_upgrade_raises_the_release_and_it_blocks_all_earlier_versions(old_project):
    earlier = {version.id for version in outdated_versions.read(old_project.database)}
    assert re.search("OUTDATED: .* set up for a PyMW before 2.0.* --upgrade --restart", old_project.setup())
    look_after(old_project)
    assert not blocked(old_project), "the jobs that wait need these versions"
    assert project_facts.read(old_project.home.facts).release == UNNAMED

    output = old_project.setup("--upgrade", "--unsigned")
    versions = outdated_versions.read(old_project.database)
    assert earlier <= blocked(old_project) == {each.id for each in versions if each.release == UNNAMED}
    facts = project_facts.read(old_project.home.facts)
    assert facts.release == CURRENT and {target.platform for target in facts.targets} == set(PLATFORMS)
    assert [name for name, release in facts.app_releases.items() if release < CURRENT] == [
        "sparc-sun-solaris"
    ]
    assert {*PLATFORMS} < facts.app_releases.keys(), "and those for GPUs"
    notices = re.findall(r"OUTDATED: (.*) \(remedy: .* deprecate it", output)
    assert len(notices) == 2 and all("before 2.0, and gets no tasks" in each for each in notices)
    assert set(notices) < set(old_project.faults())

    old_project.database.change("UPDATE app_version SET deprecated = 1 WHERE version_num = 100")
    assert "OUTDATED" not in old_project.setup()


def test_an_upgrade_does_not_continue_a_version_of_an_earlier_release(old_project):
    """A version that is newer than the last setup otherwise looks like that of an interrupted one."""
    old_project.database.change("UPDATE app_version SET create_time = UNIX_TIMESTAMP() + 60")
    assert "version 1.01 of the application" in old_project.setup("--upgrade", "--unsigned")


def test_an_assimilator_that_has_ended_does_not_count_as_old(old_project):
    assert old_project.home.read_status().release == UNNAMED
    old_project.setup("--upgrade", "--unsigned")
    assert old_project.home.read_status().is_stale()
    old_project.home.status.write_bytes(Status(time.time(), release=UNNAMED).data())
    assert any("running pymw_assimilator is from a PyMW before 2.0" in each for each in old_project.faults())


def test_a_server_is_as_old_as_its_setup_or_its_running_assimilator(project, backend):
    assert backend.releases().server == CURRENT
    project.home.status.write_text(json.dumps({"format": 1, "time": time.time()}))
    assert backend.releases().server == UNNAMED
    project.home.status.write_text(json.dumps({"format": 1, "time": time.time() - 1000}))
    assert backend.releases().server == CURRENT
    project.home.status.write_bytes(Status(time.time(), release=NEXT).data())
    assert backend.releases().server == CURRENT


def test_releases_are_compared_as_numbers(project):
    platform = project.insert("platform", name="other")
    ids = [project.add_version(platform, 100 + n, each) for n, each in enumerate(["7.2", "7.10", "10.0"])]
    set_release(project.home, Release(7, 10))
    look_after(project)
    assert blocked(project) == {project.app_version, ids[0]}


def test_a_version_that_the_owner_adds_later_gives_its_jobs_back_and_gets_no_more(project, backend, tmp_path):
    platform = project.insert("platform", name="other")
    late = project.add_version(platform, 101, None, create_time=int(time.time()) + 1)
    job = Job("pymw_a_0", backend.stage(b"code", "pymw_a"), b"x", "--python 3.0-", Demand())
    backend.submit([job], "pymw_a")
    sent = "SELECT server_state, outcome FROM result WHERE app_version_id = %s"
    ((total,),) = project.database.rows("SELECT max_total_results FROM workunit")
    with closing(FakeServer(project.home, tmp_path / "volunteers", 2, "other")) as server:
        server.suspended, server.active = {1, 2}, 1
        wait_for(lambda: project.database.rows(sent, (late,)), "the job at the old version")
        project.database.change("UPDATE workunit SET app_version_id = %s", (late,))
        look_after(project)
        assert project.database.rows(sent, (late,)) == [(5, 5)]
        rows = project.database.rows("SELECT max_total_results, app_version_id FROM workunit")
        assert rows == [(total + 1, 0)]
        assert backend.releases().app_versions == {"windows_intelx86": CURRENT, "other": UNNAMED}

        wait_for(lambda: not (project.home.folder / "reread_db").exists(), "the feeder")
        server.active = 2
        backend.submit([replace(job, name="pymw_a_1")], "pymw_a")
        wait_for(lambda: server.jobs_in_feeder() == ["pymw_a_1"], "the next job")
        new = project.add_version(platform, 102)
        (project.home.folder / "reread_db").touch()
        wait_for(lambda: project.database.rows(sent, (new,)), "the job at the new version")
    assert len(project.database.rows(sent, (late,))) == 1


def test_a_task_that_was_sent_before_the_upgrade_stays_with_its_computer(project):
    project.database.change("DELETE FROM app_version")
    old = project.add_version(project.insert("platform", name="other"), 99, None)
    workunit = project.insert("workunit", name="pymw_a_0", appid=project.app)
    for state in (4, 2):
        columns = {"workunitid": workunit, "appid": project.app, "app_version_id": old * (state == 4)}
        project.insert("result", name=f"pymw_a_0_{state}", server_state=state, **columns)
    look_after(project)
    assert blocked(project) == {old}
    assert project.database.rows("SELECT server_state FROM result ORDER BY id") == [(4,), (2,)]
    assert "no version that it may send" in feeder.jam(project.home, project.database).stuck["pymw_a_0"]
