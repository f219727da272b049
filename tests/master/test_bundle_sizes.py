"""Bundles call the worker's modules, and never bring their sources."""

import subprocess
import sys

import pytest

# Prints the size in which a volunteer downloads each bundle, for a single call and for a group.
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
    print(code.entry, len(code.compressed().data), len(group.compressed().data))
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


@pytest.mark.slow
def test_no_kind_of_call_has_a_large_bundle(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM, "utf-8")
    command = [sys.executable, "program.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 0, done.stderr
    bundles = [line.split() for line in done.stdout.splitlines()]
    assert len(bundles) == 10
    assert int(bundles[0][1]) < 2000
    assert [entry for entry, _, in_group in bundles if int(in_group) > 2500] == []
