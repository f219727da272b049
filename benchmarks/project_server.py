"""Measures the throughput of a BOINC project's server, from submission to validated results.

python -m benchmarks.project_server [JOBS [HOSTS [TASKS]]]     (2000 jobs, 200 hosts, 4 tasks at a time)
python -m benchmarks.project_server --million                  the same with a million workunits waiting

The clients are simulated (see simulated_clients.py), everything else is real: a project in a temporary
folder, its server in a separate process, HTTP over the loopback. Server and clients share this machine's
processors. First all clients work as fast as they can, which gives the highest rate; then they work at half
that rate, which gives the time of a scheduler request on a busy but not overloaded server.
"""

from __future__ import annotations

import argparse
import json
import statistics
import subprocess
import sys
import time
from dataclasses import asdict, replace
from pathlib import Path

import pymw_platforms
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_packager import app_version
from pymw_packager.app_version import Recipe
from pymw_packager.client_process import free_port
from pymw_packager.progress import Progress
from pymw_server.embedded.project import Project

from benchmarks.pools import new_bench, serve
from benchmarks.simulated_clients import Plan, Seen
from benchmarks.tables import print_head, print_row

SLICE = 10_000  # workunits in this process's memory at once


def seconds(words: str, began: float, count: int) -> None:
    """Print the duration of a step."""
    took = time.perf_counter() - began
    print(f"{words:58} {took:8.1f} s  {count / took:9,.0f} /s", flush=True)


def make(folder: Path, port: int, connections_per_address: int = 5000) -> Project:
    """Create a project with an application. Its limits per address are off, since all clients share one."""
    project = Project.create(
        folder / "lab",
        unsigned=True,
        name="Lab",
        url=f"http://127.0.0.1:{port}/pymw/",
        requests_per_minute=100_000_000,
        connections_per_address=connections_per_address,
        daily_new_computers=1_000_000,
    )
    recipe = Recipe(
        platform=pymw_platforms.load("x86_64-pc-linux-gnu"),
        version="1.00",
        interpreter="none",
        prefer="system",
    )
    project.add_version(app_version.build(recipe, folder / "apps", Progress()).folder)
    return project


def submit(project: Project, jobs: int, arguments: int, in_parts: bool = False) -> None:
    """Submit jobs that share their code; each has its own arguments, or one of this many files of them."""
    began = time.perf_counter()
    code = Input(project.stage(b"code" * 1000, "bundle"), "pymw_bundle", sticky=True)
    contents = [f"arguments {at}".encode() * 10 for at in range(arguments)]
    files = project.stage_all(contents, "arguments")
    seconds(f"stage {arguments:,} files of arguments", began, arguments)
    began = time.perf_counter()
    for start in range(0, jobs, SLICE):
        project.submit(
            Workunit(
                name=f"job_{number}",
                inputs=(code, Input(files[number % arguments], "pymw_arguments")),
                command_line="--python 3.11",
                batch="bench",
                in_parts=in_parts,
            )
            for number in range(start, min(start + SLICE, jobs))
        )
    seconds(f"submit {jobs:,} workunits", began, jobs)


def load(plan: Plan) -> Seen:
    """Run simulated clients, in a separate process."""
    script = Path(__file__).with_name("simulated_clients.py")
    done = subprocess.run(
        [sys.executable, str(script), json.dumps(asdict(plan))], stdout=subprocess.PIPE, check=True
    )
    return Seen(**json.loads(done.stdout))


def show(title: str, seen: Seen, server: subprocess.Popen[bytes]) -> float:
    """Print the row of a phase; return its jobs per second."""
    rate = seen.reported / seen.elapsed
    answer = f"{1e3 * statistics.median(seen.latencies):,.0f} ms"
    print_row(title, f"{rate:,.0f}", answer, f"{seen.server_cpu / seen.elapsed:.2f}", peak_memory(server))
    return rate


def peak_memory(server: subprocess.Popen[bytes]) -> str:
    """Return the most memory that the server has had so far."""
    status = Path(f"/proc/{server.pid}/status").read_text()
    kibibytes = int(status.partition("VmHWM:")[2].split()[0])
    return f"{kibibytes / 1024:.0f} MiB"


def collect(project: Project, jobs: int) -> None:
    """Read the finished workunits as a master does, and check that every job occurs once."""
    began, sequence, seen = time.perf_counter(), 0, set[str]()
    while news := project.finished_since(sequence):
        seen |= {each.name for each in news}
        sequence = news[-1].sequence
    seconds(f"hear of {len(seen):,} finished workunits", began, len(seen))
    assert len(seen) == project.counts().succeeded >= jobs


def main() -> None:
    """Measure and print."""
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    parser.add_argument("jobs", nargs="?", type=int, default=2000, help="jobs in each phase (2000)")
    parser.add_argument("hosts", nargs="?", type=int, default=200, help="simulated clients (200)")
    parser.add_argument("tasks", nargs="?", type=int, default=4, help="tasks that a client holds (4)")
    parser.add_argument("--files", action="store_true", help="another process serves the files")
    parser.add_argument("--million", action="store_true", help="a million workunits wait meanwhile")
    options = parser.parse_args()
    jobs, hosts, tasks, million = options.jobs, options.hosts, options.tasks, options.million
    port = free_port()
    with new_bench() as bench, make(bench.folder, port) as project:
        submit(project, 1_000_000 if million else 2 * jobs + 5 * hosts * tasks, jobs)
        server = serve(bench, project.folder, port)
        plan = Plan(port, project.owner_key(), server.pid, hosts, tasks, jobs, 0)
        if options.files:
            files_port = free_port()
            files = serve(bench, project.folder, files_port, "--files")
            plan = replace(plan, files_port=files_port, files_server=files.pid)
        print_head(f"{hosts:,} clients work", "jobs a second", "median answer", "cores", "peak memory")
        rate = show("as fast as they can", load(plan), server)
        show("at half that pace", load(replace(plan, rate=rate / 2)), server)
        collect(project, 2 * jobs)


if __name__ == "__main__":
    main()
