"""Each platform that `--try` runs under a client must meet the promised sandbox."""

import sys

import pytest
from pymw_platforms import load

from scripts.try_system import builds
from scripts.try_system.report import Report


@pytest.mark.parametrize(
    ("client", "stops", "status", "finding"),
    [
        ("BOINC client 8.2.15", "writing", 0, "Python 3.11.9; stops writing"),
        ("BOINC client 8.2.15", "nothing", 1, "stops nothing"),
        ("", "nothing", 0, "Python 3.11.9"),
    ],
)
def test_the_sandbox_is_judged_under_a_client(client, stops, status, finding, monkeypatch):
    task = {"client": client, "succeeded": True, "embedded": True, "python": "3.11.9", "sandbox_stops": stops}
    app_version = builds.AppVersion(None, load("windows_intelx86"))
    app_version._is_built, app_version._tasks = True, {"embedded": task}
    report = Report("here", str)
    with monkeypatch.context() as windows:
        windows.setattr(sys, "platform", "win32")
        report.run_all({"--try": lambda row: app_version.try_with("embedded", row)})
    assert (report.exit_status(), report.rows[0].finding) == (status, finding)
