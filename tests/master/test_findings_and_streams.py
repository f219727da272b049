"""A task's findings reach the program, whatever its function does to its streams."""

import os
import random
import sys

import pymw
import pytest

pytestmark = pytest.mark.slow

SOON = 120
HABITS = [
    "sys.stderr = open(os.devnull, 'w')",
    "sys.stderr = sys.stdout",
    "sys.stderr = None",
    "print('bye', file=sys.stderr); sys.stderr.close()",
    "sys.stderr = io.TextIOWrapper(sys.stderr.detach(), 'utf-16')",
    "sys.stderr = io.TextIOWrapper(sys.stderr.buffer)",
    "os.dup2(os.open(os.devnull, os.O_WRONLY), 2)",
    "os.close(2)",
    "sys.stderr.write('#' * 1_200_000 * number)",
]
SOURCE = """
def {name}(number):
    import io
    if not number or "write" in {habit!r}:
        {habit}
    return rng.random(), os.path.exists(name[::-1])
"""


@pytest.fixture(scope="module", params=["multicore", "generic"])
def master(request):
    with pymw.Master(request.param, max_workers=1, progress=False, doubts="warn") as made:
        yield made


@pytest.mark.parametrize("habit", HABITS)
def test_a_copied_generator_and_a_missing_file_are_noticed(master, habit, tmp_path, monkeypatch, caplog):
    name = f"draw{HABITS.index(habit)}"
    monkeypatch.chdir(tmp_path)
    for file in ("sent.txt", f"{name}.txt"):
        (tmp_path / file).touch()
    program = {"__name__": "__main__", "os": os, "sys": sys, "rng": random.Random(1)}
    program["name"] = f"{name}.txt"[::-1]
    exec(SOURCE.format(name=name, habit=habit), program)
    with pytest.warns(UserWarning, match=f"{name} uses a random generator"):
        values = list(
            master.options(files=["sent.txt"]).map(program[name], range(2), chunksize=2, timeout=SOON)
        )
    _, has_found_file = values[0]
    assert has_found_file or f"{name}.txt" in caplog.text
    assert master.submit(lambda: print("next", file=sys.stderr)).exception(SOON) is None
