"""A study of PyMW 1.11.0 continues: its runs, its failed tasks, and the jobs that a project still has.

study_1.11.0.tar.xz has the program, and `make.py`, which has written the rest. The path of the Python in the
runs' settings was then replaced. These bundles bring their own copies of the worker's modules.
"""

import json
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from pymw.programs.bundles import mentions
from pymw_worker import names
from pymw_worker.formats import outcome

from tests.support.archives import extract

pytestmark = [
    pytest.mark.slow,
    pytest.mark.python311(reason="the stored functions are compiled for it"),
]

FAILED = str([RuntimeError("not yet")] * 4)
RETRIED = str([(110, "0.333"), (10, "1 2 3\n", "0.333"), (115, "0.3333"), (15, "1 2 3\n", "0.3333")])


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch):
    with tarfile.open(Path(__file__).with_name("study_1.11.0.tar.xz")) as archive:
        extract(archive, tmp_path)
    monkeypatch.chdir(tmp_path / "1.11.0")


def run(program, *words, cwd=None):
    """Return the output of a command from this Python's folder."""
    command = [Path(sys.executable).with_name(program), *words]
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 0, done.stderr
    return done.stdout


def printed_after_retrying():
    printed = Path("printed").read_text("utf-8")
    assert FAILED in printed
    return printed.replace(FAILED, RETRIED)


def test_the_run_opens_whole_and_computes_no_saved_call_again():
    before = map(json.loads, Path("exported").read_text("utf-8").splitlines())
    now = map(json.loads, run("pymw", "export", "study").splitlines())
    for old, new in zip(before, now, strict=True):
        assert {name: new[name] for name in old} == old
    run("pymw", "export", "study", "--output", "study.csv")
    table = Path("study.csv").read_text("utf-8")
    assert table.startswith("task,function,version,arg1,")
    assert table.count(",in_chunks,") == 4  # calls in two tasks
    assert "at 2" in run("pymw", "log", "study", "1")
    assert run("python", "study.py", "study") == printed_after_retrying()  # its values are random


@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_its_failed_tasks_run_from_their_saved_bundles(interface):
    run("pymw", "retry", "study", "--failed", "-i", interface, "-n", "1")
    assert "late" not in run("pymw", "export", "study", "--failed")
    assert run("python", "study.py", "study") == printed_after_retrying()


def test_its_jobs_return_the_bytes_that_its_own_worker_has_returned():
    jobs = sorted(Path("jobs").iterdir())
    assert len(jobs) == 14
    for job in jobs:
        slot = shutil.copytree(job, Path("slots", job.name))
        run("python", "-m", "pymw_worker", *(job / "options").read_text("utf-8").split(), cwd=slot)
        result, expected = outcome.read(str(slot / names.RESULT)), outcome.read(str(job / "expected"))
        assert (result.status, result.value_bytes) == (outcome.VALUE, expected.value_bytes), job.name


def test_our_lines_in_a_saved_source_name_no_file_that_could_be_published():
    words = mentions.of_file(Path("jobs/04_portable", names.BUNDLE).read_bytes())
    assert "in_run" in words and words.isdisjoint(["text", "args"])
