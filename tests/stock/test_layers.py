"""Tasks on a stock project bring their packages along. test_real_layers.py has the real scheduler."""

from __future__ import annotations

import io
import itertools
import json
import random
import subprocess
import sys
import time
import unicodedata
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pymw
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw.boinc.protocol import job_names, layer_list, project_status
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.jobs import Input
from pymw.boinc.protocol.layer_list import LayerList, ListedLayer
from pymw.boinc.protocol.project_facts import Facts
from pymw.boinc.protocol.waiting_reasons import SENT, Reason
from pymw.errors import ProjectError
from pymw.interfaces.boinc.platform_limits import PlatformLimits
from pymw.tasks.options import Options
from pymw_packager.client_process import dies_with_us
from pymw_packager.layers.targets import Target
from pymw_server.stock import applications, computers, feeder, jobs_table, plan_classes
from pymw_server.stock.assimilator.conventions import Log
from pymw_server.stock.assimilator.upkeep import Upkeep
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.database import Database
from pymw_server.stock.layers import documents
from pymw_server.stock.layers.binding import Binding
from pymw_server.stock.setup import old_variants, platform_apps

from tests.layers.index import as_only_index
from tests.stock import certificates
from tests.stock.fake_server import FakeServer
from tests.stock.fresh_project import QUICK, FreshProject
from tests.stock.stock_project import StockProject, install_create_work
from tests.stock.web import DOWN, Web
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

LINUX, WINDOWS = "x86_64-pc-linux-gnu", "windows_intelx86"
HOSTS = {
    LINUX: {"os_name": "Linux Debian", "p_vendor": "GenuineIntel"},
    WINDOWS: {"os_name": "Microsoft Windows 7", "os_version": "Home Premium x86 Edition"},
}
VARIANTS = f"{old_variants.PREFIX}{'0' * 24}"


def version_of_fitter() -> str:
    import importlib

    return str(importlib.import_module("fitter").VERSION)


