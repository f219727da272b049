"""Measures what many computers with long calls cost a project's server.

python -m benchmarks.many_computers [COMPUTERS [SECONDS]] [--processors N]

The server is real, as in project_server.py. The computers are simulated (staying_computers.py), and join
within a minute. By default there are 1000 with four processors each, and a call takes 600 seconds. It runs
until each processor is well into its second call of four. At first the project knows nothing of the calls'
length.
"""

from __future__ import annotations

import argparse
import asyncio
import re
import resource
import sqlite3
import statistics
import time
from contextlib import closing

from pymw.boinc.protocol.statuses import State
from pymw_packager.client_process import free_port
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database

from benchmarks.pools import new_bench, serve
from benchmarks.project_server import make, peak_memory, submit
from benchmarks.simulated_clients import Plan, Swarm, server_cpu
from benchmarks.staying_computers import Computer, Traffic

MEMORY = 4 << 30  # bytes for each processor
JOINING = 60.0  # seconds
LOOK, LOOKS_A_LINE = 2.0, 30  # seconds between two looks for stalled calls; looks between two lines
STALLED = f"SELECT name FROM result WHERE state = {State.IN_PROGRESS:d} AND stalled IS NOT NULL"
COPIES = "SELECT count(*) FROM result WHERE role = 'copy'"


async def watch(db: sqlite3.Connection, server: int, traffic: Traffic, seconds: float) -> None:
    """Print the server's load once a minute, and the totals after this many seconds."""
    began, first_cpu = time.monotonic(), server_cpu(server)
    stalled = set[str]()
    while time.monotonic() < began + seconds:
        line_began, line_cpu = time.monotonic(), server_cpu(server)
        traffic.requests.clear()
        traffic.latencies.clear()
        for _ in range(LOOKS_A_LINE):
            await asyncio.sleep(LOOK)
            stalled |= traffic.running & {name for (name,) in db.execute(STALLED)}
        took = time.monotonic() - line_began
        print(
            f"{time.monotonic() - began:5.0f} s: {(server_cpu(server) - line_cpu) / took:.2f} cores;"
            f" a second, {traffic.requests['stay'] / took:.0f} requests of workers"
            f" and {traffic.requests['cgi'] / took:.0f} of clients;"
            f" median {statistics.median(traffic.latencies):.2f} s, worst {max(traffic.latencies):.1f} s;"
            f" {len(traffic.running)} calls run, {len(stalled)} taken for stalled",
            flush=True,
        )
    cores = (server_cpu(server) - first_cpu) / (time.monotonic() - began)
    print(f"in all: {cores:.2f} cores, {traffic.failures} failed requests")
    print(f"calls taken for stalled: {len(stalled)}; copied: {db.execute(COPIES).fetchone()[0]}")


async def simulate(db: sqlite3.Connection, plan: Plan, seconds: float) -> None:
    """Let the computers make calls of this length."""
    traffic, template = Traffic(), Swarm(plan).template
    template = re.sub(rb"<m_nbytes>[^<]*", b"<m_nbytes>%d" % (MEMORY * plan.tasks), template)
    computers = [Computer(plan, template, number, seconds, traffic) for number in range(plan.hosts)]
    work = [each.run(JOINING * number / plan.hosts) for number, each in enumerate(computers)]
    work.append(watch(db, plan.server, traffic, 1.4 * seconds + JOINING))
    ended, _ = await asyncio.wait(map(asyncio.create_task, work), return_when=asyncio.FIRST_COMPLETED)
    ended.pop().result()


def main() -> None:
    """Measure and print."""
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    parser.add_argument("computers", nargs="?", type=int, default=1000, help="simulated computers (1000)")
    parser.add_argument("seconds", nargs="?", type=float, default=600, help="the length of a call (600)")
    parser.add_argument("--processors", metavar="N", type=int, default=4, help="of each computer (4)")
    options = parser.parse_args()
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    port, jobs = free_port(), 4 * options.processors * options.computers
    with (
        new_bench() as bench,
        make(bench.folder, port, connections_per_address=100_000) as project,
    ):
        submit(project, jobs, options.computers, in_parts=True)
        server = serve(bench, project.folder, port)
        with closing(database.connect(Layout(project.folder).database)) as db:
            plan = Plan(port, project.owner_key(), server.pid, options.computers, options.processors, jobs, 0)
            asyncio.run(simulate(db, plan, options.seconds))
            print(f"finished calls: {project.counts().succeeded}")
            print(f"the server's memory: {peak_memory(server)}")


if __name__ == "__main__":
    main()
