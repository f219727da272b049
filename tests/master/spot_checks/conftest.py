"""Runs a program with spot checks."""

import textwrap

import pytest

from tests.master.spot_checks.programs import HEAD, python


@pytest.fixture
def run(tmp_path):
    def run(text, status=0):
        (tmp_path / "program.py").write_text(HEAD + textwrap.dedent(text))
        return python(tmp_path, "program.py", status=status)

    return run
