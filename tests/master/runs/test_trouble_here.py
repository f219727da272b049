"""A result that the program cannot fetch or read now is not computed again: the next start gets it."""

import pymw
import pytest
from pymw.boinc.protocol.backend import FinishedJob

from tests.master.runs.lockstep import Lockstep, draw

pytestmark = pytest.mark.moderate


@pytest.fixture
def world(tmp_path):
    made = Lockstep(tmp_path)
    yield made
    made.end()


@pytest.mark.parametrize("trouble", ["cannot be opened", "cannot be fetched"])
def test_the_next_start_gets_a_result_that_this_one_could_not(world, tmp_path, trouble):
    future = pymw.Master("boinc", retries=2, **world.options).submit(draw, 1)
    world.settle()
    (workunit,) = world.project.open_jobs()
    world.project.finish(workunit)
    name = workunit.job.name
    if trouble == "cannot be opened":
        world.project._news[:] = [FinishedJob(name, tmp_path / "on a disk that is gone")]
    else:
        world.project._news[:] = [FinishedJob(name, reason="status 500", is_unreachable=True)]
    world.settle()
    assert future.done() and future.exception()
    assert not world.project.open_jobs()
    world.exit()
    (token,) = world.project.computed
    future = pymw.Master("boinc", retries=2, **world.options).submit(draw, 1)
    world.settle()
    assert future.done() and future.result() == tuple(token)
