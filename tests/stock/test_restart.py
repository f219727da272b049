"""Restarting a project's daemons ends no other process."""

from __future__ import annotations

import signal
import subprocess
from pathlib import Path

import pytest
from pymw_server.stock import daemons

from tests.stock.fresh_project import FreshProject

pytestmark = pytest.mark.slow


def test_a_process_that_has_got_the_number_of_a_stopped_daemon_survives(
    fresh_project: FreshProject, tmp_path: Path
) -> None:
    pid_folder = fresh_project.folder / f"pid_{fresh_project.host}"
    pid_folder.mkdir(exist_ok=True)
    with subprocess.Popen(["sleep", "600"], cwd=tmp_path) as other:
        try:
            (pid_folder / "feeder.pid").write_text(f"{other.pid}\n")
            daemons.restart(fresh_project.home)
        finally:
            other.kill()
    assert other.returncode == -signal.SIGKILL


def test_daemons_restart_if_their_folder_is_a_link_to_another_disk(
    fresh_project: FreshProject, tmp_path: Path
) -> None:
    (tmp_path / "scratch").mkdir()
    (fresh_project.folder / f"tmp_{fresh_project.host}").symlink_to(tmp_path / "scratch")
    daemons.restart(fresh_project.home)
    before = {process.pid for process in daemons.local_daemons(fresh_project.home)}
    daemons.restart(fresh_project.home)
    after = {process.pid for process in daemons.local_daemons(fresh_project.home)}
    assert before and before.isdisjoint(after)
