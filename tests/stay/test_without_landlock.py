"""Guests, and their warm and kept processes, in a view."""

import pytest

from tests.stay.bench import log_in, value_in
from tests.worker.restricted import WITHOUT_LANDLOCK

pytestmark = pytest.mark.slow

SOURCE = """
import os, tempfile
jobs = []
def task(hidden=""):
    jobs.append(None)
    os.rename(tempfile.mkstemp()[1], "moved")
    os.remove("moved")
    is_warm = "warm_process" in open("/proc/self/cmdline").read()
    return len(jobs), is_warm, os.path.exists(hidden)
"""


@pytest.mark.parametrize("keep", ["", "first"], ids=["warm", "kept"])
def test_later_guests_run_in_the_same_view(carriers, project, keep):
    carrier = carriers(SOURCE, keep=keep).begin(first=f"exec({WITHOUT_LANDLOCK!r}, {{}})")
    for number in (2, 3):
        job = project.job(SOURCE, str(carrier.slot / "init_data.xml"), program="first", keep=keep)
        ending = carrier.ending_of(job)
        jobs, is_warm, sees_client = value_in(ending)
        assert (jobs == number if keep else is_warm) and not sees_client
        facts = log_in(ending).facts
        assert facts["sandbox"] == "view, seccomp, no network"
        assert facts["sandbox-stopped"] == "reading, writing, network"
