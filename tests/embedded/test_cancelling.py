"""A task that is cancelled while its job is being submitted does not stay in the project.

An Executor's task that has begun is not cancelled at all.
"""

import queue
import threading

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.project import Project

from tests.embedded.volunteering import work_on, work_on_all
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


@pytest.mark.slow
def test_an_executor_does_not_cancel_a_call_that_has_begun_and_is_retried(project, new_client, tmp_path):
    client = new_client()
    executor = pymw.Executor(interface="boinc", project=project.folder, environment=False, retries=1)
    try:
        future = executor.submit(divmod, 1, 0)
        wait_for(lambda: project.counts().results_unsent, "the job", 120, str)
        reply = client.ask()
        assert not future.cancel()
        work_on(reply, project, client, tmp_path, 0)
        wait_for(lambda: future.done() or project.counts().results_unsent, "the next job", 120, str)
        work_on_all(project, client, tmp_path, 0)
        assert isinstance(future.exception(120), ZeroDivisionError)
    finally:
        executor.kill_workers()
