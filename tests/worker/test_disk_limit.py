"""A task that fails because a file has reached its disk limit is told which option to raise."""

import subprocess

import pymw
import pytest
from pymw import results
from pymw.results.worker_files import read_ending
from pymw_worker import names
from pymw_worker.task_process.file_limit import HINT

from tests.support.soak import more
from tests.worker.job import Jobs

WRITING = """
import contextlib, sqlite3, subprocess, sys, tempfile
from pymw_worker.wrappers.calls import Calls
from pymw_worker.wrappers.command import Command
SIZE = 1 << 20
def write(how):
    if how == "file":
        open("large", "wb").write(bytes(SIZE))
    if how == "caught":
        with contextlib.suppress(OSError):
            write("file")
    if how == "command":
        Command(["sh", "-c", "head -c %d /dev/zero > large; status=$?; rm large; exit $status" % SIZE])()
    if how == "program that ignores the signal":
        subprocess.check_call([sys.executable, "-c", "open('large', 'wb').write(bytes(%d))" % SIZE])
    with tempfile.TemporaryDirectory() as folder:
        if how == "numpy":
            import numpy
            numpy.save(folder + "/large", numpy.ones(SIZE))
        if how == "sqlite":
            sqlite3.connect(folder + "/large").execute("CREATE TABLE t AS SELECT zeroblob(?)", (SIZE,))
    if how == "own error":
        raise OSError("File too large")
    if how == "own failure":
        Command(["false"])()
    return "written"
def task(*ways):
    return Calls(write)([(how,) for how in ways]) if ways[1:] else write(*ways)
"""
LIMIT = {"rsc_disk_bound": 300_000}


def error_of(jobs: Jobs, how: str) -> BaseException:
    job = jobs(WRITING, how, fields=LIMIT)
    assert job.run() == 0, job.stderr()
    _, error = results.value_of(read_ending(job.path(names.RESULT), job.path(names.LOG)))
    assert error
    return error


@pytest.mark.parametrize(
    ("how", "kind"),
    [("file", OSError), ("command", pymw.CommandFailed), ("sqlite", Exception), *more(("numpy", OSError))],
)
def test_its_exception_keeps_its_class_and_names_the_option(jobs: Jobs, how, kind) -> None:
    error = error_of(jobs, how)
    assert isinstance(error, kind) and "disk=" in str(error)


def test_an_exception_that_composes_its_message_gets_a_note(jobs: Jobs) -> None:
    error = error_of(jobs, "program that ignores the signal")
    assert isinstance(error, subprocess.CalledProcessError) and vars(error)["__notes__"] == [HINT]


def test_the_other_calls_of_its_job_are_not_affected(jobs: Jobs) -> None:
    job = jobs(WRITING, "own failure", "file", "own error", "caught", "own error", fields=LIMIT)
    assert job.run() == 0, job.stderr()
    values, failures = job.value()
    assert values[3] == "written"
    assert ["disk=" in repr(failures[call]) for call in (0, 1, 2, 4)] == [False, True, False, False]
