"""While the server builds its first app version, a program says only that."""

import math

import pymw
import pytest
from pymw.dispatching import account
from pymw.interfaces import held_tasks
from pymw_server.embedded.records import builds

from tests.support.waiting import wait_for

BUILDING = "the server is building the app version for windows_x86_64"


@pytest.mark.slow
@pytest.mark.usefixtures("running")
def test_only_a_long_build_gets_a_warning(project, caplog, monkeypatch):
    with project._writing() as db:
        builds.record(db, {"windows_x86_64": ""})
    said = set()

    def has_explained_all():
        reasons = {share.reason.text for share in master._dispatcher.shares()}
        said.update(reasons)
        return reasons == {BUILDING}

    with pymw.Master("boinc", project=project.folder) as master:
        try:
            values = master.map(math.sqrt, range(2000))
            wait_for(has_explained_all)
            assert said <= {BUILDING, account.IN_LINE.text} and not caplog.messages
            monkeypatch.setattr(held_tasks, "_USUAL_BUILD", 0.0)
            wait_for(lambda: caplog.messages)
        finally:
            master.cancel()
        del values
    assert caplog.messages == [f"tasks are waiting: {BUILDING}"]
