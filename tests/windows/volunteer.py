"""A Windows volunteer: a BOINC folder on C: with the package in it, and a fake client inside."""

import json
import shlex
import shutil
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymw.tasks.task_keys import TaskKey, sign
from pymw_packager import version_xml
from pymw_packager.client_folder import Job
from pymw_packager.names import VERSION_XML

from tests.support import fake_client
from tests.support.packages import job_of
from tests.support.wine import Wine
from tests.windows import scenarios

DATA_FOLDER = "BOINC größe"


@dataclass(frozen=True)
class Play:
    """A scenario for the job that calls a function; `memory` says whether the client shares memory."""

    scenario: str
    function: Callable[..., Any]
    args: tuple[Any, ...] = ()
    memory: bool = True


class Windows:
    """A volunteer's Windows computer.

    Args:
        wine: The Windows.
        python: The folder of a Python for Windows, to copy.
        app_version: The folder of the package.
        key: Signs the jobs, if it is given.
    """

    def __init__(self, wine: Wine, python: Path, app_version: Path, key: TaskKey | None = None) -> None:
        self.wine = wine
        self._key = key
        self._python = python
        version = version_xml.read(app_version / VERSION_XML)
        self._main_program = version.main_program
        self.project.mkdir(parents=True)
        for name in version.files:
            shutil.copyfile(app_version / name, self.project / name)
        # Where no launcher looks: it must not find the Python that runs the fake client.
        self.install_python(self.bench / "python")
        (self.bench / "tests" / "support").mkdir(parents=True)
        shutil.copy(fake_client.__file__, self.bench / "tests" / "support")
        shutil.copy(scenarios.__file__, self.bench)

    @property
    def bench(self) -> Path:
        """The folder of the fake client."""
        return self.wine.c / "bench"

    @property
    def project(self) -> Path:
        """The client's folder of our project."""
        return self.wine.c / DATA_FOLDER / "projects" / "test"

    @property
    def slot(self) -> Path:
        """The slot folder."""
        return self.wine.c / DATA_FOLDER / "slots" / "0"

    def kept(self, slot: int = 0) -> Path:
        """The folder with what was directly in a slot before the client emptied it."""
        return self.bench / "kept" / str(slot)

    @property
    def launcher(self) -> str:
        """Path of the launcher, as Windows sees it."""
        return self.wine.path(self.project / self._main_program)

    def install_python(self, folder: Path) -> str:
        """Install a Python into this folder; return the path of its python.exe as Windows sees it."""
        shutil.copytree(self._python, folder)
        return self.wine.path(folder / "python.exe")

    def play(self, scenario: str, function: Callable[..., Any], *args: Any, path: str = "") -> dict[str, Any]:
        """Run a scenario with the job that calls the function; return the fake client's observations.

        path: folders to put before Windows' own PATH, as Windows sees them.
        """
        return self.play_job(scenario, job_of(function, *args), path)

    def play_job(self, scenario: str, job: Job, path: str = "") -> dict[str, Any]:
        """Run a scenario with a job."""
        (seen,) = self._play([self._request(scenario, self.project, self.slot, job)], path)
        return seen

    def play_all(self, plays: Sequence[Play]) -> list[dict[str, Any]]:
        """Run several scenarios in one start, which is faster; the files of number N are in `part(N)`."""
        requests = []
        for number, play in enumerate(plays):
            part = self.part(number)
            part.mkdir()
            slot = self.slot.with_name(str(number + 1))
            request = self._request(play.scenario, part, slot, job_of(play.function, *play.args))
            requests.append({**request, "memory": play.memory})
        return self._play(requests, "")

    def part(self, number: int) -> Path:
        """The folder of the files of one of several jobs."""
        return self.project / f"job {number}"

    def _request(self, scenario: str, files: Path, slot: Path, job: Job) -> dict[str, Any]:
        for name, data in job.inputs.items():
            (files / name).write_bytes(
                sign(data, self._key) if self._key and data.startswith(b"PYMW") else data
            )
        return {
            "scenario": scenario,
            "slot": self.wine.path(slot),
            "fields": {"project_dir": self.wine.path(self.project)},
            "memory": True,
            "links": {name: self.wine.path(files / name) for name in [*job.inputs, *job.outputs]},
            "command": [self.launcher, *shlex.split(job.command_line), "--task", "test"],
        }

    def _play(self, requests: list[dict[str, Any]], path: str) -> list[dict[str, Any]]:
        (self.bench / "request.json").write_text(json.dumps(requests), encoding="utf-8")
        done = self.bench_python("scenarios.py", "request.json", path=path)
        assert done.returncode == 0, f"{done.stderr}\n{self.stderr()}"
        seen: list[dict[str, Any]] = json.loads(done.stdout)
        return seen

    def bench_python(self, *argv: str, path: str = "") -> "subprocess.CompletedProcess[str]":
        """Run a script with the bench's Python."""
        # Wine puts the WINEPATH before the PATH of its registry.
        environment = {"WINEPATH": path} if path else {}
        python = self.wine.path(self.bench / "python" / "python.exe")
        return self.wine.run([python, *argv], self.bench, environment, timeout=500)

    def stderr(self, slot: int = 0) -> str:
        """Return what launcher and worker wrote into the slot's stderr.txt."""
        path = self.slot.with_name(str(slot)) / "stderr.txt"
        if not path.exists():
            path = self.kept(slot) / path.name
        return path.read_text(encoding="utf-8", errors="replace") if path.exists() else ""
