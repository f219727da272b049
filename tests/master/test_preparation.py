"""An interface's long steps are the reason of the tasks that wait for them."""

import threading

import pymw
from pymw.dispatching import stage_display
from pymw.interfaces import preparation

from tests.master.inline import Inline
from tests.support.waiting import wait_for


class Uploading(Inline):
    """Stays in the middle of an upload until it is released."""

    def __init__(self):
        super().__init__(room=1)
        self.halfway, self.released = threading.Event(), threading.Event()

    def start(self, tasks):
        with self.preparation.stage("uploading"), self.preparation.bar("numpy", 80_000_000) as advance:
            advance(20_000_000)
            self.halfway.set()
            assert self.released.wait(60)
        super().start(tasks)


def test_futures_the_master_and_stderr_name_the_step_with_its_megabytes(monkeypatch, capsys):
    monkeypatch.setattr(stage_display, "_QUIET_SECONDS", 0.01)
    monkeypatch.setattr(preparation, "_SECONDS_TO_MEASURE", 1e9)
    interface = Uploading()
    step = "uploading: numpy, 20 MB of 80 MB"
    with pymw.Master(interface) as master:
        try:
            futures = [master.submit(pow, 2, number) for number in range(3)]
            assert interface.halfway.wait(60)
            assert {future.state for future in futures} == {f"waiting: {step}"}
            assert master.why() == f"3 tasks: {step}"
            wait_for(lambda: f"pymw: {step}" in capsys.readouterr().err)
        finally:
            interface.released.set()
    assert [future.result() for future in futures] == [1, 2, 4]


def test_the_newest_stage_counts_and_a_transfer_has_the_time_left(monkeypatch):
    stated = preparation.Preparation()
    stated.say("outside a stage")
    assert stated.reason() is None
    with stated.stage("preparing packages"):
        stated.say("choosing versions")
        with stated.stage("the server is away", is_fixable=True):
            assert (stated.reason().text, stated.reason().is_fixable) == ("the server is away", True)
        assert stated.reason().text == "preparing packages: choosing versions"
        with stated.bar("packing", 4_000_000) as advance:
            advance(1_000_000)
            later = preparation.time.monotonic() + 100
            monkeypatch.setattr(preparation.time, "monotonic", lambda: later)
            assert stated.reason().text == "preparing packages: packing, 1 MB of 4 MB, 5 minutes left"
            assert stated.reason().fraction == 0.25
    assert stated.reason() is None
