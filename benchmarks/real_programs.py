"""Runs programs with real libraries in rounds: in multiprocessing.Pool, on Dask, and on a real BOINC client.

python -m benchmarks.real_programs [PROGRAM ...] [--rounds N] [--without-dask] [--spot-check]

It needs scipy, pandas, scikit-learn, astropy, emcee and numba. The programs are in benchmarks/programs. Each
pool has two processors, and all must give the same values. For each program the project and its client are
new, so the first round includes sending Python and the packages. The other figures are the means of the later
rounds: a median would hide the rounds in which a stay ends.

Bytes are counted between the volunteer and the project, and between the program and Dask's scheduler.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from benchmarks.pools import Cluster
from benchmarks.programs.harness import PROCESSORS
from benchmarks.relay import CountedVolunteer, Relay

FOLDER = Path(__file__).parent / "programs"
PROGRAMS = sorted(path.stem for path in FOLDER.glob("*.py") if path.stem != "harness")
WITH_INITIALIZER = {"kd_tree"}  # Dask has none


class OneVolunteer(CountedVolunteer):
    """A client with the processors that the programs use."""

    processors = PROCESSORS


class SmallCluster(Cluster):
    """A worker for each processor."""

    computers, processors = PROCESSORS, 1


class Round(NamedTuple):
    """What one round has taken.

    Attributes:
        seconds: On the clock.
        values: Their hash.
        amounts: What else was counted, by its unit.
    """

    seconds: float
    values: str
    amounts: dict[str, float]


Count = Callable[[int], dict[str, float]]  # returns the totals so far, given the id of the program's process


def run(program: str, arguments: list[str], rounds: int, count: Count = lambda _: {}) -> list[Round]:
    """Run a program in the pool that its arguments name."""
    command = [sys.executable, str(FOLDER / f"{program}.py"), *arguments]
    measured = []
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdin and process.stdout
        for _ in range(rounds):
            before = count(process.pid)
            print(file=process.stdin, flush=True)
            seconds, _, values = process.stdout.readline().partition(" ")
            if not values:
                sys.exit(f"{program} has failed with {arguments[0]}")
            amounts = {unit: total - before[unit] for unit, total in count(process.pid).items()}
            measured.append(Round(float(seconds), values, amounts))
    return measured


def on_dask(program: str, rounds: int, folder: Path) -> list[Round]:
    """Run a program on a new cluster."""
    with ExitStack() as running:
        relay = Relay(SmallCluster(folder, running, False, 0).port, running)

        def count(_: int) -> dict[str, float]:
            return {"MB out": relay.requests / 1e6, "MB back": relay.replies / 1e6}

        return run(program, ["dask", f"tcp://127.0.0.1:{relay.port}"], rounds, count)


def on_volunteer(program: str, rounds: int, folder: Path, spot_check: bool) -> list[Round]:
    """Run a program on a new project."""
    with ExitStack() as running:
        pool = OneVolunteer(folder, running, False, 0)

        def count(process: int) -> dict[str, float]:
            return {
                "MB out": pool.relay.replies / 1e6,
                "MB back": pool.relay.requests / 1e6,
                "processor s of the program": processor_seconds(process),
                "of the server": processor_seconds(pool.server.pid),
                "of the volunteer": processor_seconds(pool.clients[0].pid),
            }

        flags = ["--spot-check"] if spot_check else []
        return run(program, ["pymw", str(pool.lab), *flags], rounds, count)


def processor_seconds(pid: int | None) -> float:
    """Return those of a process and all its descendants, including those that have ended."""
    root, seconds = psutil.Process(pid), 0.0
    for process in (root, *root.children(recursive=True)):
        with suppress(psutil.Error):
            times = process.cpu_times()
            seconds += times.user + times.system + times.children_user + times.children_system
    return seconds


def report(title: str, measured: list[Round], in_pool: list[Round]) -> None:
    """Print a line about one pool; end if its values differ."""
    first, *later = measured
    seconds = [each.seconds for each in later]
    mean = statistics.mean(seconds)
    ratio = mean / statistics.mean(each.seconds for each in in_pool[1:])
    line = f"  {title:5} {ratio:5.2f} times: {mean:.2f} s ({min(seconds):.2f} to {max(seconds):.2f})"
    line += f", first round {first.seconds:.1f} s"
    for unit in first.amounts:
        line += f", {statistics.mean(each.amounts[unit] for each in later):.2f} {unit}"
    print(line, flush=True)
    if [each.values for each in measured] != [each.values for each in in_pool]:
        sys.exit("the values differ")


def main() -> None:
    """Measure, and print a line for each program and pool."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument(
        "programs", nargs="*", metavar="PROGRAM", help=f"of {', '.join(PROGRAMS)}; default: all"
    )
    parser.add_argument("--rounds", type=int, default=11, help="including the first (default: %(default)s)")
    parser.add_argument("--without-dask", action="store_true", help="compare only with multiprocessing.Pool")
    parser.add_argument("--spot-check", action="store_true", help="run PyMW with spot_check=True")
    options = parser.parse_args()
    if options.rounds < 2 or not set(options.programs) <= set(PROGRAMS):
        parser.error("there must be at least two rounds, of programs that --help names")
    # A volunteer's task gets one thread, too. With more, sums could also have other last digits.
    os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", MKL_NUM_THREADS="1")
    for program in options.programs or PROGRAMS:
        print(program, flush=True)
        in_pool = run(program, ["pool"], options.rounds)
        report("Pool", in_pool, in_pool)
        with tempfile.TemporaryDirectory(prefix="pymw-programs-") as folder:
            if not (options.without_dask or program in WITH_INITIALIZER):
                report("Dask", on_dask(program, options.rounds, Path(folder)), in_pool)
            report("PyMW", on_volunteer(program, options.rounds, Path(folder), options.spot_check), in_pool)


if __name__ == "__main__":
    main()
