"""No pickle makes the reader take more memory than docs/owners/security.md says."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from pymw.results.untrusted.classes import Classes
from pymw.results.untrusted.interpreter import OPCODES, Interpreter
from pymw.results.untrusted.limits import LIMITS
from pymw.results.untrusted.placeholders import Name

pytestmark = pytest.mark.slow

pytest.importorskip("resource", reason="needs resource limits")
memory = pytest.importorskip("tests.master.untrusted.memory", reason="needs numpy and pandas")

ROOT = Path(__file__).parents[3]


def test_each_opcode_and_each_call_is_tried() -> None:
    opcodes = {*memory.UNITS, *(bytes([each]) for each in memory.IN_OTHERS)}
    assert opcodes == set(OPCODES)
    pickles = b"".join(data for value in memory.VALUES for data in memory.calls(value))
    pickles += b"".join(data for _, data in memory.others())
    names = {Name(*each.decode().split("\n")).key for each in re.findall(rb"c([\w.]+\n[\w.]+)\n", pickles)}
    builders = {
        key: getattr(build, "func", build)
        for key, build in Interpreter(b".", Classes(()), LIMITS)._builders.items()
    }
    tried = [builders[key] for key in names & builders.keys()]
    assert [key for key, build in builders.items() if build not in tried] == []


@pytest.mark.soak
@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_reading_takes_no_more_memory_than_it_may() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "tests.master.untrusted.memory"],
        cwd=ROOT,
        env={**os.environ, "OPENBLAS_NUM_THREADS": "1"},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, ""), done.stderr[-500:]
