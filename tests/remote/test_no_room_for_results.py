"""A worker waits while the project has no room for its result, because a client would rest for minutes.

The worker and the project are real. The client is a fake, which never repeats an upload.
"""

import os
import shutil
import time

import pymw
import pytest
from pymw_server.embedded.http.uploads import Uploads
from pymw_server.embedded.stays.handler import StayHandler
from pymw_worker.stay import messages

from tests.master.interfaces.tasks import SOON
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def value_when_told(folder, size):
    (folder / "begun").touch()
    while not (folder / "go").exists():
        time.sleep(0.02)
    return os.urandom(size)


def recorded(monkeypatch, owner, name):
    """Return a list that gets the arguments of each call of a method."""
    calls, method = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda self, *args: calls.append(args) or method(self, *args))
    return calls


@pytest.mark.parametrize(
    ("is_guest", "size"),
    [
        (True, 3_000_000),
        (False, 3_000_000),
        (False, 100),
        *more((True, 100), (True, 500_000), (False, 500_000)),
    ],
)
def test_a_value_arrives_when_there_is_room_again(site, tmp_path, monkeypatch, is_guest, size):
    (client,) = site.clients
    attempts = recorded(monkeypatch, Uploads, "require_room")
    sent = recorded(monkeypatch, Uploads, "begin")
    asks = recorded(monkeypatch, StayHandler, "_take")
    full = shutil.disk_usage(tmp_path)._replace(free=0)

    def has_waited():
        return len(attempts) >= 3 and any(ask.state == messages.BUSY for _, ask, _ in asks)

    with pymw.Master("boinc", site.url) as master:
        if is_guest:
            site.begin_stays()
        else:
            client.tell("<quit/>")
            wait_for(lambda: not client.tasks, "the earlier stay to end", SOON)
        future = master.submit(value_when_told, tmp_path, size)
        wait_for((tmp_path / "begun").exists, "the task", SOON)
        carrier = client.running
        del attempts[:], sent[:], asks[:]  # the earlier stay may have left a result to the client
        with monkeypatch.context() as patch:
            patch.setattr(shutil, "disk_usage", lambda _: full)
            (tmp_path / "go").touch()
            wait_for(lambda: has_waited() or client.running != carrier, "attempts and a heartbeat", SOON)
        assert client.running == carrier
        assert len(future.result(SOON)) == size
    if size > messages.MOST_INLINE:
        assert sum(head.nbytes > size for (head,) in sent) == 2, "the volunteer's line has carried it in vain"
