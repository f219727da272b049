"""The master under other Pythons. Each gets the checks of bytecode. The oldest and the newest also get the
rules of what travels, and in soak all quick tests.

The master reads bytecode and pickles classes, and both change with each release.
"""

import os
import shutil
import subprocess
import sysconfig
from collections.abc import Callable
from pathlib import Path

import pytest
from packaging.version import Version
from pymw_packager import tools

from scripts import pin_pythons
from tests.master.programs import RULE_PROGRAMS, copy_rule_program
from tests.support.conda_python import of_conda_forge
from tests.support.soak import only_soaking, rounds

pytestmark = pytest.mark.soak

ROOT = Path(__file__).parent.parent
# Not pin_pythons.NEW_MINORS: some of the locked packages have no wheels for those yet.
OLDEST, NEWEST = "3.11", pin_pythons.MINORS[-1]
ADMITTED = [
    minor for minor in (*pin_pythons.MINORS, *pin_pythons.NEW_MINORS) if Version(minor) >= Version(OLDEST)
]
SOURCES = [str(ROOT / part) for part in ("master", "worker", "packager", "platforms")]
TOOLS = (
    "pytest",
    "pytest-timeout",
    "pytest-xdist",
    "hypothesis",
    "psutil",
    "numpy",
    "pandas",
    "scipy",
    "scikit-learn",
    "joblib",
    "loky",
    "pyyaml",
    "pyte",
    "tqdm",
)
QUICK = ["--quick", *sorted(map(str, ROOT.glob("tests/master/test_*.py")))]


@pytest.fixture(params=[OLDEST, NEWEST])
def python(request: pytest.FixtureRequest, find_python: Callable[[str], Path], tmp_path: Path) -> Path:
    """The Python of a new environment in which PyMW is installed."""
    base = find_python(OLDEST) if request.param == OLDEST else of_conda_forge(NEWEST)
    return environment(base, tmp_path / "env")


def environment(base: Path, folder: Path) -> Path:
    """Make an environment with PyMW, and return its Python."""
    run([tools.program("uv"), "venv", "--python", base, folder])
    python = folder / "bin" / "python"
    install(python, "-e", ".")
    return python


def install(python: Path, *packages: str) -> None:
    uv = tools.program("uv")
    run([uv, "pip", "install", "--python", python, "--constraint", "requirements.lock", *packages])


def run(command: list[str | Path], folder: Path = ROOT) -> None:
    # Some tests are rightly skipped in other versions, and the usual Python has already soaked them.
    variables = {name: value for name, value in os.environ.items() if name not in ("CI", "PYMW_SOAK")}
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{folder}: {command}\n{done.stdout[-8000:]}{done.stderr[-2000:]}"


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("version", ADMITTED)
def test_the_analyses_of_bytecode_know_each_python(version: str, find_python: Callable[[str], Path]) -> None:
    python = find_python(version) if Version(version) < Version(NEWEST) else of_conda_forge(version)
    # The few packages that the analyses import have no compiled parts, so any Python can use ours.
    variables = {**os.environ, "PYTHONPATH": os.pathsep.join([*SOURCES, sysconfig.get_path("purelib")])}
    command = [python, "-B", ROOT / "tests/master/bytecode_checks.py"]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.timeout(1200)
def test_each_rule_holds(python: Path, tmp_path: Path) -> None:
    """Without pytest there, whose first start in a new environment takes longer than many programs."""
    # The master reads a program in one way for both interfaces, and `generic` takes twice as long.
    programs = {"multicore": RULE_PROGRAMS, "generic": RULE_PROGRAMS[: rounds(1, len(RULE_PROGRAMS))]}
    for interface, names in programs.items():
        for name in names:
            folder = tmp_path / f"{name}_on_{interface}"
            copy_rule_program(name, folder)
            run([python, "program.py", interface], folder)


class TestEverything:
    pytestmark = only_soaking("make test-all tries the rules of what travels")

    @pytest.mark.timeout(3600)
    def test_the_master_s_quick_tests_pass(self, python: Path, tmp_path: Path) -> None:
        install(python, *TOOLS)
        folders = [f"--basetemp={tmp_path / 'tmp'}", f"--override-ini=cache_dir={tmp_path / 'cache'}"]
        # Under Python 3.14 Hypothesis miscounts the references to its own generator.
        ignored = "-Wignore:It looks like `register_random` was passed"
        run([python, "-m", "pytest", "-q", "--tb=short", ignored, *folders, *QUICK])


@pytest.mark.slow
def test_lazy_imports_and_the_values_of_python_3_15(tmp_path: Path) -> None:
    python = environment(of_conda_forge("3.15"), tmp_path / "env")
    shutil.copy(ROOT / "tests/master/rule_programs/newest_python.py", tmp_path)
    for options in ([], ["-X", "lazy_imports=all"]):
        for interface in ("multicore", "generic"):
            command = [python, *options, "newest_python.py", interface]
            done = subprocess.run(command, cwd=tmp_path, capture_output=True, check=False)
            assert done.returncode == 0, done.stderr
            warned = [line.partition(b" and is not sent")[0] for line in done.stderr.splitlines()]
            assert warned == ([b"pymw: vault.TOKENS looks like a secret"] if interface == "generic" else [])
