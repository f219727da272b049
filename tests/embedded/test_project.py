"""A master uses a project, also while the server runs, and after it was killed."""

import sqlite3
import stat
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from pymw.boinc.protocol.jobs import Input, Output, Workunit
from pymw.boinc.protocol.statuses import ErrorMask, Outcome
from pymw.errors import ProjectConflict, ProjectError
from pymw_server.embedded.http import app
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import input_files
from pymw_server.embedded.records.job_queries import Failure, Success

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.situations import change
from tests.support.packages import Packages
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]


@pytest.mark.usual
def test_a_project_is_made_once_and_opened_again(project: Project) -> None:
    with Project.open(project.folder) as reopened:
        assert reopened.settings == project.settings
        assert reopened.owner_key() == project.owner_key()
    with pytest.raises(ProjectConflict, match="not empty"):
        Project.create(project.folder, name="x", url="http://127.0.0.1/x/")


def test_opening_a_folder_without_a_project_raises_a_clear_error(tmp_path: Path, project: Project) -> None:
    (tmp_path / "empty").mkdir()
    (tmp_path / "other").mkdir()
    (tmp_path / "other" / "project.sqlite").write_text("text")
    (tmp_path / "other" / "pymw_project.toml").write_bytes(
        (project.folder / "pymw_project.toml").read_bytes()
    )
    for name in ("absent", "empty", "other"):
        with pytest.raises(ProjectError, match=name):
            Project.open(tmp_path / name)
    settings = project.folder / "pymw_project.toml"
    for text in ("name = 1", 'name = "x"', 'name = "x"\nurl = "http://localhost/"', "unknown = 1", "= x"):
        settings.write_text(text)
        with pytest.raises(ProjectError, match=r"pymw_project\.toml"):
            Project.open(project.folder)


SETTINGS = 'name = "Büro"\nurl = "http://192.0.2.7/"\ncreate_accounts = true\n'


@pytest.mark.parametrize(
    "content",
    [
        SETTINGS.encode("utf-8-sig"),
        SETTINGS.encode("utf-16"),
        SETTINGS.replace("\n", "\r\n").encode("utf-8-sig"),
        SETTINGS.replace("\n", "\r").encode(),
    ],
)
def test_settings_are_read_as_editors_save_them(project: Project, content: bytes) -> None:
    (project.folder / "pymw_project.toml").write_bytes(content)
    with Project.open(project.folder) as opened:
        settings = opened.settings
    assert (settings.name, settings.url, settings.create_accounts) == ("Büro", "http://192.0.2.7/", True)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (SETTINGS.encode("cp1252"), "line 1 has a character of another encoding; save it as UTF-8"),
        (SETTINGS.encode("utf-16-le"), "save it as UTF-8"),
        (b"name = Our lab\n", r"not valid TOML: Invalid value \(at line 1,"),
        (b'url = "http://192.0.2.7/"\nwrong', "at line 2,.* Write NAME = VALUE"),
        (SETTINGS.replace("true", "True").encode(), "at line 3,"),
        (SETTINGS.replace('"Büro"', "“Büro”").encode(), "at line 1,.* straight"),
        (SETTINGS.replace("url", "URL").encode(), "line 2: unknown setting 'URL'"),
        (SETTINGS.encode() + b'max_in_progress = "many"', "line 4: .* must be a whole number, and is 'many'"),
        (SETTINGS.encode() + b"next_rpc_delay = -1", "line 4: .* must be greater than 0, and is -1"),
        (SETTINGS.encode() + b"next_rpc = 1", "line 4: unknown setting 'next_rpc'; known settings: name"),
        (b'name = "x"\nurl = "http://localhost/"', "line 2: BOINC clients refuse"),
    ],
)
def test_a_wrong_setting_names_its_line_and_what_is_allowed(
    project: Project, content: bytes, message: str
) -> None:
    (project.folder / "pymw_project.toml").write_bytes(content)
    with pytest.raises(ProjectError, match=rf"pymw_project\.toml.*{message}"):
        Project.open(project.folder)


@pytest.mark.parametrize(
    ("url", "normal"),
    [
        ("http://192.0.2.7:8080/pymw", "http://192.0.2.7:8080/pymw/"),
        ("HTTPS://Lab.Example.ORG//a//b/", "https://lab.example.org/a/b/"),
        ("http://127.0.0.1", "http://127.0.0.1/"),
        ("http://localhost:8080/", None),
        ("ftp://192.0.2.7/", None),
        ("http://192.0.2.7/?x=1", None),
        ("http://192.0.2.7/../x/", None),
        ("http://192.0.2.7:x/", None),
        ("nonsense", None),
    ],
)
def test_only_urls_that_clients_accept_are_allowed(tmp_path: Path, url: str, normal: str | None) -> None:
    if normal is None:
        with pytest.raises(ProjectError):
            Project.create(tmp_path / "made", name="x", url=url)
        assert not (tmp_path / "made").exists()
    else:
        with Project.create(tmp_path / "made", name="x", url=url) as created:
            assert created.settings.url == normal


