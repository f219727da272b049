"""Compares the costs of ordinary programs with the working tree, the last release and a standard pool.

    python -m benchmarks.compare [--against REVISION] [--code REVISION] [--on PLACE] [PROGRAM ...]

Each runs at its size and at ten times that. A cell has the processor time and the peak memory of all
processes, with those of the server and the client. The exit status is 1 if a value is wrong, if a cost is
over 1.5 times the release's in two measurements, or if ten times the size costs over fifteen times as much.
"""

import argparse
import sys
from contextlib import ExitStack

from benchmarks.compare import verdicts
from benchmarks.compare.catalogue import NEEDED_COSTS, ON_CLIENT, PROGRAMS, RELEASES
from benchmarks.compare.measuring import CLIENT, MULTICORE, POOL, RIGHT, STOPPED, UNFIT, WRONG, Cost, Version
from benchmarks.compare.verdicts import SCALES, Costs
from benchmarks.tables import print_head, print_row

MOST_SECONDS = 120  # of processor time for one program
ENOUGH = 3  # times our cost, at which the release is stopped: more would change no verdict


def cell(cost: Cost) -> str:
    """Return a cost as the table shows it."""
    words = {WRONG: "wrong", UNFIT: "–", STOPPED: f"over {cost.seconds:.1f} s"}
    return words.get(cost.ending, f"{cost.seconds:.1f} s, {cost.megabytes:.0f} MB")


def measure(program: str, place: str, code: Version, release: Version) -> Costs:
    """Measure both versions in turns, so that a busy moment affects both."""
    costs = Costs([], [])
    for scale in SCALES:
        ours = code.measure(program, place, scale, MOST_SECONDS)
        costs.ours.append(ours)
        # A stopped program would leave its jobs to the client, and so to the next measurement.
        limit = MOST_SECONDS if place == CLIENT else ENOUGH * ours.seconds
        costs.release.append(release.measure(program, place, scale, limit))
    return costs


def compare(program: str, place: str, code: Version, release: Version) -> list[str]:
    """Print the rows of a program in one place, and return the lines for the summary."""
    needed = NEEDED_COSTS.get(program)
    is_cost_needed = needed is not None and release.is_before(needed.since)
    costs = measure(program, place, code, release)
    is_right = all(cost.ending == RIGHT for cost in costs.ours)
    if is_right and verdicts.faults(costs, is_cost_needed):  # the computer may have been busy
        costs = measure(program, place, code, release)
    for scale, ours, theirs in zip(SCALES, *costs, strict=True):
        in_pool = cell(code.measure(program, POOL, scale, MOST_SECONDS)) if place == MULTICORE else ""
        ratio = f"{ours.seconds / theirs.seconds:.2f}" if ours.ending == theirs.ending == RIGHT else "–"
        print_row(program, place, str(scale), cell(ours), cell(theirs), ratio, in_pool)
    for output in [cost.output for cost in costs.ours if cost.ending == WRONG][:1]:
        print(output, file=sys.stderr)
    if needed and is_cost_needed:
        print(f"{program} may cost more since {needed.since}: {needed.reason}", file=sys.stderr)
    return [f"FAILED {program} on {place}: {fault}" for fault in verdicts.faults(costs, is_cost_needed)]


def print_ratios_to_pool(programs: list[str], code: Version) -> None:
    """Print the table of docs/contributors/figures.md."""
    print_head("program", "PyMW", "a standard pool", "PyMW ÷ pool")
    for program in programs:
        theirs = code.measure(program, POOL, SCALES[-1], MOST_SECONDS)
        if theirs.ending != UNFIT:
            ours = code.measure(program, MULTICORE, SCALES[-1], MOST_SECONDS)
            assert ours.ending == theirs.ending == RIGHT, ours.output + theirs.output
            print_row(f"`{program}`", cell(ours), cell(theirs), f"{ours.seconds / theirs.seconds:.1f}")


def read_options() -> argparse.Namespace:
    """Return the options of the command line."""
    parser = argparse.ArgumentParser(prog="make compare", description=__doc__.partition("\n")[0])
    parser.add_argument("programs", nargs="*", metavar="PROGRAM", help="of benchmarks/ordinary; default: all")
    last = list(RELEASES)[-1]
    parser.add_argument("--against", default=last, help=f"a release, or a revision of git; default: {last}")
    parser.add_argument("--code", help="a release or a revision to measure instead of the working tree")
    parser.add_argument("--on", choices=(MULTICORE, CLIENT), help="only this place")
    parser.add_argument("--pool", action="store_true", help="only print the ratios to a standard pool")
    options = parser.parse_args()
    if not set(options.programs) <= set(PROGRAMS):
        parser.error(f"the programs are {', '.join(PROGRAMS)}")
    options.programs = options.programs or PROGRAMS
    return options


def main() -> None:
    """Print the table, and then the failures."""
    options = read_options()
    cases = [(program, MULTICORE) for program in options.programs if options.on != CLIENT]
    cases += [(each, CLIENT) for each in options.programs if options.on != MULTICORE and each in ON_CLIENT]
    if not cases:
        sys.exit(f"compare: only these programs run on a client: {', '.join(ON_CLIENT)}")
    with ExitStack() as running:
        code = Version(options.code, running)
        if options.pool:
            print_ratios_to_pool(options.programs, code)
            return
        release = Version(options.against, running)
        print_head("program", "place", "size", code.title, release.title, "ratio of times", "a standard pool")
        failures = [line for program, place in cases for line in compare(program, place, code, release)]
    if failures:
        sys.exit("\n".join(failures))
    print(f"compare: no program has become dearer than in {release.title}")


if __name__ == "__main__":
    main()
