"""A program killed before any step in its run's folder has the same results when it is started again."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.faults.plugin import Held
from tests.support.soak import rounds

ROOT = Path(__file__).parents[3]
STRIDE = rounds(60, 1)  # it takes some 150 steps


@pytest.mark.soak
def test_a_program_killed_before_any_file_operation_resumes_correctly(tmp_path: Path, held: Held) -> None:
    command = [sys.executable, "-m", "tests.master.runs.every_step", str(tmp_path), str(STRIDE), "7"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    answers = json.loads(done.stdout)
    whole = answers.pop("whole")
    assert whole["files"] == whole["texts"] == ["0", "1", "2"]
    assert len(answers) > 100 / STRIDE
    assert {last: answer for last, answer in answers.items() if answer != whole} == {}
    held("steps in a run's folder before which the program was killed", len(answers))
