"""Applications with each kind of launcher, and Pythons for them to find."""

import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from pymw_packager import native_programs

from tests.launcher.application import Application
from tests.launcher.embedded import prefer_payload
from tests.launcher.starts import UNTIL_KILLED, Start
from tests.launcher.windows import WindowsApplication, application_in
from tests.mac32 import MAC
from tests.support import fixtures
from tests.support.chroot import Chroot
from tests.support.fixtures import Python
from tests.support.require import require
from tests.support.waiting import wait_for
from tests.support.wine import Wine

MakeFake = Callable[[str, str], Path]


@pytest.fixture
def native(tmp_path: Path) -> Application:
    """An application with the native launcher of this machine."""
    require(sys.platform == "linux", "a Linux machine")
    made = Application(tmp_path / "app", "pymw_1.00_x86_64-pc-linux-gnu")
    made.install(native_programs.launcher("x86_64-pc-linux-gnu"))
    made.configure()
    return made


@pytest.fixture
def embedded(native: Application) -> Application:
    """An application under a client that prefers its payload."""
    return prefer_payload(native)


@pytest.fixture(scope="module")
def runtime(chroot: Chroot, windows_python: Path) -> Iterator[Path]:
    """A 32-bit Python for Windows, on the file system of the test bench's Windows."""
    with chroot.folder() as folder:
        yield shutil.copytree(windows_python, folder / "python")


@pytest.fixture(scope="session")
def linux_python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of a real embedded Python for this machine."""
    require(sys.platform == "linux", "a Linux machine")
    return fixtures.runtime(tmp_path_factory, "x86_64-pc-linux-gnu", "auto").folder


@pytest.fixture
def windows(wine: Wine) -> WindowsApplication:
    """An application on a Windows without Python."""
    return application_in(wine, wine.c / "BOINC")


@pytest.fixture
def mac32(tmp_path: Path) -> Application:
    """An application with the launcher for 32-bit Macs, on an emulated Mac."""
    made = Application(tmp_path / "app", "pymw_1.00_i686-apple-darwin", MAC)
    made.install(native_programs.launcher("i686-apple-darwin"))
    made.configure()
    return made


@pytest.fixture(params=["native", "mac32"])
def application(request: pytest.FixtureRequest) -> Application:
    """An application with each launcher for Unix that runs here."""
    made: Application = request.getfixturevalue(request.param)
    return made


@pytest.fixture
def fake(tmp_path: Path) -> MakeFake:
    """Makes scripts with the name of a Python, such as ``python3`` or ``other/python3``."""

    def make(name: str, text: str) -> Path:
        path = tmp_path / "fakes" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("#!/bin/sh\n" + text + "\n")
        path.chmod(0o755)
        return path

    return make


@pytest.fixture
def real(pythons: tuple[Python, ...]) -> Callable[[tuple[int, int]], Path]:
    """Finds a real Python of a version on this machine."""

    def find(version: tuple[int, int]) -> Path:
        found = [python.path for python in pythons if python.version == version]
        require(found, "Python {}.{}".format(*version))
        return found[0]

    return find


@pytest.fixture
def waiting(embedded: Application) -> Iterator[Start]:
    """Starts workers that run until they are killed."""
    running: list[subprocess.Popen[str]] = []

    def start(**environment: str) -> "subprocess.Popen[str]":
        (embedded.slot / "started.txt").unlink(missing_ok=True)
        variables = embedded.environment({**UNTIL_KILLED, **environment})
        running.append(subprocess.Popen(embedded.argv(), cwd=embedded.slot, env=variables, text=True))
        wait_for((embedded.slot / "started.txt").exists, "the worker")
        return running[-1]

    yield start
    for process in running:
        process.kill()
        process.wait()
