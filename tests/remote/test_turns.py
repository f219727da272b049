"""Turns and crashes through the whole way: programs by URL, the settings that we ship, and real workers."""

import os
import time
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE

from tests.embedded import books
from tests.master.interfaces.tasks import SOON, same
from tests.remote.conftest import Site, opened, quick
from tests.support.packages import Packages
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


@pytest.fixture
def lab(tmp_path: Path, packages: Packages, monkeypatch: pytest.MonkeyPatch, request) -> Iterator[Site]:
    with quick(fetching=False), opened(tmp_path, packages, request.param) as site:
        monkeypatch.setenv(VARIABLE, site.key)
        yield site


def crash_at(faulty: int, number: int) -> int:
    if number == faulty:
        os._exit(1)
    return number


@pytest.mark.parametrize("lab", [2], indirect=True)
def test_a_call_that_crashes_holds_up_no_other_call_of_its_job(lab: Site, caplog) -> None:
    """Nothing waits for a third computer; the faulty call does only if one has completed no other call."""
    with pymw.Master("boinc", project=lab.url) as master:
        calls = master.for_many_calls()
        futures = [calls.submit(crash_at, 45, number) for number in range(300)]
        faulty = futures.pop(45)
        wait_for(lambda: all(future.done() for future in futures), "the others", 6 * SOON, master.why)
        assert [future.result() for future in futures] == [*range(45), *range(46, 300)]
        if len(books.rows(lab.project, "SELECT DISTINCT host FROM run_time")) == 2:  # as is usual
            wait_for(faulty.done, "the faulty call's end", 6 * SOON, master.why)
        assert faulty.cancel() or isinstance(faulty.exception(0), pymw.WorkerDied)
        master.shutdown(cancel_futures=True)
    assert "of this job)" in caplog.text


@pytest.mark.parametrize("lab", [0], indirect=True)
def test_a_program_without_a_run_holds_a_lease_while_it_runs(
    lab: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def leases() -> list[float | None]:
        with lab.project._reading() as db:
            return [row["lease"] for row in db.execute("SELECT lease FROM program ORDER BY id")]

    monkeypatch.setattr("pymw.interfaces.boinc.reporter._HEARTBEAT_SECONDS", 0.1)
    with_run = pymw.Master("boinc", project=lab.url, run=tmp_path / "run")
    without = pymw.Master("boinc", project=lab.url)
    try:
        with_run.submit(same, 1)
        wait_for(leases)
        without.submit(same, 2)
        wait_for(lambda: len(leases()) == 2)
        for _ in range(3):  # its counts stay the same
            lease = leases()[1]
            wait_for(lambda lease=lease: leases()[1] > lease, "a heartbeat")
        assert leases()[0] is None and leases()[1] > time.time()
    finally:
        with_run.shutdown(cancel_futures=True)
        without.shutdown(cancel_futures=True)
