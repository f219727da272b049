"""A project whose disk is full, on a separate file system."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pymw
import pytest
from pymw_server.embedded.project import Project

from tests.support.packages import Packages
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
SCRIPT = 'mount -t tmpfs -o size=16m tmpfs "$1" && exec "$3" -m tests.embedded.full_disk "$1" "$2"'


@pytest.mark.skipif(sys.platform != "linux", reason="Linux has private file systems")
def test_work_is_handed_out_again_after_a_full_disk(tmp_path: Path, packages: Packages) -> None:
    version = packages.get("x86_64-pc-linux-gnu", "none")
    command = ["unshare", "-rm", "sh", "-c", SCRIPT, "sh", str(tmp_path), str(version), sys.executable]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=100, check=False)
    if "unshare failed" in done.stderr and os.environ.get("CI") != "true":
        pytest.skip("this system does not let users create file systems")
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stderr.count("volunteers have to keep their results: the project's disk has") == 1
    assert "volunteers can upload again" in done.stderr
    lines = [line for line in done.stderr.splitlines() if ":pymw.server:" in line and "disk" in line]
    assert sorted(line.partition(":")[0] for line in lines) == ["ERROR", "INFO", "WARNING"], lines


def test_a_program_waits_until_the_project_has_room(
    project: Project, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    real = shutil.disk_usage
    monkeypatch.setattr(shutil, "disk_usage", lambda path: real(path)._replace(free=1000))
    with pymw.Master(pymw.interfaces.BOINCInterface(project.folder)) as master:
        future = master.submit(abs, -1)
        wait_for(lambda: "no more tasks are submitted" in caplog.text, "a warning", 20, lambda: caplog.text)
        with pytest.raises(pymw.errors.NotFinished):
            future.result(timeout=1)
        assert project.counts().workunits == 0
        monkeypatch.setattr(shutil, "disk_usage", real)
        wait_for(lambda: project.counts().workunits == 1, "the task to be submitted", 20, str)
        future.cancel()
