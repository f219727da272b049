"""Databases and files of other libraries, which a program has opened and its tasks use."""

import shutil
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

import pytest

from tests.support.soak import only_soaking

pytestmark = only_soaking("downloads several packages")
PACKAGES = ("h5py", "netCDF4", "rasterio", "sqlalchemy")


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A Python with these packages and those of this one: workers ignore PYTHONPATH."""
    folder = tmp_path_factory.mktemp("environment")
    venv.create(folder)
    (site,) = folder.glob("lib/python*/site-packages")
    (site / "more.pth").write_text(f"import site; site.addsitedir({sysconfig.get_path('purelib')!r})\n")
    # rasterio loads the system's expat, which may be too old for a Python that brings its own.
    (site / "expat.pth").write_text("import pyexpat\n")
    made = folder / "bin" / "python"
    subprocess.run([sys.executable, "-m", "pip", "--python", made, "install", "-q", *PACKAGES], check=True)
    return made


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_tasks_open_what_the_program_has_opened(python: Path, tmp_path: Path, interface: str) -> None:
    program = shutil.copy(Path(__file__).with_name("opened.py"), tmp_path)
    done = subprocess.run(
        [python, program, interface],
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert done.stdout == "right\n", done.stderr
