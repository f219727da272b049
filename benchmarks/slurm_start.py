"""Measures the time from `sbatch` to the first value: a join script beside Dask's SLURMCluster.

python -m benchmarks.slurm_start [--rounds N]

It needs root, because it starts Debian's Slurm with one node in private namespaces, as tests/join does. Both
run a call of the README's function in a job with two processors. Each time begins just before the job is
submitted, when the call is already waiting. Dask's environment is installed on the node beforehand, from the
package index. PyMW has packed Python and numpy in a round that does not count, and each job downloads them.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy
import pymw
from pymw_server.embedded.project import Project

from tests.embedded.server import Server, reserved_port
from tests.join.computers import Computer, with_debian
from tests.join.conftest import script_of
from tests.join.daemons import slurm
from tests.support.waiting import wait_for

PROCESSORS = 2
_PATIENCE = 900  # seconds
_PYTHON = "3.11"  # of the node's Debian
ON_DASK = f"""
import time
import numpy
from dask_jobqueue import SLURMCluster
from distributed import Client

def simulate(seed):
    return numpy.random.default_rng(seed).normal()

if __name__ == "__main__":
    cluster = SLURMCluster(
        cores={PROCESSORS},
        memory="2GB",
        shebang="#!/bin/bash",
        scheduler_options={{"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}},
        worker_extra_args=["--host", "127.0.0.1", "--dashboard-address", "127.0.0.1:0"],
    )
    with cluster, Client(cluster) as client:
        future = client.submit(simulate, 1)
        began = time.monotonic()
        cluster.scale(jobs=1)
        print("value", future.result(), time.monotonic() - began)
"""


def simulate(seed: int) -> float:
    """Return the README's random number."""
    return float(numpy.random.default_rng(seed).normal())


def main() -> None:
    """Print the times of each round, and their medians."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory(prefix="pymw-slurm-") as name,
        with_debian(Path(name, "node1"), more=["python3"]) as cluster,
        slurm(cluster),
        reserved_port() as port,
        Project.create(Path(name, "lab"), name="Lab", url=f"http://127.0.0.1:{port}/pymw/") as project,
    ):
        server = Server(project.folder, port, builds=True)
        server.start()
        try:
            _install_dask(cluster)
            cluster.put("join.sh", script_of(project.folder))
            _measure(cluster, project, options.rounds)
        finally:
            server.stop()


def _measure(cluster: Computer, project: Project, rounds: int) -> None:
    print(f"{'':28}{'PyMW':>8}{'Dask':>10}")
    times = []
    for number in range(rounds + 1):
        times.append((_on_pymw(cluster, project), _on_dask(cluster)))
        _row(f"round {number}" if number else "the round that packs", *times[-1])
    _row("median", *map(statistics.median, zip(*times[1:], strict=True)))


def _row(what: str, on_pymw: float, on_dask: float) -> None:
    print(f"{what:28}{on_pymw:6.1f} s{on_dask:8.1f} s", flush=True)


def _install_dask(cluster: Computer) -> None:
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--only-binary=:all:"]
    target = [f"--python-version={_PYTHON}", f"--target={cluster.root / 'ada/dask'}"]
    subprocess.run([*install, *target, "dask-jobqueue", f"numpy=={numpy.__version__}"], check=True)
    cluster.put("on_dask.py", ON_DASK.encode())


def _on_dask(cluster: Computer) -> float:
    # The first round compiles Debian's library and Dask there, as their installation would.
    said = cluster.run("PYTHONPATH=/ada/dask PYTHONPYCACHEPREFIX=/ada/compiled python3 on_dask.py")
    (line,) = [line for line in said.splitlines() if line.startswith("value ")]
    _, value, seconds = line.split()
    assert float(value) == simulate(1), said
    _end_jobs(cluster)
    return float(seconds)


def _on_pymw(cluster: Computer, project: Project) -> float:
    with pymw.Master("boinc", project=project.folder) as master:
        future = master.submit(simulate, 1)
        wait_for(lambda: project.counts().results_unsent, "the project to have the call", _PATIENCE)
        began = time.monotonic()
        cluster.run(f"sbatch --cpus-per-task={PROCESSORS} join.sh")
        assert future.result(_PATIENCE) == simulate(1)
        seconds = time.monotonic() - began
    _end_jobs(cluster)
    return seconds


def _end_jobs(cluster: Computer) -> None:
    cluster.run("scancel --me")
    wait_for(lambda: not cluster.processes(), "the jobs' end", _PATIENCE, cluster.processes)


if __name__ == "__main__":
    main()
