"""Runs programs with real libraries in rounds: in multiprocessing.Pool, on Dask, and on a real BOINC client.

python -m benchmarks.real_programs [PROGRAM ...] [--rounds N] [--without-dask] [--spot-check]

It needs the Python that `scripts/libraries benchmarks` makes. The programs are in benchmarks/programs. Each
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
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from benchmarks.pools import Cluster, new_bench, processor_seconds
from benchmarks.programs.harness import PROCESSORS
from benchmarks.relay import CountedVolunteers, Relay
from benchmarks.tables import print_head, print_row

FOLDER = Path(__file__).parent / "programs"
PROGRAMS = sorted(path.stem for path in FOLDER.glob("*.py") if path.stem != "harness")
WITH_INITIALIZER = {"kd_tree"}  # Dask has none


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


def on_dask(program: str, rounds: int) -> list[Round]:
    """Run a program on a new cluster."""
    with new_bench() as bench:
        relay = Relay(Cluster(bench, computers=PROCESSORS, processors=1).port, bench.running)

        def count(_: int) -> dict[str, float]:
            return {"MB out": relay.requests / 1e6, "MB back": relay.replies / 1e6}

        return run(program, ["dask", f"tcp://127.0.0.1:{relay.port}"], rounds, count)


def on_volunteer(program: str, rounds: int, spot_check: bool) -> list[Round]:
    """Run a program on a new project."""
    with new_bench() as bench:
        pool = CountedVolunteers(bench, computers=1, processors=PROCESSORS)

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


def later_mean(measured: list[Round]) -> float:
    """Return the mean seconds of all rounds but the first."""
    return statistics.mean(each.seconds for each in measured[1:])


def title_of(program: str) -> str:
    """Return the first sentence of a program's docstring."""
    source = (FOLDER / f"{program}.py").read_text(encoding="utf-8")
    return source.removeprefix('"""').partition(".")[0]


def report(title: str, measured: list[Round], in_pool: list[Round]) -> None:
    """Print a line about one pool; end if its values differ."""
    first, *later = measured
    seconds = [each.seconds for each in later]
    mean = later_mean(measured)
    ratio = mean / later_mean(in_pool)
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
    print_head("the program", "a round in Pool", "with PyMW", "PyMW ÷ Pool", "PyMW's first round")
    for program in options.programs or PROGRAMS:
        print(program, flush=True)
        in_pool = run(program, ["pool"], options.rounds)
        report("Pool", in_pool, in_pool)
        if not (options.without_dask or program in WITH_INITIALIZER):
            report("Dask", on_dask(program, options.rounds), in_pool)
        with_pymw = on_volunteer(program, options.rounds, options.spot_check)
        report("PyMW", with_pymw, in_pool)
        theirs, ours = later_mean(in_pool), later_mean(with_pymw)
        first = f"{with_pymw[0].seconds:.0f} s"
        print_row(title_of(program), f"{theirs:.1f} s", f"{ours:.1f} s", f"{ours / theirs:.2f}", first)


if __name__ == "__main__":
    main()
