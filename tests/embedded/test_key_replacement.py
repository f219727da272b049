"""Each of a project's keys can be replaced while it works, and a wrong key file is reported."""

import itertools
import os
import shutil
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from pymw.cli.main import main
from pymw.errors import ProjectError
from pymw.interfaces.boinc import BOINCInterface
from pymw.system import files
from pymw.tasks import task_keys
from pymw_packager import hashing
from pymw_server.embedded import backup, upload_secrets
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import app_versions
from pymw_server.protocol import code_signing

from tests.embedded.fake_volunteer import PLATFORM, FakeVolunteer, Reply
from tests.embedded.site import OWNER, Site
from tests.support.packages import Packages

pytestmark = pytest.mark.moderate

NewClient = Callable[..., FakeVolunteer]
HALVES = ("code_sign_private", "code_sign_public")


def replace_key(project: Project, *options: str) -> int:
    return main(["project", "key", str(project.folder), "--new", *options])


def accepts_files(client: FakeVolunteer, reply: Reply, project: Project) -> bool:
    """Whether the reply has files of an app version, and each is signed with the client's key."""
    key, verdicts = code_signing.read_public(client.code_sign_key), []
    for file in map(Reply, reply.blocks("file_info")):
        for signature in file.blocks("file_signature"):
            md5 = hashing.hashes(Layout(project.folder).download(file.value("name"))).md5
            verdicts.append(code_signing.signed_digest(signature, key) == md5)
    return bool(verdicts) and all(verdicts)


def copy_in_another_key(project: Project) -> dict[str, str]:
    """Overwrite both halves, as an owner might; return what they were."""
    layout, other = Layout(project.folder), code_signing.generate()
    earlier = {name: layout.key(name).read_text() for name in HALVES}
    for name, text in zip(HALVES, (other.text(), other.public.text()), strict=True):
        layout.key(name).write_text(text)
    return earlier


def test_attached_clients_follow_a_new_code_signing_key(
    project: Project, new_client: NewClient, submit
) -> None:
    busy, away = new_client(), new_client()
    away.ask()
    submit("first")
    busy.ask()
    stolen = Layout(project.folder).read_key("code_sign_private")
    assert replace_key(project, "--code-signing") == 0
    reply = busy.ask(0)
    assert busy.code_sign_key == Layout(project.folder).read_key("code_sign_public") != away.code_sign_key
    assert accepts_files(busy, reply, project), "it may still be downloading the files of its task"
    assert busy.ask(0).blocks("code_sign_key") == []

    assert replace_key(project, "--code-signing") == 0
    submit("second")
    assert away.ask().tasks() == [], "it has missed a replacement, and is one key behind"
    reply = away.ask()
    assert [task.workunit for task in reply.tasks()] == ["second"] and accepts_files(away, reply, project)
    busy.finish("first_0")
    busy.ask(0)
    assert project.counts().succeeded == 1 and project.problems() == []
    assert not any(stolen in path.read_text() for path in (project.folder / "keys").iterdir())


@pytest.mark.parametrize("was_replaced", [False, True])
def test_a_key_that_was_copied_in_is_reported_with_a_remedy_that_works(
    project: Project, new_client: NewClient, submit, capsys, was_replaced: bool
) -> None:
    client = new_client()
    if was_replaced:
        replace_key(project, "--code-signing")
    client.ask()
    earlier = copy_in_another_key(project)
    assert main(["doctor", str(project.folder)]) == 1
    assert f"pymw project key {project.folder} --new --code-signing" in capsys.readouterr().out
    assert replace_key(project, "--code-signing") == 2 and "add --lost" in capsys.readouterr().err
    for name, text in earlier.items():  # they come back from a computer with Windows
        Layout(project.folder).key(name).write_bytes(text.replace("\n", "\r\n").encode("utf-8-sig"))
    assert project.problems() == [] and replace_key(project, "--code-signing") == 0
    submit()
    assert accepts_files(client, client.ask(), project)


def test_without_the_old_key_volunteers_must_attach_again(
    project: Project, new_client: NewClient, submit, capsys
) -> None:
    attached, newcomer = new_client(), new_client()
    attached.ask()
    for name in HALVES:
        Layout(project.folder).key(name).unlink()
    assert "cannot be used" in project.problems()[0]
    assert replace_key(project, "--code-signing", "--lost") == 0
    assert "must remove the project and attach again" in capsys.readouterr().err
    submit()
    assert "key has changed" in attached.ask().text and not attached.tasks
    assert ["most recently computer 1" in problem for problem in project.problems()] == [True]
    assert accepts_files(newcomer, newcomer.ask(), project)
    assert len(project.problems()) == 1
    attached.code_sign_key = ""  # its volunteer has removed the project, and added it again
    attached.ask()
    assert project.problems() == []