def test_a_task_gets_the_packages_for_its_computer(
    fresh_project: FreshProject, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fresh_project.setup("-p", tmp_path / "tasks", "--unsigned", *QUICK)
    home = fresh_project.home
    assert not (home.folder / plan_classes.NAME).exists()
    install_create_work(home)
    fresh_project.database.change(
        "INSERT INTO host (rpc_time, os_name, p_vendor) VALUES (UNIX_TIMESTAMP(), 'Linux', 'AuthenticAMD')"
    )
    certificates.restore(monkeypatch)
    index = as_only_index(tmp_path, monkeypatch)
    for system in ("manylinux2014_x86_64", "win_amd64"):
        index.add("fitter", files={"fitter/__init__.py": f"VERSION = {system!r}"}, tag=f"py3-none-{system}")
    command = [sys.executable, "-m", "pymw_server.stock.assimilator", "--sleep_interval", "0.1"]
    with (
        closing(FakeServer(home, tmp_path / "volunteers", 1, LINUX)),
        subprocess.Popen([*dies_with_us(), *command, "-p", home.task_dir], cwd=home.folder) as assimilator,
    ):
        try:
            with pymw.Master("boinc", project=home.folder, packages=["fitter"]) as master:
                assert master.submit(version_of_fitter).result(120) == "manylinux2014_x86_64"
                without_layers = master.options(packages=(), platforms="64-bit linux").submit(abs, -1)
                assert without_layers.result(120) == 1
        finally:
            assimilator.terminate()
    assert not list(home.download_dir.rglob("pymw_bundle_*"))


def offer_layers(project: StockProject) -> platform_apps.Choice:
    """Give the project versions for both platforms, and applications for them as far as there is room."""
    if not project.database.rows("SELECT id FROM platform WHERE name = %s", (LINUX,)):
        project.add_version(project.insert("platform", name=LINUX), 0)
    choice = platform_apps.choose(project.database, HOSTS, ["pymw"])
    platform_apps.offer(project.database, choice.chosen)
    names = tuple(candidate.name for candidate in choice.chosen)
    Facts("pymw", (), 1, targets=tuple(map(Target, HOSTS)), layer_apps=names).write(project.home.facts)
    return choice


@pytest.fixture
def backend(project: StockProject) -> Iterator[ServerBackend]:
    offer_layers(project)
    with closing(ServerBackend(project.home)) as made:
        yield made


def attach(project: StockProject, platform: str, **columns: object) -> None:
    project.insert("host", rpc_time=int(time.time()), p_ncpus=1, m_nbytes=8e9, **HOSTS[platform], **columns)


def submit(
    backend: ServerBackend, batch: str, platforms: list[str], count: int = 1, memory: int = 10**8
) -> None:
    """Submit jobs with a layer for each platform, which they open by the platform's name."""
    layers = [Input(backend.stage(name.encode(), batch), name, True, (name,)) for name in platforms]
    bundle = backend.stage(b"code", batch)
    job = Job("", bundle, b"x", "", Demand(memory=memory), layers=tuple(layers), platforms=tuple(platforms))
    backend.submit([replace(job, name=f"{batch}_{number}") for number in range(count)], batch)


def look_after(project: StockProject) -> bool:
    """Let the transitioner and a new assimilator have a turn; return whether the feeder was emptied."""
    project.database.change(
        "INSERT INTO result (name, workunitid, appid, server_state) SELECT name, id, appid, 2 FROM workunit"
        " WHERE id NOT IN (SELECT workunitid FROM result) ORDER BY id"
    )
    trigger, log = project.home.folder / "reread_db", io.StringIO()
    trigger.unlink(missing_ok=True)
    with closing(Upkeep(project.home, Log(log), is_first=True)) as upkeep:
        upkeep.work()
    assert not log.getvalue()
    return trigger.exists()


def bound(project: StockProject) -> list[tuple[str, list[str]]]:
    """The application of each job that the feeder sees, and the platforms whose layers it has."""
    rows = project.database.rows(
        "SELECT a.name, w.xml_doc FROM workunit w JOIN app a ON a.id = w.appid JOIN result r"
        " ON r.workunitid = w.id AND r.appid = a.id WHERE a.deprecated = 0 ORDER BY w.id"
    )
    return [(app, [name for name in documents.entries(xml.decode()) if name in HOSTS]) for app, xml in rows]


def test_programs_learn_how_many_computers_have_asked_lately_and_have_no_job(
    project: StockProject, backend: ServerBackend
) -> None:
    for _ in range(4):
        attach(project, LINUX)
    (busy,), (gone,) = project.database.rows("SELECT id FROM host LIMIT 2")
    project.insert("result", name="of_another_application", hostid=busy, server_state=4)
    project.database.change("UPDATE host SET rpc_time = rpc_time - 3600 WHERE id = %s", (gone,))
    look_after(project)
    assert backend.idle_computers() == 2

    path = project.home.facts.with_name(project_status.FILE)
    path.write_bytes(replace(backend._status(), time=time.time() - 3600).data())
    assert backend.idle_computers() == 0


def test_programs_learn_that_64_bit_computers_would_take_32_bit_jobs(
    project: StockProject, backend: ServerBackend
) -> None:
    path = project.home.facts.with_name(project_status.FILE)
    for other, expected in ((LINUX, []), ("windows_x86_64", [WINDOWS])):
        path.write_bytes(project_status.Status(time.time(), (WINDOWS, other)).data())
        assert [each.platform for each in backend.targets() if each.goes_to_others] == expected
    assert b"goes_to_others" not in project.home.facts.read_bytes()  # earlier releases would refuse it


@pytest.mark.parametrize(
    ("attended", "other", "planned"),
    [
        (Target(LINUX), Target(WINDOWS, "3.11.9"), {LINUX, WINDOWS}),
        (Target(LINUX, "3.11.9", packages={"numpy": "2.0"}), Target(WINDOWS, "3.11.9"), {LINUX, WINDOWS}),
        (Target(LINUX, "3.11.9"), Target(WINDOWS, "3.11.9"), {LINUX}),
        (Target(LINUX), Target(WINDOWS), {LINUX}),
    ],
)
def test_a_version_without_computers_is_planned_for_if_it_could_get_a_job_without_its_packages(
    project: StockProject, attended: Target, other: Target, planned: set[str]
) -> None:
    names = tuple(candidate.name for candidate in offer_layers(project).chosen)
    Facts("pymw", (), 1, targets=(attended, other), layer_apps=names).write(project.home.facts)
    status = project_status.Status(time.time(), (LINUX,))
    project.home.facts.with_name(project_status.FILE).write_bytes(status.data())
    with closing(ServerBackend(project.home)) as backend:
        assert {each.platform for each in backend.targets()} == planned


def test_maps_are_sized_for_the_processors_of_a_small_project(
    project: StockProject, backend: ServerBackend
) -> None:
    for _ in range(3):
        attach(project, LINUX)
    look_after(project)
    assert backend.processors() == 3
    project.database.change("UPDATE host SET p_ncpus = 64")
    look_after(project)
    assert backend.processors() == 0


def test_jobs_follow_the_computers_with_only_their_layers(
    project: StockProject, backend: ServerBackend
) -> None:
    submit(backend, "pymw_a", list(HOSTS), 20)
    assert not look_after(project) and not bound(project)
    assert "no such computer has asked" in backend._status().stuck["pymw_a_0"]
    attach(project, WINDOWS)
    assert not look_after(project)
    assert bound(project) == [(f"pymw_on_{WINDOWS}", [WINDOWS])] * 2
    assert [(each.platform, each.takes_layers) for each in backend.targets()] == [(WINDOWS, True)]
    project.database.change("UPDATE host SET rpc_time = rpc_time - 2 * 86400")
    attach(project, LINUX)
    assert look_after(project)
    assert bound(project) == [(f"pymw_on_{LINUX}", [LINUX])] * 2


def test_a_32_bit_computer_stays_known_when_no_more_jobs_wait(project: StockProject) -> None:
    attach(project, LINUX)
    offered = LINUX, "i686-pc-linux-gnu"
    assert [each.platforms for each in computers.active(project.database, offered)] == [(LINUX,)]
    earlier = computers.active(project.database, offered, waiting_since=time.time() - 60)
    assert [each.platforms for each in computers.active(project.database, offered, None, earlier)] == [
        offered
    ]


def test_a_job_whose_other_computers_lack_its_layers_needs_other_computers(
    project: StockProject, backend: ServerBackend
) -> None:
    attach(project, LINUX)
    submit(backend, "pymw_a", [LINUX])
    look_after(project)
    project.database.change(
        "INSERT INTO result (name, workunitid, appid, server_state, outcome, hostid)"
        " SELECT 'first', id, appid, 5, 1, (SELECT id FROM host) FROM workunit"
    )
    project.database.change("UPDATE result SET mod_time = NOW() - INTERVAL 40 SECOND")

    def reason_by_url() -> Reason:
        look_after(project)
        return backend._explained({"pymw_a_0": SENT})["pymw_a_0"]

    assert not reason_by_url().needs_other_computers
    attach(project, WINDOWS)
    assert reason_by_url().needs_other_computers
    assert f"it can run on {LINUX}, and the others have {WINDOWS}" in reason_by_url().text
    attach(project, LINUX)
    assert not reason_by_url().needs_other_computers


def test_jobs_that_are_held_back_tell_why_those_before_them_are_stuck(
    project: StockProject, backend: ServerBackend
) -> None:
    attach(project, LINUX)
    submit(backend, "pymw_huge", [LINUX], 300, memory=10**12)
    submit(backend, "pymw_small", [LINUX], 10)
    look_after(project)
    queued = Reason("queue", "")
    reasons = backend._explained({"pymw_huge_299": queued, "pymw_small_9": queued})
    assert "an earlier task of this program: it needs 1 TB of memory" in reasons["pymw_huge_299"].text
    assert reasons["pymw_small_9"] == queued


def unsent(project: StockProject) -> list[str]:
    """The results that the feeder sorts in each of its queries."""
    return [name for (name,) in project.database.rows("SELECT name FROM result WHERE server_state = 2")]


def test_a_program_is_not_blocked_by_many_kinds_of_jobs_that_fit_no_computer(
    project: StockProject, backend: ServerBackend
) -> None:
    attach(project, LINUX)
    submit(backend, "pymw_huge", [LINUX], 300)
    project.database.change("UPDATE workunit SET rsc_memory_bound = 1e12 + id")
    submit(backend, "pymw_small", [LINUX], 10)
    look_after(project)
    assert unsent(project) == ["pymw_small_0", "pymw_small_1"]


def test_a_new_assimilator_hands_out_held_jobs_and_skips_the_ended_ones(
    project: StockProject, backend: ServerBackend
) -> None:
    submit(backend, "pymw_a", [LINUX], 40)
    look_after(project)
    assert not unsent(project)
    # BOINC's web RPCs end only the unsent results of a job.
    project.database.change("UPDATE workunit SET error_mask = 16 ORDER BY id LIMIT 30")
    attach(project, LINUX)
    look_after(project)
    assert unsent(project) == ["pymw_a_30", "pymw_a_31"]
    assert project.database.rows("SELECT COUNT(*) FROM result WHERE server_state = 5") == [(30,)]


def test_a_pass_that_is_interrupted_at_any_statement_loses_no_job(
    project: StockProject, backend: ServerBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    attach(project, LINUX)
    submit(backend, "pymw_a", [LINUX], 4)
    look_after(project)
    for last in itertools.count():
        project.database.change("UPDATE workunit w JOIN app a ON a.name = 'pymw_layers' SET w.appid = a.id")
        project.database.change("UPDATE result r JOIN workunit w SET r.appid = w.appid, r.server_state = 2")
        with closing(Database(project.home.database)) as database:
            changes, change = itertools.count(), database.change

            def die(*arguments, changes=changes, change=change, last=last):
                if next(changes) == last:
                    raise SystemExit
                return change(*arguments)

            monkeypatch.setattr(database, "change", die)
            binding = Binding(project.home, database)
            binding.count_computers()
            with suppress(SystemExit):
                binding.bind(50)
                break
        look_after(project)
        assert unsent(project) == ["pymw_a_0", "pymw_a_1"]
        assert bound(project) == [(f"pymw_on_{LINUX}", [LINUX])] * 2
    assert last > 5


def test_batch_acceleration_adds_no_result_to_a_job_that_is_only_held(
    project: StockProject, backend: ServerBackend
) -> None:
    submit(backend, "pymw_a", [LINUX])
    look_after(project)
    ((target,),) = project.database.rows("SELECT target_nresults FROM workunit")
    project.database.change("UPDATE workunit SET target_nresults = target_nresults + 1, priority = 1")
    project.database.change(
        "INSERT INTO result (name, workunitid, appid, server_state) SELECT 'more', id, appid, 2 FROM workunit"
    )
    attach(project, LINUX)
    look_after(project)
    assert unsent(project) == ["pymw_a_0"]
    assert project.database.rows("SELECT target_nresults FROM workunit") == [(target,)]


def test_a_rare_platform_is_seen_among_many_computers(project: StockProject, backend: ServerBackend) -> None:
    project.insert("host", rpc_time=int(time.time()) - 3600, **HOSTS[WINDOWS])
    project.insert_all("host", [{"rpc_time": int(time.time()), **HOSTS[LINUX]}] * 1500)
    submit(backend, "pymw_a", [WINDOWS])
    look_after(project)
    assert bound(project) == [(f"pymw_on_{WINDOWS}", [WINDOWS])]


def test_jobs_with_layers_leave_half_of_the_feeder_as_soon_as_others_wait(
    project: StockProject, backend: ServerBackend
) -> None:
    project.insert_all("host", [{"rpc_time": int(time.time()), **HOSTS[LINUX]}] * 100)
    submit(backend, "pymw_a", [LINUX], 100)
    look_after(project)
    assert len(bound(project)) == 80
    project.insert("workunit", name="their_job", appid=project.insert("app", name="theirs"))
    assert look_after(project)
    assert len(unsent(project)) == 50 + 1


def test_a_deleted_computer_was_last_heard_of_when_it_got_its_job(
    project: StockProject, backend: ServerBackend
) -> None:
    attach(project, LINUX)
    workunit = project.insert("workunit", name="pymw_a_0", appid=project.app, min_quorum=1)
    sent = int(time.time()) - 3 * 86400
    project.insert("result", name="r", workunitid=workunit, server_state=4, hostid=99, sent_time=sent)
    reasons = jobs_table.waiting_reasons_of(project.database.rows, ["pymw_a_0"], [LINUX], {})
    assert "not heard of for 3" in reasons["pymw_a_0"].text


def test_volunteers_who_have_chosen_pymw_get_its_new_applications_once(project: StockProject) -> None:
    def choice(*apps: int) -> str:
        return "<apps_selected>\n" + "".join(f"<app_id>{app}</app_id>\n" for app in apps) + "</apps_selected>"

    def saved() -> str:
        return project.database.rows("SELECT project_prefs FROM user")[0][0].decode()

    venue = f'<venue name="Büro">{choice(77)}</venue>'
    project.insert("user", project_prefs=choice(project.app, 77) + venue)
    added = [each.name for each in offer_layers(project).chosen]
    ids = [applications.ids(project.database)[name] for name in reversed(added)]
    assert saved() == choice(*ids, project.app, 77) + venue
    project.database.change("UPDATE user SET project_prefs = %s", (choice(project.app),))
    offer_layers(project)
    assert saved() == choice(project.app)


def test_layers_that_would_overflow_the_scheduler_are_refused(backend: ServerBackend) -> None:
    with pytest.raises(ProjectError, match="150 layers, too many"):
        submit(backend, "pymw_a", [LINUX] * 150)


def test_only_applications_that_fit_the_feeder_are_added(project: StockProject) -> None:
    assert len(offer_layers(project).chosen) == 2
    attach(project, WINDOWS)
    project.insert_all("app", [{"name": f"theirs{number}"} for number in range(8)])
    assert not applications.fit_the_feeder(project.database)
    choice = offer_layers(project)
    assert [each.platform for each in (*choice.chosen, *choice.left_out)] == [WINDOWS, LINUX]
    assert len(applications.offered(project.database)) == 10


def test_a_project_without_room_is_refused_before_any_change(
    fresh_project: FreshProject, tmp_path: Path
) -> None:
    for number in range(10):
        fresh_project.database.change("INSERT INTO app (name) VALUES (%s)", (f"theirs{number}",))
    before = fresh_project.fingerprint()
    assert "first deprecate" in fresh_project.setup("-p", tmp_path / "tasks", "--unsigned", *QUICK, status=2)
    assert fresh_project.fingerprint() == before


def test_programs_learn_of_a_scheduler_that_answers_with_errors(
    project: StockProject, backend: ServerBackend
) -> None:
    queued = {"pymw_a_0": Reason("queue", "")}
    assert "pymw_assimilator is not running" in backend._explained(queued)["pymw_a_0"].text
    with closing(Web()) as web:
        (project.home.facts.parent / "schedulers.txt").write_text(web.pages[""])
        look_after(project)
        assert backend._explained(queued) == queued
        for page, words in (
            ("", "answers 404"),
            ("<scheduler_reply>", "does not answer"),
            (DOWN, "feeder not"),
        ):
            web.pages["/sandbox_cgi/cgi"] = page
            look_after(project)
            assert words in backend._explained(queued)["pymw_a_0"].text


def stage(project: StockProject, content: bytes, name: str = "") -> str:
    path = project.home.in_download(name or job_names.remote_file("bundle", content))
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(content)
    return path.name


def test_pieces_are_joined_only_under_the_name_of_their_content(project: StockProject) -> None:
    whole, pieces = (
        job_names.remote_file("bundle", b"onetwo"),
        (stage(project, b"one"), stage(project, b"two")),
    )

    def read(order: tuple[str, ...]) -> None:
        listing = LayerList("pymw", {LINUX: (ListedLayer(whole, "layer", order),)})
        documents.Layers(project.home, project.database, stage(project, listing.data()))

    with pytest.raises(ProjectError, match="damaged"):
        read(pieces[::-1])
    assert not project.home.in_download(whole).exists()
    read(pieces)
    assert project.home.in_download(whole).read_bytes() == b"onetwo"


def test_a_full_feeder_is_explained_and_cancelling_empties_it(
    project: StockProject, backend: ServerBackend
) -> None:
    attach(project, LINUX)
    submit(backend, "pymw_huge", [], 100, memory=10**12)
    submit(backend, "pymw_small", [])
    assert not look_after(project)
    queued = Reason("queue", "")
    reasons = backend._explained({"pymw_huge_0": queued, "pymw_small_0": queued})
    assert "it needs 1 TB of memory, and no computer has over 8 GB" in reasons["pymw_huge_0"].text
    assert "100 slots are full" in reasons["pymw_small_0"].text
    backend.cancel([f"pymw_huge_{number}" for number in range(100)])
    project.database.change("UPDATE workunit SET assimilate_state = 1 WHERE error_mask")
    assert look_after(project)
    assert backend._explained({"pymw_small_0": queued}) == {"pymw_small_0": queued}


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize("assimilate_state", [0, 1, 2])
def test_cancelling_by_url_empties_the_feeder_until_it_has_forgotten(
    project: StockProject, monkeypatch: pytest.MonkeyPatch, assimilate_state: int, is_new: bool
) -> None:
    """The state in which BOINC's web RPCs leave a job depends on the release, and on the batch's end."""
    clock = SimpleNamespace(now=0.0, time=time.time, monotonic=lambda: clock.now)
    monkeypatch.setattr("pymw_server.stock.assimilator.upkeep.time", clock)
    trigger, log = project.home.folder / "reread_db", io.StringIO()
    theirs = project.insert("app", name="theirs")

    def empties_the_feeder(upkeep: Upkeep) -> bool:
        clock.now += 60
        trigger.unlink(missing_ok=True)
        upkeep.work()
        return trigger.exists()

    def cancel(name: str) -> None:
        project.database.change(
            "UPDATE workunit SET error_mask = 16, assimilate_state = %s WHERE name = %s",
            (assimilate_state, name),
        )

    project.insert("workunit", name="pymw_a_0", appid=project.app)
    project.insert("workunit", name="their_job", appid=theirs)
    with closing(Upkeep(project.home, Log(log), is_first=True)) as upkeep:
        assert not empties_the_feeder(upkeep)
        cancel("their_job")
        if is_new:
            project.database.change("UPDATE workunit SET assimilate_state = 2 WHERE name = 'pymw_a_0'")
        assert not empties_the_feeder(upkeep)
        if is_new:  # it comes and goes between two turns
            project.insert("workunit", name="pymw_a_1", appid=project.app)
        cancel("pymw_a_1" if is_new else "pymw_a_0")
        assert [empties_the_feeder(upkeep) for _ in range(4)] == [True, True, True, False]
    assert not log.getvalue()


def test_a_job_that_is_cancelled_by_url_reaches_the_transitioner(project: StockProject) -> None:
    """BOINC's abort_workunit sets only the error mask, and no output is deleted before a transition."""
    theirs, later = project.insert("app", name="theirs"), int(time.time()) + 10 * 86_400
    for name, app, mask in ("cancelled", project.app, 16), ("open", project.app, 0), ("theirs", theirs, 16):
        project.insert("workunit", name=name, appid=app, error_mask=mask, transition_time=later)
    look_after(project)
    due = project.database.rows("SELECT name FROM workunit WHERE transition_time <= UNIX_TIMESTAMP()")
    assert due == [("cancelled",)]


def test_a_job_behind_cancelled_ones_that_the_feeder_has_read_ahead_gets_a_slot(
    project: StockProject, backend: ServerBackend, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw_server.stock.assimilator.upkeep._REREAD_SECONDS", 0.0)
    rows = [{"name": f"pymw_huge_{number}", "appid": project.app} for number in range(200)]
    project.insert_all("workunit", [{**row, "rsc_memory_bound": 1e12} for row in rows])
    look_after(project)
    with (
        closing(FakeServer(project.home, tmp_path / "volunteers", 0)) as server,
        closing(Upkeep(project.home, Log(io.StringIO()), is_first=True)) as upkeep,
    ):
        wait_for(lambda: len(server.jobs_in_feeder()) == 100, "a full feeder", 60, str)
        backend.cancel([row["name"] for row in rows])
        submit(backend, "pymw_small", [])

        def is_offered() -> bool:
            upkeep.work()
            return server.jobs_in_feeder() == ["pymw_small_0"]

        wait_for(is_offered, "a slot for the small job", 60, str)


def test_jobs_that_idle_computers_do_not_get_are_noticed(
    project: StockProject, backend: ServerBackend
) -> None:
    submit(backend, "pymw_a", [])
    attach(project, LINUX)
    look_after(project)
    assert not feeder.jam(project.home, project.database).stuck
    project.database.change("UPDATE result SET mod_time = NOW() - INTERVAL 5 MINUTE")
    assert "keeps rejecting" in feeder.jam(project.home, project.database).stuck["pymw_a_0"]
    ((workunit,),) = project.database.rows("SELECT id FROM workunit")
    project.insert("result", name="first", workunitid=workunit, server_state=5, hostid=1)
    assert "needs another computer" in feeder.jam(project.home, project.database).stuck["pymw_a_0"]


def test_plan_classes_that_other_applications_have_lost_are_noticed(project: StockProject) -> None:
    project.insert("app_version", appid=project.insert("app", name="theirs"), plan_class="mt")
    assert not feeder.lost_classes(project.home, project.database)
    plan_classes.add(project.home.folder, {})
    assert feeder.lost_classes(project.home, project.database) == [("theirs", "mt")]
    plan_classes.add(project.home.folder, {"mt": {}})
    assert not feeder.lost_classes(project.home, project.database)


def test_programs_learn_of_every_lost_plan_class(project: StockProject, backend: ServerBackend) -> None:
    theirs = project.insert("app", name="theirs")
    project.insert_all("app_version", [{"appid": theirs, "plan_class": name} for name in ("sse3", "vbox64")])
    plan_classes.add(project.home.folder, {})
    look_after(project)
    reason = backend._explained({"pymw_a_0": Reason("queue", "")})["pymw_a_0"]
    assert "lacks the plan classes sse3, vbox64, so those versions of theirs are never sent" in reason.text


def add_variants(project: StockProject) -> Path:
    """Write what PyMW 1.1.0 has written for a job with a layer for Linux."""
    info, reference = documents.describe(project.home, stage(project, b"layer"), LINUX)
    folder = project.home.folder / old_variants.FOLDER / VARIANTS
    (folder / f"pymw_on_{LINUX}").mkdir(parents=True)
    variant = {"file_infos": info, "file_refs": reference}
    (folder / f"pymw_on_{LINUX}" / "variant.json").write_text(json.dumps(variant))
    (folder / "desc.json").write_text("{}")
    (folder.parent / "theirs").mkdir()
    plan_classes.add(project.home.folder, {f"pymw_on_{LINUX}": {"os_regex": "libc"}})
    facts = json.loads(project.home.facts.read_bytes())
    project.home.facts.write_text(json.dumps({**facts, "variants": True}))
    add_old_job(project, "pymw_old_1")
    return folder


def add_old_job(project: StockProject, name: str) -> None:
    document = f"<workunit>\n<buda_app_name>{VARIANTS}</buda_app_name>\n</workunit>"
    project.insert("workunit", name=name, appid=project.app, xml_doc=document)


def test_the_plan_classes_of_variants_go_with_their_file(project: StockProject) -> None:
    folder = add_variants(project)
    assert old_variants.are_present(project.home)
    old_variants.remove(project.home, project.database)
    assert not old_variants.are_present(project.home)
    assert [path.name for path in folder.parent.iterdir()] == ["theirs"]
    assert not (project.home.folder / plan_classes.NAME).exists()


def test_jobs_with_variants_keep_their_layers(project: StockProject) -> None:
    offer_layers(project)
    attach(project, LINUX)
    plan_classes.add(project.home.folder, {"mt": {}})
    folder = add_variants(project)
    add_old_job(project, "pymw_old_2")
    old_variants.remove(project.home, project.database)
    assert not folder.exists()
    look_after(project)
    assert bound(project) == [(f"pymw_on_{LINUX}", [LINUX])] * 2
    assert not project.database.rows("SELECT id FROM workunit WHERE LOCATE('buda', xml_doc)")
    text = (project.home.folder / plan_classes.NAME).read_text()
    assert "<name>mt<" in text and "pymw" not in text


VALUES = st.recursive(
    st.none() | st.integers() | st.floats() | st.text(max_size=5) | st.just("../a"),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.text(max_size=3), inner, max_size=2),
    max_leaves=4,
)


@given(VALUES, st.randoms(use_true_random=False))
def test_damaged_lists_and_statuses_do_no_harm(value: object, chance: random.Random) -> None:
    listing = json.loads(LayerList("pymw", {LINUX: (ListedLayer("a", "b", ("c",)),)}).data())
    status = json.loads(project_status.Status(stuck={"a": "b"}).data())
    for part in (chance.choice([listing, listing["platforms"], listing["platforms"][LINUX][0]]), status):
        part[chance.choice(sorted(part))] = value
    assert "Cc" not in map(unicodedata.category, project_status.parse(json.dumps(status).encode()).problem)
    try:
        read = layer_list.parse(json.dumps(listing).encode())
    except ValueError:
        return
    layers = [layer for layers in read.platforms.values() for layer in layers]
    assert all(
        job_names.is_name(name) for each in layers for name in (each.file, each.logical_name, *each.pieces)
    )


def test_a_task_without_layers_goes_only_to_the_platforms_that_it_allows_or_that_address_its_memory(
    project: StockProject, backend: ServerBackend
) -> None:
    for platform in HOSTS:
        attach(project, platform)
    limits = PlatformLimits(backend)
    assert limits.of(Options(), 2 * 10**9) == ()
    assert limits.of(Options(), 4 * 10**9) == (LINUX,)
    demand = Demand(platforms=limits.of(Options(platforms="windows"), 10**8))
    job = Job("", backend.stage(b"code", "pymw_a"), b"x", "", demand)
    backend.submit([replace(job, name=f"pymw_a_{number}") for number in range(9)], "pymw_a")
    look_after(project)
    assert bound(project) == [(f"pymw_on_{WINDOWS}", [])] * 2
    assert set(backend.attended_platforms()) == set(HOSTS)
    with pytest.raises(pymw.InterfaceError, match="allows only macos, and the project has no app version"):
        limits.of(Options(platforms="macos"), 10**8)


def test_a_project_without_applications_for_platforms_says_that_it_cannot_choose(
    project: StockProject, caplog: pytest.LogCaptureFixture
) -> None:
    Facts("pymw", (), 1, targets=tuple(map(Target, HOSTS))).write(project.home.facts)
    with closing(ServerBackend(project.home)) as backend:
        limits = PlatformLimits(backend)
        with pytest.raises(pymw.InterfaceError, match=r"cannot keep tasks to platforms=: run `pymw_setup"):
            limits.of(Options(platforms="linux"), 10**8)
        assert limits.of(Options(platforms=["linux", "windows"]), 10**8) == ()
        assert limits.of(Options(), 4 * 10**9) == ()
    assert "cannot address, but the project may send it to one" in caplog.text
