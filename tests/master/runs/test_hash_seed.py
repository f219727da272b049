"""Workers of one run have the same hashes, whatever the program's environment is when it starts again."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import sys
import pymw

def hashes(number):
    return hash("spam")

if __name__ == "__main__":
    with pymw.Master("multicore", run=sys.argv[1]) as master:
        print(master.submit(hashes, int(sys.argv[2])).result())
"""


def test_a_run_keeps_the_hash_seed_of_its_first_program(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM, encoding="utf-8")
    found = []
    for number, seed in enumerate(["5", "6", "random"]):
        command = [sys.executable, tmp_path / "program.py", tmp_path / "run", str(number)]
        environment = {**os.environ, "PYTHONHASHSEED": seed}
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=120, check=True
        )
        found.append(int(done.stdout))
    expected = subprocess.run(
        [sys.executable, "-c", "print(hash('spam'))"],
        env={**os.environ, "PYTHONHASHSEED": "5"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert found == [int(expected.stdout)] * 3
