"""Simulated clients for each kind of Windows, and payloads that are built in less time."""

from collections.abc import Callable
from pathlib import Path

import pytest
from pymw_packager import payload

from tests.support.fixtures import runtime
from tests.support.packages import LEVEL


@pytest.fixture(scope="session")
def python_for(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Returns the folder of a CPython for a platform, of the minor version that runs the tests."""
    return lambda platform: runtime(tmp_path_factory, platform, "auto").folder


@pytest.fixture(autouse=True)
def quick_compression(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(payload, "LEVEL", LEVEL)
