"""Measures how real BOINC clients share short tasks, and compares that with the pace of their clocks.

Also prints the remaining time that they show for waiting tasks, after KNOWN tasks of the function.

python benchmarks/shares.py --tasks 500 --seconds 2 --volunteers 2

A client checks its tasks once a second, and starts the worker for each, so a task takes longer than its
function. The median time between the starts of two tasks in the clients' own logs counts as the least
possible.
"""

import argparse
import re
import statistics
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from datetime import datetime
from itertools import pairwise
from pathlib import Path

import pymw
from pymw_server.embedded.volunteer import Volunteer
from short_calls import project, rest

KNOWN = 20
_WAITING = re.compile(
    r"state: downloaded\b.*time remaining: ([\d.]+)\s+elapsed task time: 0\.0+\s", re.DOTALL
)
_START = re.compile(r"^(\d\d-\w{3}-\d{4} \d\d:\d\d:\d\d) .*Starting task", re.MULTILINE)


def periods(log: str) -> list[float]:
    """Return the seconds between the starts of tasks, from a client's log."""
    starts = [datetime.strptime(text, "%d-%b-%Y %H:%M:%S").timestamp() for text in _START.findall(log)]
    return [after - before for before, after in pairwise(starts)]


def remaining(volunteer: Volunteer) -> list[float]:
    """Return the seconds that a client shows for each waiting task."""
    found = (_WAITING.search(task) for task in volunteer.tasks().split(" -----------"))
    return [float(match[1]) for match in found if match]


def main() -> None:
    """Measure, and print the work of each client."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--tasks", type=int, default=500)
    parser.add_argument("--seconds", type=float, default=2, help="that a task takes")
    parser.add_argument("--volunteers", type=int, default=2)
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="pymw-shares-") as folder, ExitStack() as running:
        lab, volunteers = project(Path(folder), given.volunteers, running)
        with pymw.Master("boinc", project=lab) as master:
            started = time.monotonic()
            futures = [master.submit(rest, given.seconds) for _ in range(given.tasks)]
            while master.status()["finished"] < KNOWN:
                time.sleep(1)
            shown = [seconds for volunteer in volunteers for seconds in remaining(volunteer)]
            master.wait()
            passed = time.monotonic() - started
            took = statistics.median(float(future.log["elapsed"]) for future in futures)
            shares = Counter(str(future.log["host"]) for future in futures)
        period = statistics.median(each for volunteer in volunteers for each in periods(volunteer.log()))
    ideal = period * given.tasks / given.volunteers
    print(f"{given.tasks} tasks of {given.seconds:g} s: {passed:.0f} s, {passed / ideal:.2f} times the ideal")
    print(f"after {KNOWN} tasks, clients show {min(shown):.1f} to {max(shown):.1f} s for each that waits")
    print(f"a task takes a client {took:.1f} s")
    print(f"a client's clock allows one in {period:g} s; by computer: {dict(sorted(shares.items()))}")


if __name__ == "__main__":
    main()
