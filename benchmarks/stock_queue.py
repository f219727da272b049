"""Measures a real BOINC server whose database has a long queue of jobs with layers, and many computers.

PYMW_BOINC_PROJECT=DIR python -m benchmarks.stock_queue [--jobs 1000000] [--computers 10000] [--seconds 120]

DIR is a disposable project on this computer, with MariaDB and one account, that pymw_setup has prepared and
started. The jobs stay in it, and take 4 GB; a second run uses them again. They belong to 100 programs.

It first times passes of the platform choice, with the daemons stopped. Then all daemons run, and model
computers ask the real scheduler for work, and report it at once. They write their outputs directly into the
upload directory, and download nothing. A job counts when pymw_assimilator has stored its result.
"""

from __future__ import annotations

import argparse
import hashlib
import itertools
import os
import re
import statistics
import subprocess
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import httpx
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.jobs import Input
from pymw.boinc.protocol.layer_list import LAYERS_APP
from pymw_server.stock import applications, feeder
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.layers.binding import Binding
from pymw_server.stock.task_folder import TaskFolder

VARIABLE = "PYMW_BOINC_PROJECT"
PLATFORM = "x86_64-pc-linux-gnu"
PROGRAMS = 100
MODEL = "pymw_queue_model"  # the name of the job that all others are copies of
AT_ONCE = 2000  # rows in a statement
HOST = {
    "p_ncpus": 8,
    "p_vendor": "GenuineIntel",
    "p_fpops": 4e9,
    "os_name": "Linux Debian",
    "m_nbytes": 16e9,
    "d_total": 500e9,
    "d_free": 400e9,
}
REQUEST = """<scheduler_request>
<authenticator>{key}</authenticator>
<hostid>{host}</hostid>
<rpc_seqno>{number}</rpc_seqno>
<core_client_major_version>7</core_client_major_version>
<core_client_minor_version>20</core_client_minor_version>
<platform_name>{platform}</platform_name>
<work_req_seconds>{seconds}</work_req_seconds>
<cpu_req_secs>{seconds}</cpu_req_secs>
<host_info>
{facts}
</host_info>
{results}
</scheduler_request>
"""
RESULT = """<result>
<name>{name}</name>
<final_cpu_time>1</final_cpu_time>
<final_elapsed_time>1</final_elapsed_time>
<exit_status>0</exit_status>
<state>5</state>
{files}
</result>
"""


def insert(database: Database, table: str, count: int, source: str, **values: str) -> None:
    """Insert rows 1 to `count`, which `values` know as `seq`. Other columns are those of `source` (as t)."""
    columns = [name for name, *_ in database.rows(f"SHOW COLUMNS FROM {table}") if name != "id"]
    selected = ", ".join(values.get(name, f"t.{name}") for name in columns)
    for first in range(1, count + 1, AT_ONCE):
        numbers = f"seq_{first}_to_{min(count, first + AT_ONCE - 1)}"
        database.change(
            f"INSERT INTO {table} ({', '.join(columns)}) SELECT {selected} FROM {numbers} {source}"
        )


def fill(home: ServerHome, database: Database, jobs: int, computers: int) -> None:
    """Submit one job and attach one computer, and copy their rows."""
    with closing(ServerBackend(home)) as backend:
        layer = Input(backend.stage(b"layer", "pymw_queue"), "layer", True, (PLATFORM,))
        bundle = backend.stage(b"code", "pymw_queue")
        demand = Demand(seconds=60)
        backend.submit([Job(MODEL, bundle, b"x", "", demand, (), (layer,), (PLATFORM,))], "pymw_queue")
    while not database.rows("SELECT 1 FROM result WHERE name = %s AND server_state = 1", (f"{MODEL}_0",)):
        time.sleep(1)
    Computers(home, database).ask(0, 0)
    control(home, "stop")
    for program in range(PROGRAMS):
        TaskFolder(home.task_dir).create(f"pymw_queue{program}")
    name = f"CONCAT('pymw_queue', (seq - 1) * {PROGRAMS} DIV {jobs}, '_', seq)"
    insert(database, "workunit", jobs, f"JOIN workunit t ON t.name = '{MODEL}'", name=name)
    insert(
        database,
        "result",
        jobs,
        f"JOIN result t ON t.name = '{MODEL}_0' JOIN workunit w ON w.name = {name}",
        name="CONCAT(w.name, '_0')",
        workunitid="w.id",
        xml_doc_in=f"REPLACE(t.xml_doc_in, '{MODEL}', w.name)",
    )
    insert(database, "host", computers, "JOIN host t ON t.id = 1", host_cpid="MD5(seq)", os_version="seq")


def control(home: ServerHome, command: str) -> None:
    """Start or stop the daemons."""
    subprocess.run([home.folder / "bin" / command], cwd=home.folder, check=True, stdout=subprocess.DEVNULL)


