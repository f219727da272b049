"""Counts the bytes that a volunteer's computer exchanges with its project while nothing happens.

python -m benchmarks.volunteer_bytes [idle] [own] [guest]

idle   a worker that stays and waits for work
own    one long call, which the client has started (16 minutes)
guest  one long call, which a staying worker has fetched (16 minutes)

The client and the server are real. The bytes are those of HTTP in both directions, without TCP's headers. To
compare with another release, run it from this folder with that release's Python.
"""

import argparse
import re
import time

import pymw

from benchmarks.pools import new_bench
from benchmarks.relay import CountedVolunteers
from tests.support.waiting import wait_for

ROWS = ("idle", "own", "guest")
DAY = 86_400
AGES = (5, 60, 120, 600, 930)  # seconds of the call, between which the bytes are counted
IDLE_SECONDS = 60


class WatchedVolunteer(CountedVolunteers):
    """A client whose traffic is printed."""

    def count(self, title: str, seconds: float) -> None:
        """Print the pace of the next seconds."""
        relay = self.relay
        all_before, workers_before = relay.requests + relay.replies, relay.of_workers
        time.sleep(seconds)
        worker = relay.of_workers - workers_before
        client = relay.requests + relay.replies - all_before - worker
        scale = DAY / seconds / 1e6
        print(f"{title}: worker {worker * scale:.1f} MB a day, client {client * scale:.1f}", flush=True)

    def shown(self) -> str:
        """Return the progress and the remaining time that the volunteer sees."""
        tasks = self.clients[0].answer("--get_tasks")
        return ", ".join(re.findall(r"(?:fraction done|time remaining): \S+", tasks))


def long_call() -> None:
    """Take two hours without using the processor."""
    time.sleep(7200)


def measure(pool: WatchedVolunteer, row: str) -> None:
    """Measure one row."""
    if row != "own":
        pool.make_ready()
    if row == "idle":
        pool.count("an idle stay", IDLE_SECONDS)
        return
    with pymw.Master("boinc", project=pool.lab, progress=False) as master:
        future = master.submit(long_call)
        wait_for(lambda: pool.relay.of_workers, "the first heartbeat", 300)
        age = AGES[0]
        time.sleep(age)
        for next_age in AGES[1:]:
            pool.count(f"{row}, from {age} to {next_age} s", next_age - age)
            print(f"    {pool.shown()}", flush=True)
            age = next_age
        future.cancel()
        began = time.monotonic()
        master.submit(abs, 0).result()
        print(f"{row}: after a cancel, the next call has ended in {time.monotonic() - began:.0f} s")


def main() -> None:
    """Measure the chosen rows."""
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    parser.add_argument("rows", nargs="*", metavar="ROW", help="default: all")
    rows = parser.parse_args().rows or ROWS
    if not set(rows) <= set(ROWS):
        parser.error(f"the rows are {', '.join(ROWS)}")
    for row in rows:
        with new_bench() as bench:
            measure(WatchedVolunteer(bench, computers=1, processors=1), row)


if __name__ == "__main__":
    main()
