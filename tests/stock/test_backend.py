"""Submitting to a stock project, on a real database, with a fake create_work: jobs, files, and templates."""

from __future__ import annotations

import math
import re
import threading
from typing import Any

import pymw
import pytest
from pymw.boinc.protocol.backend import FinishedJob
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS
from pymw.boinc.protocol.project_facts import Facts
from pymw.errors import ProjectError
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.task_folder import TaskFolder, line_of

from tests.stock import create_work_facts
from tests.stock.stock_project import StockProject
from tests.stock.submitting import BATCH, OTHER, arguments_of, files_in_download, job
from tests.support.waiting import wait_for


def half(number: float) -> float:
    return number / 2


# Submission.


def test_the_fake_create_work_behaves_like_the_real_one(project: StockProject) -> None:
    create_work_facts.check(project.home, project.database)


def test_a_job_is_created_with_its_files_and_requirements(
    project: StockProject, backend: ServerBackend
) -> None:
    asked = Demand(
        target_nresults=3, min_quorum=2, max_nbytes=1000, delay_bound=3600.9, seconds=60, memory=5, disk=7
    )
    hard = 'it\'s "quoted" \\ <a> & ä€'
    backend.submit([job(backend, command_line=hard, demand=asked)], BATCH)
    columns = (
        "name, target_nresults, min_quorum, max_total_results, max_error_results, max_success_results,"
        " delay_bound, rsc_disk_bound, rsc_memory_bound, rsc_fpops_est, batch, result_template_file, xml_doc"
    )
    (row,) = project.database.rows(f"SELECT {columns} FROM workunit")
    assert row[:11] == (f"{BATCH}_1", 3, 2, 10, 2, 10, 3600, 7 + 4000, 5, 60 * TYPICAL_FPOPS, 0)
    template = (project.home.folder / row[11]).read_text()
    assert len(row[11]) <= 63 and re.findall("<max_nbytes>(.*)</max_nbytes>", template) == ["1000", "4194304"]
    assert "\n<result>\n" in template and "\n<file_info>\n" in template
    assert b"&#39;s" in row[12]
    assert re.search(rb"<sticky/>\s*<sticky_lifetime>1209600<.*\s*<no_delete/>", row[12])
    assert arguments_of(project, f"{BATCH}_1").read_bytes() == b"given"
    assert arguments_of(project, f"{BATCH}_1").stat().st_mode & 0o777 == 0o644


@pytest.mark.parametrize(
    ("lifetime", "sticky"), [(900, b"<sticky/><sticky_lifetime>900</sticky_lifetime>"), (0, b"")]
)
def test_large_data_have_their_own_lifetime_and_stay_until_all_batches_have_released_them(
    project: StockProject, backend: ServerBackend, lifetime: int, sticky: bytes
) -> None:
    (name,) = {backend.stage_blobs(b"weights", batch) for batch in (BATCH, OTHER)}
    backend.submit([job(backend, data=(name,), lifetimes={name: lifetime})], BATCH)
    ((document,),) = project.database.rows("SELECT xml_doc FROM workunit")
    *_, info = re.findall(rb"<file_info>.*?</file_info>", b"".join(document.split()))
    assert sticky + b"<no_delete/>" in info and (b"<sticky/>" in info) == bool(lifetime)
    backend.release_blobs([name], BATCH)
    assert name in files_in_download(project)
    backend.release_blobs([name], OTHER)
    assert name not in files_in_download(project)


def test_resubmitting_skips_existing_jobs(project: StockProject, backend: ServerBackend) -> None:
    backend.submit([job(backend, 1)], BATCH)
    backend.submit([job(backend, number, arguments=b"new") for number in (1, 2)], BATCH)
    assert set(project.states()) == {f"{BATCH}_1", f"{BATCH}_2"}
    assert arguments_of(project, f"{BATCH}_1").read_bytes() == b"given"


def test_templates_are_written_once_for_a_kind(project: StockProject, backend: ServerBackend) -> None:
    folder = project.home.folder / "templates"
    backend.submit([job(backend, number) for number in range(5)], BATCH)
    first = {path: path.stat().st_ino for path in folder.iterdir()}
    assert len(first) == 2
    again = ServerBackend(project.home)
    again.submit([job(again, 7)], BATCH)
    again.submit([job(again, 8, demand=Demand(max_nbytes=5))], BATCH)
    again.close()
    assert len(list(folder.iterdir())) == 4
    assert {path: path.stat().st_ino for path in first} == first


def test_many_jobs_come_through_in_several_statements(project: StockProject, backend: ServerBackend) -> None:
    backend.submit([job(backend, number) for number in range(3000)], BATCH)
    assert len(project.states()) == 3000


