"""A program in a fork of the warm Python sees what it sees after a real start."""

import os
import subprocess
import sys
from contextlib import closing

import pytest

from tests.support.warm_python import WarmPython

pytestmark = [pytest.mark.slow, pytest.mark.only_if(sys.platform == "linux", reason="it forks")]

PROGRAM = """
import atexit, os, sys
print(sorted(globals()), globals().get("__file__"), type(__loader__), sys.argv, sys.orig_argv, sys.path)
print(os.getcwd(), sorted(os.environ.items()), os.listdir("/proc/self/fd"), sys.warnoptions)
print("pymw" in sys.modules)
import early
early.step = abs
import pymw, late
late.step = abs
from pymw.programs.own_modules import imported
print([imported.of(module.__name__).reassigned(module) for module in (early, late)])
atexit.register(print, "the end", file=sys.stderr)
sys.exit(3)
"""


@pytest.fixture(scope="module")
def warm():
    with closing(WarmPython()) as python, pytest.MonkeyPatch.context() as patch:
        patch.delenv("PYTHONHASHSEED", raising=False)
        yield python


@pytest.mark.parametrize(
    "words", [["program.py"], ["-m", "program"], ["-W", "error", "-c", PROGRAM]], ids=len
)
def test_a_fork_is_like_a_real_start(warm, tmp_path, words):
    (tmp_path / "program.py").write_text(PROGRAM)
    for name in ("early", "late"):
        (tmp_path / f"{name}.py").write_text("step = None")
    environment = {**os.environ, "PYTHONPATH": str(tmp_path / "more")}
    options = {"cwd": tmp_path, "env": environment, "capture_output": True, "text": True}
    real, forked = (run([sys.executable, *words, "a"], **options) for run in (subprocess.run, warm.run))
    assert (real.returncode, real.stderr) == (3, "the end\n")
    assert vars(forked) == vars(real)


def test_a_program_that_hangs_is_ended(warm):
    with pytest.raises(TimeoutError):
        warm.run([sys.executable, "-c", "import time; time.sleep(600)"], capture_output=True, timeout=1)


def test_a_program_that_runs_again_has_another_hash_seed(warm):
    command = [sys.executable, "-c", "import os; print(os.getppid(), hash('a'))"]
    runs = [warm.run(command, capture_output=True).stdout.split() for _ in range(3)]
    parents, hashes = zip(*runs, strict=True)
    assert os.getpid() not in map(int, parents)
    assert hashes[0] != hashes[1] != hashes[2]
