"""Layers on volunteers' disks and on the server's: counted once, removed by themselves, and replaced."""

import re
import shutil
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.remote import account_key
from pymw.cli.main import main
from pymw.files import data_files
from pymw_packager.releases import Release
from pymw_server.embedded import backend
from pymw_server.embedded.http import app
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_server.embedded.scheduling import work_choice
from pymw_server.embedded.validation import deadlines

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import PLATFORM, FakeVolunteer, Reply
from tests.embedded.site import Site, read
from tests.embedded.situations import tidy
from tests.support.packages import Packages
from tests.support.waiting import wait_for
from tests.worker.job import RETURN, Job

pytestmark = pytest.mark.slow

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
MB = 1_000_000
LAYER, TASK = 300 * MB, 1000 * MB


@pytest.fixture(autouse=True)
def _quick_rounds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(app, "TIDY_SECONDS", 0.1)
    monkeypatch.setattr(backend, "_LOOK_SECONDS", 0.0)
    monkeypatch.setattr("pymw.boinc.remote.backend._SWEEP", 0.0)


class Computer:
    """A client that keeps sticky files, and a worker that leaves a folder for each layer."""

    def __init__(self, client: FakeVolunteer, lent: int) -> None:
        self.client, self._lent = client, lent
        self.archives, self.folders = set[str](), set[str]()

    def ask(self) -> Reply:
        """Send a request, and delete and download files as the reply says."""
        self.client.disk_free = self._lent - LAYER * len(self.folders)
        listed = "".join(f"<file_info><name>{name}</name></file_info>\n" for name in self.archives)
        reply = self.client.ask(extra=listed)
        self.archives -= set(reply.values("delete_file_info"))
        self.archives |= {name for name in reply.names("file_info") if name.startswith("large_")}
        return reply

    def work(self) -> list[str]:
        """Ask and compute until the server wants nothing more; return the workunits."""
        done = list[str]()
        for _ in range(10):
            self.ask()
            for name, task in list(self.client.tasks.items()):
                self.folders = set(self.archives)
                done.append("tidy" if name.startswith("pymw_tidy_") else task.workunit)
                self.client.finish(name) if task.outputs else self.client.fail(name, 0)
        return done


def submit_with(project: Project, name: str, content: bytes, disk: int = TASK) -> str:
    """Submit a workunit with one layer; return the layer's file."""
    file = project.stage(content, "large")
    layer = Input(file, "pymw_layer_0", True, disk=LAYER)
    project.submit([Workunit(name=name, inputs=(layer,), disk_bound=disk + LAYER)])
    return file


@pytest.mark.parametrize(("nbytes", "at_once"), [(10, 6), (250, 4), (2000, 2)])
def test_a_computer_gets_few_tasks_with_large_input_in_advance(
    project: Project, new_client: NewClient, monkeypatch: pytest.MonkeyPatch, nbytes: int, at_once: int
) -> None:
    monkeypatch.setattr(work_choice, "_MAX_INPUT", 1000)
    shared = Input(project.stage(bytes(5000), "bundle"), "pymw_bundle", sticky=True)
    for number in range(6):
        own = Input(project.stage(bytes([number]) * nbytes, "arguments"), "pymw_arguments")
        project.submit([Workunit(name=f"photo{number}", inputs=(shared, own), rsc_fpops_est=1e10)])
    client = new_client()
    for _ in range(2):
        client.ask()
    assert len(client.tasks) == at_once
    for name in list(client.tasks):
        client.finish(name)
    assert len(client.ask().tasks()) == min(at_once, 6 - at_once)


def test_a_layer_that_a_computer_has_is_not_counted_twice(project: Project, new_client: NewClient) -> None:
    computer = Computer(new_client(), TASK + LAYER)
    for name in ("first", "second"):
        submit_with(project, name, b"numpy")
        assert computer.work() == [name]


