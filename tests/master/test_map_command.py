"""`pymw map`, as people type it who write no Python."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from pymw import load_run

from tests.support import warm_python

pytestmark = pytest.mark.slow


@pytest.fixture
def here(tmp_path: Path) -> Path:
    """A folder with a program that shows its arguments, and writes the last one into out.txt."""
    (tmp_path / "sim").write_text(
        '#!/bin/sh\n[ "$1" = bad ] && echo no >&2 && exit 3\nprintf "<%s>" "$@"\necho "$1" > out.txt\n'
    )
    (tmp_path / "sim").chmod(0o755)
    return tmp_path


def pymw(here: Path, *words: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
    return warm_python.run(
        [sys.executable, "-m", "pymw.cli.main", *map(str, words)],
        cwd=here,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
        input=stdin or None,
        env={**os.environ, "PYTHONUTF8": "1"},
    )


def results(done: subprocess.CompletedProcess[str]) -> list[Any]:
    """The lines, by the number of the task."""
    assert done.returncode in (0, 1), done.stderr
    return sorted(map(json.loads, done.stdout.splitlines()), key=lambda line: line["task"])


@pytest.mark.real_start
def test_all_combinations_are_run_and_each_value_is_one_word(here: Path) -> None:
    found = results(
        pymw(here, "map", "-n", 2, "--", "./sim", "{2}", "-x={1}", ":::", "$(ls)", "a b", ":::", 1, 2)
    )
    assert [line["stdout"] for line in found] == [
        "<1><-x=$(ls)>",
        "<2><-x=$(ls)>",
        "<1><-x=a b>",
        "<2><-x=a b>",
    ]
    assert found[0]["arguments"] == {"1": "$(ls)", "2": "1"} and found[0]["returncode"] == 0
    assert (here / "out.txt").exists(), "on this computer, programs run where the user is"


def test_failures_are_reported_and_a_run_repeats_only_those(here: Path) -> None:
    command = [
        "map",
        "-i",
        "generic",
        "--run",
        "first",
        "--outputs",
        "*.txt",
        "--",
        "./sim",
        "{}",
        ":::",
        "a",
        "bad",
    ]
    done = pymw(here, *command)
    good, bad = results(done)
    assert done.returncode == 1 and "1 of 2 tasks have failed" in done.stderr
    assert Path(good["files"]["out.txt"]).read_text() == "a\n" and good["error"] is None
    assert str(load_run(here / "pymw_runs" / "first")[0].files["out.txt"]) == good["files"]["out.txt"]
    assert (bad["returncode"], bad["stderr"], bad["error"]) == (
        3,
        "no\n",
        "sim has ended with exit status 3: no",
    )
    (here / "sim").write_text("changed")
    assert results(pymw(here, *command))[0]["returncode"] is None, "another program has other results"


def test_files_among_the_arguments_are_sent_and_do_not_come_back(here: Path) -> None:
    (here / "data").mkdir()
    for name in ("data/a.txt", "data/b.txt"):
        (here / name).write_text(name)
    done = pymw(
        here, "map", "-i", "generic", "--outputs", "**", "--", "cat", "{}", ":::", "data/a.txt", "data/b.txt"
    )
    assert [(line["stdout"], line["files"]) for line in results(done)] == [
        ("data/a.txt", {}),
        ("data/b.txt", {}),
    ]
    done = pymw(here, "map", "-i", "generic", "--", "cat", ":::", here / "data" / "a.txt")
    assert (results(done)[0]["stdout"], done.stderr) == ("data/a.txt", "")
    assert results(pymw(here, "map", "cat", ":::", "data/a.txt"))[0]["stdout"] == "data/a.txt"
    assert (here / "data" / "a.txt").exists()


def test_arguments_come_from_files_and_pipes(here: Path) -> None:
    (here / "list").write_bytes("\ufeffä\r\n\r\nb c\r\n".encode())
    assert [line["stdout"] for line in results(pymw(here, "map", "./sim", "::::", "list"))] == [
        "<ä>",
        "<b c>",
    ]
    assert [line["stdout"] for line in results(pymw(here, "map", "./sim", "::::", "-", stdin="1\n2"))] == [
        "<1>",
        "<2>",
    ]


def test_a_table_gives_arguments_by_name(here: Path) -> None:
    (here / "t.csv").write_bytes(
        "Reihe 7;;\r\n\r\nTemperatur;Name;x\r\n3,5;$(ls) Müller;1\r\n".encode("cp1252")
    )
    words = ["--from", "t.csv", "--", "./sim", "{temperatur}", "{Name}"]
    done = pymw(here, "map", "--encoding", "cp1252", *words)
    assert results(done)[0]["stdout"] == "<3.5><$(ls) Müller>"
    done = pymw(here, "map", *words)
    assert (done.returncode, done.stdout) == (2, "") and "line 4 of t.csv is not UTF-8 text" in done.stderr


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_any_name_and_any_letter_arrive_in_an_ascii_locale(here: Path, interface: str) -> None:
    (here / "t.csv").write_text("learning-rate,β,file\n0.1,Łódź,é.txt\n", "utf-8")
    (here / "é.txt").write_text("sent")
    ascii_locale = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    words = ["map", "-i", interface, "--from", "t.csv", "--shell", "echo {learning-rate} {β}; cat {file}"]
    done = subprocess.run(
        [sys.executable, "-m", "pymw.cli.main", *words],
        cwd=here,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
        env=os.environ | ascii_locale,
    )
    (line,) = results(done)
    assert line["stdout"] == "0.1 Łódź\nsent", line
    assert line["arguments"] == {"learning-rate": "0.1", "β": "Łódź", "file": "é.txt"}


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--"], "name the program to run"),
        (["--", "./sim"], "arguments are missing"),
        (["--", "./sim", "{.}", ":::", 1], "{.} is not supported"),
        (["--", "./sim", ":::+", 1], ":::+ is not supported"),
        (["--", "./nothing", ":::", 1], "cannot find the program ./nothing"),
        (
            ["--", "sort {} | uniq", ":::", 1],
            "named 'sort {} | uniq': to run this as a command line, add --shell",
        ),
        (["--", "./sim {} > a/b", ":::", 1], "add --shell"),
        (["--", "./sim", "{2}", ":::", 1], "sim has {2}, but got 1 arguments"),
        (["--", "./sim", "::::", "nothing"], "nothing: No such file"),
        (["--from", "sim", "--", "./sim"], "the command names no column"),
        (["--from", "sim", "--", "./sim", "{x}"], "sim has no column x"),
        (["-i", "boinc", "--", "./sim", ":::", 1], "needs a project"),
        (["--outputs", "../*", "--", "./sim", ":::", 1], "outputs holds '../*'"),
        (["--timeout", -1, "--", "./sim", ":::", 1], "timeout is -1"),
        (["--retries", -1, "--", "./sim", ":::", 1], "retries is -1"),
        (["-n", 0, "--", "./sim", ":::", 1], "number of workers is 0"),
    ],
)
def test_mistakes_are_reported_in_one_sentence(here: Path, words: list[object], message: str) -> None:
    done = pymw(here, "map", *words)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (2, "", 1), done.stderr
    assert message in done.stderr


@pytest.mark.parametrize(
    ("words", "is_noted"),
    [
        (["{}", "|", "sort"], True),
        (["bad", ">", "{}"], True),
        ([">", "{}"], False),
        (["-d", "|", "{}"], False),
    ],
)
def test_a_shell_s_operator_is_an_argument(here: Path, words: list[str], is_noted: bool) -> None:
    (here / "my sim").symlink_to("sim")
    done = pymw(here, "map", "-n", 1, "--", "./my sim", *words, ":::", 1)
    assert len(results(done)) == 1
    assert ("for pipes and redirections, add --shell" in done.stderr) is is_noted


def test_the_same_command_does_not_take_for_input_what_its_tasks_have_written(here: Path) -> None:
    (here / "log").write_text('#!/bin/sh\necho "$2" >> "$1"\necho "$2" > "$2"\nwc -l < "$1"\n')
    (here / "log").chmod(0o755)
    command = ["map", "-n", 1, "--run", "first", "--", "./log", "all.txt", "{}", ":::", "a.csv", "b.csv"]
    first = results(pymw(here, *command))
    assert [int(line["stdout"]) for line in first] == [1, 2]
    assert results(pymw(here, *command)) == first
    assert [int(line["stdout"]) for line in results(pymw(here, *command, "c.csv"))] == [1, 2, 3]


def test_any_text_is_an_argument(here: Path) -> None:
    long = "a" * 5000
    (found,) = results(pymw(here, "map", "--", "./sim", long, ":::", long))
    assert found["stdout"] == f"<{long}><{long}>"


def test_a_run_repeats_a_task_only_if_the_user_has_changed_its_files(here: Path) -> None:
    (here / "d").mkdir()
    for name in ("a", "b", "c", "d/x"):
        (here / name).write_text("b")
    (here / "t.csv").write_text("do,name\nsed -i s/b/bb/,a\ngzip,b\ncat,c\ngrep -rh .,d\n")
    command = ["map", "-n", 1, "--run", "r", "--from", "t.csv", "--shell", "eval {do} {name}"]
    first = results(pymw(here, *command))
    assert [line["error"] for line in first] == [None] * 4
    for name in ("c", "d/x"):
        (here / name).write_text("new")
    done = pymw(here, *command)
    assert results(done)[:2] == first[:2] and (here / "a").read_text() == "bb"
    assert [line["stdout"] for line in results(done)[2:]] == ["new", "new\n"]
    assert "a and 1 more changed while the run's tasks ran" in done.stderr


def test_outputs_that_are_put_in_place_are_not_new_input_for_the_run(here: Path) -> None:
    for name in "ab":
        (here / name).write_text("b")
    command = ["map", "-n", 1, "--run", "r", "--in-place", "--outputs", "?", "sed", "-i", "s/b/bb/"]
    pymw(here, *command, ":::", *"ab")
    (here / "b").write_text("new b")
    pymw(here, *command, ":::", *"ab")
    assert [(here / name).read_text() for name in "ab"] == ["bb", "new bb"]


def test_no_hint_asks_for_a_file_that_was_sent_as_an_argument(here: Path) -> None:
    (here / "a").write_text("b")
    done = pymw(here, "map", "-i", "generic", "--raw", "--files", "sim", "cat", ":::", "a")
    assert done.stdout == "b" and done.stderr.count("pymw: ") == 1 and "volunteers could read" in done.stderr


def test_programs_and_folders_among_the_arguments_are_sent(here: Path) -> None:
    (here / "samples" / "a").mkdir(parents=True)
    (here / "samples" / "a" / "reads.txt").write_text("ACGT")
    (here / "t.csv").write_text("program,folder\n./sim,./samples/a/\n")
    line = "{program} {folder}; cat {folder}reads.txt"
    done = pymw(here, "map", "-i", "generic", "--raw", "--from", "t.csv", "--shell", line)
    assert done.stdout == "<./samples/a/>ACGT", done.stderr


def test_output_that_is_not_text_arrives_unchanged(here: Path) -> None:
    words = ["--run", "r", "printf", ":::", r"\377\r\n", r"ä\r\n"]
    binary, text = results(pymw(here, "map", *words))
    assert (binary["stdout_base64"], text["stdout"]) == ("/w0K", "ä\n") and "stdout_base64" not in text
    command = [sys.executable, "-m", "pymw.cli.main", "map", "--raw", "-k", *words]
    assert subprocess.check_output(command, cwd=here, timeout=60) == b"\xff\r\n\xc3\xa4\r\n"
    assert len(load_run(here / "pymw_runs" / "r")) == 2


def test_results_keep_their_order_and_a_failure_halts(here: Path) -> None:
    wait = "until [ -e flag ]; do sleep 0.05; done; echo first"
    words = ["map", "-n", 2, "--raw", "--shell", "eval {}", ":::"]
    done = pymw(here, words[0], "-k", *words[1:], wait, "seq 5000", "touch flag")
    assert done.stdout.split() == ["first", *map(str, range(1, 5001))]
    done = pymw(here, words[0], "--halt", *words[1:], "sleep 600", "exit 3", "touch late")
    assert done.returncode == 1 and "task 2: exit status 3" in done.stderr and not (here / "late").exists()


@pytest.mark.timeout(120)
def test_tasks_end_before_standard_input_does_and_each_name_has_its_own_encoding(here: Path) -> None:
    command = [sys.executable, "-m", "pymw.cli.main", "map", "--raw", "cat", "::::", "-"]
    with subprocess.Popen(command, cwd=here, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None and process.stdout is not None
        for name in (b"\xe9\n", "ä\n".encode()):
            (here / os.fsdecode(name.strip())).write_bytes(name)
            process.stdin.write(name)
            process.stdin.flush()
            assert process.stdout.readline() == name
    assert process.returncode == 0