def test_a_refusal_of_create_work_is_reported_and_leaves_no_file(
    project: StockProject, backend: ServerBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw_server.stock.tools.escape_command_line", str)
    with pytest.raises(ProjectError, match=r"made no workunit pymw_0123456789ab_1: .*SQL syntax"):
        backend.submit([job(backend, command_line="it's")], BATCH)
    assert project.states() == {}
    assert not arguments_of(project, f"{BATCH}_1").exists()


def test_a_status_0_without_a_workunit_is_an_error(project: StockProject, backend: ServerBackend) -> None:
    backend.submit([job(backend)], BATCH)
    for path in (project.home.folder / "templates").glob("*_out"):
        path.unlink()
    with pytest.raises(ProjectError, match=r"made no workunit pymw_0123456789ab_2: .*doesn't exist"):
        backend.submit([job(backend, 2)], BATCH)


def test_the_files_of_a_program_killed_while_it_submitted_are_removed(
    project: StockProject, backend: ServerBackend
) -> None:
    jobs = [job(backend, number) for number in range(20)]
    backend._staging.arguments(jobs, BATCH)  # and then it was killed
    assert len(files_in_download(project)) == 21
    later = ServerBackend(project.home)
    assert later.existing_jobs([each.name for each in jobs]) == set()
    later.forget(BATCH)
    later.close()
    assert files_in_download(project) == []


# Code bundles.


def test_a_bundle_is_removed_with_the_last_batch_that_needs_it(
    project: StockProject, backend: ServerBackend
) -> None:
    names = {backend.stage(b"code", batch) for batch in (BATCH, OTHER, BATCH)}
    (name,) = names
    path = project.home.in_download(name)
    assert path.read_bytes() == b"code" and path.stat().st_mode & 0o777 == 0o644
    backend.forget(BATCH)
    assert path.exists()
    backend.forget(OTHER)
    assert not path.exists() and list(project.task_dir.glob("[!.]*")) == []


def test_a_bundle_that_is_damaged_or_gone_is_staged_again(
    project: StockProject, backend: ServerBackend
) -> None:
    path = project.home.in_download(backend.stage(b"code", BATCH))
    path.write_bytes(b"co")
    backend.stage(b"code", OTHER)
    assert path.read_bytes() == b"code"


def test_bundles_are_not_removed_while_others_stage_them(project: StockProject) -> None:
    backends = [ServerBackend(project.home) for _ in range(4)]
    wrong = list[str]()

    def live(number: int) -> None:
        for turn in range(40):
            batch = f"pymw_{number:06}{turn:06}"
            path = project.home.in_download(backends[number].stage(b"shared", batch))
            if not path.exists():
                wrong.append(batch)
            backends[number].forget(batch)

    threads = [threading.Thread(target=live, args=(number,)) for number in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for each in backends:
        each.close()
    assert wrong == [] and files_in_download(project) == []


def test_the_next_program_completes_an_interrupted_removal(
    project: StockProject, backend: ServerBackend
) -> None:
    path = project.home.in_download(backend.stage(b"code", BATCH))
    (project.task_dir / BATCH).rename(project.task_dir / f".removed-{BATCH}")
    backend.stage(b"other", OTHER)
    backend.forget(OTHER)
    assert not path.exists() and list(project.task_dir.iterdir()) == [project.task_dir / ".lock"]


@pytest.mark.parametrize(("agreement", "option"), [(pymw.Close(), "agreement"), ("alike", "alike")])
def test_an_agreement_that_the_project_does_not_offer_is_refused_at_once(
    project: StockProject, agreement: Any, option: str
) -> None:
    with pymw.Master(BOINCInterface(project.home.folder)) as master:
        future = master.options(agreement=agreement).submit(math.sqrt, 4)
        with pytest.raises(pymw.InterfaceError, match=f"--upgrade --unsigned --{option} --restart"):
            future.result(20)


@pytest.mark.parametrize(
    ("offered", "runtime", "words"),
    [
        ("", "wasi", "--upgrade --unsigned --runtime wasi --restart on its server"),
        ("wasi", "", 'all tasks of this project run in PyMW\'s own Python: set runtime="wasi"'),
    ],
)
def test_a_task_for_which_volunteers_have_no_app_version_is_refused_at_once(
    project: StockProject, offered: str, runtime: str, words: str
) -> None:
    """A stock server would give it to the others."""
    Facts("pymw", (), 1, runtimes=(offered,)).write(project.home.facts)
    with pymw.Master(BOINCInterface(project.home.folder), runtime=runtime) as master:
        with pytest.raises(pymw.InterfaceError, match=words):
            master.submit(half, 4).result(20)
        accepted = master.options(runtime=offered).submit(half, 4)
        wait_for(lambda: project.database.rows("SELECT 1 FROM workunit") or accepted.done())
        assert not accepted.done()
        master.shutdown(cancel_futures=True)


def test_a_program_leaves_nothing_behind(project: StockProject) -> None:
    with pymw.Master(BOINCInterface(project.home.folder)) as master:
        master.submit(math.sqrt, 4)
        wait_for(lambda: project.database.rows("SELECT 1 FROM workunit"))
        assert any("bundle" in name for name in files_in_download(project))
        master.shutdown(cancel_futures=True)
    assert [path.name for path in project.task_dir.iterdir()] == [".lock"]
    assert not [name for name in files_in_download(project) if "bundle" in name]


def test_the_files_of_a_collected_job_leave_the_task_directory(
    project: StockProject, backend: ServerBackend
) -> None:
    batch = TaskFolder(project.task_dir).create(BATCH)
    collected, other = f"{BATCH}_1", f"{BATCH}_2"
    for name in (collected, other):
        result, log = batch.file(name, ".result"), batch.file(name, ".log")
        result.write_bytes(b"value")
        log.write_bytes(b"log")
        batch.record([line_of(FinishedJob(name, result, log))])
    assert backend.release_jobs([collected]) == [collected]
    assert {path.name for path in batch.folder.glob(f"{BATCH}_*")} == {f"{other}.log", f"{other}.result"}
    assert [each.is_removed for each in backend.finished_jobs([collected, other])] == [True, False]
