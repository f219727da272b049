"""Measures how long a colleague's single call waits behind another program's 5,000 calls of half a second.

python -m benchmarks.turns            by map and by submit (about five minutes)
python -m benchmarks.turns map        one of them
python -m benchmarks.turns --run      the program with the 5,000 calls has a run

Each row has a new embedded project with its default settings, and one real BOINC client with two processors.
The colleague comes three times, each time as a new program with another function.
"""

import argparse
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import pymw

from benchmarks.pools import Volunteers

CALLS, SECONDS = 5000, 0.5
PAUSES = (3.0, 13.0, 17.0)  # seconds before each visit; the first counts from the first value
GIVE_UP = 300.0


class OneComputer(Volunteers):
    """A small lab."""

    computers, processors = 1, 2


def sweep(number: int) -> int:
    """Be one of many short calls."""
    time.sleep(SECONDS)
    return number


def visit(lab: Path, number: int) -> float:
    """Return the seconds from a new program's start to the value of its only call."""
    started = time.monotonic()
    with pymw.Master("boinc", project=lab) as master:
        assert master.submit(lambda: number).result(GIVE_UP) == number
        return time.monotonic() - started


def measure(way: str, has_run: bool = False) -> str:
    """Return a row of the table."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as running:
        lab = OneComputer(Path(folder), running, False, 0.0).lab
        master = pymw.Master("boinc", project=lab, run=Path(folder, "run") if has_run else None)
        running.callback(master.shutdown, cancel_futures=True)
        if way == "map":
            values = master.map(sweep, range(CALLS))
            next(values)
        else:
            futures = [master.submit(sweep, number) for number in range(CALLS)]
            futures[0].result(GIVE_UP)
        waits = []
        for number, pause in enumerate(PAUSES):
            time.sleep(pause)
            waits.append(visit(lab, number))
        done = master.status()["finished"]
    return f"{way}: {', '.join(f'{wait:.1f} s' for wait in waits)}; {done} of {CALLS} calls were done by then"


def main() -> None:
    """Print the rows."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("way", nargs="?", choices=["map", "submit"])
    parser.add_argument("--run", action="store_true", help="give the large program a run")
    given = parser.parse_args()
    for way in [given.way] if given.way else ["map", "submit"]:
        print(measure(way, given.run), flush=True)


if __name__ == "__main__":
    main()
