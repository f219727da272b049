"""Signed tasks under a real Python 2.5 and real clients, on Windows and Linux."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pymw
import pytest
from pymw.files import data_files
from pymw.interfaces.boinc import BOINCInterface
from pymw_packager import client_folder, task_keys
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker.task_api import progress_file

from tests.embedded.conftest import Lab, opened
from tests.reach import roots
from tests.reach.plugin import Reached
from tests.real_parts import parts
from tests.support import old_tasks
from tests.support.old_tasks import ODD_NAMES
from tests.support.packages import Packages
from tests.support.wine import Wine

ROOT = Path(__file__).parents[2]
SECONDS = 600
WINDOWS, LINUX = "Wine 10", "Linux"
SYSTEMS = [
    pytest.param(WINDOWS, marks=parts.needs(parts.WINDOWS_CLIENT, parts.WINDOWS_PYTHON)),
    pytest.param(LINUX, marks=parts.needs(parts.LINUX_PYTHON)),
]

pytestmark = [pytest.mark.usefixtures("boinc_client"), pytest.mark.timeout(1800)]


@dataclass(frozen=True)
class Computer:
    """A volunteer's computer, and the master whose tasks it runs."""

    system: str
    client: Volunteer
    master: pymw.Master

    def wait_for_checkpoint(self) -> None:
        def has_one() -> bool:
            return any(map(float, re.findall(r"CPU time at last checkpoint: (\S+)", self._started())))

        self.client.wait_for(has_one, SECONDS, "note a checkpoint")

    def order(self, action: str) -> None:
        """Suspend, resume or abort the only task that has started, as a volunteer does."""
        (name,) = re.findall(r"^ +name: (\S+)", self._started(), re.MULTILINE)
        assert self.client.answer("--task", self.client.url, name, action) is not None

    def leave_tasks_in_memory(self, choice: bool) -> None:
        """Set this preference. Without it, the client ends a suspended task that has a checkpoint."""
        setting = f"<leave_apps_in_memory>{choice:d}</leave_apps_in_memory></global_preferences>"
        preferences = client_folder.preferences(1).replace("</global_preferences>", setting)
        (self.client.folder / "global_prefs_override.xml").write_text(preferences)
        assert self.client.answer("--read_global_prefs_override") is not None

    def has_task_that_is(self, state: str) -> bool:
        """Return whether the process of a task is in this state of the client's."""
        return f"active_task_state: {state}" in self._started()

    def wait_for_empty_slots(self) -> None:
        """Wait until the client has emptied all slots, which it tries again whenever a job needs one."""
        self.client.wait_for(lambda: not self._started(), SECONDS, "end the task")
        assert self.master.submit(old_tasks.echo, time.time()).result(SECONDS)
        self.client.wait_for(lambda: not list(self.client.folder.glob("slots/0/*")), 60, "empty its slot")

    def _started(self) -> str:
        """Return what the client says about the tasks that have a slot."""
        tasks = re.split(r"\d+\) -+\n", self.client.tasks())
        return "".join(task for task in tasks if re.search("scheduler state: (scheduled|preempted)", task))


@pytest.fixture(scope="module", params=SYSTEMS)
def computer(
    request: pytest.FixtureRequest, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Computer]:
    folder = tmp_path_factory.mktemp("python25")
    with ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).chdir(folder)  # for the tasks' output files
        if request.param == WINDOWS:
            system = roots.wine("trixie", "amd64")
            wine = Wine.create(system, stack.enter_context(system.folder()) / "windows", has_services=True)
        lab = stack.enter_context(opened(folder, packages, signed=True))
        client = _on_windows(lab, packages, wine) if request.param == WINDOWS else _on_linux(lab)
        master = pymw.Master(BOINCInterface(lab.project.folder), portable=True, python="2.5")
        yield Computer(request.param, client, stack.enter_context(master))
        print(lab.tell())


def _on_windows(lab: Lab, packages: Packages, wine: Wine) -> Volunteer:
    key = task_keys.read_public(Layout(lab.project.folder).task_key.with_suffix(".pub"))
    lab.project.add_version(packages.get("windows_intelx86", trust=(key,)))
    parts.install_python(wine)
    client = parts.windows_client(wine, lab.project.settings.url, lab.project.volunteer_key())
    lab.clients.append(client)
    client.start()
    return client


def _on_linux(lab: Lab) -> Volunteer:
    """The client has the locale of a service, and finds its Python only by the name python2.5."""
    programs = lab.folder / "bin"
    programs.mkdir()
    (programs / "python2.5").symlink_to(parts.path_of(parts.LINUX_PYTHON))
    prefix = ["setpriv", "--pdeathsig", "KILL", "env", "-i", f"PATH={programs}:{os.defpath}"]
    return lab.add_client(folder=lab.folder / parts.DATA_FOLDER, prefix=prefix)


