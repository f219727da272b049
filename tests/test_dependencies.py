"""The oldest and the newest versions of packages that pyproject.toml allows run the main programs."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.soak import SOAKING

ROOT = Path(__file__).parent.parent
MONTE_PI = ["monte_pi.py", "-n", "2", "-i"]
PROGRAMS = [[*MONTE_PI, "multicore"], [*MONTE_PI, "generic"], ["demo.py"]]


def run(*command, seconds):
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=seconds, check=False)
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    return done.stdout


@pytest.mark.soak
@pytest.mark.only_if(SOAKING, reason="installs everything anew")
@pytest.mark.parametrize(("resolution", "choose"), [("lowest-direct", min), ("highest", max)])
def test_the_main_programs_run(resolution, choose, pythons, tmp_path):
    chosen = choose((one for one in pythons if one.version >= (3, 10)), key=lambda one: one.version)
    run(chosen.path, "-m", "venv", tmp_path, seconds=120)
    python = tmp_path / ("Scripts" if os.name == "nt" else "bin") / "python"
    run(python, "-m", "pip", "install", "--quiet", "uv", seconds=300)
    # A wheel brings the launcher along, which ziglang builds here.
    packages = ["ziglang==0.17.1", "--editable", ROOT]
    options = ["--python", python, "--resolution", resolution]
    run(python, "-m", "uv", "pip", "install", *options, *packages, seconds=600)
    for program, *arguments in PROGRAMS:
        assert "pi is about 3.1" in run(python, ROOT / "examples" / program, *arguments, seconds=600)
