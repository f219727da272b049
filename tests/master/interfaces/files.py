"""Conformance of every interface: input and output files of tasks."""

from __future__ import annotations

import logging
import os
import subprocess
from pathlib import Path

import pytest
from pymw import errors

from tests.master.interfaces.options import shows
from tests.master.interfaces.tasks import SOON


def leave_files(seed, fails=False):
    found = sorted(path.name for path in Path().iterdir())
    Path("plots/deep").mkdir(parents=True)
    Path("plots/deep/a b ä.txt").write_text(f"plot {seed}", encoding="utf-8")
    Path("out.csv").write_bytes(b"%d\n" % seed * 50_000)
    Path("scratch.tmp").write_text("not asked for")
    if hasattr(os, "symlink"):
        Path("link.csv").symlink_to("out.csv")
    if fails:
        raise ValueError(seed)
    return [name for name in found if name != "pymw_main.py"]


def change_one():
    before = Path("a.csv").read_text()
    Path("a.csv").write_text("changed")
    return before


def leave_by(name):
    Path(name).write_text("x")
    return name


def leave_unsaid(name):
    with Path(name).open("w") as file:
        file.write("x")


def leave_and_die(name):
    leave_unsaid(name)
    os._exit(3)


def run_program(name):
    done = subprocess.run([f"./{name}", "well"], capture_output=True, text=True, check=True)
    return done.stdout, Path(name).stat().st_mtime


def read_large(name):
    size = len(Path(name).read_bytes())
    try:
        with Path(name).open("r+b") as file:
            file.write(b"spoilt")
        wrote = "wrote"
    except PermissionError:
        wrote = "refused"
    return size, wrote, Path("s").read_text()


def read_relative(name):
    return Path(name).read_text()


def fail_first(path):
    """The first attempt leaves another file than the second one."""
    if path.exists():
        Path("second.csv").write_text("2")
        return "went"
    path.touch()
    Path("first.csv").write_text("1")
    raise ValueError("not yet")


class Files:
    """A part of Conformance."""

    @pytest.mark.needs("takes_files", "own_processes")
    @pytest.mark.sample
    @shows("outputs")
    def test_files_come_back_that_the_program_has_asked_for(self, master, tmp_path):
        asking = master.options(outputs=["*.csv", "plots/"], doubts="warn")  # it lists its own directory
        futures = [asking.submit(leave_files, seed, seed == 2) for seed in range(3)]
        assert [future.result(SOON) for future in futures[:2]] == [[], []]
        assert isinstance(futures[2].exception(SOON), ValueError)
        for seed, future in enumerate(futures):
            assert sorted(future.files) == ["out.csv", "plots/deep/a b ä.txt"]
            assert future.files["out.csv"].read_bytes() == b"%d\n" % seed * 50_000
            assert future.files["plots/deep/a b ä.txt"].read_text(encoding="utf-8") == f"plot {seed}"
        values = asking.map(leave_files, [7])
        assert next(values) == [] and values.files["out.csv"].read_bytes().startswith(b"7")
        folders = {future.files["out.csv"].parent for future in futures}
        assert len(folders) == 3 and len({folder.parent for folder in folders}) == 1
        assert not any(path.name == "scratch.tmp" for folder in folders for path in folder.rglob("*"))

    @pytest.mark.needs("takes_files", "own_processes")
    def test_input_files_come_back_only_if_the_task_has_changed_them(self, master, tmp_path):
        for name in "ab":
            (tmp_path / f"{name}.csv").write_text(name)
        both = master.options(files=[tmp_path / "a.csv", tmp_path / "b.csv"], outputs="*")
        for _ in range(2):
            future = both.submit(change_one)
            assert future.result(SOON) == "a"
            assert {name: path.read_text() for name, path in future.files.items()} == {"a.csv": "changed"}

    @pytest.mark.needs("takes_files", "own_processes")
    def test_a_file_name_that_other_computers_cannot_have_is_refused(self, master):
        error = master.options(outputs="*").submit(leave_by, "what?.csv").exception(SOON)
        assert isinstance(error, errors.ValueLost) and "what?.csv" in str(error)

    @pytest.mark.needs("takes_files", "own_processes")
    def test_another_attempt_leaves_no_files_of_the_first(self, master, tmp_path):
        future = master.options(outputs="*.csv", retries=1).submit(fail_first, tmp_path / "flag")
        assert future.result(SOON) == "went"
        assert list(future.files) == ["second.csv"]
        assert [path.name for path in future.files["second.csv"].parent.iterdir()] == ["second.csv"]

    @pytest.mark.needs("takes_files", "own_processes")
    def test_a_file_that_was_not_asked_for_is_named_once(self, master, tmp_path, monkeypatch, caplog):
        name = f"pymw_unsaid_{os.getpid()}.txt"
        try:
            with caplog.at_level(logging.WARNING, "pymw"):
                for _ in range(2):
                    assert master.options(doubts="warn").submit(leave_unsaid, name).exception(SOON) is None
        finally:
            Path(name).unlink(missing_ok=True)  # where tasks run in the program's folder
        said = [record.getMessage() for record in caplog.records if name in record.getMessage()]
        assert len(said) == 1 and "leave_unsaid" in said[0] and "outputs=['*.txt'], in_place=True" in said[0]

    @pytest.mark.needs("takes_files", "own_processes", "survives_death")
    def test_the_files_of_a_dead_task_cause_no_warning(self, master, caplog):
        with caplog.at_level(logging.WARNING, "pymw"):
            future = master.options(outputs="*.csv").submit(leave_and_die, "half.csv")
            assert isinstance(future.exception(SOON), errors.WorkerDied)
        assert future.files == {} and "half.csv" not in caplog.text

    @pytest.mark.needs("takes_files", "own_processes")
    def test_a_file_that_only_the_program_has_is_explained(self, master):
        error = master.options(outputs="*").submit(read_relative, "README.md").exception(SOON)
        assert isinstance(error, FileNotFoundError) and "send it with files=True" in error.__notes__[0]

    @pytest.mark.needs("takes_files", "own_processes")
    def test_input_files_are_as_they_were_and_folders_come_whole(self, master, tmp_path):
        (tmp_path / "data/deep").mkdir(parents=True)
        (tmp_path / "data/deep/run.sh").write_text("#!/bin/sh\necho ran $1\n")
        (tmp_path / "data/deep/run.sh").chmod(0o755)
        os.utime(tmp_path / "data/deep/run.sh", (1e9, 1e9))
        future = master.options(files=[f"{tmp_path}/data/"]).submit(run_program, "data/deep/run.sh")
        assert future.result(SOON) == ("ran well\n", 1e9)

    @pytest.mark.needs("takes_files", "own_processes")
    @pytest.mark.sample
    def test_a_large_input_file_is_read_where_it_is(self, master, tmp_path, monkeypatch):
        monkeypatch.setattr("pymw.files.data_files.LARGE", 1000)
        (tmp_path / "large 1.bin").write_bytes(b"large" * 1000)
        (tmp_path / "small").write_text("small")
        with_both = master.options(
            files={"in/large 1.bin": tmp_path / "large 1.bin", "s": tmp_path / "small"}
        )
        for _ in range(2):
            assert with_both.submit(read_large, "in/large 1.bin").result(SOON) == (5000, "refused", "small")
        assert (tmp_path / "large 1.bin").read_bytes() == b"large" * 1000
