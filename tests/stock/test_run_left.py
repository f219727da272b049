"""A stock server finishes a run whose program is away, and `pymw status` sees how far it is."""

import pymw
import pytest
from pymw.runs import at_project

from tests.master.interfaces.tasks import same
from tests.stock.served_project import served
from tests.support.waiting import wait_for

__all__ = ["served"]

pytestmark = pytest.mark.slow

CALLS = 8


def test_the_next_start_has_all_values(served, tmp_path, caplog, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.packing.advance._WITHOUT_VALUE", 0.1)
    # Only the first call gets its job before the others are handed over.
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._UNTAKEN", 0)
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._FOR_OTHERS", 1)
    served.active, run = 0, tmp_path / "sweep"
    master = pymw.Master("boinc", project=served.home.folder, run=run)
    try:
        master.map(same, range(CALLS))
        wait_for(lambda: "you may now stop this program" in caplog.text, "the promise", 120)
    finally:
        master.detach()
    assert at_project.ask(run, 0.0).waiting == CALLS
    served.active = 2
    wait_for(lambda: at_project.ask(run, 0.0).done == CALLS, "the night's work", 240)
    served.active = 0
    with pymw.Master("boinc", project=served.home.folder, run=run) as master:
        assert list(master.map(same, range(CALLS), timeout=120)) == list(range(CALLS))
