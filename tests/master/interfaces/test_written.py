"""How processes of a pool see which files a task creates, without any harm to the task."""

import copy
import io
import os
import tokenize
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.multicore import MulticoreInterface
from pymw.interfaces.pool import output_files
from pymw.interfaces.pool.output_files import OutputRequest

from tests.master.interfaces.tasks import SOON

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def narrow():
    with pymw.Master(MulticoreInterface(1)) as master:
        yield master


def use_open(folder):
    """`open` as programs use it."""

    class Reader:
        opener = open

    path = folder / "a"
    with Reader().opener(path, "wb") as file:
        file.write(b"1")
    with open(mode="rt", file=path, encoding="ascii") as file:  # noqa: PTH123, UP015
        assert file.read() == "1"
    descriptor = os.open(path, os.O_RDONLY)
    with open(descriptor, closefd=True) as file:  # noqa: PTH123
        assert file.read() == "1"
    assert copy.deepcopy(open) is open is io.open
    with tokenize.open(path) as file:
        assert file.read() == "1"
    return open


def open_nothing():
    try:
        open("not there")  # noqa: PTH123, SIM115
    except OSError as error:
        raise ValueError("no file") from error


def leave(name):
    Path(name).write_text("x")


def leave_elsewhere(folder):
    (folder / "b").write_text("x")


def leave_there(folder):
    os.chdir(folder)
    Path("c").write_text("x")


def test_tasks_get_the_unchanged_builtin_open(narrow, tmp_path):
    assert narrow.submit(use_open, tmp_path).result(SOON) is open


def test_tracebacks_show_only_the_program(narrow):
    future = narrow.submit(open_nothing)
    assert isinstance(future.exception(SOON), ValueError)
    assert 'open("not there")' in future.traceback and "__call__" not in future.traceback


def test_only_files_in_the_current_folder_count(narrow, tmp_path):
    name = f"pymw_left_{os.getpid()}.txt"
    try:
        future = narrow.submit(leave, name)
        assert future.exception(SOON) is None and future.log["left"] == name
        future = narrow.submit(leave, name)
        assert future.exception(SOON) is None and "left" not in future.log, "the program knows"
    finally:
        Path(name).unlink()
    for function in (leave_elsewhere, leave_there):
        future = narrow.submit(function, tmp_path)
        assert future.exception(SOON) is None and "left" not in future.log


def test_a_second_process_begins_an_attempt_anew(tmp_path):
    """The first process was killed because its previous task was cancelled."""
    wanted = OutputRequest(str(tmp_path / "1"), ("*",))
    (output_files.make(wanted) / "half").touch()
    output_files.keep(wanted, {})
    (output_files.make(wanted) / "half").touch()
    assert list(output_files.make(wanted).iterdir()) == []
    assert [path.name for path in (tmp_path / "1").iterdir()] == ["task"]
