"""Fixtures that define pip's settings in these tests."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.packager.interpreters import small_wheels
from tests.support.warm_pip import Run, warm_pip


@pytest.fixture(scope="module")
def run_with_warm_pip() -> Iterator[Run]:
    with warm_pip() as run:
        yield run


@pytest.fixture
def wheels(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, run_with_warm_pip: Run) -> Path:
    """A folder that is all that pip knows."""
    monkeypatch.setattr(subprocess, "run", run_with_warm_pip)
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_NO_BUILD_ISOLATION", "0")  # pip's way to say yes; it saves a second
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path / "wheels"))
    small_wheels.make(tmp_path / "wheels", "everywhere")
    small_wheels.make(tmp_path / "wheels", "windowish")
    for tag in ("manylinux2014_x86_64", "macosx_11_0_arm64"):
        small_wheels.make(tmp_path / "wheels", "unixoid", tag=f"py3-none-{tag}")
    return tmp_path / "wheels"
