"""A reader who runs the code blocks of a page, one after the other, in a new folder."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import platformdirs
from pymw_packager import usual
from pymw_packager.client_process import free_port
from pymw_server.embedded.project import Project

from tests.docs.blocks import ROOT, Block
from tests.embedded.server import Server
from tests.remote.volunteers import volunteers

SERVE = "pymw project serve "
START = "set -eo pipefail; "
# Replacements for typed text (exceptions.py). A block that shows output gets the real pymw-package.
MAKE = 'make() { command make --dry-run "$@"; }; '
PACKAGE = 'pymw-package() { command pymw-package --interpreter none "$@"; }; '
# What generic says of a task's files has a new path each time.
REHEARSED_LIST = re.compile(r"^pymw: volunteers could .*\n(?:  .*\n)+", re.MULTILINE)


class Reader:
    """Has the commands of this environment on PATH, a home folder, and a checkout as the current folder."""

    def __init__(self, folder: Path, running: ExitStack) -> None:
        self.folder = folder
        self._running = running
        self._is_serving = False
        self._last_program = ""
        self.home = folder / "home"
        self.home.mkdir()
        for name in ("Makefile", "examples", "benchmarks", "tests"):
            (folder / name).symlink_to(ROOT / name)
        (folder / "pymw-source").mkdir()  # the README's name for its clone
        (folder / "pymw-source/Makefile").symlink_to(ROOT / "Makefile")
        path = [str(Path(sys.executable).parent), os.environ["PATH"]]
        cache = platformdirs.user_cache_path()
        self._environment = {
            "PATH": os.pathsep.join(path),
            "HOME": str(self.home),
            "XDG_CACHE_HOME": str(cache),
        }

    def paste(self, block: Block) -> str:
        """Run a block; return what it prints. Raises AssertionError if it fails."""
        if block.language == "python":
            name = self._save(block, block.text)
            return "" if block.file_name else self._run_program(block, name)
        if block.language == "diff":
            name = self._save(block, block.applied_to(self._last_program))
            return self._run_program(block, name)
        if typed := re.fullmatch(r"python (\w+\.py)\n", block.commands):
            return self._run_program(block, typed[1])
        said = ""
        for part in re.split(rf"^({SERVE}.*)\n", block.commands, flags=re.MULTILINE):
            if part.startswith(SERVE):
                self._serve(block, self.folder / part.removeprefix(SERVE).split()[0])
            elif part.strip():
                instead = MAKE + ("" if block.output else PACKAGE)
                said += self._run(block, ["bash", "-c", START + instead + part])
        return said

    def _save(self, block: Block, program: str) -> str:
        name = block.file_name or f"program_{block.line}.py"
        (self.folder / name).write_text(program, encoding="utf-8")
        self._last_program = program
        return name

    def _run_program(self, block: Block, name: str) -> str:
        # With volunteers, stderr has notes about downloads and waiting, which differ each time.
        said = self._run(block, [sys.executable, name], with_stderr=not self._is_serving)
        return REHEARSED_LIST.sub("", said)

    def _run(self, block: Block, command: list[str], with_stderr: bool = True) -> str:
        done = subprocess.run(
            command,
            cwd=self.folder,
            env=self._environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT if with_stderr else subprocess.PIPE,
            text=True,
            timeout=500,
            check=False,
        )
        printed = done.stdout + (done.stderr or "")
        assert done.returncode == 0, f"{block} ended with {done.returncode}:\n{block.text}\n{printed}"
        return done.stdout

    def _serve(self, block: Block, project: Path) -> None:
        """Serve a project until the page ends, on a port that is free, to one volunteer."""
        with Project.open(project) as opened:
            key, package = opened.owner_key(), opened.packaging_command()
        if not any(project.glob("apps/pymw/*")):
            self._run(block, ["bash", "-c", f"{PACKAGE}{package} --app-version {usual.VERSION}"])
        server = Server(project, free_port())
        server.start()
        self._is_serving = True
        self._running.callback(server.stop)
        self._running.enter_context(
            volunteers(f"http://127.0.0.1:{server.port}/pymw/", key, 1, self.folder / "volunteer")
        )
