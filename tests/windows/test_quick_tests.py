"""The master's quick tests, run by a CPython for Windows, as .github/workflows/systems.yml does."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.chroot import Chroot
from tests.support.soak import only_soaking
from tests.windows.scientist import Scientist, scientist

pytestmark = only_soaking("takes minutes in Wine")

ROOT = Path(__file__).parents[2]
NEEDED = ("pytest", "pytest-timeout", "pytest-xdist", "hypothesis", "psutil", "colorama")
CONFIGURATION = ["--rootdir=C:\\repository", "-c", "C:\\repository\\pyproject.toml"]
OPTIONS = ["-q", "-p", "no:cacheprovider", "--tb=short", *CONFIGURATION]


@pytest.fixture(scope="module")
def computer(chroot: Chroot, wheel: Path) -> Iterator[Scientist]:
    with scientist(chroot, wheel, NEEDED) as made:
        repository = made.wine.c / "repository"
        shutil.copytree(ROOT / "tests", repository / "tests")
        shutil.copy(ROOT / "pyproject.toml", repository)
        yield made


@pytest.mark.timeout(3600)
def test_the_selection_of_the_workflow_passes_on_windows(computer: Scientist) -> None:
    path = "C:\\repository\\tests\\master"
    computer.run("python", "-m", "pytest", *OPTIONS, "--quick", path, timeout=3400)
