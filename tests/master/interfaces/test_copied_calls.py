"""The table of jobs knows every job that may make a call, however copies, endings and cancels alternate."""

import random

import pytest
from pymw.future import Future, Owner
from pymw.interfaces.job_table import Job, JobTable, Lane
from pymw.tasks.options import Options


def new_task():
    return Future(None, None, None, Options(), Owner())


@pytest.mark.parametrize("seed", range(20))
def test_no_call_is_lost_and_no_job_runs_for_nothing(seed):
    chance, table, lane = random.Random(seed), JobTable(), Lane()
    wanted = [new_task() for _ in range(30)]
    table.wait(wanted, lane)
    packed = {}  # the calls with which each open job was made
    while wanted:
        step = chance.choice(["pack", "pack", "copy", "copy", "end", "finish", "cancel", "recall"])
        job, call = chance.choice([*packed] or [None]), chance.choice(wanted)
        if step == "pack" and (calls := dict(enumerate(list(lane.waiting)[:6]))):
            job = Job(new_task(), dict(calls), lane)
            table.enter(job)
            packed[job] = calls
        elif step == "copy" and job:
            table.copy(job, job.open_calls()[1:])
        elif step == "end" and job:
            table.end(job, "it has stopped")
            table.wait_again(job.open_calls(), lane)
        elif step == "finish":
            table.finish([call])
            wanted.remove(call)
        elif step == "cancel":
            table.remove(call)
            wanted.remove(call)
        elif step == "recall" and table.jobs_with(call):
            table.give_no_job(call)
        packed = {job: calls for job, calls in packed.items() if table.job_of(job.task)}
        for call in wanted:
            assert table.place_of(call) in (lane, *packed)
            assert set(table.jobs_with(call)) == {job for job in packed if call in packed[job].values()}
        for job, calls in packed.items():
            needed = {position: call for position, call in calls.items() if call in wanted}
            assert needed and job.calls | job.copied == needed
    assert lane.jobs == table.count_waiting() == 0
