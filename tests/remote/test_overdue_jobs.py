"""A program that reaches a stock server by its URL copies overdue jobs."""

import httpx
import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.master.interfaces.tasks import same
from tests.remote.conftest import opened, quick
from tests.remote.stock_limits import Limits, as_stock_server
from tests.remote.volunteers import volunteers
from tests.support.waiting import wait_for


@pytest.mark.slow
def test_a_stalled_job_is_copied_and_then_cancelled(tmp_path, packages, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.copies._SLACK", 0.0)
    # A stock server neither moves nor copies tasks itself.
    monkeypatch.setattr("pymw_server.embedded.scheduling.work_choice._MAX_TAKEOVERS", 0)
    with (
        quick(),
        opened(tmp_path, packages, 0) as site,
        as_stock_server(site, Limits()) as url,
        httpx.Client(
            base_url=site.url.removesuffix("/pymw/"), timeout=30, trust_env=False, verify=False
        ) as http,
    ):
        monkeypatch.setenv(VARIABLE, site.key)
        stalled = FakeVolunteer(http, site.key, "f" * 32)
        with pymw.Master("boinc", project=url) as master:
            held_up = master.submit(same, "first")
            wait_for(lambda: stalled.ask().tasks(), "a computer to take the job")
            with volunteers(site.url, site.key, 1, tmp_path):
                assert master.submit(same, "second").result(120) == "second"
                assert held_up.result(120) == "first"
            wait_for(lambda: stalled.ask().names("result_abort"), "its cancellation")
