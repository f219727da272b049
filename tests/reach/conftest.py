"""Simulated clients for each kind of Windows, and payloads that are built in less time."""

from collections.abc import Callable
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager import interpreters, payload

from tests.support.packages import LEVEL


@pytest.fixture(scope="session")
def python_for(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Returns the folder of a CPython for a platform, of the minor version that runs the tests."""
    folder = tmp_path_factory.mktemp("pythons")

    def find(platform: str) -> Path:
        python = folder / platform
        if not python.exists():
            interpreters.build(pymw_platforms.load(platform), "auto", None, (), python, lambda text: None)
        return python

    return find


@pytest.fixture(autouse=True)
def quick_compression(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(payload, "LEVEL", LEVEL)
