"""On Windows a virus scanner opens each new file for a moment, and the file cannot be renamed meanwhile."""

import os
import subprocess
import sys

import pytest
from pymw_worker.system import durable

# In each process that Python starts, the first attempt at every rename is refused as Windows does it.
SCANNER = """
import os
held = set()
def scanned(rename):
    def call(source, target, **options):
        if source in held:
            held.remove(source)
            return rename(source, target, **options)
        held.add(source)
        error = PermissionError(13, "The file is being used by another process", str(source))
        error.winerror = 32
        raise error
    return call
os.rename, os.replace = scanned(os.rename), scanned(os.replace)
"""
PROGRAM = """
import os, sys
from pathlib import Path
import pymw

def simulate(seed):
    Path("out.txt").write_text(Path("in.txt").read_text() * seed)
    return seed

if __name__ == "__main__":
    assert os.rename.__name__ == "call"
    options = dict(max_workers=1, run=sys.argv[2] or None, files=["in.txt"], outputs=["out.txt"])
    with pymw.Master(sys.argv[1], **options) as master:
        future = master.submit(simulate, 2)
        print(future.result(), future.files["out.txt"].read_text())
"""


def refuse(monkeypatch, times, code=32):
    """Make os.replace fail some times with an error of Windows; return the list of all attempts."""
    attempts, replace = [], os.replace

    def scanned(source, target):
        attempts.append(source)
        if len(attempts) <= times:
            error = PermissionError(13, "refused")
            error.winerror = code
            raise error
        replace(source, target)

    monkeypatch.setattr(os, "replace", scanned)
    return attempts


@pytest.mark.slow
@pytest.mark.parametrize(
    ("interface", "run"), [("multicore", ""), ("multicore", "sweep"), ("generic", "sweep")]
)
def test_a_call_returns_its_value_and_its_files(tmp_path, interface, run):
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / "sitecustomize.py").write_text(SCANNER)
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "in.txt").write_text("ab")
    command = [sys.executable, "program.py", interface, run]
    variables = {**os.environ, "PYTHONPATH": str(tmp_path / "site")}
    done = subprocess.run(
        command, cwd=tmp_path, env=variables, capture_output=True, text=True, timeout=300, check=False
    )
    assert done.stdout == "2 abab\n", done.stderr


def test_a_refused_rename_is_repeated_and_syncs_nothing(tmp_path, monkeypatch):
    (tmp_path / "new").write_text("new")
    (tmp_path / "file").write_text("old")
    monkeypatch.setattr(os, "fsync", lambda descriptor: pytest.fail("synced"))
    attempts = refuse(monkeypatch, 2)
    durable.rename(tmp_path / "new", tmp_path / "file")
    assert (len(attempts), (tmp_path / "file").read_text()) == (3, "new")


def test_a_refusal_that_lasts_is_raised(tmp_path, monkeypatch):
    monkeypatch.setattr(durable, "TIMEOUT", 0.02)
    refuse(monkeypatch, 1000)
    with pytest.raises(PermissionError):
        durable.rename(tmp_path / "new", tmp_path / "file")


def test_a_folder_whose_name_is_taken_does_not_wait(tmp_path, monkeypatch):
    (tmp_path / "new").mkdir()
    (tmp_path / "taken").mkdir()
    attempts = refuse(monkeypatch, 1000, code=5)
    with pytest.raises(PermissionError):
        durable.rename(tmp_path / "new", tmp_path / "taken")
    assert len(attempts) == 1


def test_a_folder_in_which_a_file_is_open_waits(tmp_path, monkeypatch):
    (tmp_path / "new").mkdir()
    refuse(monkeypatch, 1, code=5)
    durable.rename(tmp_path / "new", tmp_path / "free")
    assert (tmp_path / "free").is_dir()
