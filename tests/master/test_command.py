"""pymw.command: how a call becomes a command line, and what travels."""

from __future__ import annotations

import os
import pickle
import signal
import sys
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pymw
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw.files import parcels
from pymw_worker.formats import bundle
from pymw_worker.wrappers import command as worker

SHOW = [sys.executable, "-c", "import sys; print(sys.argv[1:])"]


def shown(*words: str) -> Any:
    """A program that prints its arguments."""
    return pymw.command([*SHOW, *words])


@pytest.mark.parametrize(
    ("words", "args", "kwargs", "expected"),
    [
        (["--x={x}", "{y:.2f}"], (), {"x": "a b", "y": 1}, ["--x=a b", "1.00"]),
        (["{2}", "{1}", "{1}"], ("a", "b"), {}, ["b", "a", "a"]),
        (["{}", "{}.bak"], ("a",), {}, ["a", "a.bak"]),
        (["-v"], ("a", 1), {}, ["-v", "a", "1"]),
        (
            ["{print $1}", "{{x}}", '{"a": {"b": {x}}}'],
            (),
            {"x": 1},
            ["{print $1}", "{x}", '{"a": {"b": 1}}'],
        ),
        (["{x}"], (), {"x": ""}, [""]),
        (["{1:.2f}", "{2:03}", "{2:0>3}", "{3:>4}"], ("1e-1", "7", "07"), {}, ["0.10", "007", "007", "  07"]),
        (["${HOME}", "${x}"], (), {"x": 5}, ["${HOME}", "$5"]),
    ],
)
def test_a_call_fills_the_command_line(
    words: list[str], args: tuple[Any, ...], kwargs: dict[str, Any], expected: list[str]
) -> None:
    assert shown(*words)(*args, **kwargs).stdout.strip() == repr(expected)


@pytest.mark.parametrize(
    ("words", "args", "kwargs", "message"),
    [
        (["{x}"], (), {}, "needs the argument x"),
        (["{x}"], (), {"x": 1, "y": 2}, "has no place for the argument y"),
        (["{1}"], ("a", "b"), {}, "has no place for the argument 2"),
        (["{0}"], ("a",), {}, r"has \{0\}, but got 1 arguments"),
        (["{}"], ("a", "b"), {}, r"has \{\} for one argument, but got 2"),
    ],
)
def test_a_wrong_call_is_refused_when_it_is_submitted(
    words: list[str], args: tuple[Any, ...], kwargs: dict[str, Any], message: str
) -> None:
    with pymw.Master(1) as master, pytest.raises(TypeError, match=message):
        master.submit(shown(*words), *args, **kwargs)


