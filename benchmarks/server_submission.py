"""Measures how fast tasks are submitted to a project of the real BOINC server, including staging.

PYMW_BOINC_PROJECT=DIR python -m benchmarks.server_submission [JOBS [BYTES]]     (10000 jobs; arguments of
1000 bytes each)

DIR is a project on this computer that pymw_setup has prepared. Compares one call of create_work for each job,
as PyMW did since 2008, with batches of jobs, as the interface `boinc` submits them now, unsigned and signed.
Our jobs are on the disk and visible in the database when the clock stops. All are cancelled at the end.
"""

from __future__ import annotations

import argparse
import os
import pickle
import statistics
import subprocess
import time
import uuid
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.programs import code_bundle
from pymw.tasks import task_keys
from pymw_packager.names import APP
from pymw_packager.private_keys import TaskKey
from pymw_server.stock import template_files
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.home import ServerHome
from rich.console import Console
from rich.table import Table

VARIABLE = "PYMW_BOINC_PROJECT"
ROUNDS = 3
PART = 50  # the slow way submits one job in this many
KEY = TaskKey(Ed25519PrivateKey.generate())


def one_by_one(home: ServerHome, backend: ServerBackend, jobs: Sequence[Job], batch: str) -> None:
    """Write a file and call create_work for each job."""
    made = template_files.write_templates(home.folder, jobs[0].workunit("arguments", batch))
    for job in jobs:
        path = home.in_download(f"{job.name}_arguments")
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(job.arguments)
        options = ["--appname", APP, "--wu_name", job.name, "--command_line", job.command_line]
        options += ["--wu_template", made[0], "--result_template", made[1], job.bundle, path.name]
        subprocess.run([home.folder / "bin" / "create_work", *options], cwd=home.folder, check=True)


def by_the_batch(home: ServerHome, backend: ServerBackend, jobs: Sequence[Job], batch: str) -> None:
    """Submit batches, as the interface does."""
    backend.submit(jobs, batch)


def signed(home: ServerHome, backend: ServerBackend, jobs: Sequence[Job], batch: str) -> None:
    """Do the same after signing each job's arguments."""
    by_the_batch(
        home, backend, [replace(job, arguments=task_keys.sign(job.arguments, KEY)) for job in jobs], batch
    )


WAYS: list[tuple[str, Callable[[ServerHome, ServerBackend, Sequence[Job], str], None], int]] = [
    ("one call of create_work for each", one_by_one, PART),
    ("by the batch", by_the_batch, 1),
    ("by the batch, signed", signed, 1),
]


def task(x):  # type: ignore[no-untyped-def]
    """The function of the jobs, which never run."""
    return len(x)


def jobs_of(backend: ServerBackend, batch: str, number: int, size: int) -> list[Job]:
    """Return this many jobs with different arguments."""
    code, demand = code_bundle.from_source(task), Demand()
    bundle, call = backend.stage(code.data, batch), pickle.dumps(((os.urandom(size),), {}), 2)
    line = f"--python {code.python} --max-result {demand.max_nbytes} --task"
    names = [f"{batch}_{each}" for each in range(number)]
    return [Job(name, bundle, code.arguments_file(name, call), f"{line} {name}", demand) for name in names]


def main() -> None:
    """Print jobs submitted per second."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, usage=argparse.SUPPRESS
    )
    parser.add_argument("jobs", nargs="?", type=int, default=10_000, help="jobs")
    parser.add_argument("bytes", nargs="?", type=int, default=1000, help="of each job's arguments")
    options = parser.parse_args()
    if not os.environ.get(VARIABLE):
        parser.exit(2, f"{VARIABLE} does not name a project of a BOINC server.\n")
    home = ServerHome.open(Path(os.environ[VARIABLE]))
    backend = ServerBackend(home)
    table = Table(title=f"jobs with arguments of {options.bytes:,} bytes, {ROUNDS} rounds")
    for heading in ("", "jobs", "a second", "slowest - fastest"):
        table.add_column(heading, justify="right" if heading else "left")
    for name, submit, part in WAYS:
        rates = []
        for _ in range(ROUNDS):
            batch = f"{APP}_{uuid.uuid4().hex[:12]}"
            jobs = jobs_of(backend, batch, max(1, options.jobs // part), options.bytes)
            began = time.perf_counter()
            submit(home, backend, jobs, batch)
            rates.append(len(jobs) / (time.perf_counter() - began))
            assert backend.existing_jobs([jobs[-1].name])
            backend.forget(batch)
        spread = f"{min(rates):,.0f} - {max(rates):,.0f}"
        table.add_row(name, f"{len(jobs):,}", f"{statistics.median(rates):,.0f}", spread)
    backend.close()
    Console().print(table)


if __name__ == "__main__":
    main()
