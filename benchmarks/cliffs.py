"""Looks for ordinary inputs that are much slower on volunteers than on Dask, by varying one thing at a time.

python -m benchmarks.cliffs [PATTERN ...] [--medians] [--list]

A *cell* is one sweep, such as "map:argument=2000000" or "joblib+run". Patterns such as "*argument*" select
cells. Both pools have two computers with four processors each, and the calls sleep. The clock starts when all
processors are ready, and ends with the last value. All cells together take many minutes.

To compare with another release, run it from this folder with that release's Python.
"""

import argparse
import os
import random
import statistics
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from fnmatch import fnmatch
from functools import partial
from typing import Any, NamedTuple

import distributed
import joblib
import psutil
import pymw
from pymw.pymw import PyMW_Master

from benchmarks.pools import Cluster, Volunteers, new_bench, processor_seconds
from benchmarks.tables import print_head, print_row

COMPUTERS, PROCESSORS = 2, 4
WIDTH = COMPUTERS * PROCESSORS
LOOPS = ("submit", "Executor.submit", "apply_async", "submit_task")  # ways that submit each call by itself


class Cell(NamedTuple):
    """One sweep.

    Attributes:
        way: How the program makes its calls: "map", "Pool", "joblib", or one of LOOPS.
        keeps_process: Whether it sets keep_process=True.
        fits: Whether each call also fits a small model with scikit-learn.
        is_second_round: Whether as many calls have run before, so that warm processes have their libraries.
        seconds, argument, value: The length of each call, and the bytes that it gets and returns.
    """

    way: str = "map"
    has_run: bool = False
    calls: int = 160
    seconds: float = 0.1
    argument: int = 20
    value: int = 20
    keeps_process: bool = False
    fits: bool = False
    is_second_round: bool = False

    @property
    def function(self) -> Callable[..., bytes]:
        """The function that a loop of submits calls."""
        return fit_and_work if self.fits else work

    @property
    def name(self) -> str:
        """Its way, and what differs from the usual sweep."""
        sizes = ("calls", "seconds", "argument", "value")
        varied = [size for size in sizes if getattr(self, size) != self._field_defaults[size]]
        details = "".join(f":{size}={getattr(self, size)}" for size in varied)
        extras = "+run" * self.has_run + "+keep" * self.keeps_process + "+sklearn" * self.fits
        return self.way + extras + "+again" * self.is_second_round + details

    @property
    def title(self) -> str:
        """The same in words."""
        length = f"{self.seconds:g} s" if self.seconds >= 0.1 else f"{1000 * self.seconds:g} ms"
        way = {"Pool": "`Pool.map`", "joblib": "joblib"}.get(self.way, f"`{self.way}`")
        extras = {
            "a run": self.has_run,
            "scikit-learn": self.fits,
            "`keep_process`": self.keeps_process,
            f"arguments of {_size(self.argument)}": self.argument != Cell().argument,
            f"values of {_size(self.value)}": self.value != Cell().value,
        }
        details = " and ".join(words for words, applies in extras.items() if applies)
        calls = "further calls" if self.is_second_round else "calls"
        return f"{self.calls:,} {calls} of {length} by {way}" + (f", with {details}" if details else "")


def _size(nbytes: int) -> str:
    return f"{nbytes / 1e6:g} MB" if nbytes >= 1e6 else f"{nbytes / 1e3:g} kB"


# The cells that are hardest for PyMW. Repeating all cells would take too long.
REPEATED = (
    Cell("submit"),
    Cell("submit", keeps_process=True),
    Cell("submit", calls=1600, seconds=0.001),
    Cell("submit", calls=1600, seconds=0.001, keeps_process=True),
    Cell("submit", fits=True, calls=32),
    Cell("submit", fits=True, calls=32, is_second_round=True),
    Cell("submit", fits=True, calls=32, keeps_process=True),
    Cell(seconds=1.0),
    Cell(value=2_000_000),
    Cell(calls=16, value=20_000_000),
    Cell(calls=16, argument=20_000_000),
)


