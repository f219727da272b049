"""Every description runs against its real library, in an environment that scripts/libraries makes."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.require import require
from tests.support.soak import only_soaking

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
    # Of all plugins, also those that the libraries bring, only the one that pyproject.toml needs.
    options = ["-q", "--noconftest", "--disable-plugin-autoload", "-p", "timeout", "-p", "no:cacheprovider"]
    done = subprocess.run(
        [home / "bin" / "python", "-m", "pytest", *options, checks],
        cwd=ROOT,
        env={**os.environ, "OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "1"},  # waiting threads spin
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
