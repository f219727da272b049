"""Only one computer opens a project's database at a time; containers, reboots and moves are no obstacle."""

import contextlib
import io
import os
import shutil
import subprocess
import sys
import time
from dataclasses import replace

import pymw
import pytest
from pymw.cli.main import main
from pymw.errors import ProjectError
from pymw.system import claims
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.support.soak import more

pytestmark = pytest.mark.moderate

NODE = claims.Computer("0" * 16, is_boot_invented=False, has_local_disk=False, name="node7")
OPEN = "import sys; from pymw_server.embedded.project import Project; Project.open(sys.argv[1]).counts()"


@pytest.fixture
def layout(project):
    project.close()
    return Layout(project.folder)


@contextlib.contextmanager
def opened_on(computer, layout):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(claims, "this_computer", lambda folder: computer)
        project = Project.open(layout.folder)
    with project:
        yield project


def in_container(tmp_path, layout, boot_id=""):
    """Open the project under another host name, and with a boot id under another kernel's identity."""
    (tmp_path / "boot_id").write_text(boot_id)
    disguise = 'mount --bind "$1" /proc/sys/kernel/random/boot_id &&' if boot_id else ""
    script = f'hostname node7 && {disguise} shift && exec "$@"'
    command = ["unshare", "-rmun", "sh", "-c", script, "sh", tmp_path / "boot_id"]
    command += [sys.executable, "-c", OPEN, layout.folder]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.slow
def test_a_container_may_open_it_and_another_kernel_may_not(project, tmp_path):
    layout = Layout(project.folder)
    assert in_container(tmp_path, layout).returncode == 0
    assert "is open on the computer" in in_container(tmp_path, layout, "another").stderr


def test_a_program_elsewhere_is_told_how_to_use_the_url(layout):
    with opened_on(NODE, layout), pytest.raises(ProjectError, match="open on the computer node7") as caught:
        pymw.Master("boinc", layout.folder)
    assert "`pymw account add http://127.0.0.1:8080/pymw/`" in str(caught.value)
    assert "pymw.BOINCInterface('http://127.0.0.1:8080/pymw/', key=" in str(caught.value)
    Project.open(layout.folder).close()  # the other computer has closed it
    assert not any(layout.claims.iterdir())


@pytest.mark.parametrize(
    "words",
    [
        "project status {}",
        "doctor {}",
        *more(
            "project serve {} --no-build",
            "project serve {} --files --port 0",
            "project backup {} {}.tar",
            "project key {}",
            "project key {} --new",
            "project task-key {}",
            "project cancel {} --batch b",
            "project accounts {}",
            "project ban {} --computer 1",
            "project remove {} --computer 1",
            "project add-version {} {}",
            "project systemd {}",
        ),
    ],
)
def test_every_command_is_refused(layout, words):
    output = io.StringIO()
    with opened_on(NODE, layout), contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
        assert main([word.replace("{}", str(layout.folder)) for word in words.split()]) != 0
    assert "is open on the computer node7" in " ".join(output.getvalue().split())


def test_a_claim_counts_where_locks_do_not_reach_other_computers(layout, monkeypatch):
    monkeypatch.setattr(claims, "_is_locked", lambda path: False)
    monkeypatch.setattr(claims, "RENEWAL_SECONDS", 0.05)
    with opened_on(NODE, layout), pytest.raises(ProjectError, match="node7"):
        Project.open(layout.folder)


def test_a_stopped_process_keeps_its_claim(layout, monkeypatch):
    monkeypatch.setattr(claims, "RENEWAL_SECONDS", 3600.0)
    with opened_on(NODE, layout):
        (claim,) = layout.claims.iterdir()
        os.utime(claim, (0, 0))
        with pytest.raises(ProjectError, match="node7"):
            Project.open(layout.folder)


@pytest.mark.parametrize("age", [3600, 0, -3600])
def test_the_claim_of_an_earlier_boot_or_in_a_copied_folder_expires(layout, tmp_path, monkeypatch, age):
    monkeypatch.setattr(claims, "LEASE_SECONDS", 0.2)
    with opened_on(NODE, layout):
        moved = Layout(shutil.copytree(layout.folder, tmp_path / "moved"))
    (claim,) = moved.claims.iterdir()
    os.utime(claim, (time.time() - age,) * 2)
    Project.open(moved.folder).close()
    assert not claim.exists()


def test_a_container_with_an_invented_boot_id_is_recognized_by_its_disk():
    host = claims.Computer("1" * 16, is_boot_invented=False, has_local_disk=True, name="server")
    container = replace(NODE, is_boot_invented=True, has_local_disk=True)
    assert container.shares_memory_with(host) and host.shares_memory_with(container)
    assert not replace(container, has_local_disk=False).shares_memory_with(host)
    assert not container.shares_memory_with(replace(host, has_local_disk=False))
