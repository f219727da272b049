"""The fixtures: expensive ones are created once per session, those that a test may damage once per test."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

import pymw_platforms
import pytest
from pymw_packager import interpreters
from pymw_packager.interpreters import Runtime

from tests.support import mariadb as database_server
from tests.support.chroot import Chroot, can_be_root
from tests.support.mariadb import MariaDB
from tests.support.once import folder_of, once
from tests.support.packages import Packages
from tests.support.require import require
from tests.support.wine import Wine

ROOT = Path(__file__).parent.parent.parent


@dataclass(frozen=True)
class Python:
    """An interpreter on this machine: its path and its version, such as (2, 7)."""

    path: Path
    version: tuple[int, int]


@pytest.fixture
def tmp_path(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    """The test's folder, which is emptied unless it fails: those of all tests would take over 6 GB.

    pytest's own policy for this would give the path to a later test, which caches take for the same files.
    """
    failures, modules = request.session.testsfailed, set(sys.modules)
    yield tmp_path
    for name in sys.modules.copy().keys() - modules:
        if (file := _file_of(sys.modules.get(name))) and tmp_path in Path(file).parents:
            del sys.modules[name]  # or the next test that imports this name would get it, without its file
    if request.session.testsfailed == failures:
        shutil.rmtree(tmp_path, ignore_errors=True)
        tmp_path.mkdir(exist_ok=True)


def _file_of(module: object) -> str | None:
    return vars(module).get("__file__") if type(module) is ModuleType else None


@pytest.fixture(scope="session")
def chroot() -> Chroot:
    """A 32-bit Debian with Wine, a BOINC client and Python."""
    require(can_be_root(), "root, or a sudo that asks for no password, and private mounts")
    require(shutil.which("debootstrap"), "debootstrap (apt-get install debootstrap)")
    made = subprocess.run([ROOT / "scripts" / "chroot"], stdout=subprocess.PIPE, text=True, check=False)
    require(made.returncode == 0, "the 32-bit system that scripts/chroot builds (it says why above)")
    return Chroot(Path(made.stdout.strip()))


@pytest.fixture
def chroot_folder(chroot: Chroot) -> Iterator[Path]:
    """A new folder in the 32-bit Debian; its commands may write there."""
    with chroot.folder() as folder:
        yield folder


@pytest.fixture
def wine(chroot: Chroot, chroot_folder: Path) -> Wine:
    """A fresh 32-bit Windows."""
    return Wine.create(chroot, chroot_folder / "windows")


@pytest.fixture
def empty_chroot(tmp_path: Path) -> Chroot:
    """A root with no Python, no C library, no shell: only /tmp, and the kernel's own /dev and /proc."""
    require(can_be_root(), "root, or a sudo that asks for no password, and private mounts")
    root = tmp_path / "empty_root"
    for name in ("tmp", "dev", "proc"):
        (root / name).mkdir(parents=True)
    return Chroot(root)


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A folder on a disk of 4 MiB, which a test can fill."""
    folder = tmp_path / "disk"
    folder.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", str(folder)]
    mounted = os.name == "posix" and subprocess.run(command, capture_output=True, check=False).returncode == 0
    require(mounted, "to mount a small tmpfs, as root")
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", str(folder)], check=True)


@pytest.fixture(scope="session")
def boinc_client() -> None:
    """Requires BOINC's client on this machine."""
    for tool in ("boinc", "boinccmd"):
        require(shutil.which(tool), f"{tool} (apt-get install boinc-client)")


@pytest.fixture(scope="session")
def mariadb() -> Iterator[MariaDB]:
    """A running database server; a test that stops it must start it again."""
    program = database_server.find()
    require(program, "MariaDB's server (apt-get install mariadb-server-core)")
    assert program is not None
    server = MariaDB(program)
    yield server
    server.remove()


@pytest.fixture(scope="session")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Packages:
    """App versions as pymw-package builds them."""
    folder = folder_of(tmp_path_factory) / "packages"
    folder.mkdir(exist_ok=True)
    return Packages(folder)


@pytest.fixture(scope="session")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The wheel, built from this checkout; its programs are kept in the user's cache."""

    def build(folder: Path) -> Path:
        command = [sys.executable, "-m", "build", "--wheel", "--no-isolation", "--outdir", folder, ROOT]
        done = subprocess.run(command, capture_output=True, text=True, timeout=1200, check=False)
        assert done.returncode == 0, done.stderr
        (path,) = folder.glob("*.whl")
        return path

    return once(folder_of(tmp_path_factory) / "wheel", build)


@pytest.fixture(scope="session")
def windows_python(windows_runtime: Runtime) -> Path:
    """The folder of a real 32-bit CPython for Windows, of the minor version that runs the tests."""
    return windows_runtime.folder


@pytest.fixture(scope="session")
def windows_runtime(tmp_path_factory: pytest.TempPathFactory) -> Runtime:
    """The same, with its version; tests that change it use a copy."""
    return runtime(tmp_path_factory, "windows_intelx86", "auto")


def runtime(factory: pytest.TempPathFactory, platform: str, source: str) -> Runtime:
    """Return a Python for a platform, which is built once per run of the tests."""

    def build(folder: Path) -> Runtime:
        steps: list[str] = []
        made = interpreters.build(
            pymw_platforms.load(platform), source, None, [], folder / "runtime", steps.append
        )
        assert steps, "a build says what it does"
        return made

    return once(folder_of(factory) / f"runtime_{source}_{platform}", build)


@pytest.fixture(scope="session")
def pythons() -> tuple[Python, ...]:
    """Every Python here that runs: in PATH and under pyenv, one of each minor version, oldest first."""
    folders = [Path(folder) for folder in os.get_exec_path()]
    folders += sorted(Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")).glob("versions/*/bin"))
    candidates = {path.resolve(): None for folder in folders for path in sorted(folder.glob("python*"))}
    found: dict[tuple[int, int], Python] = {}
    for path in candidates:
        if re.fullmatch(r"python[0-9.]*", path.name) and (python := _probe(path)):
            found.setdefault(python.version, python)
    return tuple(found[version] for version in sorted(found))


@pytest.fixture(scope="session")
def find_python(pythons: tuple[Python, ...]) -> Callable[[str], Path]:
    """Finds the interpreter of a minor version such as "2.7"; a test that asks for one needs it."""

    def find(version: str) -> Path:
        found = [python.path for python in pythons if "{}.{}".format(*python.version) == version]
        require(found, f"Python {version} (in PATH or under pyenv)")
        return found[0]

    return find


def _probe(path: Path) -> Python | None:
    """Return the Python of this program; None if it does not start."""
    code = "import sys; print('%d %d' % sys.version_info[:2]); print(sys.executable)"
    try:
        done = subprocess.run([path, "-c", code], capture_output=True, text=True, timeout=20, check=False)
    except OSError:
        return None
    if done.returncode != 0:
        return None
    version, executable = done.stdout.splitlines()
    major, minor = version.split()
    return Python(Path(executable), (int(major), int(minor)))
