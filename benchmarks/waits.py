"""Measures four inputs with which processors can easily be left idle.

python -m benchmarks.waits [arguments] [joblib] [stays] [adapt]

arguments  160 calls of 0.3 s on four processors of a real client, with arguments of 0.2 MB and of 2 MB
joblib     the same calls with small arguments, by `map` and by joblib
stays      for how long a processor computes nothing between two stays; it waits for up to seven minutes
adapt      120 calls of 0.5 s on a Dask cluster that grows to six workers, with and without PyMW

To compare with another release, run it from this folder with that release's Python.
"""

import argparse
import os
import statistics
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from pathlib import Path

import distributed
import joblib
import pymw

from benchmarks.pools import Volunteers

CALLS, SECONDS = 160, 0.3


class FourProcessors(Volunteers):
    """One client."""

    computers, processors = 1, 4


class SingleProcessors(Volunteers):
    """Clients whose gaps are easy to see, because they make one call at a time."""

    computers, processors = 4, 1


def rest(data: bytes, seconds: float = SECONDS) -> int:
    """Take some time without using the processor."""
    time.sleep(seconds)
    return len(data)


def span(seconds: float) -> tuple[str, float, float]:
    """Sleep; return the client's folder, and the times before and after."""
    began = time.time()
    time.sleep(seconds)
    return str(Path.cwd()).partition("/slots/")[0], began, time.time()


@contextmanager
def ready(kind: type[Volunteers]) -> Iterator[Volunteers]:
    """Yield new volunteers, with a worker that stays on each processor."""
    with tempfile.TemporaryDirectory(prefix="pymw-waits-") as folder, ExitStack() as running:
        pool = kind(Path(folder), running, False, 0)
        pool.make_ready()
        yield pool


@contextmanager
def timed(title: str) -> Iterator[None]:
    """Print the seconds of a block."""
    began = time.monotonic()
    yield
    print(f"{title}: {time.monotonic() - began:.1f} s", flush=True)


def large_arguments() -> None:
    """Measure the row `arguments`."""
    with ready(FourProcessors) as pool, pymw.Master("boinc", project=pool.lab) as master:
        for size in (200_000, 2_000_000):
            arguments = [os.urandom(size) for _ in range(CALLS)]
            with timed(f"arguments of {size / 1e6:g} MB"):
                assert list(master.map(rest, arguments)) == [size] * CALLS


def by_joblib() -> None:
    """Measure the row `joblib`."""
    with ready(FourProcessors) as pool:
        with pymw.Master("boinc", project=pool.lab) as master, timed("map"):
            assert list(master.map(rest, [b""] * CALLS)) == [0] * CALLS
        with joblib.parallel_config("pymw", interface="boinc", project=pool.lab):
            joblib.Parallel()([joblib.delayed(rest)(b"")])  # brings joblib's packages
            with timed("joblib"):
                assert joblib.Parallel()(joblib.delayed(rest)(b"") for _ in range(CALLS)) == [0] * CALLS


def between_stays() -> None:
    """Measure the row `stays`: the longest gap of each processor, until all first stays have ended."""
    spans: dict[str, list[tuple[float, float]]] = {}
    with ready(SingleProcessors) as pool, pymw.Master("boinc", project=pool.lab, keep_process=True) as master:
        first_stays = pool.staying()
        for client, began, ended in master.map(span, [1.0] * 2400, buffersize=200):
            spans.setdefault(client, []).append((began, ended))
            if len(pool.staying(began_by=began - 10) - first_stays) == pool.computers:
                break
    gaps = []
    for of_client in spans.values():
        gaps.append(max(began - ended for (_, ended), (began, _) in pairwise(sorted(of_client))))
    print(
        f"between two stays: {statistics.mean(gaps):.1f} s ({min(gaps):.1f} to {max(gaps):.1f})", flush=True
    )


@contextmanager
def adaptive_cluster() -> Iterator[distributed.Client]:
    """Yield the client of a cluster that has no workers yet."""
    local = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
    with distributed.LocalCluster(n_workers=0, threads_per_worker=1, **local) as cluster:
        cluster.adapt(maximum=6)
        with distributed.Client(cluster) as client:
            yield client
            print(f"  workers at the end: {len(client.nthreads())}")


def adapting() -> None:
    """Measure the row `adapt`."""
    lengths = [0.5] * 120
    with adaptive_cluster() as client, timed("Dask alone"):
        client.gather(client.map(time.sleep, lengths, pure=False))
    with adaptive_cluster() as client, timed("PyMW on Dask"), pymw.Master(client.get_executor()) as master:
        list(master.map(time.sleep, lengths))


ROWS = {"arguments": large_arguments, "joblib": by_joblib, "stays": between_stays, "adapt": adapting}


def main() -> None:
    """Measure the chosen rows."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("rows", nargs="*", metavar="ROW", help="default: all")
    rows = parser.parse_args().rows or list(ROWS)
    if not set(rows) <= set(ROWS):
        parser.error(f"the rows are {', '.join(ROWS)}")
    for row in rows:
        ROWS[row]()


if __name__ == "__main__":
    main()
