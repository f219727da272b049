"""No process escapes from a task's tree, which is suspended, measured and ended as a whole."""

from __future__ import annotations

import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.support.waiting import wait_for
from tests.worker.job import Jobs, alive, count, processes_in, task_states

pytestmark = [pytest.mark.slow, pytest.mark.forks_too]

# So that a report shows that the worker has looked. test_serve.py waits for its usual look instead.
LOOK_AT_EACH_REPORT = "from pymw_worker.posix import process;process._CENSUS_COST=0"


@pytest.mark.fault("leaves grandchildren that outlive it")
def test_suspend_reaches_processes_that_have_left_the_group(jobs: Jobs) -> None:
    job = jobs(
        "import os, time\ndef task():\n"
        "    if os.fork() == 0:\n"
        "        os.setsid()\n"
        "        out = open('../count', 'a')\n"
        "        for number in range(100000):\n"
        "            out.write('%d\\n' % number)\n"
        "            out.flush()\n"
        "            time.sleep(0.01)\n"
        "    time.sleep(60)\n"
    )
    job.start()
    count(job)
    assert job.client
    job.client.status()
    job.client.status()
    job.client.send("<suspend/>")
    wait_for(lambda: set(task_states(job)) == {"T"}, "the task to be stopped")
    held = count(job)
    time.sleep(0.3)
    assert count(job) == held
    job.client.send("<quit/>")
    assert job.wait() == 0


def test_suspend_reaches_a_process_that_has_left_the_group_a_moment_ago(jobs: Jobs) -> None:
    job = jobs(
        "import os, time\ndef task():\n"
        "    open('../ready', 'a').write('1\\n')\n"
        "    while not os.path.exists('../go'):\n"
        "        time.sleep(0.001)\n"
        "    if os.fork() == 0:\n"
        "        os.setsid()\n"
        "        out = open('../count', 'a')\n"
        "        while True:\n"
        "            out.write('1\\n')\n"
        "            out.flush()\n"
        "            time.sleep(0.001)\n"
        "    time.sleep(60)\n"
    )
    job.start()
    job.until("ready")
    assert job.client
    job.client.status()  # the worker has just looked at all processes
    (job.slot / "go").touch()
    count(job)
    job.client.send("<suspend/>")
    wait_for(lambda: task_states(job) == ["T", "T"], "all of it to be stopped")
    written = (job.slot / "count").stat().st_size
    time.sleep(0.1)
    assert (job.slot / "count").stat().st_size == written
    job.client.send("<quit/>")
    assert job.wait() == 0


def test_cpu_time_is_that_of_the_whole_tree_also_of_ended_processes(jobs: Jobs) -> None:
    job = jobs(
        "import os, time\n"
        "def burn():\n"
        "    while sum(os.times()[:2]) < 0.6:\n"
        "        pass\n"
        "    os._exit(0)\n"
        "def task():\n"
        "    if os.fork() == 0:\n"
        "        if os.fork() == 0:\n"
        "            os.setsid()\n"
        "            burn()\n"
        "        os._exit(0)\n"  # the grandchild becomes an orphan outside of the group
        "    child = os.fork()\n"
        "    if child == 0:\n"
        "        burn()\n"
        "    os.waitpid(child, 0)\n"
        "    time.sleep(2.5)\n"
    )
    assert job.run() == 0
    assert 1.1 < float(job.log().facts["cpu"]) < 2.5


@pytest.mark.fault("kill -9 of the worker")
def test_kill_9_of_the_worker_leaves_no_process_of_the_task(jobs: Jobs) -> None:
    for suspended in (False, True):
        job = jobs(
            "import os, signal, time\ndef task():\n"
            "    signal.signal(signal.SIGTERM, signal.SIG_IGN)\n"
            "    if os.fork() == 0:\n"
            "        os.setsid()\n"
            "    os.fork()\n"
            "    open('../count', 'a').write('1\\n')\n"
            "    while True:\n"
            "        time.sleep(0.01)\n"
        )
        process = job.start(first=LOOK_AT_EACH_REPORT)
        count(job)
        wait_for(lambda: (job.slot / "count").read_text() == "1\n" * 4, "four processes")  # noqa: B023
        assert job.client
        job.client.status()
        job.client.status()  # now the worker has seen all of them
        if suspended:
            job.client.send("<suspend/>")
        assert len(processes_in(job.slot)) >= 4
        process.kill()
        wait_for(lambda: not processes_in(job.slot), "the task's processes to end", 30)  # noqa: B023


@pytest.mark.fault("leaves grandchildren that outlive it")
def test_after_the_task_has_ended_nothing_of_its_tree_continues(jobs: Jobs) -> None:
    job = jobs(
        "import os, signal, time\ndef task():\n"
        "    if os.fork() == 0:\n"
        "        signal.signal(signal.SIGTERM, signal.SIG_IGN)\n"
        "        os.setsid()\n"
        "        time.sleep(60)\n"
        "        os._exit(0)\n"
        "    return 1\n"
    )
    started = time.monotonic()
    assert job.run() == 0
    assert time.monotonic() - started < 20
    assert not processes_in(job.slot)


@pytest.mark.fault("ignores SIGTERM")
def test_a_task_that_ignores_sigterm_and_its_children_are_gone_within_the_grace(jobs: Jobs) -> None:
    job = jobs(
        "import os, signal, time\ndef task():\n"
        "    signal.signal(signal.SIGTERM, signal.SIG_IGN)\n"
        "    os.fork()\n"
        "    open('../count', 'a').write('1\\n')\n"
        "    time.sleep(60)\n"
    )
    job.start()
    count(job)
    assert job.client
    job.client.send("<quit/>")
    assert job.wait(20) == 0


def test_the_check_for_leftover_processes_finds_one() -> None:
    """The fixture checks each job; this checks the check."""
    with subprocess.Popen([sys.executable, "-c", "input()", "/a/slot"], stdin=subprocess.PIPE) as process:
        assert alive(process.pid)
        # A moment after exec a process has no command line yet.
        wait_for(lambda: processes_in(Path("/a/slot")) == [process.pid], "the process to be found", 20)
        process.communicate()
    assert not alive(process.pid)
