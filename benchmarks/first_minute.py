"""Measures what a new user waits for: the README's program on `serve --compute`, beside Dask's LocalCluster.

python -m benchmarks.first_minute [--pause SECONDS] [--without-windows]

The cache is empty, so it needs the Internet, and the figures include the downloads. Each time ends when the
program prints its value. PyMW's first time begins with `serve`, and Dask's with the program, which starts its
cluster. The edited program meets a worker that has stayed; on Dask it starts a new cluster.

In the end a computer with 32-bit Windows asks, which shows what it waits for and downloads.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import httpx
import psutil
from pymw.boinc.protocol.jobs import Workunit
from pymw_packager.client_process import dies_with_us, free_port
from pymw_server.embedded.project import Project

from benchmarks.tables import print_head, print_row
from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.reach.first_hour import PROGRAM_ON_VOLUNTEERS
from tests.support.waiting import wait_for

PROCESSORS = 2
WINDOWS = "windows_intelx86"
_PATIENCE = 900  # seconds
ON_DASK = f"""
import numpy
from distributed import Client, LocalCluster

def simulate(seed):
    return numpy.random.default_rng(seed).normal()

if __name__ == "__main__":
    cluster = LocalCluster(n_workers={PROCESSORS}, dashboard_address="127.0.0.1:0")
    with cluster, Client(cluster) as client:
        print(round(sum(client.gather(client.map(simulate, range(20)))), 8))
"""


class Run(NamedTuple):
    """What a program has printed, and when (time.monotonic)."""

    value: str
    printed: float


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--pause", type=float, default=15, help="seconds until the edited program runs")
    parser.add_argument("--without-windows", action="store_true", help="leave out the build for Windows")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="pymw-first-minute-") as name:
        folder = Path(name)
        os.environ["XDG_CACHE_HOME"] = str(folder / "cache")
        print_head("what is measured", "PyMW", "Dask")
        with Project.create(
            folder / "lab", name="Lab", url=f"http://127.0.0.1:{free_port()}/pymw/"
        ) as project:
            _measure(project, options.pause, options.without_windows)


def _measure(project: Project, pause: float, without_windows: bool) -> None:
    folder = project.folder.parent
    on_dask = [_timed(folder, program) for program in (ON_DASK, _edited(ON_DASK))]
    began = time.monotonic()
    with _serving(project) as server:
        first = _run(folder, PROGRAM_ON_VOLUNTEERS)
        _row("from the start to the first value", f"{first.printed - began:.1f} s", on_dask[0], first.value)
        building = sum(psutil.Process(server.pid).cpu_times()[2:4])  # of the children that have ended
        _row("processor time of packaging Python", f"{building:.1f} s")
        _row("the cache afterwards", f"{_size(folder / 'cache') / 1e6:.0f} MB")
        time.sleep(max(0.0, first.printed + pause - time.monotonic()))
        value, seconds = _timed(folder, _edited(PROGRAM_ON_VOLUNTEERS))
        _row(f"the edited program, {pause:g} s later", f"{seconds:.1f} s", on_dask[1], value)
        if not without_windows:
            _windows(project)


def _row(what: str, figure: str, on_dask: tuple[str, float] | None = None, value: str = "") -> None:
    assert on_dask is None or on_dask[0] == value, f"PyMW has printed {value!r}, and Dask {on_dask[0]!r}"
    print_row(what, figure, f"{on_dask[1]:.1f} s" if on_dask else "-")


def _edited(program: str) -> str:
    return program.replace(".normal()", ".uniform()")


def _timed(folder: Path, program: str) -> tuple[str, float]:
    """Return a program's value, and the seconds from its start until it has printed that."""
    began = time.monotonic()
    run = _run(folder, program)
    return run.value, run.printed - began


def _run(folder: Path, program: str) -> Run:
    (folder / "program.py").write_text(program, encoding="utf-8")
    command, log = [*dies_with_us(), sys.executable, "-u", "program.py"], folder / "program.log"
    with (
        log.open("w") as errors,
        subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=errors, text=True) as process,
    ):
        assert process.stdout is not None
        run = Run(process.stdout.readline(), time.monotonic())
    assert process.returncode == 0, log.read_text()
    return run


@contextmanager
def _serving(project: Project) -> Iterator[subprocess.Popen[bytes]]:
    serve = ["-m", "pymw.project", "serve", str(project.folder), "--compute", str(PROCESSORS)]
    with (
        project.folder.with_name("serve.log").open("wb") as log,
        subprocess.Popen([*dies_with_us(), sys.executable, *serve], stdout=log, stderr=log) as server,
    ):
        try:
            yield server
        finally:
            server.terminate()


def _windows(project: Project) -> None:
    """Ask as a computer with 32-bit Windows until it gets a task, and fetch that task's app version."""
    project.submit([Workunit(name="windows", inputs=(), platforms=(WINDOWS,))])
    with httpx.Client(base_url=project.settings.url.removesuffix("/pymw/"), trust_env=False) as http:
        computer = FakeVolunteer(http, project.volunteer_key(), "windows", (WINDOWS,))
        began = time.monotonic()
        computer.ask()
        wait_for(lambda: project.counts().app_versions > 1, "the app version for Windows", _PATIENCE)
        _row("the first computer with 32-bit Windows waits", f"{time.monotonic() - began:.1f} s")
        files = [Reply(text) for text in computer.ask().blocks("file_info") if "<file_signature>" in text]
        urls = [file.value("gzipped_url") or file.value("url") for file in files]
        nbytes = sum(http.get(url).raise_for_status().num_bytes_downloaded for url in urls)
        _row("it downloads", f"{nbytes / 1e6:.1f} MB")


def _size(folder: Path) -> int:
    return sum(path.lstat().st_size for path in folder.rglob("*"))


if __name__ == "__main__":
    main()