def test_the_public_page_counts_the_packages_of_all_programs(
    project: Project, new_client: NewClient, site: Site
) -> None:
    def submit(name: str, *layers: tuple[int, tuple[str, ...]]) -> None:
        inputs = tuple(
            Input(project.stage(bytes(size * MB), "large"), f"pymw_layer_{size}", True, platforms, LAYER)
            for size, platforms in layers
        )
        project.submit([Workunit(name=name, batch=name, inputs=inputs)])

    submit("earlier", (1, ()), (4, (PLATFORM,)), (3, ("windows_x86_64",)))
    submit("later", (1, ()), (2, (PLATFORM,)))
    assert re.search(r" 7(\.0)?\sMB of packages", read(site, "/pymw/"))


def test_the_layer_that_was_used_longest_ago_makes_room(project: Project, new_client: NewClient) -> None:
    computer, files = Computer(new_client(), TASK + 2 * LAYER), {}
    for name, content in (("a", b"a"), ("b", b"b"), ("a_again", b"a")):
        files[content] = submit_with(project, name, content)
        assert computer.work() == [name]
    files[b"c"] = submit_with(project, "c", b"c")
    assert computer.work() == ["tidy", "c"]
    assert computer.folders == {files[b"a"], files[b"c"]}


@pytest.mark.parametrize(("days", "is_counted"), [(13, True), (15, False)])
def test_a_computer_that_is_never_idle_is_not_charged_for_expired_layers(
    project: Project, new_client: NewClient, days: int, is_counted: bool
) -> None:
    computer = Computer(new_client(), TASK + 9 * LAYER)
    old = submit_with(project, "old", b"old")
    assert computer.work() == ["old"]
    with closing(database.connect(Layout(project.folder).database)) as db:
        with db:
            db.execute("UPDATE host_file SET used = used - ?", (days * 86_400,))
        computer.archives.clear()
        new = submit_with(project, "new", b"new")
        assert len(computer.ask().tasks()) == 1
        files = {file for (file,) in db.execute("SELECT file FROM host_file")}
    assert files == ({old, new} if is_counted else {new})


def test_nothing_is_deleted_for_a_task_that_would_not_fit_anyway(
    project: Project, new_client: NewClient
) -> None:
    computer = Computer(new_client(), TASK + LAYER)
    kept = submit_with(project, "small", b"a")
    computer.work()
    submit_with(project, "huge", b"b", 2 * TASK)
    assert computer.work() == [] and computer.folders == {kept}


@pytest.mark.parametrize("obstacle", ["", "no new tasks", "an older worker"])
def test_an_idle_project_sends_one_tidying_task_when_an_archive_has_expired(
    project: Project, new_client: NewClient, monkeypatch: pytest.MonkeyPatch, obstacle: str
) -> None:
    computer = Computer(new_client(), 10 * TASK)
    submit_with(project, "job", b"a")
    assert computer.work() == ["job"]
    computer.archives.clear()
    computer.client.no_new_tasks = obstacle == "no new tasks"
    if obstacle == "an older worker":
        monkeypatch.setattr("pymw_packager.releases.CURRENT", Release(99, 0))
    computer.client.ask(lose=True)
    assert computer.work() == ([] if obstacle else ["tidy"])
    assert project.hosts()[0].errors == 0


def unloadable(message: str, kind: str) -> str:
    return f"2026-12-18 13:15:39 (42): {message}\npymw unloadable: {kind}\npymw exit status: 206"


@pytest.mark.parametrize(
    ("fault", "kind"),
    [
        ("is not the one that the code bundle names", "damaged"),
        ("is gone from this computer", "damaged"),
    ],
    ids=["other bytes", "a removed archive"],
)
def test_a_volunteer_s_damaged_layer_is_downloaded_again_once(
    project: Project, new_client: NewClient, fault: str, kind: str
) -> None:
    computer = Computer(new_client(), 10 * TASK)
    file = submit_with(project, "job", b"a")
    stderr = unloadable(f"the layer {file} {fault}", kind)
    computer.ask()
    computer.client.fail("job_0", 0, stderr)
    reply = computer.ask()
    assert reply.values("delete_file_info") == [file]
    assert "job" not in reply.values("wu_name"), "the client would keep the file for it"
    assert computer.ask().values("wu_name") == ["job"]
    computer.client.fail("job_1", 0, stderr)
    computer.work()
    tidy(project)
    assert project.finished(["job"])


