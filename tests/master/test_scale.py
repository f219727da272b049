"""Costs grow linearly. These tests count calls, tasks and bytes, never seconds."""

import pymw
from pymw.programs import code_bundle

from tests.master.inline import Inline


class Remote(Inline):
    """Gets code bundles and pickled arguments, and runs nothing."""

    in_process = False

    def start(self, tasks):
        self.held += tasks


def test_options_that_do_not_change_the_code_share_its_bundle(monkeypatch):
    made = []
    pickled = code_bundle.pickled
    monkeypatch.setattr(code_bundle, "pickled", lambda *args, **kw: made.append(args) or pickled(*args, **kw))
    master = pymw.Master(Remote(room=0))
    for priority in range(300):
        master.options(priority=priority, retries=priority % 3, timeout=priority + 1).submit(abs, 1)
    assert len(made) == 1
    master.options(files=[__file__]).submit(abs, 1)
    assert len(made) == 2
    master.shutdown(cancel_futures=True)
