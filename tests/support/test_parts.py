"""`make test PART=` runs the tests of one part, and no test is in none."""

import re
import subprocess
import sys

import pytest

from tests.support.parts import IN_EVERY_PART, PARTS, ROOT


def test_every_test_belongs_to_one_part():
    files = {path.relative_to(ROOT).as_posix() for path in ROOT.glob("tests/**/test_*.py")}
    for file in files.difference(IN_EVERY_PART):
        assert sum(file.startswith(starts) for starts in PARTS.values()) == 1, file


def test_the_table_names_only_what_exists():
    for starts in [*PARTS.values(), IN_EVERY_PART]:
        assert all((ROOT / path).exists() for path in starts)


@pytest.mark.slow
def test_pytest_collects_only_the_part():
    command = [sys.executable, "-m", "pytest", "--collect-only", "-qq", "--part", "support"]
    printed = subprocess.check_output(command, cwd=ROOT, text=True)
    collected = set(re.findall(r"^(tests/\S+\.py): \d+$", printed, re.MULTILINE))
    assert {"tests/support/test_parts.py", "tests/test_structure.py"} <= collected
    assert all(file.startswith(("tests/support/", "tests/faults/", *IN_EVERY_PART)) for file in collected)
