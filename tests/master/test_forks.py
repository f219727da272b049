"""Programs that fork while PyMW starts its processes."""

import os
import subprocess
import sys

import pytest

PROGRAM = """
import os, threading, time
from pymw.system import forks

order, begun = [], threading.Event()

def start():
    with forks.delayed:
        begun.set()
        time.sleep(0.2)
        order.append("started")

thread = threading.Thread(target=start)
thread.start()
begun.wait()
child = os.fork()
if child == 0:
    os._exit(0)
order.append("forked")
thread.join()
os.waitpid(child, 0)
print(*order)
"""


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_another_thread_s_fork_waits_until_the_process_has_started():
    done = subprocess.run(
        [sys.executable, "-W", "ignore", "-c", PROGRAM],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.stdout == "started forked\n", done.stderr