def cells() -> Iterator[Cell]:
    """Yield all cells. The largest sizes have fewer calls, and the largest numbers have shorter ones."""
    for way in ("map", "Pool", "joblib"):
        for has_run in (False, True):
            yield Cell(way, has_run)
        yield Cell(way, calls=1600, seconds=0.001)
    for way in LOOPS:
        yield Cell(way)
        yield Cell(way, keeps_process=True)
        yield Cell(way, keeps_process=True, calls=1600, seconds=0.001)
    yield Cell("submit", calls=1600, seconds=0.001)
    yield Cell("submit", has_run=True)
    yield Cell("submit", fits=True, calls=32)
    yield Cell("submit", fits=True, calls=32, is_second_round=True)
    yield Cell("submit", keeps_process=True, fits=True, calls=32)
    for seconds in (0.001, 0.01, 1.0):
        yield Cell(seconds=seconds)
    yield Cell(calls=16)
    yield Cell(calls=16_000, seconds=0.001)
    for size in (20_000, 200_000, 2_000_000):
        yield Cell(argument=size)
        yield Cell(value=size)
    yield Cell(calls=16, value=20_000_000)
    yield Cell(calls=16, argument=20_000_000)


Call = tuple[float, int, bytes]  # its seconds, the bytes of its value, and its data
Sweep = Callable[[list[Call]], list[bytes]]


def work(call: Call) -> bytes:
    """Sleep, and return bytes that depend on the call's data, and cannot be compressed."""
    seconds, size, data = call
    time.sleep(seconds)
    return random.Random(data[:8]).randbytes(size)


def fit_and_work(call: Call) -> bytes:
    """Do the same after using a library that is slow to import."""
    from sklearn.linear_model import Ridge  # noqa: PLC0415  the other cells must not need it

    Ridge().fit([[0.0], [1.0], [2.0]], [0.0, 1.0, 2.0])
    return work(call)


def _by_submit(submit: Callable[..., Any], cell: Cell, calls: list[Call]) -> list[bytes]:
    futures = [submit(cell.function, call) for call in calls]
    return [future.result() for future in futures]


def _by_apply_async(processes: pymw.Pool, cell: Cell, calls: list[Call]) -> list[bytes]:
    results = [processes.apply_async(cell.function, (call,)) for call in calls]
    return [result.get() for result in results]


def _by_submit_task(master: PyMW_Master, cell: Cell, calls: list[Call]) -> list[bytes]:
    tasks = [master.submit_task(cell.function, (call,)) for call in calls]
    return [master.get_result(task)[1] for task in tasks]


def _by_joblib(calls: list[Call]) -> list[bytes]:
    return list(joblib.Parallel(n_jobs=-1)(joblib.delayed(work)(call) for call in calls))


@contextmanager
def on_volunteers(cell: Cell, pool: Volunteers) -> Iterator[Sweep]:
    """Yield what makes a cell's calls with PyMW."""
    options: dict[str, Any] = {"interface": "boinc", "project": pool.lab, "progress": False}
    if cell.has_run:
        options["run"] = pool.lab.with_name(cell.name)
    if cell.keeps_process:
        options["keep_process"] = True
    if cell.way == "joblib":
        with joblib.parallel_config("pymw", **options):
            yield _by_joblib
    elif cell.way == "Pool":
        with pymw.Pool(**options) as processes:
            yield partial(processes.map, work)
    elif cell.way == "apply_async":
        with pymw.Pool(**options) as processes:
            yield partial(_by_apply_async, processes, cell)
    elif cell.way == "Executor.submit":
        with pymw.Executor(**options) as executor:
            yield partial(_by_submit, executor.submit, cell)
    elif cell.way == "submit_task":
        with PyMW_Master(**options) as original:
            yield partial(_by_submit_task, original, cell)
    else:
        with pymw.Master(**options) as master:
            if cell.way == "submit":
                yield partial(_by_submit, master.submit, cell)
            else:
                yield lambda calls: list(master.map(work, calls))


