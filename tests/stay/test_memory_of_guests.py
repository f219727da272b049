"""When memory runs out, a stay's processes die first, and its guest goes back to the project."""

import pytest
from pymw_worker.stay import messages

from tests.stay.bench import value_in

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("keep", ["", "first"], ids=["warm", "kept"])
def test_guests_are_the_kernels_first_victims(carrier, project, keep):
    source = "def task():\n    return open('/proc/self/oom_score_adj').read()\n"
    carrier.begin()
    for _ in range(2):
        assert value_in(carrier.ending_of(project.job(source, program="first", keep=keep))) == "1000\n"


@pytest.mark.fault("is killed for memory")
def test_a_guest_that_is_killed_within_the_lent_memory_is_given_back(carrier, project):
    carrier.begin()
    ending = carrier.ending_of(project.job("import os\ndef task():\n    os.kill(os.getpid(), 9)\n"))
    assert ending.state == messages.DROPPED
    assert "other programs need the memory" in ending.stderr
