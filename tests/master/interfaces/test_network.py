"""The option network travels in the arguments, which are signed, by each interface that starts a worker."""

from __future__ import annotations

import os
from pathlib import Path

import pymw
import pytest
from pymw_server.embedded.project import Project
from pymw_worker.formats import arguments

from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate


def own_arguments() -> bytes:
    """Return the beginning of the task's own arguments file."""
    return Path(os.environ["PYMW_SLOT"], "pymw_arguments").read_bytes()[:400]


@pytest.mark.parametrize("network", [False, True])
def test_the_network_option_reaches_generic_tasks(network: bool) -> None:
    with pymw.Master("generic", network=network) as master:
        assert (b"\nnetwork: yes\n" in master.submit(own_arguments).result(60)) == network


def test_the_network_option_reaches_boinc_jobs(tmp_path: Path) -> None:
    url = "http://127.0.0.1:8080/pymw/"
    with Project.create(tmp_path / "lab", name="Lab", url=url, unsigned=True) as lab:

        def staged() -> list[Path]:
            return [path for path in lab.folder.rglob("arguments_*") if path.suffix != ".tmp"]

        with pymw.Master("boinc", project=lab.folder) as master:
            master.submit(abs, 1)
            master.options(network=True).submit(abs, 2)
            wait_for(lambda: len(staged()) == 2, "two tasks to be staged", 30, lambda: str(staged()))
            assert sorted(arguments.read(str(path)).network for path in staged()) == [False, True]
            master.shutdown(cancel_futures=True)
