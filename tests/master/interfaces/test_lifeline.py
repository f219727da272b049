"""The pipes through which a master notices that a worker has died."""

from __future__ import annotations

import tempfile
import threading
from pathlib import Path

import pytest
from pymw.interfaces.pool import lifeline


def test_lifelines_work_in_a_folder_whose_path_is_too_long_for_a_socket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / ("a" * 100)
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    died = threading.Event()
    lines = lifeline.Lifelines()
    lines.watch(died.set)
    try:
        lifeline.hold(lines.address)
        assert not died.wait(0.2)
        lifeline._sockets.pop().close()
        assert died.wait(30)
    finally:
        lines.close()
    assert list(folder.iterdir()) == []