def test_a_key_that_is_kept_elsewhere_signs_through_files(
    project: Project, packages: Packages, tmp_path: Path
) -> None:
    built, private = packages.get(PLATFORM, "none"), Layout(project.folder).key("code_sign_private")
    folder = shutil.copytree(built, tmp_path / "pymw" / built.parent.name / built.name)
    key = code_signing.read_private(private.read_text())
    private.unlink()
    for signer in (code_signing.generate(), key):
        with pytest.raises(ProjectError, match=r"has no \.sig of the project's code signing key"):
            project.add_version(folder)
        for file in built.glob("pymw*"):
            signature = code_signing.sign_digest(hashing.hashes(file).md5, signer)
            (folder / f"{file.name}.sig").write_text(signature)
    assert project.add_version(folder) and project.problems() == []
    private.write_text(key.text())
    assert replace_key(project, "--code-signing") == 0
    private.unlink()
    assert not project.add_version(folder) and project.problems() == []


def test_the_new_key_signs_an_app_version_that_was_just_built_instead_of_the_one_before(
    project: Project, packages: Packages
) -> None:
    """The one before may trust a stolen task key, and the server may be stopped."""
    layout, built = Layout(project.folder), packages.get(PLATFORM, "none")
    project.add_version(built)
    newer = packages.get(PLATFORM, "none", version="2.00")
    shutil.copytree(newer, layout.apps / "pymw" / "2.00" / newer.name)
    assert replace_key(project, "--code-signing") == 0
    key = code_signing.read_public(layout.read_key("code_sign_public"))
    with project._reading() as db:
        launchers = {each.version_num: each.files[0] for each in app_versions.all_versions(db)}
    signed = [number for number, file in launchers.items() if code_signing.signed_digest(file.signature, key)]
    assert signed == [200]


def test_a_file_that_was_changed_on_the_server_is_not_signed(
    project: Project, packages: Packages, capsys
) -> None:
    built = packages.get(PLATFORM, "none")
    project.add_version(built)
    Layout(project.folder).download(next(built.glob("*.zip")).name).write_bytes(b"a thief's program")
    assert replace_key(project, "--code-signing") == 2 and "will not be signed" in capsys.readouterr().err


