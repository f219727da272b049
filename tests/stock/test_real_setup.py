"""pymw_setup on a real project of the stock server: that of the environment variable PYMW_BOINC_PROJECT.

It may be fresh or have PyMW already. It gets new versions of the application, and its daemons are restarted.
"""

from __future__ import annotations

import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from pymw.boinc.protocol import project_facts
from pymw.tasks import task_keys
from pymw_packager.names import version_text
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup.installation import Installation, read_installation
from pymw_server.stock.setup.plan import DEFAULT_PLATFORMS

from tests.stock import real_server
from tests.stock.fresh_project import QUICK, fingerprint
from tests.stock.real_conformance import needs_server

pytestmark = needs_server


@dataclass(frozen=True)
class RealProject:
    """folder: of the project. key: a task key's public half. tasks: for results."""

    folder: Path
    key: Path
    tasks: Path

    def setup(self, *arguments: object, status: int = 0, cwd: Path | None = None) -> str:
        """Run pymw_setup; what it printed, or if it fails, its sentence."""
        command = [sys.executable, "-m", "pymw_server.stock.setup.cli", *map(str, arguments)]
        done = subprocess.run(
            command, cwd=cwd or self.folder, capture_output=True, text=True, timeout=300, check=False
        )
        assert done.returncode == status, done.stdout + done.stderr
        assert "Traceback" not in done.stderr, done.stderr
        return done.stderr if status == 2 else done.stdout

    def tool(self, *command: str) -> str:
        """Run a program in bin/, as an administrator would."""
        path = [str(self.folder / "bin" / command[0]), *command[1:]]
        done = subprocess.run(path, cwd=self.folder, capture_output=True, text=True, timeout=120, check=False)
        return done.stdout + done.stderr

    @property
    def home(self) -> ServerHome:
        """What config.xml says now."""
        return ServerHome.open(self.folder)

    def state(self) -> Installation:
        """The current contents of the database."""
        database = Database(self.home.database)
        try:
            return read_installation(self.home, database)
        finally:
            database.close()


@pytest.fixture(scope="module")
def real(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealProject]:
    """The project; its config.xml is at the end what it was after the last setup."""
    given = real_server.wanted()
    assert given is not None
    real_server.make_lost_task_dir(ServerHome.open(given))
    folder = tmp_path_factory.mktemp("setup")
    key = task_keys.create(folder / "alice.pem").path
    yield RealProject(given.resolve(), key, folder / "tasks")


def install(real: RealProject, *arguments: object) -> str:
    """Install the next version of the application, whatever there is; what was said."""
    return real.setup("-p", real.tasks, "--key", real.key, "--upgrade", *QUICK, *arguments)


def test_what_is_wrong_before_changes_nothing(real: RealProject, tmp_path: Path) -> None:
    arguments = ("-p", real.tasks, "--key", real.key, "--upgrade")
    before = fingerprint(real.folder / "apps"), fingerprint(real.folder / "bin")
    config = (real.folder / "config.xml").read_bytes()
    output = real.setup(*arguments, status=2, cwd=tmp_path)
    assert "is not a project of the BOINC server, nor its bin/" in output
    # The same project, whose database's server does not run.
    stopped = tmp_path / "stopped"
    stopped.mkdir()
    for path in real.folder.iterdir():
        (stopped / path.name).symlink_to(path)
    (stopped / "config.xml").unlink()
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))  # it doesn't listen, and no other program can
        host = b"<db_host>127.0.0.1:%d</db_host>" % closed.getsockname()[1]
        (stopped / "config.xml").write_bytes(re.sub(rb"<db_host>[^<]*</db_host>", host, config))
        output = real.setup(*arguments, status=2, cwd=stopped)
    assert "cannot be reached as" in output and output.count("\n") == 1
    key = real.folder / "keys" / "code_sign_private"
    good = key.read_bytes()
    key.write_bytes(b"damaged\n")
    try:
        output = real.setup(*arguments, status=2)
    finally:
        key.write_bytes(good)
    assert "bin/sign_executable does not sign with" in output and "parse key" in output
    assert "would do" in real.setup(*arguments, "--dry-run")
    assert (fingerprint(real.folder / "apps"), fingerprint(real.folder / "bin")) == before
    assert (real.folder / "config.xml").read_bytes() == config
    assert not real.tasks.exists()


def test_it_installs_and_the_real_tools_have_nothing_left_to_do(real: RealProject) -> None:
    before = real.state()
    output = install(real)
    version = version_text(max(before.newest + 1, 100))
    assert f"version {version} of the application" in output
    after = real.state()
    current = after.current()
    assert {version_text(current[platform].version_num) for platform in DEFAULT_PLATFORMS} == {version}
    assert all(row.signed for row in current.values())
    assert real.home.task_dir == real.tasks
    assert after.facts == project_facts.read(real.home.facts)
    assert after.facts and after.facts.task_keys == (task_keys.read_public(real.key).public.hex(),)
    assert "app pymw already in DB" in real.tool("xadd")
    assert "added successfully" not in real.tool("update_versions", "--noconfirm")


def test_the_daemons_run_after_a_restart_and_there_is_no_fault(real: RealProject) -> None:
    output = real.setup("-p", real.tasks, "--restart")
    assert "daemons run" in output
    listed = [line for line in real.tool("status", "-v").splitlines() if " pymw" in line]
    assert len(listed) == sum("--app pymw" in command for command in real.home.daemons) >= 2
    assert all(" running " in line and " locked " in line for line in listed)
    assert "FAULT" not in real.setup("--check", "-p", real.tasks)


def test_called_again_the_assimilator_gets_another_folder(real: RealProject, tmp_path: Path) -> None:
    rows = real.state().versions
    output = real.setup("-p", tmp_path / "other", cwd=real.folder / "bin")
    assert "only its daemons' settings change" in output and "--restart" in output
    assert real.home.task_dir == tmp_path / "other"
    assert "FAULT" not in real.setup("--check"), "the assimilator follows"
    real.setup("-p", real.tasks, "--restart", "--project-home", real.folder, cwd=tmp_path)
    assert "FAULT" not in real.setup("--check")
    assert real.state().versions == rows


def test_a_file_that_boinc_knows_otherwise_stops_update_versions_and_the_same_call_continues(
    real: RealProject,
) -> None:
    # A project keeps --agreement for good, and an earlier test may have given it.
    has_agreement = any("pymw_agree" in command for command in real.home.daemons)
    validator = "script_validator" if has_agreement else "sample_bitwise_validator"
    version = version_text(real.state().newest + 1)
    stray = real.home.download_dir / f"pymw_{version}_windows_intelx86.exe"
    stray.write_text("another program")
    try:
        output = real.setup("-p", real.tasks, "--key", real.key, "--upgrade", *QUICK, status=2)
    finally:
        stray.unlink()
    assert "it did not add" in output and "and printed: Error: files" in output and stray.name in output
    assert "are done, and the same command continues from there" in output
    assert f"version {version} of the application" in install(real, "--quorum", 2, "--restart")
    assert f"version {version_text(real.state().newest)} for windows_intelx86" in real.setup("--check")
    assert any(command.startswith(validator) for command in real.home.daemons)


def test_a_stopped_project_is_told_from_one_that_runs(real: RealProject) -> None:
    real.tool("stop")
    try:
        output = real.setup("--check", status=1)
    finally:
        install(real, "--quorum", 1, "--restart")
    for words in ("the project is stopped: the file stop_daemons", "the scheduler gives no tasks: "):
        assert words in output
    assert "FAULT" not in real.setup("--check")
