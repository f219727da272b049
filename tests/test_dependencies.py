"""The oldest and the newest versions of packages that pyproject.toml allows run the main programs."""

import os
import re
import subprocess
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

from tests.support.soak import only_soaking

ROOT = Path(__file__).parent.parent
MONTE_PI = ["monte_pi.py", "-n", "2", "-i"]
PROGRAMS = [[*MONTE_PI, "multicore"], [*MONTE_PI, "generic"], ["demo.py"]]
# Their first number counts years or releases. A limit would soon withhold security fixes and time zones.
UNLIMITED = {"cryptography", "packaging", "pefile", "tzdata", "wasmtime"}


def test_no_untried_major_release_is_allowed_nor_its_preview():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = [
        line for name, lines in project["optional-dependencies"].items() if name != "dev" for line in lines
    ]
    lock = (ROOT / "requirements.lock").read_text(encoding="utf-8")
    for requirement in map(Requirement, project["dependencies"] + extras):
        if requirement.name not in UNLIMITED:
            tried = max(map(Version, re.findall(rf"^{requirement.name}==(\S+)", lock, re.MULTILINE)))
            versions = [str(tried), f"{tried.major + 1}.0.dev1", f"{tried.major + 1}.0"]
            assert list(requirement.specifier.filter(versions, prereleases=True)) == [str(tried)], requirement


def run(*command, seconds):
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=seconds, check=False)
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    return done.stdout


@only_soaking("installs everything anew")
@pytest.mark.parametrize(("resolution", "choose"), [("lowest-direct", min), ("highest", max)])
def test_the_main_programs_run(resolution, choose, pythons, tmp_path):
    chosen = choose((one for one in pythons if one.version >= (3, 11)), key=lambda one: one.version)
    run(chosen.path, "-m", "venv", tmp_path, seconds=120)
    python = tmp_path / ("Scripts" if os.name == "nt" else "bin") / "python"
    run(python, "-m", "pip", "install", "--quiet", "uv", seconds=300)
    # A wheel brings the launcher along, which ziglang builds here.
    packages = ["ziglang==0.17.1", "--editable", ROOT]
    options = ["--python", python, "--resolution", resolution]
    run(python, "-m", "uv", "pip", "install", *options, *packages, seconds=600)
    for program, *arguments in PROGRAMS:
        assert "pi is about 3.1" in run(python, ROOT / "examples" / program, *arguments, seconds=600)
