"""Measures a study of short calls on a cluster: shared_disk=True beside submitit and dask-jobqueue.

python -m benchmarks.slurm_study [--rounds N] [--calls N]

It needs root, because it starts Debian's Slurm with one node in private namespaces, as tests/join does. Each
call sleeps for 0.1 s, so the node can have eight processors on any machine. All three run in one virtual
environment there. Each time is from just before `sbatch` to the last value, and includes the submission of
the calls. submitit gets a job array with one chunk of calls for each processor, because its manual advises
against short jobs. PyMW has a run, and its server builds the app version in a round that does not count.
"""

import argparse
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.join import login_node
from tests.join.computers import SOON, Computer
from tests.support.waiting import wait_for

STUDY = """
import subprocess, sys, tempfile, time

JOBS, PROCESSORS = 4, 2  # a join script lends no more processors than the machine really has

def simulate(number):
    time.sleep(0.1)
    return number * number

def on_pymw(numbers):
    import lab

    with lab.master(run=tempfile.mkdtemp(dir="/ada") + "/study", shared_disk=True) as master:
        began = time.monotonic()
        subprocess.run(["sbatch", f"--array=1-{JOBS}", f"-c{PROCESSORS}", "join.sh"], check=True)
        return list(master.map(simulate, numbers)), time.monotonic() - began

def on_submitit(numbers):
    import submitit

    executor = submitit.AutoExecutor(folder="/ada/submitit_logs", cluster="slurm")
    executor.update_parameters(timeout_min=10)
    chunks = [submitit.helpers.FunctionSequence() for _ in range(JOBS * PROCESSORS)]
    for number in numbers:
        chunks[number * len(chunks) // len(numbers)].add(simulate, number)
    began = time.monotonic()
    jobs = executor.submit_array(chunks)
    return [value for job in jobs for value in job.result()], time.monotonic() - began

def on_dask(numbers):
    from dask_jobqueue import SLURMCluster
    from distributed import Client

    cluster = SLURMCluster(
        cores=PROCESSORS,
        processes=PROCESSORS,
        memory="2GB",
        shebang="#!/bin/bash",
        scheduler_options={"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"},
        worker_extra_args=["--host", "127.0.0.1", "--dashboard-address", "127.0.0.1:0"],
    )
    with cluster, Client(cluster) as client:
        began = time.monotonic()
        cluster.scale(jobs=JOBS)
        return client.gather(client.map(simulate, numbers)), time.monotonic() - began

if __name__ == "__main__":
    numbers = range(int(sys.argv[2]))
    values, seconds = globals()["on_" + sys.argv[1]](numbers)
    assert values == [number * number for number in numbers]
    print("value", seconds)
"""
TOOLS = ("pymw", "submitit", "dask")
_WARM_UP_CALLS = 16


def main() -> None:
    """Print the times of each round, and their medians."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--calls", type=int, default=2000)
    parser.add_argument("--tools", nargs="+", choices=TOOLS, default=TOOLS)
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory(prefix="pymw-slurm-") as name,
        login_node.signed_lab(Path(name), None) as lab,
        login_node.cluster_of(lab, login_node.shared_script(lab)) as node,
    ):
        _install_others(node)
        node.put("study.py", STUDY.encode())
        print(f"{'':12}" + "".join(f"{tool:>12}" for tool in options.tools))
        _row("warm-up", [_seconds(node, tool, _WARM_UP_CALLS) for tool in options.tools])
        times = []
        for number in range(options.rounds):
            times.append([_seconds(node, tool, options.calls) for tool in options.tools])
            _row(f"round {number + 1}", times[-1])
        _row("median", list(map(statistics.median, zip(*times, strict=True))))


def _row(what: str, times: list[float]) -> None:
    print(f"{what:12}" + "".join(f"{seconds:10.1f} s" for seconds in times), flush=True)


def _install_others(node: Computer) -> None:
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-compile"]
    subprocess.run(
        [*install, f"--target={node.root / login_node.SITE}", "submitit", "dask-jobqueue"], check=True
    )


def _seconds(node: Computer, tool: str, calls: int) -> float:
    seconds = login_node.value_of(login_node.start(node, f"python study.py {tool} {calls}"))
    node.run("scancel --me")
    wait_for(lambda: not node.run("squeue --noheader"), "the jobs' end", SOON, node.processes)
    return float(seconds)


if __name__ == "__main__":
    main()
