"""New options replace the jobs that no computer has started, and no call is lost on the way."""

import json
import threading
from contextlib import closing

import pymw
import pytest
from pymw.boinc.protocol.backend import JobState
from pymw.interfaces.boinc import BOINCInterface, backends

from tests.embedded.listeners import BATCH
from tests.support.soak import more
from tests.support.waiting import wait_for

SOON = 60  # seconds


def open_jobs(project):
    """Return the memory of each unfinished job, by its name."""
    with project._reading() as db:
        rows = db.execute("SELECT name, job FROM workunit WHERE canonical IS NULL AND NOT error_mask")
        return {row["name"]: json.loads(row["job"])["memory_bound"] for row in rows}


def leave_a_call(project, run):
    master = pymw.Master("boinc", project=project.folder, run=run, environment=False, memory=1e8)
    master.submit(abs, -1)
    wait_for(lambda: open_jobs(project), "the job", SOON)
    wait_for(lambda: not master._interface.job_table.count_unconfirmed(), "its confirmation", SOON)
    master.detach()


def test_a_job_whose_result_waits_for_a_second_one_is_not_unsent(project, new_client, submit):
    computed, failed = names = [f"{BATCH}_1", f"{BATCH}_2"]
    for name in names:
        submit(name, batch=BATCH, min_quorum=2, target_nresults=2)
    client = new_client()
    client.ask()
    results = {task.workunit: task.name for task in client.tasks.values()}
    client.finish(results[computed])
    client.fail(results[failed], 203)
    client.ask(0)
    with closing(backends.open_backend(project.folder, None, None)) as backend:
        assert backend.job_states(names) == {computed: JobState.TAKEN, failed: JobState.UNSENT}


@pytest.mark.slow
def test_a_replacement_that_a_silent_project_confirms_while_the_program_leaves(project, tmp_path):
    leave_a_call(project, tmp_path / "run")
    before = open_jobs(project)
    interface = BOINCInterface(project.folder)
    is_silent, is_back = threading.Event(), threading.Event()
    submit, remove = interface._backend.submit, interface._remove_all_except

    def submit_slowly(*arguments):
        is_silent.set()
        is_back.wait(SOON)
        submit(*arguments)

    def remove_after_the_answer(left):
        is_back.set()
        interface._thread.join(SOON)
        remove(left)

    interface._backend.submit, interface._remove_all_except = submit_slowly, remove_after_the_answer
    interface._backend.silent_seconds = lambda: 0 if is_back.is_set() else 3600
    master = pymw.Master(interface, run=tmp_path / "run", environment=False, memory=2e8)
    master.submit(abs, -1)
    assert is_silent.wait(SOON)
    master.detach()
    assert open_jobs(project) == before


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["first job", *more("replacement", "comparison")])
def test_options_that_change_while_a_job_is_being_made_reach_it(project, tmp_path, moment):
    if moment != "first job":
        leave_a_call(project, tmp_path / "run")
    interface = BOINCInterface(project.folder)
    master = pymw.Master(
        interface, run=tmp_path / "run", environment=False, memory=2e8 if moment == "replacement" else 1e8
    )
    terms_of = interface._submitter.terms_of
    calls_to_skip = [None] if moment == "replacement" else []  # the comparison comes before it

    def renew_meanwhile(*arguments):
        if calls_to_skip:
            calls_to_skip.pop()
        else:
            interface._submitter.terms_of = terms_of
            (task,) = master._dispatcher.tasks()
            task.options = task.options.changed(memory=3e8)  # as when a package is added
            interface.packer.renew([task])
        return terms_of(*arguments)

    interface._submitter.terms_of = renew_meanwhile
    try:
        master.submit(abs, -1)
        wait_for(lambda: list(open_jobs(project).values()) == [3e8], "a job with the new options", SOON)
    finally:
        master.detach()
