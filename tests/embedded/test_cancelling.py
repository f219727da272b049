"""A task that is cancelled while its job is being submitted does not stay in the project."""

import queue
import threading

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.project import Project

from tests.support.waiting import wait_for


@pytest.mark.parametrize("step", ["_make", "_save", "_submit"])
def test_a_task_is_cancelled_before_the_project_has_its_job(
    project: Project, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    interface = BOINCInterface(project.folder)
    original, futures, submitted = getattr(interface._submitter, step), queue.SimpleQueue(), threading.Event()

    def cancelling(*arguments):
        assert futures.get(timeout=30).cancel()
        interface._reporter.tell_cancelled()  # as its other thread may at any time
        return original(*arguments)

    monkeypatch.setattr(interface._submitter, step, cancelling)
    start = interface.start
    monkeypatch.setattr(interface, "start", lambda tasks: (start(tasks), submitted.set()))
    with pymw.Master(interface, environment=False) as master:
        futures.put(master.submit(abs, -1))
        assert submitted.wait(30)
        wait_for(lambda: not project.counts().results_unsent, "the job to be cancelled", 30, str)
