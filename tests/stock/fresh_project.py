"""A project's folder as make_project leaves it, with a database and tools that behave as the real ones do."""

from __future__ import annotations

import functools
import hashlib
import io
import os
import re
import signal
import socket
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from xml.sax.saxutils import escape

import pytest
from pymw_packager import worker_archive
from pymw_server.stock import tools
from pymw_server.stock.database import Database
from pymw_server.stock.home import DatabaseAccess, ServerHome
from pymw_server.stock.setup import cli
from pymw_server.stock.setup.plan import DEFAULT_PLATFORMS, WINDOWS

from tests.stock import recorded_tools
from tests.support.same_content import handled_once

# Volunteers' own Python: nothing is fetched or compressed.
QUICK = ("--interpreter", "none")
PLATFORMS = (*DEFAULT_PLATFORMS, WINDOWS)  # that pymw_setup builds for, unless it is told more
DATA = Path(__file__).parent / "data"
_build_worker_once = functools.cache(worker_archive.build)  # its sources are the same in each test
_helps: dict[tuple[int, bytes], tuple[int, str]] = {}


class FreshProject:
    """A fresh project.

    Attributes:
        folder: of the project. database: to look into.
    """

    def __init__(self, folder: Path, access: DatabaseAccess, port: int = 9) -> None:
        """port: of its web server; no program listens on port 9."""
        self.folder = folder
        for name in ("bin", "apps", "keys", "download", "upload", "html/user", "html/inc", "templates"):
            (folder / name).mkdir(parents=True)
        self.host = socket.gethostname().split(".")[0]
        config = (DATA / "config.xml").read_text(encoding="utf-8")
        facts = {"folder": folder, "host": self.host, "port": port, "name": access.name, "user": access.user}
        text = config.format(**facts, password=escape(access.password))
        (folder / "config.xml").write_text(text, encoding="utf-8")
        (folder / "project.xml").write_bytes((DATA / "project.xml").read_bytes())
        for name in ("code_sign_private", "code_sign_public", "upload_private", "upload_public"):
            (folder / "keys" / name).write_text(recorded_tools.KEY, encoding="ascii")
        for name in recorded_tools.NAMES:
            self.replace_tool(name, f'exec {sys.executable} {recorded_tools.__file__} {name} "$@"')
        self.replace_tool("sign_executable", recorded_tools.SIGN_EXECUTABLE)
        # The real tools are started by these two; ours need neither.
        self._programs = folder.with_name("programs")
        self._programs.mkdir()
        for name in ("php", "python"):
            _write_script(self._programs / name, "exit 1")
        self.database = Database(access)

    @property
    def home(self) -> ServerHome:
        """What config.xml says now."""
        return ServerHome.open(self.folder)

    def replace_tool(self, name: str, script: str) -> None:
        """Let a program in bin/ do something else."""
        _write_script(self.folder / "bin" / name, script)

    def sign(self, pattern: str, private_key: Path) -> None:
        """Put a signature beside each file that matches, as an owner does whose key is offline."""
        for path in [path for path in self.folder.glob(pattern) if path.suffix != ".sig"]:
            command = [self.folder / "bin" / "sign_executable", path, private_key]
            signature = subprocess.run(command, capture_output=True, check=False).stdout
            path.with_name(f"{path.name}.sig").write_bytes(signature)

    def setup(
        self, *arguments: object, status: int | None = 0, cwd: Path | None = None, as_program: bool = False
    ) -> str:
        """Run pymw_setup in the project's folder; what it printed, or if it fails, its sentence.

        status: that it must end with; None for what --check has.
        as_program: whether it gets its own process, whose imports cost as much as most calls do.
        """
        run = self._run_program if as_program else self._run_here
        ended, output, complaint = run([str(word) for word in arguments], cwd or self.folder)
        assert ended == status or (status is None and ended < 2), f"{arguments}\n{output}{complaint}"
        assert "Traceback" not in complaint, complaint
        return complaint if status == 2 else output

    def _run_program(self, arguments: list[str], cwd: Path) -> tuple[int, str, str]:
        with self.start_setup(*arguments, cwd=cwd) as process:
            try:
                output, complaint = process.communicate(timeout=120)
            finally:
                process.kill()  # if it still runs
        return process.returncode, output, complaint

    def _run_here(self, arguments: list[str], cwd: Path) -> tuple[int, str, str]:
        with (
            pytest.MonkeyPatch.context() as patch,
            handled_once(),
            redirect_stdout(io.StringIO()) as output,
            redirect_stderr(io.StringIO()) as complaint,
        ):
            patch.chdir(cwd)
            patch.setenv("PATH", str(self._programs), prepend=os.pathsep)
            patch.setattr(worker_archive, "build", _build_worker_once)
            patch.setattr(tools, "run", _run_tool)
            patch.setattr(signal, "signal", lambda *_: None)  # pytest keeps its handlers
            try:
                ended = cli.main(arguments)
            except SystemExit as end:  # of argparse
                ended = end.code
        return ended, output.getvalue(), complaint.getvalue()

    def start_setup(self, *arguments: object, cwd: Path | None = None) -> subprocess.Popen[str]:
        """Start pymw_setup in the project's folder."""
        return subprocess.Popen(
            [sys.executable, "-m", "pymw_server.stock.setup.cli", *map(str, arguments)],
            cwd=cwd or self.folder,
            env={**os.environ, "PATH": f"{self._programs}{os.pathsep}{os.environ['PATH']}"},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def run_typed(self, line: str) -> None:
        """Run a line as a user types it, in another folder than the project's."""
        folders = self._programs, Path(sys.executable).parent, os.environ["PATH"]
        environment = {**os.environ, "PATH": os.pathsep.join(map(str, folders))}
        subprocess.run(line, shell=True, cwd=self._programs, env=environment, timeout=120, check=True)

    def faults(self, *arguments: object) -> list[str]:
        """Return the faults that --check reports."""
        output = self.setup("--check", *arguments, status=None)
        assert len(re.findall("^  (?:ok   |FAULT)  [^ ]", output, re.MULTILINE)) == len(
            re.findall("^  [^ ]", output, re.MULTILINE)
        )
        return re.findall("^  FAULT  (.*)", output, re.MULTILINE)

    def versions(self) -> dict[tuple[int, str], int]:
        """The ids of the versions of the application pymw, by number and platform."""
        rows = self.database.rows(
            "SELECT v.version_num, p.name, v.id FROM app_version v JOIN platform p ON p.id = v.platformid"
            " JOIN app a ON a.id = v.appid WHERE a.name = 'pymw'"
        )
        return {(number, platform): row for number, platform, row in rows}

    def fingerprint(self) -> dict[str, str]:
        """Everything in the folder, and its content: to see that nothing was changed."""
        return fingerprint(self.folder)

    def close(self) -> None:
        """Stop the daemons, and let go of the database."""
        if any(self.folder.glob("pid_*")):
            subprocess.run([self.folder / "bin" / "stop"], cwd=self.folder, timeout=60, check=False)
        self.database.close()


def _run_tool(project: Path, program: str, *arguments: str, run=tools.run, **options) -> tuple[int, str]:
    """Ask equal scripts for --help only once: each setup and each check tries the assimilator in this way."""
    path = project / "bin" / program
    if arguments != ("--help",) or not path.is_file():
        return run(project, program, *arguments, **options)
    script = path.stat().st_mode, path.read_bytes()
    if script not in _helps:
        _helps[script] = run(project, program, *arguments, **options)
    return _helps[script]


def _write_script(path: Path, script: str) -> None:
    path.write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
    path.chmod(0o755)


def fingerprint(folder: Path) -> dict[str, str]:
    """Every path in a folder, with its mode and the hash of its content."""
    files = {}
    for path in sorted(folder.rglob("*")):
        content = path.read_bytes() if path.is_file() else b""
        facts = path.lstat()
        digest = hashlib.sha256(content).hexdigest()
        files[str(path.relative_to(folder))] = f"{facts.st_mode:o} {facts.st_uid} {digest}"
    return files
