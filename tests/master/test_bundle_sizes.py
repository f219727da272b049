"""Bundles call the worker's modules, and never bring their sources."""

import subprocess
import sys
from pathlib import Path

import pymw_worker
import pytest
from pymw_server.embedded.project import Project
from pymw_worker.formats import bundle, container

# Prints the size in which a volunteer downloads each bundle for a group, and saves it and that for one call.
PROGRAM = """
from pathlib import Path
import pymw, pymw_worker
from pymw.programs.bundles import several_calls
from pymw.programs.code_bundle import CodeBundle

def square(x):
    return x * x

def reporting(x):
    pymw_worker.report(x)

def read(name):
    return open(name).read()

def write(code, path, write=CodeBundle.write):
    group = several_calls.making_one_or_several(code)
    print(code.entry, len(group.compressed().data))
    for each in (code, group):
        Path("bundle_" + each.digest).write_bytes(each.data)
    return write(code, path)

CodeBundle.write = write
Path("a.txt").write_text("a")
with pymw.Master("generic", max_workers=1) as master:
    for options in ({}, {"portable": True}):
        each = master.options(**options)
        each.submit(square, 2).result()
        list(each.map(square, range(2), chunksize=2))
        each.submit(reporting, 2).result()
        each.options(files=True).submit(read, "a.txt").result()
    master.submit(pymw.command("cat"), Path("a.txt")).result()
with pymw.Pool(1, square, (1,), interface="generic") as pool:
    pool.apply(square, (2,))
"""

ON_PROJECT = """
import glob, time
import pymw

def square(x):
    return x * x

master = pymw.Master("boinc", project="lab", run="run", environment=False)
master.submit(square, 2)
while not glob.glob("lab/download/*/arguments_*"):
    time.sleep(0.05)
master.detach()
"""


@pytest.mark.slow
def test_no_kind_of_call_has_a_large_bundle(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM, "utf-8")
    command = [sys.executable, "program.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 0, done.stderr
    bundles = [line.split() for line in done.stdout.splitlines()]
    assert len(bundles) == 10
    assert [entry for entry, size in bundles if int(size) > 2500] == []
    saved = [container.read(str(path), bundle.KIND) for path in tmp_path.glob("bundle_*")]
    assert len(saved) >= 10
    contents = b"".join(box.read(name) for box in saved for name in box.members)
    sources = Path(pymw_worker.__file__).parent.rglob("*.py")
    assert [path.name for path in sources if first_line(path) in contents] == []


def first_line(path):
    """Return the beginning of a module's docstring, which its source and its compiled code both have."""
    return path.read_bytes().partition(b'"""')[2][:40] or b"no docstring"


@pytest.mark.slow
def test_a_project_gets_less_than_2_kb_for_a_small_function(tmp_path):
    (tmp_path / "program.py").write_text(ON_PROJECT, "utf-8")
    Project.create(tmp_path / "lab", name="lab", url="http://127.0.0.1:1/pymw/").close()
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=300)
    (sent,) = tmp_path.glob("lab/download/*/bundle_*")
    assert sent.stat().st_size < 2000
