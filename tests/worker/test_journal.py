"""A journal keeps a job's finished calls, and has none of the other effects of a checkpoint."""

import pytest
from pymw_worker import names
from pymw_worker.formats import parts
from pymw_worker.supervisor import postponing

pytestmark = pytest.mark.moderate

CALLS = """
import os
from pymw_worker.wrappers.calls import Calls

def append():
    with open("work", "a") as work:
        work.write("x")
    if not os.path.exists("../stopped"):
        open("../stopped", "w").close()
        os.kill(os.getpid(), 15)
    return open("work").read()

def task(expressions, token):
    return Calls(lambda text: eval(text))([(each,) for each in expressions], None, False, False, True, token)
"""


def in_parts(jobs, *expressions, token=None):
    job = jobs(CALLS, expressions, token)
    job.client.link(parts.mark(0), str(job.path(names.BUNDLE)))
    return job


def test_an_interrupted_call_does_not_find_its_own_files(jobs):
    job = in_parts(jobs, "os.path.exists('../stopped')", "append()")
    assert [job.run(), job.run()] == [0, 0]
    assert job.value() == (0, [False, "x"], {})


@pytest.mark.slow
def test_a_journal_does_not_lift_the_limit_of_postponements(jobs):
    job = in_parts(jobs, "0", "os._exit(72)")
    for number in range(postponing.MOST - 1):
        (job.slot / (postponing.MARK % number)).touch()
    assert [job.run(), job.run()] == [0, 206]


def test_submits_share_a_job_in_a_process_that_is_not_kept(jobs):
    job = in_parts(jobs, "0", "1", "2", token="token")
    assert job.run() == 0
    assert job.value() == (0, [0, 1, 2], {})