def test_early_power_failures_fail_no_job_unless_they_never_end(
    project: Project, new_client: NewClient, submit: Submit, tmp_path: Path
) -> None:
    job = Job(tmp_path / "client", RETURN)
    with closing(job):
        (job.slot / "pymw_bundle").write_bytes(b"")
        job.run()
    damaged_download = unloadable("the code bundle is damaged", "damaged")
    client = new_client()
    submit()
    for number, stderr in enumerate([job.stderr(), damaged_download, *[job.stderr()] * 10]):
        assert client.ask().values("wu_name") == ["wu"]
        client.fail(f"wu_{number}", 0, stderr)
        client.ask(0)
        tidy(project)
    assert project.finished(["wu"])


def test_a_damaged_layer_stays_until_the_client_has_forgotten_all_of_its_tasks(
    project: Project, new_client: NewClient
) -> None:
    """A client no longer lists a file that it was told to delete, but keeps it while any task names it."""
    computer = Computer(new_client(ncpus=2), 10 * TASK)
    file = submit_with(project, "job", b"a")
    submit_with(project, "other", b"a")
    assert sorted(computer.ask().values("wu_name")) == ["job", "other"]
    computer.client.fail("job_0", 0, unloadable(f"the layer {file} is gone", "damaged"))
    assert computer.ask().values("delete_file_info") == [file]
    computer.client.finish("other_0")
    assert "job" not in computer.ask().values("wu_name"), "the client would keep the file for it"
    assert computer.ask().values("wu_name") == ["job"]


def test_submitting_again_replaces_the_server_s_damaged_file(project: Project) -> None:
    path = Layout(project.folder).download(project.stage(b"layer", "large"))
    path.write_bytes(b"laxer")
    project.stage(b"layer", "large")
    assert path.read_bytes() == b"layer"


@pytest.fixture(params=["folder", "URL"])
def address(
    request: pytest.FixtureRequest, project: Project, http: httpx.Client, monkeypatch: pytest.MonkeyPatch
) -> str:
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    monkeypatch.setattr(Layout, "is_served", lambda self: True)
    return str(project.folder) if request.param == "folder" else f"{http.base_url}/pymw/"


