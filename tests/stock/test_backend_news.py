"""A stock project's backend reports on its jobs: news, jobs of a killed program, opening, warnings."""

from __future__ import annotations

import dataclasses
import shutil
import socket
import subprocess
import threading
import time

import pymw
import pytest
from pymw.boinc.protocol.backend import FinishedJob
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.project_facts import Facts
from pymw.errors import InterfaceError, ProjectError
from pymw.interfaces.boinc import BOINCInterface, Manager, backends
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.home import ServerHome
from pymw_server.stock.task_folder import TaskFolder, line_of
from pymw_worker.formats import outcome
from pymw_worker.pickling import values

from tests.stock.stock_project import StockProject
from tests.stock.submitting import BATCH, OTHER, files_in_download, job
from tests.support.waiting import wait_for

# News.


def end(project: StockProject, name: str, batch: str = BATCH, done: bool = True) -> FinishedJob:
    """End a job as the assimilator does."""
    ended = FinishedJob(name, reason="it was cancelled", cancelled=True)
    TaskFolder(project.task_dir).batch(batch).record([line_of(ended)])
    if done:
        project.database.change("UPDATE workunit SET assimilate_state = 2 WHERE name = %s", (name,))
    return ended


def test_poll_waits_for_finished_jobs_and_returns_each_once(
    project: StockProject, backend: ServerBackend
) -> None:
    backend.submit([job(backend, number) for number in range(2)], BATCH)
    start = time.monotonic()
    assert backend.poll(0.3) == []
    assert time.monotonic() - start >= 0.3
    first = end(project, f"{BATCH}_0")
    assert backend.poll(5) == [first]
    timer = threading.Timer(0.3, end, (project, f"{BATCH}_1"))
    timer.start()
    start = time.monotonic()
    assert [each.name for each in backend.poll(60)] == [f"{BATCH}_1"]
    assert time.monotonic() - start < 30
    timer.join()
    assert backend.poll(0) == []


def test_the_jobs_of_a_killed_program_are_found_as_they_are(
    project: StockProject, backend: ServerBackend
) -> None:
    names = [f"{BATCH}_{number}" for number in range(5)]
    backend.submit([job(backend, number) for number in range(4)], BATCH)
    backend.cancel([names[1]])
    ok = FinishedJob(names[2], result=project.task_dir / BATCH / f"{names[2]}.result", by={"host": "3"})
    (project.task_dir / BATCH / f"{names[2]}.result").write_bytes(b"value")
    TaskFolder(project.task_dir).batch(BATCH).record([line_of(ok)])
    project.database.change("DELETE FROM workunit WHERE name = %s", (names[2],))  # BOINC's db_purge
    # Its line went elsewhere, so its outcome is lost.
    project.database.change("UPDATE workunit SET assimilate_state = 2 WHERE name = %s", (names[3],))
    later = ServerBackend(project.home)
    assert later.existing_jobs(names) == {names[0], names[2]}
    assert later.finished_jobs(names) == [ok]
    end(project, names[0])
    assert names[0] in [each.name for each in later.poll(5)], "the batch is watched"
    later.close()


def test_a_forgotten_batch_is_unknown(project: StockProject, backend: ServerBackend) -> None:
    backend.submit([job(backend)], BATCH)
    backend.forget(BATCH)
    assert backend.existing_jobs([f"{BATCH}_1"]) == set()
    assert backend.poll(0) == []


