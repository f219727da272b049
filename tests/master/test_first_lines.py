"""A script runs in the task's Python if its own is missing. Any other missing interpreter is named."""

import os
import subprocess
from pathlib import Path

import pymw
import pytest
from pymw_worker import names
from pymw_worker.system import shell_pythons

pytestmark = pytest.mark.slow


def start(*words):
    return subprocess.check_output(words, text=True)


def start_shells():
    os.system("./own 1 > one && ./env 2 >> one")
    return subprocess.check_output("cat one; ./own 3", shell=True, text=True), Path("one").unlink()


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
        assert with_files.submit(start_shells).result(60)[0] == "1\n2\n3\n"
        for line in ("./own {} | cat", "true && ./env {}", "python3.99 own {}"):
            assert master.submit(pymw.command(line, shell=True), "a b").result(60).stdout == "a b\n"
        for future in (master.submit(pymw.command("./other")), with_files.submit(start, "./other")):
            assert "first line names /no/perl" in str(future.exception(60))


@pytest.mark.parametrize(
    ("line", "output"),
    [
        ("for n in 1 2; do A=1 ./own $n; done 2>&1", "1\n2\n"),
        ("echo $(./own 1) `'./own' 2`; (/no/python own 3)", "1 2\n3\n"),
        ("echo ./own '; ./own' \"| ./own\" \\; ./own # ; ./own", "./own ; ./own | ./own ; ./own\n"),
        ("read name <<END\n./own\nEND\necho $name", "./own\n"),
        ("./steps", "1\n2\n"),
    ],
)
def test_a_shell_finds_the_task_s_python_and_its_other_words_stay(tmp_path, monkeypatch, line, output):
    (tmp_path / names.SCRATCH).mkdir()
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path))
    (tmp_path / "own").write_text("#!/opt/author/bin/python -S\nimport sys\nprint(sys.argv[1])\n")
    (tmp_path / "steps").write_text("#!/bin/sh\npython3 own 1\npython own 2\n")
    for name in ("own", "steps"):
        (tmp_path / name).chmod(0o755)
    words, variables = shell_pythons.prepared(["/bin/sh", "-c", line], tmp_path, {"PATH": "/nowhere"})
    assert subprocess.check_output(words, cwd=tmp_path, env=variables, text=True, timeout=60) == output


@pytest.mark.parametrize(
    ("given", "folder"),
    [({b"PATH": b"/tools"}, "/tools"), ({"PATH": Path("/tools")}, "/tools"), ({}, "/usr/local/bin")],
)
def test_a_shell_keeps_the_folders_of_any_environment_that_popen_takes(tmp_path, monkeypatch, given, folder):
    (tmp_path / names.SCRATCH).mkdir()
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path))
    monkeypatch.setattr(os, "defpath", "/nowhere")  # so that Python is missing on every computer
    words, variables = shell_pythons.prepared(["/bin/sh", "-c", "echo $PATH"], tmp_path, given)
    path = subprocess.check_output(words, env=variables, text=True, timeout=60)
    assert folder in path.strip().split(":")
