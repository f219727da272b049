"""A script runs in the task's Python if its own is missing. Any other missing interpreter is named."""

import subprocess
from pathlib import Path

import pymw
import pytest

pytestmark = pytest.mark.slow


def start(*words):
    return subprocess.check_output(words, text=True)


def test_a_missing_python_means_the_task_s(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    first_lines = {"own": "/opt/author/bin/python -u", "env": "/usr/bin/env python3.99", "other": "/no/perl"}
    for name, line in first_lines.items():
        Path(name).write_text(f"#!{line}\nimport sys\nprint(sys.argv[1])\n")
        Path(name).chmod(0o755)
    with pymw.Master("generic", max_workers=1, spot_check=False) as master:
        for line in ("./own", "./env", "python3.99 own"):
            assert master.submit(pymw.command(line), "a b").result(60).stdout == "a b\n"
        with_files = master.options(files=list(first_lines))
        assert with_files.submit(start, "./own", "1").result(60) == "1\n"
        for future in (master.submit(pymw.command("./other")), with_files.submit(start, "./other")):
            assert "first line names /no/perl" in str(future.exception(60))