def test_results_that_went_to_another_folder_are_reported(
    project: StockProject, backend: ServerBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw_server.stock.backend._CHECK", 0.0)
    backend.submit([job(backend, number) for number in range(3)], BATCH)
    backend.poll(0)
    project.database.change("UPDATE workunit SET assimilate_state = 2 WHERE name = %s", (f"{BATCH}_1",))
    heard = end(project, f"{BATCH}_0")
    backend._next_check = 0.0
    found = {each.name: each for each in backend.poll(0) + backend.poll(0)}
    assert found.pop(f"{BATCH}_0") == heard
    assert list(found) == [f"{BATCH}_1"] and "put nothing into" in found[f"{BATCH}_1"].reason


def test_jobs_that_the_project_has_deleted_are_reported(
    project: StockProject, backend: ServerBackend
) -> None:
    """Their program may have slept while they were purged."""
    backend.submit([job(backend, number) for number in range(2)], BATCH)
    project.database.change("DELETE FROM workunit WHERE name = %s", (f"{BATCH}_1",))
    backend._next_check = 0.0
    (lost,) = backend.poll(0)
    assert lost.name == f"{BATCH}_1" and "put nothing into" in lost.reason
    backend._next_check = 0.0
    assert backend.poll(0) == []


def test_a_task_folder_that_is_away_is_waited_for(
    project: StockProject, backend: ServerBackend, caplog: pytest.LogCaptureFixture
) -> None:
    """No task fails, no job is taken for lost, and nothing is written where the file system belongs."""
    away = project.task_dir.with_name("away")
    with pymw.Master(BOINCInterface(project.home.folder)) as master:
        first = master.submit(abs, -1)
        wait_for(project.states, "the first job", 60, str)
        (name,) = project.states()
        project.task_dir.rename(away)
        project.task_dir.mkdir()
        result = away / name.rpartition("_")[0] / f"{name}.result"
        outcome.write(str(result), outcome.VALUE, value_bytes=values.dumps(1))
        TaskFolder(away).batch(batch_of(name)).record([line_of(FinishedJob(name, result=result))])
        project.database.change("UPDATE workunit SET assimilate_state = 2")
        wait_for(lambda: "tasks wait until this changes" in caplog.text, "the warning", 60, str)
        second = master.submit(abs, -2)
        assert not first.done() and list(project.task_dir.iterdir()) == []
        project.task_dir.rmdir()
        away.rename(project.task_dir)
        assert first.result(60) == 1
        wait_for(lambda: len(project.states()) == 2, "the second job", 60, str)
        assert not second.done()
        master.shutdown(cancel_futures=True)
    assert caplog.text.count("tasks wait until this changes") == 1


def test_a_program_refuses_a_task_folder_that_setup_has_replaced(
    project: StockProject, backend: ServerBackend
) -> None:
    """pymw_setup has changed the folder after the program had opened the project."""
    config = project.home.folder / "config.xml"
    text = config.read_text()
    config.write_text(text.replace(str(project.task_dir), "/another/folder"))
    with pytest.raises(ProjectError, match="have gone to /another/folder since pymw_setup was run"):
        backend.stage(b"code", BATCH)
    config.write_text(text)
    backend.submit([job(backend)], BATCH)


def test_a_batch_whose_folder_is_gone_ends_the_program(project: StockProject, backend: ServerBackend) -> None:
    backend.submit([job(backend)], BATCH)
    (project.task_dir / BATCH).rename(project.task_dir / "moved")
    with pytest.raises(ProjectError, match=f"{BATCH} is gone"):
        backend.poll(5)


# Opening.


def test_the_keys_and_the_quorum_are_those_of_pymw_setup(project: StockProject) -> None:
    Facts("pymw", ("ab" * 32,), 3).write(project.home.facts)
    backend = ServerBackend(project.home)
    assert backend.task_keys() == ((b"\xab" * 32,), None)
    assert (backend.demand().min_quorum, backend.demand().target_nresults) == (3, 3)
    backend.close()


def test_a_stock_project_is_known_by_its_config_xml(project: StockProject) -> None:
    opened = backends.open_backend(project.home.folder, None)
    assert isinstance(opened, ServerBackend)
    opened.close()
    with pytest.raises(InterfaceError, match="pymw_setup adds application versions"):
        backends.open_backend(project.home.folder, "apps")


@pytest.mark.parametrize(
    ("spoil", "words"),
    [
        (lambda project: (project.home.folder / "bin" / "create_work").unlink(), "create_work is missing"),
        (lambda project: project.home.facts.unlink(), "pymw_tasks` in this project first"),
        (
            lambda project: shutil.rmtree(project.task_dir),
            "tasks is not a directory that pymw_setup has made",
        ),
        (lambda project: project.database.change("DELETE FROM app"), "has no application pymw"),
        (lambda project: (project.home.folder / "templates").rmdir(), "templates is missing"),
    ],
)
def test_missing_parts_of_a_project_give_one_sentence(
    project: StockProject, spoil: object, words: str
) -> None:
    spoil(project)  # type: ignore[operator]
    with pytest.raises(ProjectError, match=words):
        ServerBackend(project.home)


def test_stopped_daemons_are_named_as_the_reason_for_waiting(project: StockProject) -> None:
    host = socket.gethostname().partition(".")[0]
    config = project.home.folder / "config.xml"
    config.write_text(config.read_text().replace("<host>host</host>", f"<host>{host}</host>"))
    backend = backends.open_backend(project.home.folder, None)
    assert isinstance(backend, ServerBackend)
    assert backend.status()["daemons"] == {"pymw_assimilator": False}
    (reason,) = backend.reasons(["job"]).values()
    assert reason.is_fixable and reason.text == (
        f"pymw_assimilator does not run: no results come until `{project.home.folder}/bin/start`"
    )
    validator = "<daemons><daemon><cmd>sample_trivial_validator --app pymw</cmd></daemon>"
    config.write_text(config.read_text().replace("<daemons>", validator))
    (reason,) = backend.reasons(["job"]).values()
    assert reason.text.startswith("pymw_assimilator, sample_trivial_validator does not run")
    config.write_text(config.read_text().replace(validator, "<daemons>"))
    pids, its_folder = (project.home.folder / f"{name}_{host}" for name in ("pid", "tmp"))
    pids.mkdir()
    its_folder.mkdir()
    with subprocess.Popen(["sleep", "100"], cwd=its_folder) as daemon:
        (pids / "pymw_assimilator.pid").write_text(str(daemon.pid))
        assert backend.status()["daemons"] == {"pymw_assimilator": True}
        daemon.kill()
    backend.close()


def test_a_quorum_with_the_trivial_validator_is_refused(project: StockProject) -> None:
    config = project.home.folder / "config.xml"
    trivial = "<cmd>sample_trivial_validator -d 3 --app {} --sleep_interval 1</cmd>"
    for app, refused in (("pymw", True), ("other", False)):
        text = config.read_text().replace("<daemons>", f"<daemons><daemon>{trivial.format(app)}</daemon>")
        (project.home.folder / "with").mkdir(exist_ok=True)
        (project.home.folder / "with" / "config.xml").write_text(text)
        home = dataclasses.replace(ServerHome.open(project.home.folder / "with"), folder=project.home.folder)
        backend = ServerBackend(home)
        asked = job(backend, demand=Demand(target_nresults=2, min_quorum=2))
        if refused:
            with pytest.raises(
                ProjectError, match=r"compares none: run `pymw_setup .* --quorum 2 --restart`"
            ):
                backend.submit([asked], BATCH)
        else:
            backend.submit([asked], BATCH)
        backend.close()


# What the original's Manager is for.


def test_batches_of_other_programs_can_be_listed_and_removed(
    project: StockProject, backend: ServerBackend
) -> None:
    backend.submit([job(backend, number) for number in range(3)], BATCH)
    backend.submit([job(backend, 1, OTHER)], OTHER)
    project.database.change("UPDATE workunit SET canonical_resultid = 9 WHERE name = %s", (f"{OTHER}_1",))
    with Manager(project.home.folder) as manager:
        assert manager.batches() == {
            BATCH: {"unsent": 3, "in_progress": 0, "done": 0, "failed": 0},
            OTHER: {"unsent": 0, "in_progress": 0, "done": 1, "failed": 0},
        }
        with pytest.raises(ProjectError, match=f"{BATCH} has 3 unfinished jobs"):
            manager.zero_batch(BATCH)
        manager.zero_batch(OTHER)
        manager.delete_batch(BATCH)
        assert manager.batches() == {}
        with pytest.raises(ProjectError, match=f"the project has no batch {BATCH}"):
            manager.delete_batch(BATCH)
    masks = dict(project.database.rows("SELECT name, error_mask FROM workunit"))
    assert masks == {**{f"{BATCH}_{number}": 16 for number in range(3)}, f"{OTHER}_1": 0}
    assert not [name for name in files_in_download(project) if "bundle" in name]


def test_a_batch_that_was_submitted_by_url_is_removed(project: StockProject, backend: ServerBackend) -> None:
    backend.submit([job(backend)], BATCH)
    shutil.rmtree(project.home.task_dir / BATCH)  # it has no folder on the server
    with Manager(project.home.folder) as manager:
        with pytest.raises(ProjectError, match=f"{BATCH} has 1 unfinished job,"):
            manager.zero_batch(BATCH)
        manager.delete_batch(BATCH)
    assert project.database.rows("SELECT error_mask FROM workunit") == [(16,)]


def test_results_that_differ_end_the_job_if_no_other_computer_comes(
    project: StockProject, backend: ServerBackend, caplog: pytest.LogCaptureFixture
) -> None:
    """Two computers have each job: the results of the second one differ, and that of the first is fine."""
    backend.submit([job(backend, number) for number in range(2)], BATCH)
    project.database.change("DELETE FROM result")
    rows = project.database.rows("SELECT id, name FROM workunit ORDER BY name")
    now = int(time.time())
    hosts = [project.insert("host", rpc_time=now) for _ in range(2)]
    for (workunit, _), validity in zip(rows, (0, 4), strict=True):
        for host in hosts:
            columns = {"workunitid": workunit, "hostid": host, "validate_state": validity}
            name = f"{workunit}_{host}"
            project.insert("result", name=name, server_state=5, outcome=1, create_time=now - 900, **columns)
        project.insert(
            "result", name=str(workunit), workunitid=workunit, server_state=2, create_time=now - 300
        )

    def masks() -> list[int]:
        backend._next_check = 0.0
        backend.poll(0)
        return [mask for (mask,) in project.database.rows("SELECT error_mask FROM workunit ORDER BY name")]

    assert masks() == [0, 0], "another computer may come"
    assert f"the results of 1 job differ, such as those of {BATCH}_1," in caplog.text
    project.database.change("UPDATE result SET create_time = %s WHERE server_state = 2", (now - 700,))
    third = project.insert("host", rpc_time=now)
    assert masks() == [0, 0], "there is one"
    project.database.change("UPDATE host SET rpc_time = 0 WHERE id = %s", (third,))
    assert masks() == [0, 4]
    assert caplog.text.count("such as those of") == 1


def test_reasons_for_waiting_come_from_the_database(project: StockProject, backend: ServerBackend) -> None:
    name = f"{BATCH}_1"

    def why() -> str:
        return backend.reasons([name])[name].text

    backend.submit([job(backend)], BATCH)
    assert why().startswith("no computer has attached to the project yet: install BOINC on one")
    now = int(time.time())
    host = project.insert("host", rpc_time=now - 7200)
    assert why().startswith("no computer has asked for 2 hours; ")
    project.database.change("UPDATE host SET rpc_time = %s", (now,))
    assert why() == "a computer gets it when it has room for it"
    (workunit,) = project.database.rows("SELECT id FROM workunit WHERE name = %s", (name,))[0]
    project.insert(
        "result", name=f"{name}_0", workunitid=workunit, server_state=4, hostid=host, report_deadline=now + 60
    )
    assert why().startswith(f"computer {host} has it; its deadline is ")
    project.database.change(
        "UPDATE result SET server_state = 5, outcome = 3, exit_status = 200, received_time = %s", (now,)
    )
    assert why() == f"computer {host} gave it back unstarted, as its clock is wrong: set that clock"
    project.database.change("UPDATE result SET exit_status = 1, stderr_out = 'No module named numpy'")
    assert why().startswith("every computer has failed it; it waits for another one; ")
    assert why().endswith("the last attempt failed: No module named numpy")
    project.database.change("UPDATE workunit SET min_quorum = 2")
    project.database.change("UPDATE result SET outcome = 1, exit_status = 0")
    columns = {"workunitid": workunit, "server_state": 5, "outcome": 1, "hostid": host + 1}
    second = project.insert("result", name=f"{name}_1", **columns)
    assert why() == "its results have come, and the project has yet to check them"
    project.database.change("UPDATE result SET validate_state = 1")  # the validator is not finished yet
    assert why() == "its results have come, and the project has yet to check them"
    project.database.change("UPDATE result SET validate_state = 0")
    project.database.change("DELETE FROM result WHERE id = %s", (second,))
    assert why() == (
        "waiting for a second computer to agree: every computer has had it; it waits for another one"
    )
