"""The master under the oldest and the newest Python: the rules of what travels, in soak all quick tests.

The master reads bytecode and pickles classes, and both change with each release.
"""

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager import tools
from pymw_packager.interpreters.conda import parts, update

from tests.support.require import require
from tests.support.soak import SOAKING

pytestmark = pytest.mark.soak

ROOT = Path(__file__).parent.parent
LINUX = pymw_platforms.load("x86_64-pc-linux-gnu")
# Not update.NEW_MINORS: some of the locked packages have no wheels for those yet.
OLDEST, NEWEST = "3.10", update.MINORS[-1]
TOOLS = (
    "pytest",
    "pytest-timeout",
    "pytest-xdist",
    "hypothesis",
    "psutil",
    "numpy",
    "pandas",
    "joblib",
    "loky",
)
QUICK = ["--quick", *sorted(map(str, ROOT.glob("tests/master/test_*.py")))]
RULES = ["tests/master/test_whole_programs.py", "-k", "each_rule"]


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("version", [OLDEST, NEWEST])
def test_the_master_works(version: str, find_python: Callable[[str], Path], tmp_path: Path) -> None:
    if version == OLDEST:
        base = find_python(version)
    else:
        require(LINUX.is_this_host(), "x86_64 Linux, for the newest Python")
        runtime = parts.python(LINUX, version, print)
        base = runtime.folder / runtime.executable
    uv, python = tools.program("uv"), tmp_path / "env" / "bin" / "python"
    install = ["pip", "install", "--python", python, "--constraint", "requirements.lock", "-e", ".", *TOOLS]
    folders = [f"--basetemp={tmp_path / 'tmp'}", f"--override-ini=cache_dir={tmp_path / 'cache'}"]
    # Under Python 3.14 Hypothesis miscounts the references to its own generator.
    ignored = "-Wignore:It looks like `register_random` was passed"
    pytest_there = [python, "-m", "pytest", "-q", "--tb=short", ignored, *folders]
    # Some tests are rightly skipped in other versions.
    variables = {name: value for name, value in os.environ.items() if name != "CI"}
    for command in (
        [uv, "venv", "--python", base, tmp_path / "env"],
        [uv, *install],
        *([*pytest_there, *chosen] for chosen in ((RULES, QUICK) if SOAKING else (RULES,))),
    ):
        done = subprocess.run(command, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