def note(reached: Reached, computer: Computer, what: str) -> None:
    client = computer.client.version().removeprefix("BOINC client ")
    reached(table="real", system=computer.system, client=client, python="2.5", tried=what)


def test_values_and_keywords(computer: Computer, reached: Reached) -> None:
    note(reached, computer, "values and keywords")
    values = (2**70, -0.1, "größe λ", None, {"a": [True, (1, 2j)]})
    future = computer.master.submit(old_tasks.echo, *values, x=3)
    assert future.result(SECONDS) == (values, {"x": 3})
    assert future.log["python"].startswith("2.5.")
    assert future.stderr == ""


def test_files_with_any_letters(
    computer: Computer, reached: Reached, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    note(reached, computer, "input and output files")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(data_files, "LARGE", 1000)
    Path("maße").mkdir()
    contents = {"maße/λ.txt": b"small", "groß λ.bin": bytes(range(256)) * 10}
    for name, content in contents.items():
        Path(name).write_bytes(content)
    with_files = computer.master.options(files=list(contents), outputs="Данные/*")
    future = with_files.submit(old_tasks.copy_files, list(contents), to="Данные/ä.bin")
    assert future.result(SECONDS) == 2565
    assert future.files["Данные/ä.bin"].read_bytes() == b"".join(contents.values())


@pytest.mark.parametrize("ending", ["stop", "kill"])
def test_a_task_continues_from_its_checkpoint(computer: Computer, reached: Reached, ending: str) -> None:
    note(reached, computer, f"checkpoint, {ending} of the client")
    future = computer.master.options(outputs=False).submit(old_tasks.litter, ODD_NAMES, 200)
    computer.wait_for_checkpoint()
    getattr(computer.client, ending)()
    computer.client.start()
    first_step, found = future.result(SECONDS)
    assert first_step > 0
    assert found == ODD_NAMES
    computer.wait_for_empty_slots()


@pytest.mark.parametrize("in_memory", [True, False], ids=["in memory", "out of memory"])
def test_suspension_and_abort(computer: Computer, reached: Reached, in_memory: bool) -> None:
    note(reached, computer, f"suspended and {'left in' if in_memory else 'removed from'} memory; aborted")
    computer.leave_tasks_in_memory(in_memory)
    state = "SUSPENDED" if in_memory else "UNINITIALIZED"
    future = computer.master.options(outputs=False).submit(old_tasks.litter, ODD_NAMES, 3000)
    try:
        computer.wait_for_checkpoint()
        (progress,) = computer.client.folder.glob("slots/*/pymw_progress")
        computer.order("suspend")
        computer.client.wait_for(lambda: computer.has_task_that_is(state), SECONDS, "suspend the task")
        computer.client.wait_for(lambda: _stands_still(progress), SECONDS, "stop the task")
        before = progress_file.read_progress(str(progress))
        computer.order("resume")
        computer.client.wait_for(lambda: _is_past(progress, before), SECONDS, "resume the task")
        computer.order("abort")
        # While the program still wants the result, so that only the volunteer's order can end the task.
        computer.client.wait_for(lambda: not progress.exists(), SECONDS, "abort the task")
    finally:
        future.cancel()
    computer.wait_for_empty_slots()


def _is_past(progress: Path, before: float) -> bool:
    return (progress_file.read_progress(str(progress)) or 0.0) > before


def _stands_still(progress: Path) -> bool:
    before = progress.read_bytes()
    time.sleep(3)
    return progress.read_bytes() == before


@pytest.mark.parametrize(
    "system",
    [
        pytest.param(WINDOWS, marks=parts.needs(parts.WINDOWS_PYTHON)),
        pytest.param(LINUX, marks=parts.needs(parts.LINUX_PYTHON)),
    ],
)
def test_the_workers_suite(system: str, reached: Reached, tmp_path: Path) -> None:
    reached(table="real", system=system, client="none", python="2.5", tried="the worker's own tests")
    if system == LINUX:
        _copy_suite(tmp_path)
        command = [parts.path_of(parts.LINUX_PYTHON), tmp_path / "tests/worker/suite/run.py"]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    else:
        root = roots.wine("trixie", "amd64")
        with root.folder() as folder:
            wine = Wine.create(root, folder / "windows")
            parts.install_python(wine)
            _copy_suite(wine.c)
            done = wine.run(["C:\\Python25\\python.exe", "C:\\tests\\worker\\suite\\run.py"], timeout=1500)
    assert done.returncode == 0, done.stderr


def _copy_suite(target: Path) -> None:
    """Python 2.5 always writes compiled modules beside their sources."""
    for folder in ("worker", "tests/worker/suite"):
        shutil.copytree(ROOT / folder, target / folder, ignore=shutil.ignore_patterns("__pycache__"))
