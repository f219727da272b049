"""No value that a warm process's fork disowns gets into the journal, from which it could leave in a part."""

import pytest
from pymw_worker import names
from pymw_worker.formats import parts

from tests.stay.bench import value_in

# A crash after the first call makes the job's result depend on the journal.
SOURCE = """
import os, sys
from pymw_worker.wrappers.calls import Calls

def one(threads):
    if threads == "crash":
        os._exit(9)
    was_loaded = "numpy" in sys.modules
    if threads:
        os.environ["OPENBLAS_NUM_THREADS"] = threads
    import numpy
    return was_loaded

def task(*calls):
    return Calls(one)([(each,) for each in calls], None, False, True, True)
"""


@pytest.mark.slow
def test_a_call_that_prepares_an_import_too_late_gets_no_record(carrier, project):
    def values(*calls):
        job = project.job(SOURCE, *calls)
        job.inputs[parts.mark(0)] = job.inputs[names.BUNDLE]
        return value_in(carrier.ending_of(job))[1]

    carrier.begin()
    assert [values(""), values(""), values("3", "crash")] == [[False], [True], [False, None]]