def test_an_old_upload_secret_counts_only_for_the_jobs_that_were_sent(
    project: Project, new_client: NewClient, submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    client, layout = new_client(), Layout(project.folder)
    stolen = upload_secrets.current(layout)
    submit("before")
    client.ask()
    assert replace_key(project, "--upload") == replace_key(project, "--upload") == 0
    later = time.time() + 120
    monkeypatch.setattr(time, "time", lambda: later)
    submit("after")
    (task,) = client.ask().tasks()
    name = next(iter(task.outputs))
    assert client.upload(name, b"x", code_signing.certificate(name, 10**9, stolen), 10**9) == "-1"
    client.finish("before_0")
    client.finish("after_0")
    client.ask(0)
    assert project.counts().succeeded == 2


@pytest.mark.parametrize("options", [(), ("--volunteers",)])
def test_an_old_account_key_keeps_its_computers_and_attaches_no_more(
    project: Project, http: httpx.Client, submit, capsys, options: tuple[str, ...]
) -> None:
    old = project.volunteer_key() if options else project.owner_key()
    attached = FakeVolunteer(http, old, "a" * 32)
    submit()
    attached.ask()
    assert replace_key(project, *options) == 0
    (new,) = capsys.readouterr().out.split()
    assert new == (project.volunteer_key() if options else project.owner_key()) != old
    attached.finish("wu_0")
    attached.ask()
    assert project.counts().succeeded == 1
    assert "has been replaced" in FakeVolunteer(http, old, "b" * 32).ask().text
    assert FakeVolunteer(http, new, "b" * 32).ask().value("hostid") == "2"


def test_the_old_key_of_the_owner_stops_working_without_a_restart(project: Project, site: Site) -> None:
    def may_submit(key: str) -> bool:
        request = f"<query_batches><authenticator>{key}</authenticator></query_batches>"
        return "bad authenticator" not in site.post("/pymw/submit_rpc_handler.php", request=request).text

    old = project.owner_key()
    site.sign_in()
    assert site.get(f"{OWNER}/overview").status_code == 200 and may_submit(old)
    replace_key(project)
    assert site.get(f"{OWNER}/overview").is_redirect and not may_submit(old)
    site.sign_in()
    assert site.get(f"{OWNER}/overview").status_code == 200 and may_submit(project.owner_key())


def test_a_restored_backup_has_the_replacements(project: Project, packages: Packages, tmp_path: Path) -> None:
    project.add_version(packages.get(PLATFORM, "none"))
    assert replace_key(project, "--code-signing") == replace_key(project, "--upload") == 0
    backup.write(Layout(project.folder), tmp_path / "lab.tar")
    backup.restore(tmp_path / "lab.tar", tmp_path / "restored")
    with Project.open(tmp_path / "restored") as restored:
        assert restored.problems() == [] and replace_key(restored, "--code-signing") == 0
        assert Layout(restored.folder).key("upload_secrets_replaced").exists()


class Killed(BaseException):
    """Ends a command where a kill might."""


def interruptions(command: Callable[[], object], monkeypatch: pytest.MonkeyPatch):
    """Run the command again and again, and yield after each run. It is ended at each of its steps in turn.

    The steps are the moments before and after a file is renamed or removed.
    """

    def stepping(change):
        def step(*arguments, **options):
            if next(steps) == last:
                raise Killed
            change(*arguments, **options)
            if next(steps) == last:
                raise Killed

        return step

    for last in itertools.count():
        steps = itertools.count()
        with monkeypatch.context() as patch:
            for name in ("replace", "unlink"):
                patch.setattr(Path, name, stepping(getattr(Path, name)))
            patch.setattr(os, "fsync", lambda _: None)
            try:
                command()
            except Killed:
                pass
            else:
                assert last > 1
                return
        yield


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--volunteers",), ("--code-signing",), ("--upload",)])
def test_an_interrupted_replacement_leaves_a_working_project(
    project: Project, http: httpx.Client, new_client: NewClient, submit, monkeypatch, options: tuple[str, ...]
) -> None:
    client = new_client()
    submit("wu0")
    client.ask()
    for done, _ in enumerate(interruptions(lambda: replace_key(project, *options), monkeypatch), 1):
        client.finish(f"wu{done - 1}_0")
        submit(f"wu{done}")
        assert accepts_files(client, client.ask(), project)
        assert project.counts().succeeded == done and project.problems() == []
        for key in (project.volunteer_key(), project.owner_key()):
            assert FakeVolunteer(http, key, f"{done:032x}"[::-1]).ask(0).value("hostid")
    with Administration.open(project.folder) as administration:
        usable = [each.email for each in administration.accounts() if not each.email.startswith("earlier")]
    assert sorted(usable) == ["owner", "volunteers"]


@pytest.mark.parametrize("options", [(), ("--volunteers",), ("--code-signing",), ("--upload",)])
def test_a_replacement_removes_the_secrets_that_a_killed_one_has_left(
    tmp_path: Path, monkeypatch, options: tuple[str, ...]
) -> None:
    def kill(*arguments):
        raise Killed

    with Administration.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/") as project:
        keys = project.folder / "keys"
        (keys / "notes.tmp").write_text("the owner's")
        before = set(keys.iterdir())
        for command in (project.new_signing_key, project.change_task_key):
            with monkeypatch.context() as patch, pytest.raises(Killed):
                patch.setattr(os, "replace", kill)
                # A killed process cleans nothing up.
                patch.setattr(files.NewFile, "discard", lambda new: new.file.close())
                patch.setattr(tempfile.TemporaryDirectory, "_rmtree", lambda *arguments, **options: None)
                command()
            assert set(keys.iterdir()) > before
            assert replace_key(project, *options) == 0
            left = {path.name for path in set(keys.iterdir()) ^ before}
            assert left <= {"upload_secrets_replaced"}
            before = set(keys.iterdir())


@pytest.mark.slow
def test_an_interrupted_change_of_the_task_key_leaves_a_key_that_signs(tmp_path: Path, monkeypatch) -> None:
    with Administration.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/") as project:
        for _ in interruptions(project.change_task_key, monkeypatch):
            BOINCInterface(project.folder).close()  # it refuses a secret half that the project does not trust
        key = Layout(project.folder).task_key
        assert task_keys.load(key).public == task_keys.read_public(key).public
