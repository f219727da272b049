"""When memory runs out, a stay's large processes go first, and its guest goes back to the project."""

import psutil
import pytest
from pymw_worker.boinc import exit_codes
from pymw_worker.stay import messages

from tests.master.interfaces.tasks import is_alive
from tests.stay.bench import value_in
from tests.support.meminfo import Meminfo, score
from tests.worker.job import worker_in

pytestmark = pytest.mark.slow

CACHE = "import os\ndef task(size):\n    os.cache = b'x' * (size << 20)\n    return os.getpid()\n"
SCORE = "def task():\n    return int(open('/proc/self/oom_score_adj').read())\n"


@pytest.mark.parametrize("keep", ["", "first"], ids=["warm", "kept"])
def test_small_guests_and_idle_processes_keep_their_scores(carrier, project, keep):
    carrier.begin()
    for _ in range(2):
        assert value_in(carrier.ending_of(project.job(SCORE, program="first", keep=keep))) == score("self")
    processes = psutil.Process(worker_in(carrier.slot)).children(recursive=True)
    assert {score(process.pid) for process in processes} == {score("self")}


def test_a_large_kept_process_gives_way_while_the_stay_is_idle(carrier, project, tmp_path):
    meminfo = Meminfo(tmp_path)
    carrier.begin(first=meminfo.statement)
    kept = value_in(carrier.ending_of(project.job(CACHE, 150, program="first", keep="first")))
    carrier.attend(lambda: score(kept) == 1000, "its score to rise")
    meminfo.set(20)
    carrier.attend(lambda: not is_alive(kept), "its end")


@pytest.mark.fault("is killed for memory")
@pytest.mark.parametrize("keep", ["", "first"], ids=["warm", "kept"])
def test_a_guest_that_gives_way_is_given_back_and_the_stay_goes_on(carrier, project, tmp_path, keep):
    meminfo = Meminfo(tmp_path)
    meminfo.set(20)
    carrier.begin(first=meminfo.statement)
    source = "import time\ndef task():\n    held = b'x' * (150 << 20)\n    time.sleep(600)\n"
    ending = carrier.ending_of(project.job(source, program="first", keep=keep))
    assert ending.state == messages.DONE and exit_codes.stated_kill(ending.stderr) == exit_codes.IN_SHORTAGE
    assert carrier.call(SCORE) == score("self")
