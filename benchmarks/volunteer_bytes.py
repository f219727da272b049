"""Counts the bytes that a volunteer's computer exchanges with its project while nothing happens.

python -m benchmarks.volunteer_bytes [--own]

A worker that stays runs one long call for a quarter of an hour, and then waits for work.

The client and the server are real. The bytes are those of HTTP in both directions, without TCP's headers. To
compare with another release, run it from this folder with that release's Python.
"""

import argparse
import re
import time

import pymw

from benchmarks.pools import new_bench
from benchmarks.relay import CountedVolunteers
from benchmarks.tables import print_head, print_row
from tests.support.waiting import wait_for

DAY = 86_400
START_SECONDS = 5  # in which a call arrives or ends; they are not counted
# The rows of the long call, and its age in seconds at the end of each.
AGES = {
    "runs a call, in its first minute": 60,
    "in its second minute": 120,
    "up to its tenth minute": 600,
    "after that": 930,
}
IDLE_SECONDS = 60


class WatchedVolunteer(CountedVolunteers):
    """A client whose traffic is printed."""

    def count(self, title: str, seconds: float) -> None:
        """Print a row with the pace of the next seconds."""
        relay = self.relay
        all_before, workers_before = relay.requests + relay.replies, relay.of_workers
        time.sleep(seconds)
        worker = relay.of_workers - workers_before
        client = relay.requests + relay.replies - all_before - worker
        scale = DAY / seconds / 1e6
        print_row(title, f"{worker * scale:.1f}", f"{client * scale:.0f}")

    def shown(self) -> str:
        """Return the progress and the remaining time that the volunteer sees."""
        tasks = self.clients[0].answer("--get_tasks")
        return ", ".join(re.findall(r"(?:fraction done|time remaining): \S+", tasks))


def long_call() -> None:
    """Take two hours without using the processor."""
    time.sleep(7200)


def measure_call(pool: WatchedVolunteer) -> None:
    """Print the rows of a long call, and cancel it."""
    with pymw.Master("boinc", project=pool.lab, progress=False) as master:
        future = master.submit(long_call)
        wait_for(lambda: pool.relay.of_workers, "the first heartbeat", 300)
        age = START_SECONDS
        time.sleep(age)
        for title, next_age in AGES.items():
            pool.count(title, next_age - age)
            print(f"    {pool.shown()}", flush=True)
            age = next_age
        future.cancel()
        began = time.monotonic()
        master.submit(abs, 0).result()
        print(f"After a cancel, the next call has ended in {time.monotonic() - began:.0f} s.")


def measure_waiting(pool: WatchedVolunteer) -> None:
    """Print the row of a worker without work."""
    pool.make_ready()
    time.sleep(START_SECONDS)
    pool.count("waits for work", IDLE_SECONDS)


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--own", action="store_true", help="the client fetches the call, and not the worker")
    is_guest = not parser.parse_args().own
    print_head("the worker", "its MB a day", "the client's MB a day")
    with new_bench() as bench:
        pool = WatchedVolunteer(bench, computers=1, processors=1)
        if is_guest:
            pool.make_ready()
        measure_call(pool)
        measure_waiting(pool)


if __name__ == "__main__":
    main()
