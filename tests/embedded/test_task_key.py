"""The key that signs a project's tasks is changed with one command."""

from pathlib import Path

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.errors import InterfaceError
from pymw.interfaces.boinc import BOINCInterface
from pymw.tasks import task_keys
from pymw_packager import task_keys as trusted_keys
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.project import Project

from tests.embedded.command import run
from tests.support.packages import Packages

LINUX = "x86_64-pc-linux-gnu"


def test_one_command_changes_the_key_and_explains_the_effect_on_jobs(
    tmp_path: Path, packages: Packages
) -> None:
    new = task_keys.create(tmp_path / "new.pem")
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/") as project:
        public = project.folder / "keys" / "task.pub"
        old = task_keys.read_public(public)
        project.add_version(packages.get(LINUX, "none", trust=(trusted_keys.read_public(public),)))
        inputs = (Input(project.stage(b"code", "bundle"), "pymw_bundle"),)
        project.submit([Workunit(name="waiting", inputs=inputs)])
        with pytest.raises(InterfaceError, match=f"trust the task key {old.id}, not {new.id}"):
            BOINCInterface(project.folder, key=tmp_path / "new.pem")
        told = run("task-key", project.folder, "--key", new.path)
        earlier = public.with_name(f"task-{old.id}.pub")
        assert f"From their next start, programs sign tasks with the key {new.id}." in told
        assert f"--platform {LINUX} --key {public} --key {earlier} --app-version 1.05" in told
        assert f"stolen, build with --revoked {earlier} " in told
        assert "1 unfinished task is signed with the earlier key" in told
        assert task_keys.load(earlier.with_suffix(".pem")).public == old.public
        BOINCInterface(project.folder, key=tmp_path / "new.pem").close()
        assert "already" in run("task-key", project.folder, "--key", new.path, status=2)
        assert "sign tasks with the key" in run("task-key", project.folder)
        BOINCInterface(project.folder).close()


def test_the_command_for_a_wasi_app_version_names_its_runtime(tmp_path: Path, packages: Packages) -> None:
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/") as project:
        trust = (trusted_keys.read_public(project.folder / "keys" / "task.pub"),)
        project.add_version(packages.get(LINUX, "none", trust=trust))
        with project._writing() as db:  # a real runtime takes long to build
            db.execute("UPDATE app_version SET platform = ?", (f"{LINUX}__wasi",))
        assert f"--platform {LINUX} --runtime wasi --key " in run("task-key", project.folder)


def test_app_versions_that_trust_the_new_key_cause_no_warning(tmp_path: Path, packages: Packages) -> None:
    new = task_keys.create(tmp_path / "new.pem")
    with Administration.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1/") as project:
        project.add_version(packages.get(LINUX, "none", trust=(new.public.hex(),)))
        assert [version.platform for version in project.distrusting()] == [LINUX]
        project.change_task_key(new.path)
        assert project.distrusting() == []
