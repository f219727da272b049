"""Counts the bytes that a volunteer's computer exchanges with its project while nothing happens.

python -m benchmarks.volunteer_bytes [--own]

The computer has two processors. In one project it runs two long calls, and then its workers wait for work.
Another project has no work at all. Both are watched at once, for a little over half an hour.

The client and the server are real. The bytes are those of HTTP in both directions, without TCP's headers. To
compare with another release, run it from this folder with that release's Python.
"""

import argparse
import time
from concurrent.futures import ThreadPoolExecutor

import pymw

from benchmarks.pools import new_bench
from benchmarks.relay import CountedVolunteers
from benchmarks.tables import print_head, print_row
from tests.support.waiting import wait_for

DAY = 86_400
PROCESSORS = 2
START_SECONDS = 5  # in which a call arrives or ends; they are not counted
# The rows of the long calls, and their age in seconds at the end of each.
AGES = {
    "two calls, in their first minute": 60,
    "up to their tenth minute": 540,
    "two long calls, from their tenth minute": 1760,
}
WAITING_SECONDS = 60
LONG_IDLE = 1260  # seconds without work, after which a client has its longest pause
IDLE_SECONDS = 610  # two of those pauses

Row = tuple[str, ...]


class WatchedVolunteer(CountedVolunteers):
    """A client whose traffic is counted."""

    def count(self, title: str, seconds: float) -> Row:
        """Return a row with the pace of the next seconds."""
        relay = self.relay
        all_before, workers_before = relay.requests + relay.replies, relay.of_workers
        time.sleep(seconds)
        workers = relay.of_workers - workers_before
        total = relay.requests + relay.replies - all_before
        scale = DAY / seconds / 1e6
        return title, *(f"{nbytes * scale:.1f}" for nbytes in (total - workers, workers, total))


def long_call() -> None:
    """Take two hours without using the processor."""
    time.sleep(7200)


def measure_calls(pool: WatchedVolunteer) -> None:
    """Print the rows of long calls, and cancel them."""
    with pymw.Master("boinc", project=pool.lab, progress=False) as master:
        futures = [master.submit(long_call) for _ in range(PROCESSORS)]
        wait_for(lambda: pool.relay.of_workers, "the first heartbeat", 300)
        age = START_SECONDS
        time.sleep(age)
        for title, next_age in AGES.items():
            print_row(*pool.count(title, next_age - age))
            age = next_age
        for future in futures:
            future.cancel()
        began = time.monotonic()
        master.submit(abs, 0).result()
        print(f"After a cancel, the next call has ended in {time.monotonic() - began:.0f} s.")


def measure_waiting(pool: WatchedVolunteer) -> Row:
    """Return the row of workers without work."""
    pool.make_ready()
    time.sleep(START_SECONDS)
    return pool.count("the workers wait for the next call", WAITING_SECONDS)


def measure_idle(pool: WatchedVolunteer) -> Row:
    """Return the row of a project without work."""
    time.sleep(LONG_IDLE)
    return pool.count("the project has long had no work", IDLE_SECONDS)


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--own", action="store_true", help="the client fetches the calls, not the workers")
    is_guest = not parser.parse_args().own
    print_head("state", "the client's MB a day", "the workers' MB a day", "together")
    with new_bench() as bench, new_bench() as idle_bench, ThreadPoolExecutor(1) as thread:
        idle = thread.submit(measure_idle, WatchedVolunteer(idle_bench, computers=1, processors=PROCESSORS))
        pool = WatchedVolunteer(bench, computers=1, processors=PROCESSORS)
        if is_guest:
            pool.make_ready()
        measure_calls(pool)
        print_row(*measure_waiting(pool))
        print_row(*idle.result())


if __name__ == "__main__":
    main()
