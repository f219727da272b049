"""The runtime's program for this computer, and jobs whose worker supervises it."""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from pymw.programs import code_bundle
from pymw_packager import worker_archive

from tests.embedded.browser import Browser, chromium
from tests.support.waiting import wait_for
from tests.wasi.tasks import programs
from tests.worker.job import Job, processes_in

MakeJob = Callable[..., Job]


@pytest.fixture(scope="session", autouse=True)
def program(wasi_runtime: Path) -> Path:
    """The program in which tasks run."""
    return wasi_runtime


@pytest.fixture(scope="session")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The worker as volunteers get it, and compiled, so that tests start sooner."""
    path = tmp_path_factory.mktemp("worker") / "worker.zip"
    path.write_bytes(worker_archive.build_for_this_computer())
    return path


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Chromium, whose storage lasts from test to test."""
    with chromium() as chromium_browser:
        yield chromium_browser


@contextlib.contextmanager
def jobs(folder: Path, archive: Path) -> Iterator[MakeJob]:
    """Makes jobs of one of the programs; nothing is left of them."""
    made: list[Job] = []
    numbers = itertools.count()

    def make(function: Callable[..., object] = programs.walk, *args: object, **options: object) -> Job:
        code = code_bundle.from_source(function).data
        job = Job(folder / f"jöb {next(numbers)}", "", *args, code=code, **options)  # type: ignore[arg-type]
        job.worker = archive
        made.append(job)
        return job

    yield make
    for job in made:
        job.close()
        wait_for(lambda: not processes_in(job.slot), "all processes of the job to be gone", 30)  # noqa: B023


@pytest.fixture
def make_job(tmp_path: Path, archive: Path) -> Iterator[MakeJob]:
    with jobs(tmp_path, archive) as make:
        yield make
