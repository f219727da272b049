"""Measures how fast a remote project accepts, lists and removes jobs: remote_rate.py URL [JOBS].

The account key must be where programs look for it (docs/owners/remote.md). The jobs compute nothing, and are
removed.
"""

from __future__ import annotations

import argparse
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager

from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.remote.backend import RemoteBackend


@contextmanager
def timed(what: str, jobs: int) -> Iterator[None]:
    """Print the duration of the block."""
    started = time.perf_counter()
    yield
    seconds = time.perf_counter() - started
    print(f"{what:10} {jobs:7,} jobs  {seconds:7.2f} s  {jobs / seconds:9,.0f} /s")


def main() -> None:
    """Submit jobs, list them, cancel some, and remove all."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("url", metavar="URL", help="the project's")
    parser.add_argument(
        "jobs", metavar="JOBS", nargs="?", type=int, default=2000, help="how many (%(default)s)"
    )
    options = parser.parse_args()
    batch = f"pymw_{os.urandom(6).hex()}"
    names = [f"{batch}_{number}" for number in range(options.jobs)]
    backend = RemoteBackend(options.url)
    try:
        with timed("submit", len(names)):
            bundle = backend.stage(os.urandom(2000), batch)
            jobs = [
                Job(name, bundle, os.urandom(500), f"--python 3 --task {name}", Demand()) for name in names
            ]
            backend.submit(jobs, batch)
        other = RemoteBackend(options.url)
        with timed("look", len(names)):
            assert other.existing_jobs(names) == set(names)
        other.close()
        with timed("cancel", len(names) // 10):
            backend.cancel(names[: len(names) // 10])
    finally:
        with timed("remove", len(names)):
            backend.forget(batch)
        backend.close()


if __name__ == "__main__":
    main()
