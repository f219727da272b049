"""Runs tests/worker/suite on Windows, with the embedded Python."""

from __future__ import annotations

import shutil
from pathlib import Path

import cloudpickle
import pytest

from tests.support.wine import Wine

ROOT = Path(__file__).parent.parent.parent


@pytest.mark.fault(
    "returns what cannot be pickled",
    "a message of 1023 bytes",
    "the clock jumps",
    "exits with another status",
    "leaves grandchildren that outlive it",
    "the slot's lock is held",
)
@pytest.mark.timeout(1600)
def test_the_suite_passes_under_windows(wine: Wine, windows_python: Path) -> None:
    shutil.copytree(windows_python, wine.c / "runtime")
    for folder in ("worker", "tests/worker"):
        shutil.copytree(ROOT / folder, wine.c / "repository" / folder)
    shutil.copytree(Path(cloudpickle.__file__).parent, wine.c / "cloudpickle")
    run = wine.run(
        ["C:\\runtime\\python.exe", "C:\\repository\\tests\\worker\\suite\\run.py"],
        environment={"PYMW_TEST_CLOUDPICKLE": "C:\\cloudpickle"},
        timeout=1500,
    )
    assert run.returncode == 0, run.stderr
