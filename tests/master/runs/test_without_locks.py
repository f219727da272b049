"""A disk without locks cannot hold a run or a project, and the refusal names that cause."""

import os
import subprocess
import sys

import pymw
import pytest
from pymw_server.embedded.project import Project

from tests.support.soak import more

pytestmark = [pytest.mark.slow, pytest.mark.only_if(sys.platform == "linux", reason="it needs LD_PRELOAD")]

WITHOUT_LOCKS = """
#include <errno.h>
#include <linux/fcntl.h>
#include <sys/syscall.h>
long syscall(long, ...);
int flock(int file, int how) { errno = REFUSAL; return -1; }
int fcntl(int file, int command, void *argument) {
    if (command == F_GETLK || command == F_SETLK || command == F_SETLKW) return flock(file, 0);
    return syscall(SYS_fcntl, file, command, argument);
}
int fcntl64(int file, int command, void *argument) { return fcntl(file, command, argument); }
"""
PROGRAM = """
import pymw
from pymw.cli.main import main

for options in ({"run": "./new"}, {"run": "./copied"}, {"interface": "boinc", "project": "lab"}):
    try:
        pymw.Master(**options).submit(abs, 1).result()
    except pymw.PyMWError as error:
        print(error)
for command in ("status ./copied", "project create other", "project status lab", "project serve lab"):
    assert main(command.split())
"""


@pytest.mark.parametrize(
    "refusal", ["ENOLCK", *more("ENOSYS", "524")], ids=["NFS", "Lustre", "Linux's ENOTSUPP"]
)
def test_each_way_to_a_run_or_a_project_names_the_cause(tmp_path, refusal):
    library = tmp_path / "without_locks.so"
    compiler = [sys.executable, "-m", "ziglang", "cc", "-mcpu=baseline", "-shared", "-fPIC"]
    compiler += ["-O2", "-s"]  # for a debug build, zig takes long to compile its own libraries
    source = tmp_path / "without_locks.c"
    source.write_text(WITHOUT_LOCKS)
    subprocess.run([*compiler, f"-DREFUSAL={refusal}", "-o", library, source], check=True)
    Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/").close()
    pymw.Master(run=tmp_path / "copied").shutdown()

    variables = os.environ | {"LD_PRELOAD": str(library)}
    command = [sys.executable, "-c", PROGRAM]
    ended = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    said = ended.stdout + ended.stderr
    assert said.count("a disk without file locks") == 7 and "Traceback" not in said, said
    assert not list(tmp_path.glob("other/*"))
