"""Calls of a map that share jobs of a project, which the real worker makes for simulated clients."""

from __future__ import annotations

import math
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS
from pymw.boinc.protocol.statuses import Validity
from pymw.interfaces.boinc import BOINCInterface
from pymw.tasks.options import Options
from pymw_server.embedded.project import Project

from tests.embedded import books
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.volunteering import work_on_all
from tests.support.waiting import wait_for

NewClient = Callable[..., FakeVolunteer]


def part(number: int) -> float:
    """The same for a number, unless it is 5."""

    if number == 5:
        raise LookupError(number)
    return math.nextafter(number / 3, float(os.environ["ROUNDS_TO"]))


def has_job_with_the_rest(project: Project) -> bool:
    """Whether there is a job with several calls, which are few and short: only these state a run time."""
    with project._reading() as db:
        rows = db.execute("SELECT job FROM workunit").fetchall()
    return any(jobs.read(row["job"]).rsc_fpops_est != UNKNOWN_FPOPS for row in rows)


@pytest.fixture
def quick_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)


@pytest.mark.parametrize("agreement", [pymw.Close(), math.isclose], ids=["close", "function"])
@pytest.mark.usefixtures("quick_polls")
def test_calls_that_share_a_job_agree_one_by_one(
    project: Project, new_client: NewClient, tmp_path: Path, agreement: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    interface = BOINCInterface(project.folder)
    interface.set_boinc_args(target_nresults=2, min_quorum=2, max_total_results=3)
    clients = [(new_client(), 0.0), (new_client(), 1.0)]
    clients[0][0].ask()
    # Only the first two calls get their jobs before a run time is known.
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._UNTAKEN", 0)
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._FOR_OTHERS", 2)
    with pymw.Master(interface, portable=True, agreement=agreement) as master:
        master.map(part, range(1, 11))

        def all_done() -> bool:
            for client, rounds_to in clients:
                work_on_all(project, client, tmp_path, rounds_to)
            return master.wait(0)

        wait_for(all_done, "the calls", 120, str)
        status = master.status()
        lines = books.lines(project)
    assert (status["finished"], status["failed"]) == (9, 1)
    assert len(lines) < 20, "jobs with several calls"
    assert {line.validity for line in lines} == {Validity.VALID}


@pytest.mark.usefixtures("quick_polls")
def test_jobs_that_the_owner_cancels_are_not_retried(
    project: Project, new_client: NewClient, tmp_path: Path
) -> None:
    interface = BOINCInterface(project.folder)
    client = new_client()
    client.ask()
    with pymw.Master(interface) as master:
        futures = master.map(math.sqrt, range(10))
        measured_jobs = 0
        while measured_jobs < 2:  # then the other calls get their job
            wait_for(lambda: project.counts().results_unsent, "the first jobs", 120, str)
            measured_jobs += work_on_all(project, client, tmp_path, 0)
        wait_for(lambda: has_job_with_the_rest(project), "a job with all other calls", 120, str)
        project.cancel(list(interface.job_table.submitted()))
        wait_for(lambda: master.status()["failed"] >= 3, "the end of their calls", 120, str)
        with pytest.raises(pymw.ResultLost, match="it was cancelled"):
            list(futures)


def test_a_job_fits_into_its_time_and_its_result(project: Project) -> None:
    interface = BOINCInterface(project.folder)
    assert interface.job_limits(Options())[0] == 600
    interface.set_boinc_args(max_nbytes=1000, delay_bound=800)
    assert interface.job_limits(Options()) == (100, 1000)
    interface._backend.close()