@pytest.fixture
def table(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A data file of 2 MB, which travels beside the code bundle, as layers do."""
    monkeypatch.setattr(data_files, "LARGE", MB)
    (tmp_path / "table").write_bytes(bytes(range(250)) * 8000)
    return tmp_path / "table"


def test_a_running_program_replaces_the_server_s_damaged_file(
    project: Project, new_client: NewClient, address: str, table: Path
) -> None:
    client = new_client()
    with pymw.Master("boinc", project=address, files=[table], environment=False) as master:
        future = master.submit(abs, -1)
        wait_for(lambda: project.counts().results_unsent, "the job", 100, str)
        (name,) = [name for name in client.ask().names("file_info") if name.startswith("large_")]
        path = Layout(project.folder).download(name)
        path.write_bytes(table.read_bytes()[::-1])
        client.fail(next(iter(client.tasks)), -186, f"<file_name>{name}</file_name>")
        client.ask(0)
        wait_for(lambda: content_of(path) == table.read_bytes(), "a new copy", 100, str)
        wait_for(lambda: client.ask().tasks(), "the job again", 100, str)
        assert not future.done()
        future.cancel()


def content_of(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return b""


def test_a_task_waits_while_its_file_is_larger_than_the_server_s_free_disk(
    project: Project, address: str, table: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real, refusals = shutil.disk_usage, list[int]()
    require_room = Layout.require_room

    def small_disk(layout: Layout, nbytes: int, reserve: float) -> None:
        written = sum(len(content_of(path)) for path in layout.folder.glob("download/*/large_*"))
        free = MB + int(reserve * MB) - written
        with monkeypatch.context() as patch:
            patch.setattr(shutil, "disk_usage", lambda path: real(path)._replace(free=free))
            refusals.extend([nbytes] if nbytes > MB - written else [])
            require_room(layout, nbytes, reserve)

    with pymw.Master("boinc", project=address, files=[table], environment=False) as master:
        monkeypatch.setattr(Layout, "require_room", small_disk)
        future = master.submit(abs, -1)
        wait_for(lambda: len(refusals) > 1, "two refusals", 100, str)
        assert not future.done() and project.counts().workunits == 0
        monkeypatch.setattr(Layout, "require_room", require_room)
        wait_for(lambda: project.counts().workunits == 1, "the job", 100, str)
        future.cancel()


def test_a_task_that_a_full_computer_gives_back_does_not_fail_and_returns_there_later(
    project: Project, new_client: NewClient, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    client = new_client()
    submit()
    client.ask()
    client.fail("wu_0", 0, unloadable("the task was postponed 5 times: no space", "busy"))
    assert not client.ask().tasks()
    tidy(project, 700)
    assert not project.finished(["wu"])
    later = time.time() + deadlines.BUSY_SECONDS + 1
    monkeypatch.setattr(time, "time", lambda: later)
    monkeypatch.setattr(work_choice, "_REMEMBER_SECONDS", 0.0)
    assert client.ask().values("wu_name") == ["wu"]


@pytest.mark.parametrize("quorum", [1, 2])
def test_a_missing_module_is_tried_once_on_each_platform(
    project: Project, packages: Packages, new_client: NewClient, submit: Submit, quorum: int
) -> None:
    project.add_version(packages.get(PLATFORM, version="2.00"))
    project.add_version(packages.get("windows_x86_64", "none"))
    stderr = unloadable("No module named 'tabulat'", "module")
    linux, windows = [new_client() for _ in range(3)], new_client(platforms=["windows_x86_64"])
    for client in (*linux, windows):
        client.ask(0)
    submit(min_quorum=quorum, target_nresults=quorum)
    attempts = []
    for client in (*linux, windows):
        tidy(project)
        assert not project.finished(["wu"])
        for task in client.ask().tasks():
            client.fail(task.name, 0, stderr)
            attempts.append(client)
        assert not client.ask().tasks()
    tidy(project)
    assert attempts == [*linux[:quorum], windows] and project.finished(["wu"])


def test_the_status_shows_the_server_s_layers_until_an_idle_server_removes_them(
    project: Project, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    path = Layout(project.folder).download(project.stage(bytes(2 * MB), "large"))
    assert main(["project", "status", str(project.folder)]) == 0
    assert "layers and large data files: 1, 2 MB" in capsys.readouterr().out
    with closing(database.connect(Layout(project.folder).database)) as db, database.transaction(db):
        db.execute("UPDATE input_file SET created = created - 21 * 86400")
    monkeypatch.setattr(app, "PRUNE_SECONDS", 0.1)
    with served(project):
        wait_for(lambda: not path.exists(), "the removal", 100, str)


@pytest.mark.parametrize(
    ("resource", "amounts"),
    [("disk_free", [1, TASK - MB, TASK + MB]), ("memory", [MB, 2 * MB, 9000 * MB]), ("ncpus", [1, 2, 3])],
)
def test_a_computer_gets_a_task_that_it_has_skipped_as_soon_as_it_lends_enough(
    new_client: NewClient, submit: Submit, resource: str, amounts: list[int]
) -> None:
    client = new_client(ncpus=3)
    submit(disk_bound=TASK, memory_bound=1000 * MB, cores=3)
    counts = []
    for amount in amounts:
        setattr(client, resource, amount)
        counts.append(len(client.ask().tasks()))
    assert counts == [0, 0, 1]


def test_a_disk_that_slowly_empties_does_not_hide_the_end_of_a_long_queue(
    new_client: NewClient, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(work_choice, "_MAX_SKIPPED", 8)
    client = new_client()
    for number in range(20):
        submit(f"large{number}", disk_bound=9 * TASK)
    submit("small", disk_bound=TASK)
    for number in range(3):
        client.disk_free = 2 * TASK + number * MB
        client.ask()
    assert list(client.tasks) == ["small_0"]