def test_equal_files_are_staged_once_from_bytes_or_a_path(project: Project, tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"content")
    names = [project.stage(b"content", "data"), project.stage(tmp_path / "file", "data")]
    assert names[0] == names[1] != project.stage(b"other", "data")
    (path,) = project.folder.glob(f"download/*/{names[0]}")
    assert path.read_bytes() == b"content"
    assert not list(project.folder.glob("download/*/*.tmp"))
    for kind in ("", "../x", "A", "a" * 40):
        with pytest.raises(ProjectError, match="kind"):
            project.stage(b"", kind)


def test_resubmitting_is_harmless_unless_the_content_differs(project: Project, submit: Submit) -> None:
    workunit = submit()
    assert project.submit([workunit]) == 0
    with pytest.raises(ProjectConflict, match="wu"):
        submit(command_line="--python 3.11")
    assert project.counts().workunits == 1


def test_a_submission_is_all_or_nothing(project: Project, submit: Submit) -> None:
    good = submit()
    bad = Workunit(name="bad", inputs=(Input("bundle_absent", "x"),))
    with pytest.raises(ProjectError, match="stage it first"):
        project.submit([Workunit(name="new", inputs=good.inputs), bad])
    assert project.state_of(["wu", "new", "bad"]).keys() == {"wu"}


@pytest.mark.parametrize(
    "about",
    [
        {"name": "../x"},
        {"name": "a b"},
        {"name": "x" * 200},
        {"command_line": "a\nb"},
        {"min_quorum": 3},
        {"target_nresults": 11},
        {"max_nbytes": 0},
        {"delay_bound": float("nan")},
        {"outputs": ()},
        {"outputs": (Output("a", validated=False),)},
        {"outputs": (Output("a"), Output("a"))},
        {"inputs": (Input("bundle_x", "../a"),)},
    ],
)
def test_invalid_workunits_are_refused(project: Project, about: dict[str, object]) -> None:
    with pytest.raises(ProjectError):
        project.submit([Workunit(**{"name": "x", "inputs": (), **about})])  # type: ignore[arg-type]


def test_an_app_version_is_added_once_and_never_changed(
    project: Project, packages: Packages, tmp_path: Path
) -> None:
    folder = packages.get("x86_64-pc-linux-gnu", "none")
    assert [project.add_version(folder), project.add_version(folder)] == [True, False]
    (launcher,) = project.folder.glob("download/*/pymw_1.04_x86_64-pc-linux-gnu")
    assert launcher.stat().st_mode & stat.S_IXUSR
    with pytest.raises(ProjectError):
        project.add_version(tmp_path)
    launcher.write_bytes(b"another build")
    with project._writing() as db:
        db.execute("DELETE FROM app_version")
    with pytest.raises(ProjectConflict, match="higher --app-version"):
        project.add_version(folder)


