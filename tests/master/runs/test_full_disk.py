"""A full disk fails all waiting tasks with RunError, and loses no saved result."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import pytest
from pymw import Master
from pymw.errors import RunError

from tests.master.runs.threads import Threads


def data(x: int) -> bytes:
    return bytes([x]) * 100_000


def test_a_full_disk_fails_all_waiting_tasks_and_keeps_saved_results(small_disk: Path) -> None:
    ballast = small_disk / "ballast"
    ballast.write_bytes(bytes(2_000_000))
    kept = []
    with Master(Threads(), run=small_disk / "sweep") as master:
        futures = []
        with suppress(RunError):  # once the disk is full, which may be before all are submitted
            for x in range(100):
                futures.append(master.submit(data, x))
        for x, future in enumerate(futures):
            error = future.exception(60)
            kept += [x] if error is None else []
            assert error is None or (isinstance(error, RunError) and "the disk is full" in str(error))
        with pytest.raises(RunError, match="the disk is full"):
            master.submit(data, 101)
    assert 0 < len(kept) < 100

    ballast.unlink()
    interface = Threads()
    with Master(interface, run=small_disk / "sweep") as master:
        futures = [master.submit(data, x) for x in kept]
        assert [future.result(60) for future in futures] == list(map(data, kept))
    assert interface.runs == 0
