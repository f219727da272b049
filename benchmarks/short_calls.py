"""Compares a map of short calls on real BOINC clients with one job for each call.

python -m benchmarks.short_calls --calls 100000 --seconds 0.001
python -m benchmarks.short_calls --calls 100 --seconds 2 --alone
python -m benchmarks.short_calls --calls 8000 --seconds 0.01 --spot-check

Creates a project on the loopback, with volunteers that have one processor each, and stops all its processes
at the end. The clock starts when all volunteers have attached.
"""

import argparse
import time
from pathlib import Path

import psutil
import pymw

from benchmarks.pools import Volunteers, new_bench


def rest(seconds: float) -> float:
    """Take this long without using the processor, which clients share on a small machine."""
    time.sleep(seconds)
    return seconds


def main() -> None:
    """Measure, and print a line for each map."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--calls", type=int, default=100_000)
    parser.add_argument("--seconds", type=float, default=0.001, help="that a call takes")
    parser.add_argument("--volunteers", type=int, default=2)
    parser.add_argument("--alone", action="store_true", help="each call is a job")
    parser.add_argument("--spot-check", action="store_true", help="compare maps without and with spot checks")
    given = parser.parse_args()
    with new_bench() as bench:
        lab = Volunteers(bench, given.volunteers, processors=1).lab
        if given.spot_check:  # or only the first map would wait for downloads
            with pymw.Master("boinc", project=lab) as master:
                list(master.map(rest, [1.0] * 4 * given.volunteers, chunksize=1))
            measure(lab, given, spot_check=False)
        measure(lab, given, given.spot_check)


def measure(lab: Path, given: argparse.Namespace, spot_check: bool) -> None:
    """Run one map, and print its time, the program's processor time, and its memory after each quarter."""
    times, megabytes = [given.seconds] * given.calls, []
    with pymw.Master("boinc", project=lab, spot_check=spot_check) as master:
        started, used = time.monotonic(), time.process_time()
        for count, value in enumerate(master.map(rest, times, chunksize=1 if given.alone else None), 1):
            assert value == given.seconds
            if count % max(1, given.calls // 4) == 0:
                megabytes.append(psutil.Process().memory_info().rss // 10**6)
        passed, used = time.monotonic() - started, time.process_time() - used
    ideal = given.calls * given.seconds / given.volunteers
    calls = f"{given.calls} calls of {given.seconds:g} s" + (" with spot checks" if spot_check else "")
    print(f"{calls}: {passed:.1f} s, without any cost {ideal:.0f} s; {used:.2f} processor s, {megabytes} MB")


if __name__ == "__main__":
    main()