@settings(max_examples=200, deadline=None, derandomize=True)
@given(st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"])))
def test_an_argument_is_one_word_whatever_it_contains(value: str) -> None:
    assert worker.Command(["sim", "a{x}b"]).line((), {"x": value}) == ["sim", f"a{value}b"]


@pytest.mark.parametrize("value", ["$(echo no)", "'; echo no; '", '"`echo no`"', "a  b\n*"])
@pytest.mark.parametrize("line", ["printf %s {x} | cat", "printf %s {} | cat", "printf %s"])
def test_the_shell_interprets_the_line_but_no_argument(line: str, value: str) -> None:
    program = pymw.command(line, shell=True)
    assert (program(x=value) if "{x}" in line else program(value)).stdout == value


def test_the_shell_is_bash_and_runs_nothing_in_arithmetic(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WHO", "me")
    program = pymw.command("set -o pipefail; cat <(echo ${WHO} ${NO:-x} $(({x} + 1)))", shell=True)
    assert program(x=1).stdout == "me x 2\n" and program.names() == ["x"]
    with pytest.raises(ValueError, match="bash could run a part of the argument"):
        program(x="a[$(echo 1)]")


def test_a_large_argument_is_not_read_into_memory_and_the_task_has_its_own_copy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw.files.data_files.LARGE", 1000)
    (tmp_path / "large").write_bytes(b"x" * 100_000)
    program = pymw.command("echo >> {}; wc -c < {}", shell=True)
    assert list(program.sendable((tmp_path / "large",), {})[1]["pymw_files"].values()) == [None]
    with pymw.Master("generic") as master:
        assert int(master.submit(program, tmp_path / "large").result().stdout) == 100_001
    assert (tmp_path / "large").stat().st_size == 100_000


def test_a_line_is_split_as_a_shell_does_but_nothing_is_expanded() -> None:
    program = pymw.command(f"{sys.executable} -c 'import sys; print(sys.argv[1:])' $HOME '*' \"a b\" #1")
    assert program().stdout == "['$HOME', '*', 'a b', '#1']\n"
    with pytest.raises(ValueError, match="cannot be split into words: No closing quotation"):
        pymw.command("./sim 'a")
    with pytest.raises(ValueError, match="the command is empty"):
        pymw.command(" ")


def test_the_files_that_a_line_names_travel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "bin").mkdir()
    for name in ("bin/sim", "conf.toml", "mesh.dat", "out.csv"):
        (tmp_path / name).write_text(name, encoding="utf-8")
    (tmp_path / "mesh.dat").chmod(0o755)
    line = f"bin/sim --config=conf.toml {tmp_path}/mesh.dat --out {{out}}"
    sent = bundle.read(pymw.command(line).bundle({}).data)
    sent.unpack(str(tmp_path / "there"), bundle.FILES)
    names = sorted(path.name for path in (tmp_path / "there").rglob("*") if path.is_file())
    assert names == ["conf.toml", "mesh.dat", "sim"]
    with pytest.raises(pymw.FunctionError, match=r"cannot find the program \./nothing"):
        pymw.command("./nothing").bundle({})


def test_a_script_with_windows_line_endings_is_refused(tmp_path: Path) -> None:
    (tmp_path / "run.sh").write_bytes(b"#!/bin/sh\r\necho 1\r\n")
    (tmp_path / "run.sh").chmod(0o755)
    with pymw.Master(1) as master, pytest.raises(pymw.FunctionError, match="has Windows line endings"):
        master.submit(pymw.command([tmp_path / "run.sh"]))


@pytest.mark.parametrize(("system", "suffix"), [("linux", "pc-linux-gnu"), ("darwin", "apple-darwin")])
def test_each_platform_has_its_program(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, system: str, suffix: str
) -> None:
    monkeypatch.chdir(tmp_path)
    best, next_best = f"x86_64-{suffix}", f"i686-{suffix}"
    for name in (best, next_best, "windows_intelx86"):
        (tmp_path / name).write_text(f"#!/bin/sh\necho {name}\n", encoding="utf-8")
        (tmp_path / name).chmod(0o755)
    programs = {path.name: path.name for path in tmp_path.iterdir()}
    program = pymw.command("sim {x}", programs)
    monkeypatch.setattr(worker, "sys", SimpleNamespace(**{**vars(sys), "platform": system}))
    monkeypatch.setattr("platform.machine", lambda: "x86_64")
    assert program(x=1).stdout == f"{best}\n"
    (tmp_path / best).write_bytes(b"\x7fELF damaged")
    assert program(x=1).stdout == f"{next_best}\n", "the next best, if one cannot be started"
    monkeypatch.setattr("platform.machine", lambda: "riscv64")
    with pytest.raises(
        pymw.LoadError, match=r"sim cannot be started .* riscv64\): no program was given for this platform"
    ):
        program(x=1)


def test_files_of_the_user_are_never_replaced_or_removed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Executors run tasks in the program's folder."""
    monkeypatch.chdir(tmp_path)
    Path("in.txt").write_text("mine", encoding="utf-8")
    with ProcessPoolExecutor(1) as processes, pymw.Master(processes) as master:
        assert master.submit(pymw.command("cat"), Path("in.txt")).result().stdout == "mine"
    Path("other").write_text("sent", encoding="utf-8")
    parcel = parcels.Parcel({"in.txt": Path("other"), "new/a": Path("other")}, None)
    pickle.loads(parcels.completed(parcels.added(pickle.dumps(None), [parcel])).call)
    assert worker.Command(["cat"])("in.txt", "new/a").stdout == "minesent"
    assert Path("in.txt").read_text(encoding="utf-8") == "mine" and not Path("new/a").exists()


def test_a_program_that_a_signal_kills_has_failed() -> None:
    program = pymw.command(["sh", "-c", "echo so far; kill -KILL $$"])
    with pytest.raises(pymw.CommandFailed, match="was killed by signal 9") as caught:
        program()
    assert (caught.value.returncode, caught.value.stdout) == (-signal.SIGKILL, "so far\n")


def test_output_can_be_bytes() -> None:
    assert pymw.command(r"printf '\377\r\n'", text=False)().stdout == b"\xff\r\n"
    assert pymw.command(r"printf '\377\r\n'")().stdout == "\ufffd\n"
    assert os.linesep == "\n"


def test_a_run_knows_the_calls_of_a_program(tmp_path: Path) -> None:
    (tmp_path / "in.txt").write_text("1", encoding="utf-8")
    for _ in range(2):
        with pymw.Master(1, run=tmp_path / "run") as master:
            futures = [master.submit(shown("{x}", "{file}"), x=x, file=tmp_path / "in.txt") for x in range(3)]
            assert [future.result().stdout[:5] for future in futures] == ["['0',", "['1',", "['2',"]
    run = pymw.load_run(tmp_path / "run")
    assert [(task.kwargs["x"], task.attempts) for task in run] == [(0, 1), (1, 1), (2, 1)]
    assert run[2].value.returncode == 0 and set(run[2].kwargs) == {"x", "file"}
