"""Restarting a project's daemons ends no other process, and sends no client away for long."""

from __future__ import annotations

import re
import signal
import subprocess
from pathlib import Path

import pytest
from pymw_server.stock import daemons, maintenance, tools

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


@pytest.mark.parametrize("setting", [b"", b"<maintenance_delay>7200</maintenance_delay>"])
def test_clients_come_back_soon_and_the_owners_settings_stay(fresh_project, monkeypatch, setting):
    path = fresh_project.folder / "config.xml"
    path.write_bytes(path.read_bytes().replace(b"<config>", b"<config>" + setting))
    before = path.read_bytes(), path.stat().st_mtime_ns, path.stat().st_mode
    delays, run = {}, tools.run

    def note_delay(folder, tool):
        delays[tool] = float(re.findall(rb"<maintenance_delay>(.*?)<", path.read_bytes())[-1])
        return run(folder, tool)

    monkeypatch.setattr(tools, "run", note_delay)
    daemons.restart(fresh_project.home)
    assert delays["stop"] == delays["start"] < 15
    assert (path.read_bytes(), path.stat().st_mtime_ns, path.stat().st_mode) == before
    feeder = int(next(fresh_project.folder.glob("pid_*/feeder.pid")).read_text())
    assert b"/SYSV" in Path(f"/proc/{feeder}/maps").read_bytes()


def test_an_interrupted_restart_removes_its_delay_and_that_of_a_killed_one(fresh_project):
    path = fresh_project.folder / "config.xml"
    before = path.read_bytes()
    with maintenance.short_delay(path):
        after_kill = path.read_bytes()
    path.write_bytes(after_kill)
    with pytest.raises(KeyboardInterrupt), maintenance.short_delay(path):
        raise KeyboardInterrupt
    assert path.read_bytes() == before != after_kill