def timed(call: Callable[[], object]) -> float:
    """Return the seconds of a call."""
    began = time.perf_counter()
    call()
    return time.perf_counter() - began


def time_passes(home: ServerHome, database: Database, jobs: int) -> None:
    """Print the seconds of the assimilator's chores. All offered jobs are gone before each pass."""
    binding = Binding(home, database)
    print(f"counting the computers: {timed(binding.count_computers):.2f} s")
    sweeps = [timed(binding.sweep) for _ in range(jobs // AT_ONCE + 2)]
    print(f"finding the held jobs after a start: {sum(sweeps):.0f} s in {len(sweeps)} steps")
    apps = [id_ for name, id_ in applications.ids(database).items() if name != LAYERS_APP]
    passes = []
    for _ in range(20):
        database.change("UPDATE result SET server_state = 5 WHERE appid IN %s AND server_state = 2", (apps,))
        passes.append(timed(lambda: binding.bind(feeder.slots_for_layers(home, database))))
    ((offered,),) = database.rows("SELECT COUNT(*) FROM result WHERE server_state = 2")
    print(f"a pass that hands out {offered}: {statistics.median(passes):.2f} s, at most {max(passes):.2f} s")


class Computers:
    """The model computers."""

    def __init__(self, home: ServerHome, database: Database) -> None:
        self._home = home
        ((self._key,),) = database.rows("SELECT authenticator FROM user ORDER BY id LIMIT 1")
        schedulers = (home.folder / "html" / "user" / "schedulers.txt").read_text()
        self._url = re.findall(r"<scheduler>\s*(\S+?)\s*</scheduler>", schedulers)[0]
        self._numbers = itertools.count(int(time.time()))
        self._http = httpx.Client(trust_env=False, timeout=60)

    def ask(self, host: int, seconds: float, results: str = "") -> str:
        """Make one request to the scheduler, and return its reply."""
        facts = "\n".join(f"<{tag}>{value}</{tag}>" for tag, value in HOST.items())
        request = REQUEST.format(
            key=self._key,
            host=host,
            number=next(self._numbers),
            platform=PLATFORM,
            seconds=seconds,
            facts=facts,
            results=results,
        )
        return self._http.post(self._url, content=request).text

    def work(self, host: int) -> None:
        """Fetch jobs, and report them."""
        reports = ""
        for result in re.findall(r"<result>(.*?)</result>", self.ask(host, 86400), re.DOTALL):
            files = ""
            for name in re.findall(r"<file_name>(.*?)</file_name>", result):
                self._home.in_upload(name).parent.mkdir(exist_ok=True)
                self._home.in_upload(name).write_bytes(b"x")
                md5 = hashlib.md5(b"x").hexdigest()
                files += f"<file_info>\n<name>{name}</name>\n<nbytes>1</nbytes>\n"
                files += f"<md5_cksum>{md5}</md5_cksum>\n</file_info>\n"
            reports += RESULT.format(name=re.findall(r"<name>(.*?)</name>", result)[0], files=files)
        if reports:
            self.ask(host, 0, reports)


def stored(home: ServerHome) -> int:
    """Return how many results the programs have."""
    return sum(1 for _ in home.task_dir.glob("pymw_queue*/*.result"))


def carry(home: ServerHome, database: Database, seconds: float) -> None:
    """Print how many jobs go the whole way. The first half minute does not count."""
    computers = Computers(home, database)
    hosts = itertools.cycle(host for (host,) in database.rows("SELECT id FROM host ORDER BY RAND()"))
    for length in (30, seconds):
        before, began = stored(home), time.monotonic()
        while time.monotonic() < began + length:
            computers.work(next(hosts))
            time.sleep(0.5)
    rate = (stored(home) - before) / (time.monotonic() - began)
    print(f"{rate:.1f} jobs a second, or {rate * 86400:,.0f} a day")


def main() -> None:
    """Fill the project unless it is full, and measure it."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, usage=argparse.SUPPRESS
    )
    parser.add_argument("--jobs", type=int, default=1_000_000, help="that wait")
    parser.add_argument("--computers", type=int, default=10_000, help="that have asked today")
    parser.add_argument("--seconds", type=float, default=120, help="for which the rate is measured")
    options = parser.parse_args()
    if not os.environ.get(VARIABLE):
        parser.exit(2, f"{VARIABLE} does not name a project of a BOINC server.\n")
    home = ServerHome.open(Path(os.environ[VARIABLE]))
    with closing(Database(home.database)) as database:
        if not database.rows("SELECT 1 FROM workunit WHERE name = %s", (MODEL,)):
            fill(home, database, options.jobs, options.computers)
        control(home, "stop")
        database.change("UPDATE host SET rpc_time = UNIX_TIMESTAMP()")
        time_passes(home, database, options.jobs)
        control(home, "start")
        try:
            carry(home, database, options.seconds)
        finally:
            control(home, "stop")


if __name__ == "__main__":
    main()
