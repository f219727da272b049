"""Measures the time from a program's start to its last value, with real BOINC clients and with Dask.

python -m benchmarks.last_value                    all rows, one after the other (about an hour)
python -m benchmarks.last_value rounds killed      some rows; --list names them
python -m benchmarks.last_value --only pymw map    without Dask
python -m benchmarks.last_value --run map          PyMW's program has a run

Each row has a new pool: four computers with four processors each (pools.py). The calls sleep in steps, so
that a paused call makes no progress, and a small machine can play all computers.
"""

import argparse
import multiprocessing
import os
import random
import statistics
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.pools import COMPUTERS, PROCESSORS, Cluster, Pool, Volunteers, VolunteersWithRun

WIDTH = COMPUTERS * PROCESSORS
ACCIDENT = 75.0  # seconds after the program's start
GIVE_UP = 750.0
_STEP = 0.1


def work(seconds: float) -> float:
    """Sleep for this long, or ten times as long on the computer whose processes are nice."""
    left = seconds * (10 if os.nice(0) else 1)
    while left > 1e-6:
        time.sleep(min(_STEP, left))
        left -= _STEP
    return seconds


def maps(rounds: list[list[float]], pool: Pool) -> str:
    """Map each list of durations after the last."""
    took = []
    for durations in rounds:
        started = time.monotonic()
        assert pool.map(work, durations) == durations
        took.append(time.monotonic() - started)
    if len(took) < 3:
        return ""
    return f"first round {took[0]:.1f} s, median of the others {statistics.median(took[1:]):.2f} s"


def sweep(durations: list[float], pool: Pool) -> str:
    """Map the durations on computers that are ready, and then on a multiprocessing.Pool of the same width."""
    pool.map(time.sleep, [1.0] * 2 * WIDTH)  # another function, so that nothing is known of the sweep's calls
    started = time.monotonic()
    assert pool.map(work, durations) == durations
    took = time.monotonic() - started
    with multiprocessing.get_context("spawn").Pool(WIDTH) as processes:
        processes.map(work, [1.0] * WIDTH, chunksize=1)
        started = time.monotonic()
        processes.map(work, durations)
        in_pool = time.monotonic() - started
    return f"the sweep {took:.1f} s, in a Pool {in_pool:.1f} s, ideal {sum(durations) / WIDTH:.1f} s"


def submits(durations: list[float], pool: Pool) -> str:
    """Submit each call by itself."""
    futures = [pool.submit(work, seconds) for seconds in durations]
    assert [future.result() for future in futures] == durations
    return ""


def round_trips(pool: Pool) -> str:
    """Submit an empty call when the last has returned."""
    took = []
    for number in range(41):
        started = time.monotonic()
        assert pool.submit(abs, -number).result() == number
        took.append(time.monotonic() - started)
    return f"median round trip {statistics.median(took[1:]) * 1000:.0f} ms"


def _skewed() -> list[float]:
    chance = random.Random(1)
    durations = [120.0, *(float(round(120 ** (chance.random() ** 2))) for _ in range(63))]
    chance.shuffle(durations)
    return durations


class Row(NamedTuple):
    """A program, the seconds that it would take without any cost, and what happens to the first computer.

    Attributes:
        accident: the name of the pool's method that brings it about, after `when` seconds.
        delay: seconds that the network adds to each round trip.
    """

    program: Callable[[Pool], str]
    ideal: float
    accident: str = ""
    when: float = ACCIDENT
    is_slow: bool = False
    delay: float = 0.0


_MAP = partial(maps, [[5.0] * 400])
_GROWING = [seconds for seconds in (0.05, 0.2, 0.8, 3.2) for _ in range(54)]
_AFTER_ACCIDENT = ACCIDENT + (2000 - WIDTH * ACCIDENT) / (WIDTH - PROCESSORS)
ROWS = {
    "rounds": Row(partial(maps, [[1.0] * 32] * 20), 640 / WIDTH),
    "short": Row(partial(maps, [[0.2] * 2000] * 2), 800 / WIDTH),
    "skewed": Row(partial(maps, [_skewed()]), 120),
    "growing": Row(partial(sweep, _GROWING), 0),
    "shrinking": Row(partial(sweep, _GROWING[::-1]), 0),
    "shuffled": Row(partial(sweep, random.Random(1).sample(_GROWING, len(_GROWING))), 0),
    "map": Row(_MAP, 2000 / WIDTH),
    "submit": Row(partial(submits, [5.0] * 400), 2000 / WIDTH),
    "suspended": Row(_MAP, _AFTER_ACCIDENT, "suspend"),
    "suspended-before": Row(_MAP, 2000 / (WIDTH - PROCESSORS), "suspend", when=0),
    "silent": Row(_MAP, _AFTER_ACCIDENT, "silence"),
    "killed": Row(_MAP, _AFTER_ACCIDENT, "kill"),
    "slow": Row(_MAP, 2000 / (WIDTH - 0.9 * PROCESSORS), is_slow=True),
    "empty": Row(round_trips, 0),
    "empty-50ms": Row(round_trips, 0, delay=0.05),
}


def measure(row: Row, kind: type[Pool]) -> str:
    """Run a row's program on a new pool, and return what it took."""
    with tempfile.TemporaryDirectory(prefix="pymw-last-value-") as folder, ExitStack() as running:
        pool = kind(Path(folder), running, row.is_slow, row.delay)
        if row.accident and not row.when:
            getattr(pool, row.accident)()
        elif row.accident:
            timer = threading.Timer(row.when, getattr(pool, row.accident))
            timer.start()
            running.callback(timer.cancel)
        ended: list[Any] = []

        def run() -> None:
            pool.connect()
            remark = row.program(pool)
            ended.extend([time.monotonic() - started, remark])

        started = time.monotonic()
        program = threading.Thread(target=run, daemon=True)
        program.start()
        program.join(GIVE_UP)
        if not ended:
            return f"no end after {time.monotonic() - started:.0f} s"
        seconds, remark = ended
        ratio = f"{seconds / row.ideal:.2f} times the ideal of {row.ideal:.0f} s" if row.ideal else ""
        return ", ".join(filter(None, [f"{seconds:.0f} s", ratio, remark]))


def main() -> None:
    """Measure, and print a line for each row and pool."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("rows", nargs="*", metavar="ROW", default=list(ROWS))
    parser.add_argument("--only", choices=["pymw", "dask"])
    parser.add_argument("--run", action="store_true", help="give PyMW's program a run")
    parser.add_argument("--list", action="store_true", help="name the rows")
    given = parser.parse_args()
    if given.list or not set(given.rows) <= ROWS.keys():
        parser.exit(0 if given.list else 2, f"rows: {' '.join(ROWS)}\n")
    volunteers = VolunteersWithRun if given.run else Volunteers
    for name in given.rows:
        for title, kind in (("pymw", volunteers), ("dask", Cluster)):
            if given.only in (None, title):
                print(f"{name:17} {title}  {measure(ROWS[name], kind)}", flush=True)


if __name__ == "__main__":
    main()
