"""Which computers get the calls with shared_disk=True, and who removes their checkpoints."""

import importlib
import re
import shutil
import time
from contextlib import closing, nullcontext
from pathlib import Path

import pymw
import pytest
from pymw.errors import InterfaceError, RunError
from pymw.runs import again
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database, shared_disks
from pymw_server.embedded.validation import deadlines

from tests.embedded import command
from tests.embedded.fake_volunteer import PLATFORM
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("running")]

SHARING = (PLATFORM, shared_disks.PLATFORM)
UNSEEN = "2026-01-01 10:00:00 (1): it does not see /ada/study\npymw unloadable: unshared\n"


def tidy(project: Project, later: float) -> None:
    with closing(database.connect(Layout(project.folder).database)) as db, db:
        deadlines.tidy(db, project.settings, 1e9, time.time() + later)


def test_only_a_computer_with_the_permission_gets_such_a_job(project: Project, submit, new_client) -> None:
    submit("study_1", shared_disk="home")
    assert not new_client().ask().tasks()
    assert "join-script --shared-disk" in project.reasons(["study_1"])["study_1"].text
    submit("study_2")
    assert len(new_client(platforms=SHARING, ncpus=4).ask().tasks()) == 2


def test_a_computer_without_the_disk_gets_no_more_and_fails_nothing(
    project: Project, submit, new_client
) -> None:
    submit("study_1", shared_disk="home", max_total_results=1)
    for _ in range(3):
        desk = new_client(platforms=SHARING, ncpus=4)
        (task,) = desk.ask().tasks()
        desk.fail(task.name, 206, UNSEEN)
        assert not desk.ask().tasks()
    tidy(project, later=30 * 86_400)
    submit("study_2", shared_disk="home")
    submit("study_3", shared_disk="scratch")
    assert [task.name for task in desk.ask().tasks()] == ["study_3_0"]
    reason = project.reasons(["study_2"])["study_2"]
    assert reason.is_fixable and reason.text.endswith("it does not see /ada/study")
    assert len(new_client(platforms=SHARING, ncpus=4).ask().tasks()) == 2


def test_a_call_that_cannot_be_loaded_does_not_wait_for_volunteers(
    project: Project, submit, new_client
) -> None:
    submit("study_1", shared_disk="home")
    new_client().ask()
    node = new_client(platforms=SHARING)
    node.fail(node.ask().tasks()[0].name, 206)
    node.ask()
    tidy(project, later=0)
    assert project.newest()


@pytest.mark.parametrize("shared_disk", [False, True])
def test_the_project_knows_that_such_a_call_has_effects(
    project: Project, tmp_path: Path, shared_disk
) -> None:
    """So it neither copies the call nor repeats it early, which would write the user's files twice."""
    with pymw.Master(
        pymw.BOINCInterface(project.folder), run=tmp_path / "run", shared_disk=shared_disk
    ) as master:
        future = master.submit(abs, -1)
        wait_for(lambda: project.counts().workunits, "the job")
        with closing(database.connect(Layout(project.folder).database)) as db:
            (has_effects,) = db.execute("SELECT network FROM workunit").fetchone()
        future.cancel()
    assert has_effects == shared_disk


def test_a_quorum_is_refused(project: Project, tmp_path: Path) -> None:
    interface = pymw.BOINCInterface(project.folder)
    interface.set_boinc_args(min_quorum=2)
    with (
        pymw.Master(interface, run=tmp_path / "run", shared_disk=True) as master,
        pytest.raises(InterfaceError, match="with a quorum"),
    ):
        master.submit(abs, 1).result(60)


def test_an_unsigned_project_gets_no_such_script(project: Project) -> None:
    assert "needs signed tasks" in command.run("join-script", project.folder, "--shared-disk", status=2)


def test_checkpoints_last_until_their_call_is_cancelled(project: Project, new_client, tmp_path: Path) -> None:
    run = tmp_path / "run"

    def start() -> tuple[pymw.Master, list[pymw.Future], list[Path]]:
        master = pymw.Master("boinc", project=project.folder, run=run, shared_disk=True, max_error_results=0)
        futures = [master.submit(abs, 1) for _ in range(3)]
        wait_for(lambda: master.status()["interface"]["jobs"] == 3, "the jobs")
        return master, futures, [run / "checkpoints" / future.checkpoints for future in futures]

    master, (failed, _, cancelled), folders = start()
    for folder in folders:
        assert re.fullmatch("[0-9a-f]{32}", folder.name)
        folder.mkdir()
    node = new_client(platforms=SHARING)
    node.fail(wait_for(lambda: node.ask().tasks(), "a job")[0].name, 195)
    node.ask(0)
    assert failed.exception(60) and cancelled.cancel()
    assert [folder.exists() for folder in folders] == [True, True, False]
    folders[2].mkdir()  # its attempt has not noticed yet
    master.detach()
    assert [folder.exists() for folder in folders] == [True, True, False]

    master, _, later = start()
    master.detach()
    assert later[:2] == folders[:2] and later[2] != folders[2]
    again.withdraw(run, {})
    assert not list((run / "checkpoints").iterdir())


def test_only_sandboxed_calls_get_a_packages_data(project: Project, tmp_path: Path, monkeypatch) -> None:
    package = tmp_path / "with_field"
    package.mkdir()
    (package / "__init__.py").write_text("def name():\n    return 'field.txt'\n")
    (package / "field.txt").write_text("amber")
    monkeypatch.syspath_prepend(tmp_path)
    function = importlib.import_module(package.name).name

    def is_published() -> bool:
        files = filter(Path.is_file, (project.folder / "download").rglob("*"))
        return any(b"with_field/field.txt" in file.read_bytes() for file in files)

    with pymw.Master("boinc", project=project.folder) as master:
        master.options(shared_disk=True).submit(function)
        wait_for(lambda: project.counts().results_unsent == 1, "the first job")
        assert not is_published()
        master.submit(function)
        wait_for(lambda: project.counts().results_unsent == 2, "the second job")
        assert is_published()
        master.cancel()


@pytest.mark.parametrize("change", [None, "directory", "copy"])
def test_pymw_retry_runs_no_call_in_another_place(
    change: str | None, project: Project, new_client, tmp_path: Path, monkeypatch
) -> None:
    run, node = tmp_path / "run", new_client(platforms=SHARING)
    with pymw.Master(
        "boinc", project=project.folder, run=run, shared_disk=True, max_error_results=0
    ) as master:
        failed = master.submit(abs, 1)
        node.fail(wait_for(lambda: node.ask().tasks(), "a job")[0].name, 195)
        node.ask(0)
        assert failed.exception(60)
        if change == "directory":
            monkeypatch.chdir(run)
        master.submit(abs, 2).cancel()
    if change == "copy":
        run = shutil.copytree(run, tmp_path / "copy")
    refusal = pytest.raises(RunError, match="start its program again") if change else nullcontext()
    with closing(again.Again(again.interface_of(run, {}), run)) as retry, refusal:
        (task,) = retry.submit_failed()
        assert task.cancel() and task.options.place == failed.options.place


def test_a_new_computer_gets_no_queue_that_would_end_its_stays(submit, new_client) -> None:
    """In a second study, the project knows that the calls are short."""
    for number in range(10):
        submit(f"study_{number}", shared_disk="home", rsc_fpops_est=1e8)
    assert len(new_client(platforms=SHARING, ncpus=2).ask(seconds=50_000).tasks()) == 2
