"""A program finds the tasks that an earlier version of PyMW has finished in its run."""

import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

pytestmark = pytest.mark.moderate

EARLIER = Path(__file__).parent / "earlier"


@pytest.mark.python311(reason="the stored functions are compiled for it")
def test_tasks_that_an_earlier_version_has_finished_are_not_run_again(tmp_path: Path) -> None:
    run, journal = tmp_path / "run", tmp_path / "journal"
    run.mkdir()
    database = sqlite3.connect(run / "run.sqlite")
    database.executescript((EARLIER / "run.sql").read_text(encoding="utf-8"))
    database.close()
    done = subprocess.run(
        [sys.executable, EARLIER / "program.py", run],
        env={**os.environ, "JOURNAL": str(journal)},
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.stdout == "[2, 2, 3, 19.635, (4, 8, 1), 11, 10, 10, 3.142, True]\n0\n", done.stderr
    with closing(sqlite3.connect(run / "run.sqlite")) as database:
        assert database.execute("SELECT count(*), sum(attempts) FROM tasks").fetchone() == (10, 10)
