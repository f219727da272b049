"""Every description runs against its real library, in an environment that scripts/libraries makes."""

import subprocess
from pathlib import Path

import pytest

from tests.bench.require import require
from tests.bench.soak import only_soaking

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
OTHERS = [pytest.param(name, marks=only_soaking("installs 1.3 GB")) for name in ("oldest", "newest")]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("releases", [pytest.param("locked", marks=pytest.mark.soak), *OTHERS])
def test_values_of_described_libraries_are_whole_or_refused(releases: str) -> None:
    home = ROOT / "build" / "libraries" / releases
    if releases != "locked":
        subprocess.run([ROOT / "scripts" / "libraries", releases], check=True)
    require((home / ".pymw-stamp").exists(), "the described libraries (scripts/libraries locked)")
    checks = Path(__file__).with_name("check_described.py")
    command = [
        home / "bin" / "python",
        "-m",
        "pytest",
        "-q",
        "--noconftest",
        "-p",
        "no:cacheprovider",
        checks,
    ]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
