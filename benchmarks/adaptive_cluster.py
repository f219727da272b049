"""Measures 120 calls of 0.5 s on a Dask cluster that grows to six workers, with and without PyMW.

python -m benchmarks.adaptive_cluster
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager

import distributed
import pymw


@contextmanager
def timed(title: str) -> Iterator[None]:
    """Print the seconds of a block."""
    began = time.monotonic()
    yield
    print(f"{title}: {time.monotonic() - began:.1f} s", flush=True)


@contextmanager
def adaptive_cluster() -> Iterator[distributed.Client]:
    """Yield the client of a cluster that has no workers yet."""
    local = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
    with distributed.LocalCluster(n_workers=0, threads_per_worker=1, **local) as cluster:
        cluster.adapt(maximum=6)
        with distributed.Client(cluster) as client:
            yield client
            print(f"  workers at the end: {len(client.nthreads())}")


def main() -> None:
    """Print both times."""
    lengths = [0.5] * 120
    with adaptive_cluster() as client, timed("Dask alone"):
        client.gather(client.map(time.sleep, lengths, pure=False))
    with adaptive_cluster() as client, timed("PyMW on Dask"), pymw.Master(client.get_executor()) as master:
        list(master.map(time.sleep, lengths))


if __name__ == "__main__":
    main()
