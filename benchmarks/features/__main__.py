"""Times each feature through each interface that users call, beside its peer, and prints the worst first.

    python -m benchmarks.features [PATTERN ...] [--against REVISION] [--code REVISION] [--list]

A row's name is a feature and its number of calls, such as "map:20". Patterns such as "map" or "pool-*:20"
select rows. A time is the processor time of the whole program with all its descendants, and the least of a
few rounds. The exit status is 1 if a value is wrong, or if a time is over 1.5 times that of `--against`.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

from benchmarks import tables
from benchmarks.compare.catalogue import RELEASES, ROOT
from benchmarks.compare.measuring import RIGHT, Cost, Version
from benchmarks.compare.verdicts import MOST_RATIO
from benchmarks.features.catalogue import FEATURES, WALL_TIMES, Feature, Side, WallTime

MOST_SECONDS = 120  # of processor time for one program
ROUNDS = 3
SECONDS_FOR_ROUNDS = 10  # after which a row begins no further round
# The first import of a library compiles it, unless its installer has done that.
_WARM_UP = Side("the warm-up", "python -c 'import distributed, joblib.externals.loky, pandas, pymw'", {})


class Row(NamedTuple):
    """What was measured, in seconds.

    Attributes:
        in_release: None if no release was measured, or if that lacks the feature.
    """

    name: str
    ours: float
    peer: str
    theirs: float
    goal: str
    in_release: float | None = None

    @property
    def ratio(self) -> float:
        """PyMW's time, divided by the peer's."""
        return self.ours / self.theirs

    @property
    def has_become_dearer(self) -> bool:
        """Whether PyMW needs much more time than in the release."""
        return self.in_release is not None and self.ours > MOST_RATIO * self.in_release


class Failure(Exception):
    """A program of a row has not ended well."""


def cost_of(side: Side, version: Version) -> Cost:
    """Run one side of a row in a new directory."""
    with tempfile.TemporaryDirectory(prefix="pymw-feature-") as name:
        folder = Path(name)
        for path, text in side.files.items():
            (folder / path).parent.mkdir(exist_ok=True)
            (folder / path).write_text(text, encoding="utf-8")
        preparation = version.run(["sh", "-ec", side.before], folder, MOST_SECONDS)
        if preparation.ending != RIGHT:
            return preparation
        return version.run(["sh", "-ec", side.command], folder, MOST_SECONDS, side.has_project)


def seconds_of(side: Side, version: Version) -> float:
    """Return the processor time of a side that must succeed."""
    cost = cost_of(side, version)
    if cost.ending != RIGHT:
        raise Failure(f"{side.name} is {cost.ending}\n{cost.output}")
    return cost.seconds


def measure(feature: Feature, calls: int, code: Version, release: Version | None) -> Row:
    """Measure the sides in turns, so that a busy moment affects all of them."""
    side, peer = feature.sides(calls)
    goal = feature.goals.get(calls)
    ours, theirs, in_release = [], [], []
    end = time.monotonic() + SECONDS_FOR_ROUNDS
    for _ in range(ROUNDS):
        ours.append(seconds_of(side, code))
        theirs.append(seconds_of(peer, code))
        if release is not None and (cost := cost_of(side, release)).ending == RIGHT:
            in_release.append(cost.seconds)
        times = min(ours), peer.name, min(theirs)
        row = Row(f"{feature.name}:{calls}", *times, f"{goal or '-'}", min(in_release, default=None))
        if time.monotonic() > end and not row.has_become_dearer:  # the computer may have been busy
            break
    return row


def measure_wall_time(wall_time: WallTime) -> Row:
    """Run another benchmark with the working tree, and read the first row of its table."""
    module, *arguments = wall_time.command.split()
    command = [sys.executable, "-m", f"benchmarks.{module}", *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    if done.returncode:
        raise Failure(done.stderr[-2000:])
    cells = next(iter(tables.read(done.stdout).values()))
    ours, theirs = (float(cells[column].removesuffix(" s")) for column in ("PyMW", "Dask"))
    return Row(wall_time.name, ours, "Dask, in wall time", theirs, wall_time.goal)


def print_table(rows: list[Row], release: Version | None) -> None:
    """Print the rows, the worst ratio first."""
    titles = ["feature:calls", "PyMW", "the peer", "its time", "PyMW ÷ peer", "goal"]
    tables.print_head(*titles, *([release.title] if release else []))
    for row in sorted(rows, key=lambda row: row.ratio, reverse=True):
        cells = [f"`{row.name}`", f"{row.ours:.2f} s", row.peer, f"{row.theirs:.2f} s", f"{row.ratio:.2f}"]
        in_release = "-" if row.in_release is None else f"{row.in_release:.2f} s"
        tables.print_row(*cells, row.goal, *([in_release] if release else []))


def is_chosen(name: str, patterns: list[str]) -> bool:
    """Return whether a pattern matches the name of a row, or of its feature."""
    return any(fnmatch(name, pattern) or fnmatch(name.partition(":")[0], pattern) for pattern in patterns)


def chosen_sizes(patterns: list[str]) -> Iterator[tuple[Feature, int]]:
    """Yield the features with their numbers of calls. A whole name may have any number."""
    for feature in FEATURES:
        named = [each.removeprefix(f"{feature.name}:") for each in patterns]
        sizes = {*feature.goals, *map(int, filter(str.isdigit, named))}
        yield from ((feature, n) for n in sorted(sizes) if is_chosen(f"{feature.name}:{n}", patterns))


def read_options() -> argparse.Namespace:
    """Return the options of the command line."""
    parser = argparse.ArgumentParser(prog="make features", description=__doc__.partition("\n")[0])
    parser.add_argument("patterns", nargs="*", metavar="PATTERN", default=["*"], help="default: all rows")
    last = list(RELEASES)[-1]
    meaning = f"also measure a release, or a revision of git; without a value: {last}"
    parser.add_argument("--against", nargs="?", const=last, help=meaning)
    parser.add_argument("--code", help="a release or a revision to measure instead of the working tree")
    parser.add_argument("--list", action="store_true", help="only print the names of the rows")
    return parser.parse_args()


def main() -> None:
    """Print the table, and then the failures."""
    options = read_options()
    sizes = {f"{each.name}:{calls}": (each, calls) for each, calls in chosen_sizes(options.patterns)}
    wall_times = {each.name: each for each in WALL_TIMES if is_chosen(each.name, options.patterns)}
    names = [*sizes] if options.code else [*sizes, *wall_times]
    if not names:
        sys.exit("features: no row has such a name: see --list")
    if options.list:
        print("\n".join(names))
        return
    rows, failures = [], []
    with ExitStack() as running:
        code = Version(options.code, running)
        release = Version(options.against, running) if options.against else None
        seconds_of(_WARM_UP, code)
        for name in names:
            if name in sizes and not shutil.which(needed := sizes[name][0].needs):
                print(f"{name}: left out, because {needed} is missing", file=sys.stderr)
                continue
            try:
                row = measure(*sizes[name], code, release) if name in sizes else None
                rows.append(row or measure_wall_time(wall_times[name]))
                print(f"{name}: {rows[-1].ours:.2f} s against {rows[-1].theirs:.2f} s", file=sys.stderr)
            except Failure as failure:
                failures.append(f"FAILED {name}: {failure}")
        print_table(rows, release)
    dearer = [row.name for row in rows if row.has_become_dearer]
    failures += [f"FAILED {name}: over {MOST_RATIO} times the time of {options.against}" for name in dearer]
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
