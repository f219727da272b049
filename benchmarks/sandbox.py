"""Measures the cost of the Linux sandbox for a task, in processor time, so that a busy machine matters less.

    python benchmarks/sandbox.py [--rounds N]

Each round is a new Python that has loaded what a task's process has by then. It loads ctypes and the sandbox,
enters it, and checks it. The check includes the supervisor's part, which makes the decoys.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import pymw_worker

CODE = """
import os, sys, time
sys.path[0] = sys.argv[1]
import pymw_worker.task_process.task
times = [time.process_time()]
import ctypes
times.append(time.process_time())
from pymw_worker.posix import call_filter, landlock, sandbox
times.append(time.process_time())
from pymw_worker.supervisor import decoys
made = decoys.Decoys(os.path.dirname(sys.argv[2]))
os.environ.update(made.variables())
times.append(time.process_time())
sandbox.enter(sys.argv[2], [], False)
times.append(time.process_time())
pymw_worker.task_process.self_check.run(sys.argv[2])
times.append(time.process_time())
print(*[1000 * (after - before) for before, after in zip(times, times[1:])])
"""


def main() -> None:
    """Print the medians."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=50)
    rounds = parser.parse_args().rounds
    worker = str(Path(pymw_worker.__file__).parent.parent)
    with tempfile.TemporaryDirectory() as folder:
        slot = Path(folder, "slot")
        (slot / "pymw_scratch").mkdir(parents=True)
        command = [sys.executable, "-E", "-c", CODE, worker, str(slot)]
        printed = [subprocess.check_output(command, text=True) for _ in range(rounds)]
    measured = zip(*[map(float, line.split()) for line in printed], strict=True)
    medians = [statistics.median(times) for times in measured]
    steps = ("load ctypes", "load the sandbox", "make the decoys", "enter it", "check it")
    for name, median in zip(steps, medians, strict=True):
        print(f"{name}: {median:.1f} ms")
    print(f"together: {sum(medians):.1f} ms")


if __name__ == "__main__":
    main()
