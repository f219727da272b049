"""A project's jobs for the tests of runs."""

from __future__ import annotations

from pathlib import Path

from tests.support.waiting import wait_for


def jobs(board: Path, number: int) -> set[Path]:
    """Wait until there are this many jobs, and return them."""
    wait_for(lambda: len(list(board.glob("*.job"))) >= number, f"{number} jobs")
    return set(board.glob("*.job"))