@contextmanager
def on_dask(cell: Cell, pool: Cluster) -> Iterator[Sweep]:
    """Yield what makes a cell's calls with Dask, which has neither runs nor a Pool."""
    with distributed.Client(f"tcp://127.0.0.1:{pool.port}") as client:
        if cell.way == "joblib":
            with joblib.parallel_config("dask"):
                yield _by_joblib
        elif cell.way in LOOPS:
            yield partial(_by_submit, partial(client.submit, pure=False), cell)
        else:
            yield lambda calls: client.gather(client.map(work, calls, pure=False))


def timed(cell: Cell, sweep: Sweep) -> float:
    """Return the seconds of a cell, and check its values. No call is like an earlier one."""
    calls = [(cell.seconds, cell.value, os.urandom(cell.argument)) for _ in range(cell.calls)]
    began = time.monotonic()
    values = sweep(calls)
    seconds = time.monotonic() - began
    assert values == [work((0.0, size, data)) for _, size, data in calls]
    return seconds


def costs(pool: Volunteers) -> dict[str, float]:
    """Return the processor seconds of each part so far. The program's include making the data."""
    program = time.process_time()
    server = processor_seconds(pool.server.pid)
    # A client's own tree would lose the time of workers that end without being waited for.
    machine = psutil.cpu_times()
    others = machine.user + machine.nice + machine.system - program - server
    return {"program": program, "server": server, "volunteers and others": others}


class Times(NamedTuple):
    """The seconds of a cell with PyMW and with Dask."""

    ours: float
    theirs: float


def measure(cell: Cell, volunteers: Volunteers, cluster: Cluster) -> Times:
    """Run a cell once on both pools, and print where the processor time went."""
    # They bring the packages, which Dask's workers have already.
    first_calls = cell if cell.is_second_round else Cell(calls=WIDTH)
    with on_dask(cell, cluster) as sweep:
        timed(first_calls, sweep)
        theirs = timed(cell, sweep)
    volunteers.make_ready()
    with on_volunteers(cell, volunteers) as sweep:
        timed(first_calls, sweep)
        before = costs(volunteers)
        ours = timed(cell, sweep)
        spent = ", ".join(f"{part} {total - before[part]:.1f}" for part, total in costs(volunteers).items())
    print(f"  {cell.name}: PyMW {ours:.2f} s, Dask {theirs:.2f} s; processor seconds: {spent}", flush=True)
    return Times(ours, theirs)


def main() -> None:
    """Print a row for each cell."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("patterns", nargs="*", metavar="PATTERN", default=["*"], help="default: all cells")
    parser.add_argument("--medians", action="store_true", help="run the cells of REPEATED three times")
    parser.add_argument("--list", action="store_true", help="only print the names of the cells")
    options = parser.parse_args()
    chosen = [cell for cell in cells() if any(fnmatch(cell.name, each) for each in options.patterns)]
    if not chosen:
        parser.error("no cell has such a name: see --list")
    if options.list:
        print("\n".join(cell.name for cell in chosen))
        return
    warnings.filterwarnings("ignore", "Sending large graph")  # Dask's advice against large arguments
    with new_bench() as bench:
        volunteers = Volunteers(bench, COMPUTERS, PROCESSORS)
        cluster = Cluster(bench, COMPUTERS, PROCESSORS)
        print_head("the calls", "PyMW", "Dask", "PyMW ÷ Dask", "measured")
        for cell in chosen:
            count = 3 if options.medians and cell in REPEATED else 1
            runs = [measure(cell, volunteers, cluster) for _ in range(count)]
            ours = statistics.median(run.ours for run in runs)
            theirs = statistics.median(run.theirs for run in runs)
            how = "once" if count == 1 else f"median of {count}"
            print_row(cell.title, f"{ours:.1f} s", f"{theirs:.1f} s", f"{ours / theirs:.2f}", how)


if __name__ == "__main__":
    main()
