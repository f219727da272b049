"""What would fail for a volunteer still works on generic, and gets a warning."""

import logging
import os
import subprocess
import sys

import pymw
import pytest

pytestmark = [pytest.mark.slow, pytest.mark.only_if(os.name == "posix", reason="it runs scripts for sh")]


@pytest.fixture(autouse=True)
def laptop(tmp_path, monkeypatch, caplog):
    caplog.set_level(logging.WARNING, "pymw")
    (tmp_path / "solver").write_text("#!/bin/sh\necho solved\n")
    (tmp_path / "solver").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("LAB_DATA", "solved")
    monkeypatch.setattr(sys, "argv", ["program.py", "solved"])


def tasks():
    """Return functions that are sent by value, with what their warning says."""
    return [
        (lambda: sys.argv[1], "may read sys.argv"),
        (lambda: os.environ.get("LAB_DATA"), "environment variable LAB_DATA"),
        (lambda: subprocess.check_output(["solver"], text=True).strip(), "has looked for solver"),
        (lambda: subprocess.getoutput("echo | solver | cat"), "has looked for solver"),
        (lambda: os.system("solver > /dev/null") or "solved", "has looked for solver"),
        (lambda: subprocess.getoutput("echo solved | cat") if os.environ["HOME"] else "", ""),
    ]


@pytest.mark.parametrize(("task", "words"), tasks())
def test_a_task_that_needs_this_computer_gets_one_warning(task, words, caplog):
    with pymw.Master("generic", max_workers=1) as master:
        assert [master.submit(task).result(60) for _ in range(2)] == ["solved"] * 2
    assert [words in message for message in caplog.messages] == [True] * bool(words)


def test_the_advice_for_a_program_ends_its_warning(tmp_path, caplog):
    task, _ = tasks()[2]
    with pymw.Master("generic", max_workers=1) as master:
        master.submit(task).result(60)
        (message,) = caplog.messages
        advised = eval(f"dict({message.partition(', set ')[2]})")
        caplog.clear()
        assert master.options(**advised).submit(task).result(60) == "solved"
    assert "solver" not in "".join(message for message in caplog.messages if "can read" not in message)
