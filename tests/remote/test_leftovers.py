"""A run that has ended leaves nothing of its killed starts in a project that it reaches by URL."""

import subprocess
import sys
from pathlib import Path

import pymw
import pytest

from tests.remote.conftest import Site
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

KILLED = """
import os, sys, pymw
master = pymw.Master("boinc", sys.argv[1], run=sys.argv[2], environment=False)
master.submit(pow, 3, 2).result(120)
os._exit(0)
"""


def test_a_batch_whose_values_were_all_saved_is_removed(site: Site, tmp_path: Path) -> None:
    def jobs() -> int:
        with site.project._reading() as db:
            return db.execute("SELECT COUNT(*) FROM workunit WHERE batch LIKE 'pymw_sweep_%'").fetchone()[0]

    run = tmp_path / "sweep"
    subprocess.run([sys.executable, "-c", KILLED, site.url, run], check=True, timeout=150)
    assert jobs() == 1
    with pymw.Master("boinc", site.url, run=run, environment=False) as master:
        assert master.submit(pow, 3, 2).result(120) == 9
    wait_for(lambda: jobs() == 0, "the batch to be removed")
