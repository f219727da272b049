"""Objects of a program's own classes are returned unchanged by every kind of worker."""

from __future__ import annotations

import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from tests.master.interfaces.mpi_variables import ROOT
from tests.master.programs import write

pytestmark = pytest.mark.slow

PROGRAM = """
    import dataclasses, sys
    from concurrent.futures import ProcessPoolExecutor
    import numpy as np
    import pymw, helper
    from pymw.interfaces.mpi import MPIInterface

    @dataclasses.dataclass(slots=True)
    class Point:
        x: int

    class Slotted:
        __slots__ = ("x",)
        def __init__(self, x): self.x = x

    class Open(Slotted):
        pass

    class Sim:
        def step(self, x): return x * x
        def sweep(self, xs):
            with pymw.Master() as master: return list(master.map(self.step, xs))

    def moved(p): return type(p)(p.x + 1)
    def draw(generator, seeds): return [generator.integers(10), [seed.spawn_key for seed in seeds]]

    def main(interface):
        with pymw.Master(interface) as master:
            for cls in (Point, Slotted, Open, helper.Box):
                found = master.submit(moved, cls(1)).result(100)
                assert type(found) is cls and found.x == 2, found
            generator, seeds = np.random.default_rng(1), np.random.SeedSequence(5).spawn(2)
            expected = draw(np.random.default_rng(1), seeds)
            assert master.submit(draw, generator, seeds).result(100) == expected
            assert master.submit(np.random.rand).result(100) < 1
            assert master.submit(helper.compute, 1).result(100) == 2
        print("right")

    if __name__ == "__main__":
        kinds = {"mpi": lambda: MPIInterface(1), "executor": lambda: ProcessPoolExecutor(1)}
        main(kinds.get(sys.argv[1], lambda: sys.argv[1])())
"""
HELPER = """
import sys
if sys.platform == "nowhere": import nowhere
class Box:
    def __init__(self, x): self.x = x
def plot(): import nowhere
def compute(x): return x + 1
"""


@pytest.mark.parametrize("interface", ["multicore", "generic", "executor", "mpi"])
def test_what_a_program_defines_comes_back(
    interface: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if interface == "mpi" and not shutil.which("mpiexec"):
        pytest.skip("needs MPI: apt-get install openmpi-bin")
    for name, value in ROOT.items():
        monkeypatch.setenv(name, value)
    write(tmp_path, {"program.py": textwrap.dedent(PROGRAM), "helper.py": HELPER})
    (tmp_path / "elsewhere").mkdir()
    command = [sys.executable, str(tmp_path / "program.py"), interface]
    done = subprocess.run(
        command, cwd=tmp_path / "elsewhere", capture_output=True, text=True, timeout=110, check=False
    )
    assert done.stdout == "right\n", done.stderr