def test_a_forgotten_batch_leaves_nothing(
    project: Project, new_client: NewClient, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(input_files, "GRACE", -1.0)
    submit("one", batch="b")
    submit("two", batch="b")
    other = submit("other", batch="c")
    mine = Input(project.stage(b"only of b", "data"), "data")
    project.submit([Workunit(name="three", inputs=(mine,), batch="b")])
    client = new_client()
    client.ask(1)
    client.finish("one_0")
    client.ask(0)
    with pytest.raises(ProjectError, match="not over"):
        project.forget("b")
    assert project.cancel(batch="b") == 2
    assert project.forget("b") == 3
    assert not [path for path in project.folder.glob("upload/*/*") if path.is_file()]
    assert not list(project.folder.glob(f"download/*/{mine.file}"))
    assert list(project.folder.glob(f"download/*/{other.inputs[0].file}"))
    assert project.state_of(["one", "two", "three", "other"]).keys() == {"other"}
    assert project.finished_since(0) == []


def test_a_file_that_is_removed_while_being_staged_is_stored_again(
    project: Project, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(input_files, "GRACE", -1.0)
    name, record = project.stage(b"code", "bundle"), input_files.record

    def meanwhile(db: sqlite3.Connection, *about: Any) -> None:
        """Another program has ended, and removes unused files."""
        input_files.drop(db, Layout(project.folder), [name], time.time())
        record(db, *about)

    monkeypatch.setattr(input_files, "record", meanwhile)
    assert project.stage(b"code", "bundle") == name
    assert Layout(project.folder).download(name).read_bytes() == b"code"


def test_progress_and_counts_follow_the_workunits(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    for name in ("unsent", "running", "success", "failure"):
        submit(name)
    project.cancel(["failure"])
    client = new_client()
    client.ask(lose=True)
    states = project.state_of(["unsent", "running", "success", "failure", "unknown"])
    assert {name: each.state for name, each in states.items()} == {
        "unsent": "in progress",
        "running": "in progress",
        "success": "in progress",
        "failure": "failure",
    }
    client.ask()
    client.finish("success_0")
    client.ask(0)
    assert project.state_of(["success"])["success"].state == "success"
    counts = project.counts()
    assert (counts.workunits, counts.succeeded, counts.failed, counts.hosts) == (4, 1, 1, 1)
    assert (counts.results_unsent, counts.results_in_progress, counts.results_over) == (0, 2, 2)
    (host,) = project.hosts()
    assert (host.account, host.platform, host.in_progress) == ("volunteers", "x86_64-pc-linux-gnu", 2)


class TestTime:
    """Deadlines, with a clock that runs."""

    @pytest.fixture
    def project(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
        monkeypatch.setattr(app, "TIDY_SECONDS", 0.1)
        url = "http://127.0.0.1:8080/pymw/"
        with Project.create(tmp_path / "lab", name="Lab", url=url, deadline_grace=0.1, unsigned=True) as made:
            yield made

    def test_a_late_report_is_taken_and_its_replacement_is_not_needed(
        self, project: Project, new_client: NewClient, submit: Submit
    ) -> None:
        submit(delay_bound=3600, rsc_fpops_est=1e8)
        late, other = new_client(), new_client()
        late.ask()
        change(project, "UPDATE result SET deadline = deadline - 3600")  # only this attempt is to be late

        def other_gets_work() -> bool:
            other.ask()
            return bool(other.tasks)

        wait_for(other_gets_work)
        assert list(other.tasks) == ["wu_1"]
        late.finish("wu_0")
        late.ask(0)
        (finished,) = project.finished_since(0)
        assert isinstance(finished.outcome, Success)
        assert (finished.outcome.by.name, finished.outcome.by.outcome) == ("wu_0", Outcome.SUCCESS)
        assert other.ask(0).names("result_abort_if_not_started") == ["wu_1"]

    def test_a_retry_without_an_eligible_computer_ends_as_could_not_send(
        self, project: Project, new_client: NewClient, submit: Submit
    ) -> None:
        submit(delay_bound=3600, rsc_fpops_est=1e8)
        client = new_client()
        client.ask()
        client.fail("wu_0", 193)
        client.ask()
        change(project, "UPDATE workunit SET delay_bound = 0.5")  # only the retry is to be late
        assert project.wait_for_news(0, 60)
        (finished,) = project.finished_since(0)
        assert isinstance(finished.outcome, Failure)
        assert finished.outcome.mask == ErrorMask.COULDNT_SEND
        assert [attempt.exit_status for attempt in finished.outcome.attempts] == [193]


class TestStrangers:
    """A project whose volunteers check each other's results."""

    @pytest.fixture
    def project(self, tmp_path: Path) -> Iterator[Project]:
        url = "http://127.0.0.1:8080/pymw/"
        about: dict[str, Any] = {"name": "Lab", "url": url, "one_result_per_account": True, "unsigned": True}
        with Project.create(tmp_path / "lab", create_accounts=True, **about) as made:
            yield made

    def test_an_account_gets_one_result_of_a_workunit(
        self, project: Project, http: httpx.Client, new_client: NewClient, submit: Submit
    ) -> None:
        submit(target_nresults=2, min_quorum=2)
        client, same = new_client(), new_client()
        assert [client.ask().names("result") for client in (client, same)] == [["wu_0"], []]
        credentials = {"email_addr": "v@example.org", "passwd_hash": "0" * 32}
        key = http.get("/pymw/create_account.php", params=credentials).text.split("authenticator>")[1][:32]
        assert FakeVolunteer(http, key, "other").ask().names("result") == ["wu_1"]


def test_a_computer_with_too_little_memory_does_not_get_a_task(new_client: NewClient, submit: Submit) -> None:
    submit("large", memory_bound=1e12)
    submit("small")
    client = new_client()
    client.ask()
    assert list(client.tasks) == ["small_0"]


def test_a_program_that_is_ending_can_still_stage_files(project: Project) -> None:
    """Python refuses new threads while it exits."""
    program = f"""
    import atexit
    from pymw_server.embedded.project import Project
    project = Project.open({str(project.folder)!r})
    atexit.register(lambda: print(*project.stage_all([b"first", b"second"], "data")))
    """
    command = [sys.executable, "-c", textwrap.dedent(program)]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60)
    assert done.stdout.split() == project.stage_all([b"first", b"second"], "data")
